package server

import (
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/troupedb/troupe/actors/system"
)

// tickMessage asks tickActor to run the node's periodic background work.
type tickMessage struct{ now time.Time }

// tickActor runs the node's periodic background work. Its supervisor always restarts it, so a panic in one tick does
// not stop later ticks.
type tickActor struct {
	gateway     *Gateway
	ticks       int
	fencedTicks int // ticks since the lease expired; 0 while the node holds its lease
}

// fencedDisconnectTicks is how many ticks a fenced node waits before it disconnects clients whose writes no replica has
// acknowledged. The node is partitioned or its peers are down, so the outcome of those writes is unknown.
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

// spawnTickActor starts the tickActor and returns functions that send it a tick and stop it. stop waits for a running
// tick to finish.
func (g *Gateway) spawnTickActor() (send func(tickMessage), stop func() error, err error) {
	root := g.Node.System.Root
	props := actor.PropsFromProducer(func() actor.Actor { return &tickActor{gateway: g} }, system.AlwaysRestart())
	pid, err := root.SpawnNamed(props, "gateway")
	if err != nil {
		return nil, nil, fmt.Errorf("spawn tick actor: %w", err)
	}
	return func(b tickMessage) { root.Send(pid, b) }, func() error { return root.StopFuture(pid).Wait() }, nil
}
