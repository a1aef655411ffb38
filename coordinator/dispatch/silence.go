package dispatch

import (
	"cmp"
	"slices"
	"time"

	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/shard/engine"
)

// Timeouts, in ticks of 100 ms.
const (
	// idleTicks is the interval at which a node that hears nothing from a coordinator asks whether its saga is
	// still running.
	idleTicks = 4
	// releaseTicks is how long the coordinator may be silent before the node rolls back the saga's unprepared branches,
	// because other calls may be waiting for their keys. Counting ticks keeps a pause of this node from
	// causing a release.
	releaseTicks = 15
)

// minSilence is the least monotonic time for which a coordinator must have been silent before its branches are rolled
// back, however fast the ticks arrive. The atomicity of reads depends on it: it must be well above the time for which a
// coordinator relies on its locks without confirming them; see package commit.
const minSilence = time.Second

// minSilenceOfFailed replaces both minSilence and releaseTicks once the catalog has recorded the coordinator's failure.
// It must also exceed that time, because a node that has been failed over may still be running. A failover takes
// longer, so the branches of a coordinator that has crashed end at the next tick.
const minSilenceOfFailed = 2 * catalog.MinRestartTime * time.Millisecond

// heardFrom records that the coordinator of a request is alive. It returns the request's attempt, or nil.
func (t *Table) heardFrom(req *engine.SagaRequest) *attempt {
	a := t.find(req.Saga, req.Attempt)
	if a != nil {
		a.silentTicks = 0
	}
	return a
}

// Tick returns an Action for each attempt whose coordinator has been silent for too long, oldest saga first. It must be
// called about every 100 ms. now is a reading of a monotonic clock, taken after the previous event. failed is
// txn.Catalog.CoordinatorFailed.
func (t *Table) Tick(now time.Duration, failed func(saga uint64) bool) (actions []Action) {
	var silent []*attempt
	for _, a := range t.attempts {
		if a.isDispatching() {
			continue
		}
		if a.silentTicks++; a.silentTicks == 1 {
			a.silentSince = now
		}
		if a.abandoned(now, failed) || a.silentTicks%idleTicks == 0 {
			silent = append(silent, a)
		}
	}
	slices.SortFunc(silent, func(a, b *attempt) int { return cmp.Compare(a.saga, b.saga) })
	for _, a := range silent {
		if !a.abandoned(now, failed) {
			resp := &engine.SagaResponse{Kind: engine.ResponseIdle, Saga: a.saga, Attempt: a.number}
			actions = append(actions, Action{Response: resp})
		} else if release := t.end(a, engine.TaskAbort); release != nil {
			actions = append(actions, Action{Release: release})
		}
	}
	return actions
}

// abandoned reports whether the coordinator has been silent for long enough to release the attempt's branches (D4).
func (a *attempt) abandoned(now time.Duration, failed func(saga uint64) bool) bool {
	silence := now - a.silentSince
	return a.silentTicks >= releaseTicks && silence >= minSilence ||
		silence >= minSilenceOfFailed && failed(uint64(a.saga))
}
