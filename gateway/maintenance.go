package gateway

import (
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/actors/system"
)

// TickInterval is the period of background work such as expiring keys and freeing memory.
const TickInterval = 100 * time.Millisecond

// Maintenance is a running maintenance actor, which does the periodic work that belongs to the whole node rather than
// to one event loop. Its supervisor always restarts it, so a panic in one tick does not stop later ticks.
type Maintenance struct {
	root       *actor.RootContext
	pid        *actor.PID
	stopTicker func()
}

// StartMaintenance calls work every TickInterval, with the wall-clock time and the sequence number of the tick. Calls
// do not overlap.
func StartMaintenance(sys *system.System, c *clock.Clock, work func(now time.Time, n int)) (*Maintenance, error) {
	produce := func() actor.Actor { return &maintenanceActor{work: work} }
	props := actor.PropsFromProducer(produce, system.AlwaysRestart())
	pid, err := sys.Root.SpawnNamed(props, "maintenance")
	if err != nil {
		return nil, fmt.Errorf("start maintenance actor: %w", err)
	}
	return &Maintenance{root: sys.Root, pid: pid, stopTicker: startTicker(c, sys.Root, pid)}, nil
}

// Stop waits for a running tick to finish and stops the actor. Call it before closing anything that the work function
// uses. It returns an error if the tick does not finish in time.
func (m *Maintenance) Stop() error {
	m.stopTicker()
	return m.root.StopFuture(m.pid).Wait()
}

type maintenanceActor struct {
	work  func(now time.Time, n int)
	ticks int
}

// Receive implements actor.Actor.
func (a *maintenanceActor) Receive(ctx actor.Context) {
	if t, ok := ctx.Message().(tick); ok {
		a.work(t.now, a.ticks)
		a.ticks++
	}
}

// tick asks an actor to do its periodic work.
type tick struct{ now time.Time }

// startTicker sends a tick to pid every TickInterval. No tick is sent after stop has returned.
func startTicker(c *clock.Clock, root *actor.RootContext, pid *actor.PID) (stop func()) {
	done := make(chan struct{})
	go func() {
		t := c.NewTicker(TickInterval)
		defer t.Stop()
		for {
			select {
			case now := <-t.C:
				root.Send(pid, tick{c.WallAt(now)})
			case <-done:
				return
			}
		}
	}()
	return func() { done <- struct{}{} }
}
