package replication

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/ledger"
	"github.com/troupedb/troupe/shard/storage/persist"
	"github.com/troupedb/troupe/shard/storage/replay"
)

// copyRetention is how long the table keeps a copy that the catalog does not rely on. Such a copy saves a full sync if
// this node turns out to replicate the shard's new primary.
const copyRetention = 10 * time.Second

// copyTable holds the node's copies of shards that are between two logs. It is the only way for a shard's data to pass
// from one primary's log to the next.
//
// A copy enters the table when its epoch ends: from this node's own shard after a switchover, or from a local replica
// after a switchover or a failover. A stale copy also enters it from a replica that is given up, or from the node's own
// disk after a restart. A copy is labelled with the topology.Base at which it ends. It leaves the table when
// this node is promoted, when the new primary's log opens the shard from exactly that base, or when it expires. A stale
// member's copy does not expire, whatever its epoch.
//
// Invariant: a node that the catalog lists as holding a shard has either applied the current primary's log to the
// shard, or has or expects a copy from which that log starts.
//
// A copyTable is safe for concurrent use. It holds at most one copy of each shard.
type copyTable struct {
	ledger *ledger.Ledger

	mu       sync.Mutex
	copies   map[int]idleCopy
	expected map[copyID]bool
	// topo is the latest topology whose copies are all present or expected. It is nil until the node has joined.
	topo    *topology.Topology
	changed chan struct{}                     // closed and replaced after every change
	parked  map[topology.IncarnationID]func() // by log, the replicas to wake after the next change
	closed  bool
	// transfers counts, by shard, the copies that have entered the table or been taken from it.
	transfers map[int]uint64
	onFree    func(shard int, base topology.Base) // called under mu when a copy is given up
}

// idleCopy is a copy in the table.
type idleCopy struct {
	replay.Shard
	since   time.Time
	account *ledger.Account
}

type copyID struct {
	shard int
	base  topology.Base
}

func newCopyTable(l *ledger.Ledger, onFree func(shard int, base topology.Base)) *copyTable {
	return &copyTable{
		copies: map[int]idleCopy{}, expected: map[copyID]bool{}, changed: make(chan struct{}),
		parked: map[topology.IncarnationID]func(){}, transfers: map[int]uint64{}, onFree: onFree, ledger: l,
	}
}

// expect announces that put will be called for a shard and base.
func (t *copyTable) expect(shard int, base topology.Base) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.expected[copyID{shard, base}] = true
}

// put takes ownership of a copy, and keeps it unless the table has one from a later epoch. c.KS is nil if an expected
// copy does not exist after all.
func (t *copyTable) put(shard int, c replay.Shard) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.expected, copyID{shard, c.Base})
	switch {
	case c.KS == nil:
	case t.closed:
		go c.KS.Close()
	case t.copies[shard].Epoch > c.Epoch:
		t.onFree(shard, c.Base)
		go c.KS.Close()
	default:
		t.free(shard)
		t.copies[shard] = idleCopy{c, time.Now(), &ledger.Account{}}
		t.copies[shard].account.Charge(t.ledger, ledger.CopyOf(c.KS, ledger.Idle))
		t.transfers[shard]++
	}
	t.notify()
}

// hasOrExpects reports whether a copy of a shard is in the table or has been announced.
func (t *copyTable) hasOrExpects(shard int) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	_, found := t.copies[shard]
	for id := range t.expected { // iteration order does not matter
		found = found || id.shard == shard
	}
	return found
}

// discardBefore frees a shard's copy if it is from before the given epoch.
func (t *copyTable) discardBefore(shard int, epoch uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.copies[shard].Epoch < epoch {
		t.free(shard)
	}
}

// free frees a shard's copy, if there is one. It does so in the background, because freeing a large keyspace is slow.
// The caller must hold t.mu.
func (t *copyTable) free(shard int) {
	if c, ok := t.copies[shard]; ok {
		delete(t.copies, shard)
		c.account.Close()
		t.onFree(shard, c.Base)
		go c.KS.Close()
	}
}

// notify wakes everything that waits for the table to change. The caller must hold t.mu.
func (t *copyTable) notify() {
	close(t.changed)
	t.changed = make(chan struct{})
	for log, wake := range t.parked { // iteration order does not matter
		delete(t.parked, log)
		go wake()
	}
}

// assignment returns a shard's assignment in the topology that was last passed to advance.
func (t *copyTable) assignment(shard int) topology.Assignment {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.topo == nil {
		return topology.Assignment{}
	}
	return *t.topo.AssignmentOf(shard)
}

// hasTopology reports whether advance has been called.
func (t *copyTable) hasTopology() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.topo != nil
}

// advance records that all copies whose epochs have ended in topo are present or expected.
func (t *copyTable) advance(topo *topology.Topology) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.topo = topo
	t.notify()
}

// park reports whether the copy from which a log opens a shard under epoch may still arrive. If so, it calls wake after
// the table's next change. A log can be ahead of this node's topology, so the copy may not even be expected yet.
func (t *copyTable) park(log topology.IncarnationID, id copyID, epoch uint64, wake func()) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	behind := t.topo == nil || t.topo.AssignmentOf(id.shard).Epoch < epoch
	if t.copies[id.shard].Base == id.base || !t.expected[id] && !behind {
		return false
	}
	t.parked[log] = wake
	return true
}

// take removes a shard's copy and passes its ownership to the caller, if accept returns true for it. Otherwise the
// result's KS is nil.
func (t *copyTable) take(shard int, accept func(replay.Shard) bool) replay.Shard {
	t.mu.Lock()
	defer t.mu.Unlock()
	c, ok := t.copies[shard]
	if !ok || !accept(c.Shard) {
		return replay.Shard{}
	}
	delete(t.copies, shard)
	c.account.Close()
	c.KS.CloseScans() // A checkpoint may be reading it.
	t.transfers[shard]++
	return c.Shard
}

// watchTransfers returns a function that reports whether a copy of a shard has entered the table, or been taken from
// it, since this call.
func (t *copyTable) watchTransfers() func(shard int) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	before := maps.Clone(t.transfers)
	return func(shard int) bool {
		t.mu.Lock()
		defer t.mu.Unlock()
		return t.transfers[shard] != before[shard]
	}
}

// list returns the copies for a checkpoint.
func (t *copyTable) list() (copies []persist.Copy) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for n, c := range t.copies { // iteration order does not matter
		with := func(f func(ks *keyspace.Keyspace, epoch, position uint64)) {
			t.mu.Lock()
			defer t.mu.Unlock()
			if t.copies[n].Shard == c.Shard {
				f(c.KS, c.Epoch, c.Base.Position)
			}
		}
		copies = append(copies, persist.Copy{Log: c.Base.Log, Shard: n, Released: true, With: with})
	}
	return copies
}

// awaitCopies blocks until no copy of the given shards is expected, or ctx is done.
func (t *copyTable) awaitCopies(ctx context.Context, shards []int) error {
	return t.await(ctx, func() bool {
		for id := range t.expected { // iteration order does not matter
			if slices.Contains(shards, id.shard) {
				return false
			}
		}
		return true
	})
}

// awaitTopology blocks until advance has been called with a topology that satisfies isRecent, or ctx is done.
func (t *copyTable) awaitTopology(ctx context.Context, isRecent func(*topology.Topology) bool) error {
	return t.await(ctx, func() bool { return t.topo != nil && isRecent(t.topo) })
}

// await blocks until done, which runs under t.mu, returns true.
func (t *copyTable) await(ctx context.Context, done func() bool) error {
	for {
		t.mu.Lock()
		changed, isDone := t.changed, done()
		t.mu.Unlock()
		if isDone {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// expire frees the copies that are outdated in topo, and those that have been unneeded for copyRetention.
func (t *copyTable) expire(topo *topology.Topology) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for n, c := range t.copies { // iteration order does not matter
		switch a := topo.AssignmentOf(n); {
		case a.Epoch < c.Epoch, a.Epoch == c.Epoch && a.InSync.Contains(topo.Self): // The copy's log is ahead of topo.
		case a.Stale.Contains(topo.Self):
		case !continues(a, c.Shard), !reliesOnCopy(topo, a) && time.Since(c.since) > copyRetention:
			t.free(n)
		}
	}
}

// continues reports whether a shard's data descends from a copy.
func continues(a *topology.Assignment, c replay.Shard) bool {
	return c.Epoch >= a.SinceEpoch || c.Base == a.Origin.Base
}

// reliesOnCopy reports whether the catalog may make this node a shard's primary on the strength of its copy.
func reliesOnCopy(topo *topology.Topology, a *topology.Assignment) bool {
	return a.PreferredPrimary == topo.Self || a.Inherited.Contains(topo.Self) ||
		a.Primary == topo.Self && a.AwaitsLinks() ||
		a.InSync.Contains(topo.Self) && topo.Member(a.Primary).HasRestoredReplica(topo.LocalMember())
}

// close frees all copies, including those that arrive later.
func (t *copyTable) close() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, c := range t.copies { // iteration order does not matter
		c.account.Close()
		c.KS.Close()
	}
	t.copies, t.closed = nil, true
}
