package sim

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/gateway/node/control"
)

// Observations is what the nodes of a cluster report to the simulation directly, so that it survives their crashes.
type Observations struct {
	TwoPhaseCommits    atomic.Uint64
	GroupedCalls       atomic.Uint64
	HasBeenDense       atomic.Bool
	HasSpreadForMemory atomic.Bool
}

// checkStillSparse fails a run that has stopped testing transactions across nodes. commitsBefore is the number of
// two-phase commits before the first fault.
func (c *cluster) checkStillSparse(commitsBefore uint64) {
	switch s := c.scenario; {
	case s.placement != "":
	case c.observed.HasBeenDense.Load():
		c.journal.fail(errors.New("a sparse cluster has gathered"))
	case s.workloads == nil && slices.Min(s.Nodes) > 1 && c.observed.TwoPhaseCommits.Load() == commitsBefore:
		c.journal.fail(errors.New("no transaction has used two-phase commit since the faults began"))
	}
}

// withDense adds a variant of each named scenario in which all shards have the same primary.
func withDense(scenarios []*Scenario, names ...string) []*Scenario {
	for _, name := range names {
		s := *scenarios[slices.IndexFunc(scenarios, func(s *Scenario) bool { return s.Name == name })]
		s.Name, s.placement = "dense-"+name, "dense"
		scenarios = append(scenarios, &s)
	}
	return scenarios
}

// hub returns the primary of all shards, or nil if they have several.
func (l layout) hub() *machine {
	first := l.status.Shards[0].Primary
	if slices.ContainsFunc(l.status.Shards, func(s control.ShardStatus) bool { return s.Primary != first }) {
		return nil
	}
	return l.machines[first]
}

// gatherTime is how long a contended cluster may take to gather.
const gatherTime = 15 * time.Second

// expectPlacement fails the run unless the shards gather within gatherTime, or, if dense is false, if they begin to.
func (c *cluster) expectPlacement(dense bool) {
	for began := time.Now(); time.Since(began) < gatherTime; time.Sleep(50 * time.Millisecond) {
		if !c.observed.HasBeenDense.Load() {
			continue
		}
		if !dense {
			c.journal.fail(errors.New("the shards have gathered"))
			return
		}
		if l, ok := c.currentLayout(); !ok || l.hub() != nil {
			c.journal.event("gathered after %v", time.Since(began))
			return
		}
	}
	if dense {
		c.journal.fail(fmt.Errorf("the shards have not gathered within %v", gatherTime))
	}
}

// awaitNextHub waits until a node has no shards. They must all have gone to one node, which it returns.
func (c *cluster) awaitNextHub(old *machine) (hub *machine) {
	c.retry("another hub", func() error {
		l, ok := c.currentLayout()
		if !ok || l.node(old).Shards > 0 {
			return fmt.Errorf("%s has shards", old)
		}
		hub = l.hub()
		return nil
	})
	if hub == nil {
		c.journal.fail(fmt.Errorf("the shards of %s have been scattered", old))
	}
	return hub
}

// replaceHub returns a fault that stops the hub and starts it again. Its successor must remain the hub.
func replaceHub(stop func(*cluster, *machine)) fault {
	return onHotKeys(func(c *cluster, l hotLayout) {
		stop(c, l.owner)
		successor := c.awaitNextHub(l.owner)
		c.restartStopped()
		if !c.settle() {
			return
		}
		if after, ok := c.balancedLayout(); ok && after.hub() != successor {
			c.journal.fail(fmt.Errorf("%s has not remained the hub", successor))
		}
	})
}

var (
	crashHub   = replaceHub((*cluster).crash)
	restartHub = replaceHub((*cluster).terminate)
	drainHub   = onHotKeys(func(c *cluster, l hotLayout) {
		c.insist(l.owner, "TROUPE", "DRAIN", l.owner.name)
		c.awaitNextHub(l.owner)
	})
)
