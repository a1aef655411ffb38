package catalog

import (
	"math"
	"slices"
	"strconv"

	"github.com/troupedb/troupe/actors/topology"
)

// LoadUnit is the unit of shard load, in bytes of memory.
const LoadUnit = 1 << 20

// ShardLoad is a shard's size and traffic, as its primary reports them in a heartbeat.
type ShardLoad struct {
	Shard int
	Keys  int64
	// Load is the memory used by the shard's records, in LoadUnits.
	Load int64
	// OpsPerSec is the shard's recent rate of commands.
	OpsPerSec int64
	// Epoch is the shard epoch that the report describes.
	Epoch uint64
	// Hot is set if the shard uses more than half a CPU core.
	Hot bool
	// DataMedian and OpsMedian are as in placement.Shard.
	DataMedian, OpsMedian int
}

// Loads holds the latest load reports for all shards, on the leader. The zero value is empty. Loads are not part of the
// replicated state, because they go out of date quickly.
type Loads struct {
	shards    []loadReport
	maxMemory map[topology.MemberNumber]int64                   // in bytes
	unusable  map[topology.MemberNumber][]topology.MemberNumber // by primary
}

type loadReport struct {
	ShardLoad
	reporter    topology.MemberNumber // 0 if there is no report
	incarnation uint64
	assignment  topology.Assignment // the shard's assignment at the time of the report
}

// Report records a member's shard loads. It ignores reports from outdated incarnations, and shards that have a
// different primary.
func (l *Loads) Report(s *State, id string, incarnation uint64, loads []ShardLoad) {
	m := s.ByID(id)
	if m == nil || m.Incarnation != incarnation {
		return
	}
	if added := len(s.shards) - len(l.shards); added > 0 {
		l.shards = append(l.shards, make([]loadReport, added)...)
	}
	for _, load := range loads {
		if load.Shard >= 0 && load.Shard < len(s.shards) && s.shards[load.Shard].Primary == m.Number {
			l.shards[load.Shard] = loadReport{load, m.Number, incarnation, s.shards[load.Shard].Assignment}
		}
	}
}

// ReportMaxMemory records a member's maxmemory in bytes, which may come from its own flags. Zero means no limit.
func (l *Loads) ReportMaxMemory(n topology.MemberNumber, bytes int64) {
	if l.maxMemory == nil {
		l.maxMemory = map[topology.MemberNumber]int64{}
	}
	l.maxMemory[n] = bytes
}

// ReportUnusable records the members that a primary has recently been unable to use as replicas.
func (l *Loads) ReportUnusable(primary topology.MemberNumber, replicas []topology.MemberNumber) {
	if l.unusable == nil {
		l.unusable = map[topology.MemberNumber][]topology.MemberNumber{}
	}
	l.unusable[primary] = replicas
}

// Avoids reports whether a primary has reported that it cannot use member n as a replica. l may be nil.
func (l *Loads) Avoids(primary, n topology.MemberNumber) bool {
	return l != nil && slices.Contains(l.unusable[primary], n)
}

// limit returns a member's maxmemory in LoadUnits. Unless the cluster has that setting, only splits are limited,
// because refusing a move can keep a node from draining.
func (l *Loads) limit(s *State, m *Member, forSplit bool) int64 {
	text, set := s.Setting("maxmemory")
	bytes, _ := strconv.ParseInt(text, 10, 64) // validated by CONFIG SET
	if !set && forSplit && l != nil {
		bytes = l.maxMemory[m.Number]
	}
	if bytes <= 0 {
		return math.MaxInt64
	}
	return bytes / LoadUnit
}

// Load returns a shard's load, or 0 if it is unknown.
func (l *Loads) Load(shard int) int64 {
	if l == nil || shard >= len(l.shards) {
		return 0
	}
	return l.shards[shard].Load
}

// opsPerSec returns a shard's command rate, or 0 if it is unknown.
func (l *Loads) opsPerSec(shard int) int64 {
	if l == nil || shard >= len(l.shards) {
		return 0
	}
	return l.shards[shard].OpsPerSec
}

// current returns a shard's report, unless there is none from the shard's current epoch.
func (l *Loads) current(s *State, shard int) (load ShardLoad, ok bool) {
	if l == nil || shard >= len(l.shards) || l.shards[shard].Epoch != s.shards[shard].Epoch {
		return ShardLoad{}, false
	}
	return l.shards[shard].ShardLoad, true
}

// fits reports whether a shard would fit within a member's maxmemory, based on the known loads. The shards that are
// moving to the member count too. If splitAt is not 0, only the slots from there onward must fit. They need room even
// on the shard's own primary, which holds them twice until the split commits.
func (l *Loads) fits(s *State, shard, splitAt int, target *Member) bool {
	load := l.movingLoad(s, shard, splitAt)
	for i := range s.shards {
		if s.shards[i].Primary == target.Number {
			load += l.Load(i)
		}
		if s.shards[i].MoveTarget == target.Number {
			load += l.movingLoad(s, i, s.shards[i].SplitAt)
		}
	}
	return load <= l.limit(s, target, splitAt != 0) && (splitAt == 0 || l.childFits(s, shard, splitAt, target))
}

// childFits reports whether the members that gain data in a split stay within their maxmemory, which covers
// their replicas too. They are the target and its replicas, unless they already hold the parent.
func (l *Loads) childFits(s *State, parent, splitAt int, target *Member) bool {
	holds := func(m, primary *Member) bool {
		return m.Number == primary.Number || primary.HasInSyncReplica(&m.Member)
	}
	return s.find(func(m *Member) bool {
		if !holds(m, target) || holds(m, s.ByNumber(s.shards[parent].Primary)) {
			return false
		}
		load := l.movingLoad(s, parent, splitAt)
		for i := range s.shards {
			if holds(m, s.ByNumber(s.shards[i].Primary)) {
				load += l.Load(i)
			}
		}
		return load > l.limit(s, m, true)
	}) == nil
}

// movingLoad estimates the load that a move of the shard transfers. splitAt is 0 unless the move is a split.
func (l *Loads) movingLoad(s *State, shard, splitAt int) int64 {
	if splitAt == 0 {
		return l.Load(shard)
	}
	return s.upperShare(shard, splitAt, l.Load(shard))
}

// Keys returns the key counts that member n's current incarnation has reported for its shards. For a shard that has
// just moved to n and has not been reported yet, it uses the previous primary's report.
func (l *Loads) Keys(s *State, n topology.MemberNumber) (keys []KeyCount) {
	m := s.ByNumber(n)
	if l == nil || m == nil {
		return nil
	}
	for i := range l.shards {
		report := &l.shards[i]
		if i >= len(s.shards) || s.shards[i].Primary != n || report.reporter == 0 {
			continue
		}
		reportedByPrimary := report.reporter == n && report.incarnation == m.Incarnation &&
			report.assignment.Epoch == s.shards[i].Epoch
		if reportedByPrimary || report.reporter != n && report.onlyMovedSince(s) {
			keys = append(keys, KeyCount{Shard: i, Keys: report.Keys})
		}
	}
	return keys
}

// onlyMovedSince reports whether the shard has moved once since the report and is otherwise unchanged. The shard must
// not have lost its data, and the reporter must still be a member.
func (r *loadReport) onlyMovedSince(s *State) bool {
	current, reporter := &s.shards[r.Shard].Assignment, s.ByNumber(r.reporter)
	return reporter != nil &&
		(reporter.Incarnation == r.incarnation || slices.Contains(reporter.pastIncarnations, r.incarnation)) &&
		current.Epoch == r.assignment.Epoch+1 && current.LostAt == r.assignment.LostAt &&
		current.LostKeys == r.assignment.LostKeys
}
