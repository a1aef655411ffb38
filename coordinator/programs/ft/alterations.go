package ft

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/search"
)

const (
	// alterWait is how long the reply to FT.ALTER waits for the altered index.
	alterWait = time.Second
	// alterPollInterval is how often the nodes are asked for their progress during that wait.
	alterPollInterval = 25 * time.Millisecond
)

// RunProgram runs an internal command, and returns its error reply.
type RunProgram func(ctx context.Context, name string, args ...[]byte) error

// Alterations switches queries to the indexes that FT.ALTER has defined, once those have been built. It keeps no state
// that a failure could lose, because the definitions show what remains to be done. It is safe for concurrent use.
type Alterations struct {
	env       *saga.Env
	run       RunProgram
	stopped   context.Context
	stop      context.CancelFunc
	isTicking atomic.Bool
}

// NewAlterations returns the Alterations of a node.
func NewAlterations(env *saga.Env, run RunProgram) *Alterations {
	a := &Alterations{env: env, run: run}
	a.stopped, a.stop = context.WithCancel(context.Background())
	return a
}

// Stop ends all waits.
func (a *Alterations) Stop() { a.stop() }

func (a *Alterations) finish(index string) error {
	return a.run(a.stopped, finishAlterSpec.Name, []byte(index))
}

// OnAlter implements saga.Env.OnAlter.
func (a *Alterations) OnAlter(index string) (beforeReply func(done func())) {
	deadline := a.env.Clock.Elapsed() + alterWait
	return func(done func()) {
		go func() {
			defer done()
			a.finishBy(index, deadline)
		}()
	}
}

// finishBy tries at least once to finish an alteration. It leaves the rest to Tick after the deadline or an error.
func (a *Alterations) finishBy(index string, deadline time.Duration) {
	for polls := time.Tick(alterPollInterval); ; <-polls {
		err := a.finish(index)
		if !errors.Is(err, errStillBuilding) || a.env.Clock.Elapsed() >= deadline {
			return
		}
	}
}

// Tick finishes the alterations that are ready, if this node is the primary of the first shard. It does not block, and
// should be called about once a second.
func (a *Alterations) Tick() {
	if a.isTicking.Load() || !a.env.Topology.Load().IsLocal(0) {
		return
	}
	ready := slices.DeleteFunc(a.env.Shards.Search.Indexes(), func(x search.IndexStatus) bool {
		return x.Altering == 0 || x.Backfills > 0
	})
	if len(ready) == 0 {
		return
	}
	a.isTicking.Store(true)
	go func() {
		defer a.isTicking.Store(false)
		for _, x := range ready {
			_ = a.finish(x.Name) // The next tick tries again.
		}
	}()
}
