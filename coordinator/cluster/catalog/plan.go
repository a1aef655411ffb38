package catalog

import (
	"reflect"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/placement"
)

// A measurement has changed materially if it differs by more than these amounts from the value that a plan is based on.
const (
	// materialSizePercent is well below the imbalance that placement tolerates, because the errors of a member's shards
	// can add up.
	materialSizePercent = 2
	materialSizeBytes   = 32 << 10 // must be exceeded too
	// materialOpsPercent and materialOpsPerSec must both be exceeded, because even steady traffic fluctuates.
	materialOpsPercent = 10
	materialOpsPerSec  = 100
)

// PlanInput holds everything that a Plan depends on. It is immutable and shares no memory with the State, so any
// goroutine may use it. The shards' measurements are estimates, and everything else is called the layout.
type PlanInput struct {
	cluster   placement.Cluster
	minOps    int64 // the setting rebalance-min-ops
	autoSplit bool
	// reported is set if every shard has been reported since it last changed. It is part of the layout so that no split
	// is based on earlier reports.
	reported bool
	// restoring is set while a restore loads shards that it has placed by their final sizes. Balancing them by their
	// current sizes would undo that.
	restoring bool
	// slow is the member, if any, that would be quarantined if the others had room for its data.
	slow topology.MemberNumber
}

// Plan holds the moves and splits that are worth making. It is immutable.
type Plan struct {
	input     *PlanInput
	steps     []placement.Step
	splits    []placement.Move
	lacksRoom bool // see PlanInput.slow
}

// ComputePlan is a pure function. It is slow in a large cluster, so it must not run under a lock that leases need.
func ComputePlan(in *PlanInput) *Plan {
	c := in.cluster
	p := &Plan{input: in, steps: c.Repair()}
	p.lacksRoom = in.slow != 0 && (isCrowded(c) || checkDrain(c, in.slow) != nil)
	if len(p.steps) > 0 {
		return p
	}
	if in.restoring {
		p.splits = slices.DeleteFunc(c.Splits(false), func(m placement.Move) bool {
			return m.Reason != placement.Oversized
		})
		return p
	}
	if c.Dense {
		p.steps = c.Gather()
	} else {
		p.steps = c.Balance()
	}
	balanced := len(p.steps) == 0
	if balanced && !c.Dense && in.minOps > 0 {
		p.steps = c.BalanceOps(in.minOps)
	}
	if in.autoSplit {
		p.splits = c.Splits(balanced)
	}
	return p
}

// Moves returns the moves of p's steps, followed by its splits.
func (p *Plan) Moves() []placement.Move { return append(slices.Concat(p.steps...), p.splits...) }

// Covers reports whether in differs so little from p's input that it needs no plan of its own. p may be nil.
func (p *Plan) Covers(in *PlanInput) bool { return p.matchesLayout(in) && p.matchesMeasurements(in) }

// matchesLayout reports whether p was computed for the layout of in. p may be nil.
func (p *Plan) matchesLayout(in *PlanInput) bool {
	return p != nil && reflect.DeepEqual(p.input.layout(), in.layout())
}

// layout returns a copy of in without the measurements.
func (in *PlanInput) layout() PlanInput {
	layout := *in
	layout.cluster.Shards = slices.Clone(in.cluster.Shards)
	for i := range layout.cluster.Shards {
		sh := &layout.cluster.Shards[i]
		sh.Load, sh.OpsPerSec, sh.Oversized, sh.Hot, sh.DataMedian, sh.OpsMedian = 0, 0, false, false, 0, 0
	}
	return layout
}

// matchesMeasurements reports whether no measurement has changed materially. The layouts must match. Medians come from
// samples, so their exact values count only for a shard that is about to be split.
func (p *Plan) matchesMeasurements(in *PlanInput) bool {
	for _, m := range p.splits {
		if a, b := &p.input.cluster.Shards[m.Shard], &in.cluster.Shards[m.Shard]; a.DataMedian != b.DataMedian ||
			a.OpsMedian != b.OpsMedian {
			return false
		}
	}
	return slices.EqualFunc(p.input.cluster.Shards, in.cluster.Shards, func(a, b placement.Shard) bool {
		return isNear(a.Load, b.Load, materialSizePercent, materialSizeBytes) &&
			isNear(a.OpsPerSec, b.OpsPerSec, materialOpsPercent, materialOpsPerSec) &&
			a.Oversized == b.Oversized && a.Hot == b.Hot &&
			(a.DataMedian == 0) == (b.DataMedian == 0) && (!a.Hot || (a.OpsMedian == 0) == (b.OpsMedian == 0))
	})
}

// isNear reports whether a and b differ by at most slack, or by at most the given percentage of the greater one.
func isNear(a, b, percent, slack int64) bool {
	return max(a, b)-min(a, b) <= max(slack, max(a, b)/(100/percent))
}
