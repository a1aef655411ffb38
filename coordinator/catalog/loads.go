package catalog

import (
	"slices"
	"strconv"

	"github.com/troupedb/troupe/actors/topology"
)

// LoadUnit is how many bytes of memory are a load of one.
const LoadUnit = 1 << 20

// ShardLoad is a shard's size, as its owner reports it with a heartbeat.
type ShardLoad struct {
	Shard int
	Keys  int64
	// Load is the memory of its records, in LoadUnits.
	Load int64
	// Work is how many commands it has run in a second lately.
	OpsPerSec int64
}

// Loads has the reported sizes of all shards, at the leader. Its zero value is empty. It is no part of the
// state, as it is soon out of date.
type Loads struct{ shards []loadReport }

type loadReport struct {
	ShardLoad
	reporter    topology.MemberNumber // 0: nobody
	incarnation uint64
	assignment  topology.Assignment // the shard's, at that time
}

// Report takes a member's report of its shards. It ignores shards that the member does not own, and reports of another
// incarnation.
func (l *Loads) Report(s *State, id string, incarnation uint64, loads []ShardLoad) {
	m := s.ByID(id)
	if m == nil || m.Incarnation != incarnation {
		return
	}
	if len(l.shards) != len(s.shards) {
		l.shards = make([]loadReport, len(s.shards))
	}
	for _, v := range loads {
		if v.Shard >= 0 && v.Shard < len(s.shards) && s.shards[v.Shard].Primary == m.Number {
			l.shards[v.Shard] = loadReport{v, m.Number, incarnation, s.shards[v.Shard].Assignment}
		}
	}
}

// Load returns a shard's load, 0 if it is not known.
func (l *Loads) Load(shard int) int64 {
	if l == nil || shard >= len(l.shards) {
		return 0
	}
	return l.shards[shard].Load
}

// work returns how many commands a shard runs in a second, 0 if that is not known.
func (l *Loads) opsPerSec(shard int) int64 {
	if l == nil || shard >= len(l.shards) {
		return 0
	}
	return l.shards[shard].OpsPerSec
}

// room tells whether a shard fits into a member's maxmemory, as far as is known.
func (l *Loads) fits(s *State, shard int, to *Member) bool {
	text, _ := s.Setting("maxmemory")
	limit, err := strconv.ParseInt(text, 10, 64)
	if err != nil || limit <= 0 {
		return true
	}
	load := l.Load(shard)
	for i := range s.shards {
		if s.shards[i].Primary == to.Number || s.shards[i].MoveTarget == to.Number {
			load += l.Load(i)
		}
	}
	return load <= limit/LoadUnit
}

// Keys returns how many keys the member's shards have, as far as its present incarnation has reported that. For
// a shard that has moved to it, and that it has not reported yet, the last owner's report counts.
func (l *Loads) Keys(s *State, n topology.MemberNumber) (keys []KeyCount) {
	m := s.ByNumber(n)
	if l == nil || m == nil {
		return nil
	}
	for i := range l.shards {
		v := &l.shards[i]
		if i >= len(s.shards) || s.shards[i].Primary != n || v.reporter == 0 {
			continue
		}
		reported := v.reporter == n && v.incarnation == m.Incarnation && v.assignment.Epoch == s.shards[i].Epoch
		if reported || v.reporter != n && v.onlyMovedSince(s) {
			keys = append(keys, KeyCount{Shard: i, Keys: v.Keys})
		}
	}
	return keys
}

// movedTo tells whether nothing has happened to the shard since the report but a move to its present owner: its
// data is not lost, and the member that reported it is still one.
func (v *loadReport) onlyMovedSince(s *State) bool {
	current, reporter := &s.shards[v.Shard].Assignment, s.ByNumber(v.reporter)
	return reporter != nil && (reporter.Incarnation == v.incarnation || slices.Contains(reporter.pastIncarnations, v.incarnation)) &&
		current.Epoch == v.assignment.Epoch+1 && current.LostAt == v.assignment.LostAt && current.LostKeys == v.assignment.LostKeys
}
