package gateway

import (
	"fmt"
	"sync/atomic"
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
// do not overlap, and at most one tick is queued during a slow call. The others are dropped.
func StartMaintenance(sys *system.System, c *clock.Clock, work func(now time.Time, n int)) (*Maintenance, error) {
	produce := func() actor.Actor { return &maintenanceActor{clock: c, work: work} }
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
	clock *clock.Clock
	work  func(now time.Time, n int)
	ticks int
}

// Receive implements actor.Actor.
func (a *maintenanceActor) Receive(ctx actor.Context) {
	if t, ok := ctx.Message().(*tick); ok {
		t.received()
		a.work(a.clock.Now(), a.ticks)
		a.ticks++
	}
}

// tick asks an actor to do its periodic work. A ticker sends the next tick only after the actor has received the
// previous one. Otherwise ticks would accumulate while the actor is busy and then arrive all at once, so that timeouts
// that are measured in ticks would expire early.
type tick struct{ queued atomic.Bool }

func (t *tick) received() { t.queued.Store(false) }

// startTicker sends a tick to pid every TickInterval. No tick is sent after stop has returned.
func startTicker(c *clock.Clock, root *actor.RootContext, pid *actor.PID) (stop func()) {
	done := make(chan struct{})
	go func() {
		ticker, t := c.NewSharedTicker(TickInterval), &tick{}
		defer ticker.Stop()
		for {
			select {
			case <-ticker.C:
				if !t.queued.Swap(true) {
					root.Send(pid, t)
				}
			case <-done:
				return
			}
		}
	}()
	return func() { done <- struct{}{} }
}
