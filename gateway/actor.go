package gateway

import (
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/troupedb/troupe/actors/system"
)

// beat is what the node does unasked, as a message.
type beat struct{ now time.Time }

// heart is the gateway's actor: a supervisor of its own restarts it, so that a
// defect in one beat does not end those that follow.
type heart struct {
	gateway *Gateway
	beats   int
	fenced  int // beats since the node's lease has run out, 0: it has not
}

// giveUpAfter is how many beats after the end of its lease a node ends the connections of clients whose changes no partner
// has confirmed. It is cut off, or the others are gone: nobody can tell what becomes of these changes.
const giveUpAfter = int(2500 * time.Millisecond / tickEvery)

// Receive implements actor.Actor.
func (h *heart) Receive(ctx actor.Context) {
	if m, ok := ctx.Message().(beat); ok {
		h.gateway.beat(m.now, h.beats)
		h.gateway.ticks.room.tell(h.gateway, h.beats%reapEvery == 0)
		if h.fenced++; !h.gateway.Server.Fenced() {
			h.fenced = 0
		}
		if h.fenced%giveUpAfter == giveUpAfter-1 {
			h.gateway.driver.GiveUp()
		}
		h.beats++
	}
}

// spawnHeart starts the gateway's actor and returns functions that send it a beat and that stop it. stop waits for the
// beat that is running.
func (g *Gateway) spawnHeart() (send func(beat), stop func() error, err error) {
	root := g.Node.System.Root
	props := actor.PropsFromProducer(func() actor.Actor { return &heart{gateway: g} }, system.AlwaysRestart())
	pid, err := root.SpawnNamed(props, "gateway")
	if err != nil {
		return nil, nil, fmt.Errorf("spawn gateway: %w", err)
	}
	return func(b beat) { root.Send(pid, b) }, func() error { return root.StopFuture(pid).Wait() }, nil
}
