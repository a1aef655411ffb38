package catalog

import (
	"cmp"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/placement"
	"github.com/troupedb/troupe/coordinator/cluster/slownode"
)

// ShardLoad is a shard's size and traffic, as its primary reports them in a heartbeat.
type ShardLoad struct {
	Shard int
	Keys  int64
	// Load is the memory used by the shard's records, in bytes.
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

// Resources is a member's room for data and its traffic, as it reports them in a heartbeat. Sizes are in bytes.
type Resources struct {
	// MaxMemory is the member's maxmemory, which may come from its own flags, or 0 if it has none.
	MaxMemory int64
	// Memory is the memory limit of its container or else its machine's memory, or 0 if that is unknown.
	Memory int64
	// Evicts is set if it has an eviction policy, and EvictsAllKeys if that is an allkeys policy.
	Evicts, EvictsAllKeys bool
	DiskFull              bool
	Traffic               placement.Traffic
	Vitals                slownode.Vitals
	// MinReplicas is the member's min-replicas-to-write, which may come from its own flags.
	MinReplicas int
	// TakesSnapshot is set while it collects the keys of all shards for an RDB file.
	TakesSnapshot bool
}

// Capacity returns the memory that the member has for data, or 0 if that is unknown.
func (r Resources) Capacity() int64 { return cmp.Or(r.MaxMemory, r.Memory) }

// Loads holds the latest load reports for all shards, on the leader. The zero value is empty. Loads are not part of the
// replicated state, because they go out of date quickly.
type Loads struct {
	shards    []loadReport
	resources map[topology.MemberNumber]Resources
	unusable  map[topology.MemberNumber][]topology.MemberNumber // by primary
	speeds    map[topology.MemberNumber]speedReport
	// unreadable holds, for each member, the last incarnation whose data has turned out to be unreadable.
	unreadable map[topology.MemberNumber]uint64
	loading    map[topology.MemberNumber]*loadingReport
}

// speedReport holds what a member has reported about its own speed and that of others.
type speedReport struct {
	disk         slownode.Window
	observations []slownode.Observation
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

// ReportResources records a member's resources.
func (l *Loads) ReportResources(n topology.MemberNumber, r Resources) {
	if l.resources == nil {
		l.resources = map[topology.MemberNumber]Resources{}
	}
	l.resources[n] = r
}

// resourcesOf returns the resources of member n, or the zero value if they are unknown.
func (l *Loads) resourcesOf(n topology.MemberNumber) Resources {
	if l == nil {
		return Resources{}
	}
	return l.resources[n]
}

// ReportSpeeds records the delay of a member's disk, and the delays that it has observed in other members.
func (l *Loads) ReportSpeeds(n topology.MemberNumber, diskMillis int64, observations []slownode.Observation) {
	if l.speeds == nil {
		l.speeds = map[topology.MemberNumber]speedReport{}
	}
	r := speedReport{l.speeds[n].disk, observations}
	r.disk.Add(diskMillis)
	l.speeds[n] = r
}

// vitals returns the vitals of member n, with the delay of its disk over its last heartbeats.
func (l *Loads) vitals(n topology.MemberNumber) slownode.Vitals {
	v, disk := l.resources[n].Vitals, l.speeds[n].disk
	v.DiskMillis = disk.Delay()
	return v
}

// ReportUnreadable records that m has restarted, but cannot load the data of its current incarnation.
func (l *Loads) ReportUnreadable(m *Member) {
	if l.unreadable == nil {
		l.unreadable = map[topology.MemberNumber]uint64{}
	}
	l.unreadable[m.Number] = m.Incarnation
}

func (l *Loads) isUnreadable(m *Member) bool {
	return l != nil && l.unreadable[m.Number] == m.Incarnation
}

// ReportUnusable records the members that a primary has recently been unable to use as replicas.
func (l *Loads) ReportUnusable(primary topology.MemberNumber, replicas []topology.MemberNumber) {
	if l.unusable == nil {
		l.unusable = map[topology.MemberNumber][]topology.MemberNumber{}
	}
	l.unusable[primary] = replicas
}

// unusableBy returns the members that a primary cannot use as replicas. The slice is never changed.
func (l *Loads) unusableBy(primary topology.MemberNumber) []topology.MemberNumber {
	if l == nil {
		return nil
	}
	return l.unusable[primary]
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
