package catalog

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
)

// canSpare reports whether m may stop because it is slow or has a bad disk: each of its shards has a replica, and a
// quorum remains even if all members that are down are voters. Any other member that is down must have no shards, and
// must be down for a different reason. Disks often fill together, and this rule lets at most one node stop for that, so
// that reads continue.
func (s *State) canSpare(m *Member) bool {
	absent := 1
	for i := range s.members {
		switch other := &s.members[i]; {
		case other.State == topology.Up:
		case other == m || other.State != topology.Down || other.BadDisk || s.ShardCount(other.Number) > 0:
			return false
		default:
			absent++
		}
	}
	return 2*absent < s.voterCount() && (s.CanFailOver(m) || s.ShardCount(m.Number) == 0)
}

// NewBadDiskRestart returns an entry that begins a graceful restart of m. The cluster does not wait for m to return,
// and gives its shards new replicas once m is down. The entry is refused with CannotSpare if the cluster needs m.
func NewBadDiskRestart(m *Member, at int64) *Entry {
	e := NewGracefulRestart(m, false, at)
	e.GetGracefulRestart().BadDisk = true
	return e
}

// NewBadDiskFailover returns the entry with which m, whose log no longer commits, asks for an early failover. The entry
// is refused with CannotSpare if the cluster needs m.
func NewBadDiskFailover(m *Member, candidates []*Member, at int64) *Entry {
	e := NewFailover(m, candidates, false, nil, at)
	e.GetFailover().Early, e.GetFailover().BadDisk = true, true
	return e
}

// Replaceable reports whether m may be removed without an operator, because it is down and no shard depends on it. An
// unavailable shard of any member counts, because m's disk may hold its last copy.
func (s *State) Replaceable(m *Member) bool {
	return m.State == topology.Down &&
		!slices.ContainsFunc(s.shards, func(sh shard) bool { return s.ByNumber(sh.Primary).State == topology.Down })
}
