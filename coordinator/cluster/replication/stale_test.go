package replication

import (
	"slices"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/storage/mirror"
)

// reassign returns the topology that member 2 sees once all shards have the assignment a, and the given members exist.
func (f *failoverFixture) reassign(a topology.Assignment, members ...topology.MemberNumber) *topology.Topology {
	topo := *f.topo.Load()
	topo.Epoch, topo.Self, topo.LastIncarnationID, topo.Members = topo.Epoch+1, 2, 3, nil
	for _, n := range members {
		topo.Members = append(topo.Members, topology.Member{Number: n, IncarnationID: topology.IncarnationID(n)})
	}
	topo.Assignments = slices.Repeat([]topology.Assignment{a}, shards)
	f.topo.Advance(&topo)
	return &topo
}

// ageCopies makes the retention period of all copies pass.
func ageCopies(mgr *Manager) {
	mgr.copies.mu.Lock()
	defer mgr.copies.mu.Unlock()
	for n, c := range mgr.copies.copies {
		c.since = c.since.Add(-copyRetention - time.Second)
		mgr.copies.copies[n] = c
	}
}

// TestStaleCopyIsPromoted verifies that a stale member can be promoted after the shards have had other primaries,
// whatever has become of its replica of the first one.
func TestStaleCopyIsPromoted(t *testing.T) {
	for _, fate := range []string{"disconnected", "ended", "dropped", "reset"} {
		f := newFailoverFixture(t)
		mgr, members := f.replica, []topology.MemberNumber{1, 2, 3}
		r := mgr.findLocal(1)
		if fate == "ended" {
			members = members[1:]
		}
		topo := f.reassign(topology.Assignment{
			Primary: 3, Epoch: 5, SinceEpoch: 5, InSync: topology.MemberSet{3}, Stale: topology.MemberSet{2},
		}, members...)
		mgr.Promote(topo, nil)
		switch fate {
		case "dropped":
			r.drop()
			fallthrough
		case "ended":
			<-r.done
		case "reset":
			connect(t, 1, f.node.Log, mgr)
		default:
			f.links[1].fail(errClosed)
		}
		ageCopies(mgr)
		mgr.copies.expire(topo)
		f.compare(promote(mgr, f.reassign(topology.Assignment{
			Primary: 2, Epoch: 6, SinceEpoch: 5, InSync: topology.MemberSet{2},
			Origin: topology.Origin{Kind: topology.OriginStaleReplica, From: 3},
		}, members[:len(members)-1]...)))
	}
}

// TestStaleCopyIsFreed verifies that an old copy gives way to a full sync, and expires once the set is full.
func TestStaleCopyIsFreed(t *testing.T) {
	f := newFailoverFixture(t)
	a := topology.Assignment{Primary: 1, Epoch: 1, SinceEpoch: 1, InSync: topology.MemberSet{1}}
	a.Stale = topology.MemberSet{2}
	f.reassign(a, 1, 2, 3)
	l := connect(t, 1, f.node.Log, f.replica)
	f.node.ResolveAll(true)
	if err := mirror.FullSync(t.Context(), f.node.Shards[0], l, nil, false); err != nil {
		t.Fatal(err)
	}
	f.awaitCommit()
	if _, err := l.request(t.Context(), requestInventory); err != nil || len(f.replica.copies.list()) != shards-1 {
		t.Fatalf("%d copies are left after one snapshot: %v", len(f.replica.copies.list()), err)
	}
	a.InSync, a.Stale = topology.MemberSet{1, 3}, topology.MemberSet{}
	ageCopies(f.replica)
	f.replica.copies.expire(f.reassign(a, 1, 2, 3))
	if len(f.replica.copies.list()) > 0 {
		t.Error("the copies were kept although the set is full")
	}
}

// TestFullNodeLeavesStaleLists verifies that a node without memory for a replica is told to give up its old copies.
func TestFullNodeLeavesStaleLists(t *testing.T) {
	p := newPair(t, 0, func(o *Options) { o.Memory.Headroom = func(int, bool) int64 { return -1 } })
	topo := *p.topo.Load()
	topo.Assignments = slices.Clone(topo.Assignments)
	topo.Assignments[0].Stale = topology.MemberSet{2}
	p.topo.Reset(&topo)
	p.primary.ApplyTopology(&topo)
	p.workUntil("the replica to be forgotten", p.forgotten.Load)
}

func TestOnlyUnusableStaleCopyIsUnlisted(t *testing.T) {
	p := newPair(t, 2)
	p.replica.opts.Catalog = p
	p.primary.ApplyTopology(p.topo.Load())
	p.workUntil("the replica to be in sync", p.synced)
	p.primary.CloseLinks()
	p.change(func(topo *topology.Topology) {
		topo.Members[0].InSync = nil
		for i := range topo.Assignments {
			a := &topo.Assignments[i]
			a.InSync, a.Wanted, a.Stale = topology.MemberSet{1}, topology.MemberSet{}, topology.MemberSet{2}
		}
	})
	own := *p.topo.Load()
	own.Self = 2
	if lost := p.replica.lostCopies(&own); len(lost) > 0 {
		t.Fatalf("the usable copies of the shards %v count as lost", lost)
	}
	r := p.replica.findLocal(1)
	r.whenIdle(func() { r.fail(errNoCopy) })
	p.workUntil("the copies to be unlisted", func() bool {
		p.replica.Expire()
		return !p.topo.Load().HasStaleCopy(1, 2)
	})
}
