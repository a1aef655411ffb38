package history

import (
	"fmt"
	"math"
	"slices"
	"time"
)

// CheckOptions states what a scenario may legitimately do beyond the normal guarantees. The zero value allows nothing.
type CheckOptions struct {
	// Rollbacks lists, in chronological order, the times at which the whole cluster may have returned to an earlier
	// state.
	Rollbacks []Rollback

	// Lost reports whether the cluster has declared a loss of data in the key's shard. Leave it nil if no loss was
	// declared. Lost keys are not checked, and neither are invariants that involve them. The other keys must still
	// agree with each other.
	Lost func(key string) bool

	// LostDurableShards is set if a lost shard had a replica or a disk. Such a shard is trusted to keep the decisions
	// of transactions, so an operation that was reported as not executed may have been committed after all.
	LostDurableShards bool

	// Degraded reports whether a node or link may have been unhealthy at some time during an operation. The operation's
	// messages may then be lost, or be overtaken by those of other nodes. Leave it nil if there were no failures.
	Degraded func(*Op) bool

	// Refusals lists further error codes that the scenario provokes and that mean "not executed", such as NOREPLICAS.
	Refusals []string

	// ClockSkew is the largest difference between the clocks of the nodes and the clients, which may be up to a second.
	// WrongClocks is set if it may be larger. Nothing is then promised about expiry and TIME.
	ClockSkew   time.Duration
	WrongClocks bool

	// StrictPipelines is set if the cluster runs with pipeline-order strict. Unlike the other options, it allows less.
	StrictPipelines bool
}

// maxPerKind limits the anomalies of one kind that Check returns, because one defect usually causes many.
const maxPerKind = 5

// Check returns the anomalies in the history, or nil if there are none. It does not modify the history.
func (h *History) Check(options CheckOptions) []Anomaly {
	c := &checker{options: options, final: map[Workload]*txn{}, damaged: map[Workload]bool{}, counts: map[Kind]int{}}
	for _, op := range h.Ops {
		c.add(op)
	}
	c.indexFinalState()
	c.checkProgress(h.Workloads)
	c.checkSubscriptions(h.Subscriptions)
	c.applyRollbacks()
	c.graph = newGraph(len(c.txns))

	c.checkRegisters()
	c.checkExpiry()
	c.checkLists()
	c.checkCounters()
	c.checkTotals()
	c.checkQueues()
	c.checkPops()
	c.checkRing()
	c.checkGroups()
	c.checkGenerations()
	c.checkCycles()
	return c.anomalies
}

type checker struct {
	options   CheckOptions
	txns      []*txn            // indexed by Op.ID
	final     map[Workload]*txn // the last read of each workload's whole state
	kept      map[element]bool  // the elements that those reads returned
	damaged   map[Workload]bool // the workloads that use a lost key
	graph     *graph
	anomalies []Anomaly
	counts    map[Kind]int
}

// A txn is the checker's view of an operation, after CheckOptions has been applied.
type txn struct {
	*Op
	outcome Outcome // never Invalid
	steps   []step
	// committed is set if the operation is done, or if its outcome is unknown and one of its writes has been read.
	committed bool
	// fenced is set if the reply was UNKNOWN, after which the operation can no longer take effect.
	fenced bool
}

// returned returns the point in the real-time order by which the operation is known to have taken effect.
func (t *txn) returned() int64 {
	if t.outcome == Done {
		return t.Return
	}
	return math.MaxInt64
}

// settled returns the point in the real-time order by which the operation has taken effect, if it ever does.
func (t *txn) settled() int64 {
	if t.fenced {
		return t.Return
	}
	return t.returned()
}

// forgetReply treats the operation as if its reply had never arrived.
func (t *txn) forgetReply() {
	t.outcome, t.committed, t.fenced = Unknown, false, false
	t.steps = slices.Clone(t.steps)
	for i := range t.steps {
		t.steps[i].observed = false
	}
}

func (c *checker) report(kind Kind, txns []*txn, format string, args ...any) {
	if c.counts[kind]++; c.counts[kind] > maxPerKind {
		return
	}
	a := Anomaly{Kind: kind, Message: fmt.Sprintf(format, args...)}
	for _, t := range txns {
		if t != nil && !slices.Contains(a.Ops, t.Op) {
			a.Ops = append(append(a.Ops, t.guards...), t.Op)
		}
	}
	c.anomalies = append(c.anomalies, a)
}

func (c *checker) add(op *Op) {
	t := &txn{Op: op, outcome: op.Outcome, steps: op.steps, committed: op.Outcome == Done}
	t.fenced = op.Outcome == Unknown && documentedErrors[errorCode(op.Error)] == Unknown
	c.txns = append(c.txns, t)
	if op.final {
		c.final[op.Workload] = t
	}
	lostDependency := c.options.Lost != nil && op.dependsOn != "" && c.options.Lost(op.dependsOn)
	switch {
	case op.Outcome != Invalid:
	case slices.Contains(c.options.Refusals, errorCode(op.Error)):
		t.outcome = NotExecuted
	default:
		t.outcome = Unknown
		if !lostDependency {
			c.report(InvalidReply, []*txn{t}, "the reply to #%d is not one that the guarantees allow", op.ID)
		}
	}
	if c.options.Lost != nil {
		c.applyLoss(t, lostDependency)
	}
}

func (c *checker) indexFinalState() {
	c.kept = map[element]bool{}
	for _, t := range c.final {
		for _, s := range t.steps {
			for _, value := range s.values {
				c.kept[element{s.key, value}] = true
			}
		}
	}
}

// checkProgress requires that each workload has completed a write and that its final state is known.
func (c *checker) checkProgress(workloads []Workload) {
	progressed := map[Workload]bool{}
	for _, t := range c.txns {
		if t.showsProgress() {
			progressed[t.Workload] = true
		}
	}
	for _, w := range workloads {
		if !progressed[w] && !c.damaged[w] {
			c.report(NoProgress, nil, "the workload %s completed no write", w)
		} else if progressed[w] && c.final[w] == nil && w != PubSub {
			c.report(NoFinalState, nil, "the keys of the workload %s were not read at the end", w)
		}
	}
}

// showsProgress reports whether the operation completed a write that exercises its workload. Producing elements does
// not suffice, and neither does a blocking command that timed out or a message without receivers.
func (op *Op) showsProgress() bool {
	return op.Outcome == Done && slices.ContainsFunc(op.steps, func(s step) bool {
		switch s.kind {
		case stepPush, stepAddEntry:
			return false
		case stepPublish:
			return s.version > 0
		case stepMove, stepPop:
			return s.value != ""
		case stepDeliver:
			return len(s.values) > 0
		default:
			return s.writes()
		}
	})
}

// An access is a step together with its operation.
type access struct {
	*step
	txn *txn
}

// An element identifies a write by its key and its unique value.
type element struct{ key, value string }

// accesses returns the steps that match, in the order of their calls.
func (c *checker) accesses(match func(*step) bool) []access {
	var all []access
	for _, t := range c.txns {
		for i := range t.steps {
			if s := &t.steps[i]; match(s) {
				all = append(all, access{s, t})
			}
		}
	}
	return all
}

// byKey groups the steps that match by their key. The groups are in the order of their first steps.
func (c *checker) byKey(match func(*step) bool) [][]access {
	var groups [][]access
	index := map[string]int{}
	for _, a := range c.accesses(match) {
		i, ok := index[a.key]
		if !ok {
			i, index[a.key] = len(groups), len(groups)
			groups = append(groups, nil)
		}
		groups[i] = append(groups[i], a)
	}
	return groups
}

// checkSource checks that a value that reader saw in key comes from a write that may have taken effect, and marks that
// write's operation as committed. write is the zero access if nobody wrote the value. It reports whether all is well.
func (c *checker) checkSource(reader *txn, key, value string, write access) bool {
	involved := []*txn{write.txn, reader}
	switch {
	case write.txn == nil:
		c.report(Garbage, involved, "#%d found %q in %s, which nobody wrote there", reader.ID, value, key)
	case write.skipped:
		c.report(SkippedWrite, involved, "#%d found %s in %s, but #%d must have failed before it wrote that",
			reader.ID, value, key, write.txn.ID)
	case write.txn.outcome == NotExecuted:
		c.report(AbortedRead, involved, "#%d found %s in %s, but #%d was reported as not executed",
			reader.ID, value, key, write.txn.ID)
	default:
		write.txn.committed = true
		return true
	}
	return false
}
