package server

import (
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/troupedb/troupe/actors/system"
)

// beat is what the node does unasked, as a message.
type tickMessage struct{ now time.Time }

// heart is the gateway's actor: a supervisor of its own restarts it, so that a
// defect in one beat does not end those that follow.
type tickActor struct {
	gateway     *Gateway
	ticks       int
	fencedTicks int // beats since the node's lease has run out, 0: it has not
}

// giveUpAfter is how many beats after the end of its lease a node ends the connections of clients whose changes no partner
// has confirmed. It is cut off, or the others are gone: nobody can tell what becomes of these changes.
const fencedDisconnectTicks = int(2500 * time.Millisecond / tickInterval)

// Receive implements actor.Actor.
func (h *tickActor) Receive(ctx actor.Context) {
	if m, ok := ctx.Message().(tickMessage); ok {
		h.gateway.onTick(m.now, h.ticks)
		h.gateway.ticks.memory.broadcast(h.gateway, h.ticks%ticksPerSecond == 0)
		if h.fencedTicks++; !h.gateway.Server.Fenced() {
			h.fencedTicks = 0
		}
		if h.fencedTicks%fencedDisconnectTicks == fencedDisconnectTicks-1 {
			h.gateway.driver.CloseHeldConns()
		}
		h.ticks++
	}
}

// spawnHeart starts the gateway's actor and returns functions that send it a beat and that stop it. stop waits for the
// beat that is running.
func (g *Gateway) spawnTickActor() (send func(tickMessage), stop func() error, err error) {
	root := g.Node.System.Root
	props := actor.PropsFromProducer(func() actor.Actor { return &tickActor{gateway: g} }, system.AlwaysRestart())
	pid, err := root.SpawnNamed(props, "gateway")
	if err != nil {
		return nil, nil, fmt.Errorf("spawn gateway: %w", err)
	}
	return func(b tickMessage) { root.Send(pid, b) }, func() error { return root.StopFuture(pid).Wait() }, nil
}
