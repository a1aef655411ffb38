package catalog

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
)

// minSpareMembers is the size of the smallest cluster that keeps its quorum without one of its members.
const minSpareMembers = 3

// canSpare reports whether m may stop because of a bad disk: all members are up, a quorum remains, and each of m's
// shards has a replica. Disks often fill together, and this rule lets at most one node stop, so that reads continue.
func (s *State) canSpare(m *Member) bool {
	return len(s.members) >= minSpareMembers && (s.CanFailOver(m) || s.ShardCount(m.Number) == 0) &&
		s.find(func(other *Member) bool { return other.State != topology.Up }) == nil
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
