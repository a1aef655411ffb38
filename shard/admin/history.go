package admin

import (
	"slices"
	"sync"

	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
)

// maxHistoryNodes is the number of processes that a History tracks individually. It is well above the maximum cluster
// size. When it is exceeded, the counters of the process that reported least recently are folded into History.merged.
const maxHistoryNodes = 2048

// History turns the shards' counter reports into cluster-wide totals that never decrease. Each process counts only its
// own work, so History remembers the last counters of processes that have failed, left the cluster or handed off all
// their shards. It is safe for concurrent use.
type History struct {
	mu     sync.Mutex
	nodes  []nodeHistory // ordered by their last report, the most recent last
	merged keyspace.Counters
}

type nodeHistory struct {
	id, resets uint64
	counters   keyspace.Counters
}

// Totals records the reports in s, and returns the sum over all processes that have ever reported.
func (h *History) Totals(s *Stats) keyspace.Counters {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, report := range s.reports {
		h.record(report)
	}
	sum := h.merged
	for i := range h.nodes {
		sum = sum.Plus(h.nodes[i].counters)
	}
	return sum
}

func (h *History) record(report engine.CounterReport) {
	node := nodeHistory{report.Node, report.Resets, report.Open.Plus(report.Closed)}
	if i := slices.IndexFunc(h.nodes, func(n nodeHistory) bool { return n.id == node.id }); i >= 0 {
		switch known := h.nodes[i]; {
		case known.resets > node.resets:
			node = known
		case known.resets == node.resets: // A report is too low if one of the node's shards could not be queried.
			node.counters = node.counters.Max(known.counters)
		}
		h.nodes = slices.Delete(h.nodes, i, i+1)
	} else if len(h.nodes) == maxHistoryNodes {
		h.merged = h.merged.Plus(h.nodes[0].counters)
		h.nodes = slices.Delete(h.nodes, 0, 1)
	}
	h.nodes = append(h.nodes, node)
}

// Reset discards all reports.
func (h *History) Reset() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.nodes, h.merged = nil, keyspace.Counters{}
}

// AddReport merges report with any earlier reports from the same node. For closed shards it keeps the lowest counters,
// which come from the earliest report. Otherwise, a shard that closes after reporting would be counted twice: in its
// own report, and as a closed shard in a later one.
func (s *Stats) AddReport(report engine.CounterReport) {
	i := slices.IndexFunc(s.reports, func(r engine.CounterReport) bool { return r.Node == report.Node })
	if i < 0 {
		s.reports = append(s.reports, report)
		return
	}
	sum := &s.reports[i]
	sum.Resets, sum.Open, sum.Closed =
		min(sum.Resets, report.Resets), sum.Open.Plus(report.Open), sum.Closed.Min(report.Closed)
}

// Clone returns a copy that shares no memory with s.
func (s *Stats) Clone() Stats {
	clone := *s
	clone.reports = slices.Clone(s.reports)
	for db, sizes := range s.Sizes {
		if sizes != nil {
			clone.Sizes[db] = nil
			clone.sizesOf(db).Add(sizes)
		}
	}
	return clone
}
