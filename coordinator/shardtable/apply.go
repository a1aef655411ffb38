package shardtable

import (
	"cmp"
	"sync"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/migrate"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/replay"
)

// RecoveredShard is one shard's data, recovered from a previous incarnation. Options.RecoverShard returns it only once,
// and must be safe for concurrent use.
type RecoveredShard struct {
	topology.StoredShard
	Data *keyspace.Keyspace
}

// discard frees recovered data that is no longer current.
func (s *RecoveredShard) discard() {
	if s.Data != nil {
		s.Data.Close()
	}
}

// Replicas holds a node's copies of the shards that it does not serve.
type Replicas interface {
	// ExpectCopy announces a copy of one of the node's own shards, which ends at base. PutCopy follows once the shard
	// has closed.
	ExpectCopy(shard int, base topology.Base)
	// PutCopy takes ownership of the data of a shard that the node no longer serves. KS is nil if there is none.
	PutCopy(shard int, data replay.Shard)
	// Promote is called for every topology, after the shards that have left have been told to close, and before any
	// shard opens. shards are those that the node has received by switchover or failover, and that no longer await
	// links. Promote blocks until the node may open them, and returns the data of those that it has. The caller owns
	// the result.
	Promote(topo *topology.Topology, shards []int) map[int]replay.Shard
}

// Apply installs a new topology. It opens the shards for which this node is the primary, at their new epochs,
// and closes all others. If topo is not newer than the current topology, it does nothing and returns false. It must not
// be called concurrently. replicas is nil if the node does not replicate.
func (tb *Table) Apply(topo *topology.Topology, replicas Replicas) bool {
	tb.applying.Lock()
	defer tb.applying.Unlock()
	prev := tb.Topology.Load()
	if topo.Epoch <= prev.Epoch {
		return false
	}
	if err := tb.grow(topo); err != nil { // This happens only while the node is stopping.
		tb.opts.System.Logger().Error("cannot start a new shard; topology not applied", "error", err)
		return false
	}
	tb.holdParents(prev, topo)
	tb.Memory.Place(topo)
	tb.Search.SetTopology(topo)
	tb.Topology.Advance(topo)
	if tb.opts.Log != nil {
		tb.opts.Log.EnablePatches(keyspace.MinPatchBytes)
	}
	first := (prev.ClusterID == "") != (topo.ClusterID == "") || prev.Self != topo.Self
	if first && replicas != nil {
		tb.keepStaleCopies(topo, replicas)
	}
	tb.closeShards(prev, topo, first, replicas)
	promoted := promote(prev, topo, replicas)
	for i, assigned := range topo.Assignments {
		switch h := tb.Get(i); {
		case assigned.Primary != topo.Self || !first && sameRole(*prev.AssignmentOf(i), assigned):
		case assigned.AwaitsLinks(): // The data stays in the table of copies until a later topology.
			h.SetRemotePrimary(notServed)
		default:
			arrival := shardArrival{assigned, first, tb.preloaded, promoted[i]}
			h.Reassign(func(t shard.Transition) { tb.openShard(h, t, arrival) })
		}
	}
	if prev.KeyPatterns().Version() != topo.KeyPatterns().Version() {
		tb.updateKeyPatterns()
	}
	if first { // The disk may hold the child of a split that the restart has aborted.
		unfinished := tb.claimRecovered(topo.Shards())
		unfinished.discard()
	}
	tb.preloaded = false
	return true
}

// keepStaleCopies passes the outdated shards on the node's disk to the table of copies, if the catalog lists the node
// as a stale member. They are labelled with the current position of the node's log, from which no other copy starts.
func (tb *Table) keepStaleCopies(topo *topology.Topology, replicas Replicas) {
	for i := range topo.Assignments {
		if !topo.Assignments[i].NeedsStaleCopy(topo.Self) {
			continue
		}
		recovered := tb.claimRecovered(i)
		if recovered.Data == nil {
			continue
		}
		var base topology.Base
		if recovered.Epoch != 0 {
			base = topology.Base{Log: topo.LocalIncarnation(), Position: tb.opts.Log.Last()}
		} else { // The log has never opened the shard, so a restart would not find the copy.
			recovered.discard()
			recovered.Data = nil
		}
		replicas.ExpectCopy(i, base)
		tb.Get(i).Reassign(func(t shard.Transition) {
			t.LogClosed(base)
			replicas.PutCopy(i, replay.Shard{Epoch: recovered.Epoch, KS: recovered.Data, Base: base})
		})
	}
}

// sameRole reports whether two assignments differ at most in the shard's replicas, which a shard need not know as long
// as it may be open.
func sameRole(a, b topology.Assignment) bool {
	sameWait := a.AwaitsLinks() == b.AwaitsLinks()
	a.InSync, a.Inherited, a.Unlinked, a.Stale = b.InSync, b.Inherited, b.Unlinked, b.Stale
	a.Wanted, a.MoveReplicas = b.Wanted, b.MoveReplicas
	return sameWait && a == b
}

// closeShards closes the shards that have left this node between prev and topo. first is set if the node had no shards
// in prev.
func (tb *Table) closeShards(prev, topo *topology.Topology, first bool, replicas Replicas) {
	ended := topo.Self == 0 || !first && topo.LocalIncarnation() != prev.LocalIncarnation()
	for i, assigned := range topo.Assignments {
		h, before := tb.Get(i), *prev.AssignmentOf(i)
		// Topologies can be skipped, so the switchover's target may already have failed over, even back to this node.
		switchedOver := replicas != nil && !first && prev.IsLocal(i) && assigned.SinceEpoch == before.Epoch+1 &&
			assigned.Origin.Base.Log != 0 && assigned.Origin.Base.Log == topo.LocalIncarnation()
		if !switchedOver && (assigned.Primary == topo.Self || !first && sameRole(before, assigned)) {
			continue
		}
		primary := cmp.Or(assigned.Primary, notServed)
		h.SetRemotePrimary(primary) // Set the primary immediately, so that no more commands are sent to the shard.
		switch {
		case switchedOver:
			replicas.ExpectCopy(i, assigned.Origin.Base)
			h.Reassign(func(t shard.Transition) {
				h.SetRemotePrimary(primary) // openShard may have cleared it in the meantime.
				ks := t.HandOff(assigned.Origin.Base)
				replicas.PutCopy(i, replay.Shard{Epoch: before.Epoch, KS: ks, Base: assigned.Origin.Base})
			})
		case tb.opts.RecoverShard != nil && ended && migrate.OutcomeOf(before, assigned) != migrate.Committed:
			// The node was removed or failed over, and its disk must keep the data.
		default:
			h.Reassign(func(t shard.Transition) { tb.closeShard(h, t, primary) })
		}
	}
}

// promote returns the data of the shards that this node has received by switchover or failover, and may open in topo
// but not in prev.
func promote(prev, topo *topology.Topology, replicas Replicas) map[int]replay.Shard {
	if replicas == nil {
		return nil
	}
	var shards []int
	for i, a := range topo.Assignments {
		before := prev.AssignmentOf(i)
		if a.Primary == topo.Self && a.Origin.IsPromotion() && !a.AwaitsLinks() &&
			(before.Epoch != a.Epoch || before.AwaitsLinks()) {
			shards = append(shards, i)
		}
	}
	return replicas.Promote(topo, shards)
}

// updateKeyPatterns gives the latest key patterns to the shards that stay open. The others get them when they open.
func (tb *Table) updateKeyPatterns() {
	for _, h := range tb.All() {
		h.Reassign(func(t shard.Transition) {
			if topo := tb.Topology.Load(); topo.IsLocal(h.Index) && t.Serves(topo.Assignments[h.Index].Epoch) {
				t.SetKeyPatterns(topo.KeyPatterns())
			}
		})
	}
}

// Settled returns the latest topology, once all shards have been opened, closed or narrowed accordingly. It blocks.
func (tb *Table) Settled() *topology.Topology {
	tb.applying.Lock()
	topo := tb.Topology.Load()
	tb.applying.Unlock()
	var pending sync.WaitGroup
	for _, h := range tb.All() {
		pending.Add(1)
		h.Ping(pending.Done)
	}
	pending.Wait()
	return topo
}

// holdParents stops routing commands to the local shards that have split between prev and topo, until they reopen.
// Otherwise a parent could refuse one command of the new epoch and then run the client's next.
func (tb *Table) holdParents(prev, topo *topology.Topology) {
	for i, before := range prev.Assignments {
		if before.SplitAt != 0 && prev.IsLocal(i) && topo.AssignmentOf(i).Epoch != before.Epoch {
			tb.Get(i).SetRemotePrimary(notServed)
		}
	}
}

// notServed is the remote primary of a shard that no node is known to serve. A shard.Handle treats 0 as local.
const notServed topology.MemberNumber = topology.MaxMembers

// shardArrival describes how a shard came to this node.
type shardArrival struct {
	topology.Assignment
	firstTopology bool         // The node had no shards before, but its disk may hold this shard's data.
	preloaded     bool         // The shard was loaded from a file when the node bootstrapped the cluster.
	promoted      replay.Shard // the data after a failover or switchover; KS is nil if there is none
}

// mayStartEmpty reports whether the shard may open although the node has no data for it. That is so only if the
// catalog has recorded the loss, or the shard is new.
func (a *shardArrival) mayStartEmpty() bool {
	return a.Origin.Kind == topology.OriginEmpty || a.Origin.Kind == topology.OriginStaleReplica
}

// openShard opens a shard for which this node has become the primary, or reopens the parent of a split.
//
// If the assignment's epoch has been superseded by the time openShard runs, the shard is not opened, because the
// message for the newer topology will follow.
func (tb *Table) openShard(h *shard.Handle, t shard.Transition, arrival shardArrival) {
	topo := tb.Topology.Load()
	if topo.Assignments[h.Index].Epoch != arrival.Epoch {
		t.AbortImport(arrival.SourceMoveID)
		if arrival.promoted.KS != nil {
			arrival.promoted.KS.Close()
		}
		return
	}
	switch _, count := topo.Range(h.Index); {
	case t.Serves(arrival.Epoch):
		t.SetKeyPatterns(topo.KeyPatterns())
		h.SetRemotePrimary(0)
		return
	case !arrival.firstTopology && arrival.Origin.Kind == topology.OriginRetained && t.WasSplit(arrival.Epoch, count):
		t.Narrow(count)
	default:
		t.Close() // If the shard is still open from an earlier epoch, it has missed the changes since.
		if !tb.installData(h, t, arrival, topo.Slots) {
			return
		}
	}
	switch removed, err := t.OpenUnder(arrival.Epoch, topo.KeyPatterns()); {
	case err != nil:
		tb.opts.System.Logger().Error("cannot apply key patterns; shard stays closed", "shard", h.Index, "error", err)
		return
	case removed > 0:
		tb.opts.System.Logger().Warn("shard has returned to a state from before a key pattern changed; matching keys "+
			"removed", "shard", h.Index, "keys", removed)
	}
	t.AssertMatches(topo.Slots, h.Index)
	h.SetRemotePrimary(0)
}

// installData gives a closed shard its recovered data or the data imported by a move, or clears it. It reports whether
// the shard may open.
//
// If expected data is missing, the shard stays closed and clients get errors, because an empty shard would return wrong
// results. Three invariants should prevent that: only the source proposes to commit a move, it does so only once the
// target holds all data, and nodes report only what is on their disks. The remedy is to restart the node, after which
// the catalog treats the data as lost.
func (tb *Table) installData(h *shard.Handle, t shard.Transition, arrival shardArrival, slots *topology.Slots) bool {
	first, count := slots.Range(h.Index)
	recovered := tb.claimRecovered(h.Index)
	if arrival.promoted.KS != nil || !arrival.Matches(recovered.StoredShard) {
		recovered.discard() // Any data on disk is out of date.
		recovered.Data = arrival.promoted.KS
	}
	var err error
	switch {
	case arrival.preloaded:
	case recovered.Data != nil:
		recovered.Data.Narrow(count) // The data may be from before a split, or from before a key pattern changed.
		recovered.Data.DropPreparedChangingSlot(slots.KeyPatterns())
		err = t.Adopt(recovered.Data, arrival.promoted.Base, tb.opts.Clock.UnixMilli())
	case t.HasImported(arrival.SourceMoveID):
		err = t.FinishImport(tb.opts.Clock.UnixMilli())
	case arrival.mayStartEmpty():
		if arrival.Origin.Kind == topology.OriginStaleReplica {
			tb.opts.System.Logger().Error("stale replica does not hold this shard; shard restarts empty",
				"shard", h.Index)
		}
		t.Clear(first, count)
	default:
		tb.opts.System.Logger().Error("data of assigned shard is missing; shard stays closed",
			"shard", h.Index, "epoch", arrival.Epoch, "move", arrival.SourceMoveID, "bytes", t.ImportedBytes())
		return false
	}
	if err != nil {
		tb.opts.System.Logger().Error("cannot restore prepared transactions; shard stays closed", "shard", h.Index,
			"error", err)
	}
	return err == nil
}

// claimRecovered returns the data that the node's disk holds for a shard. Later calls return nothing.
func (tb *Table) claimRecovered(shard int) RecoveredShard {
	if tb.opts.RecoverShard == nil {
		return RecoveredShard{}
	}
	return tb.opts.RecoverShard(shard)
}

// closeShard closes a shard whose primary is now another node, and frees its data incrementally. It sets the remote
// primary again, because openShard may have cleared it since Apply set it.
func (tb *Table) closeShard(h *shard.Handle, t shard.Transition, primary topology.MemberNumber) {
	h.SetRemotePrimary(primary)
	// If the disk still holds data for the shard, the shard moved away before the previous incarnation exited.
	if recovered := tb.claimRecovered(h.Index); recovered.Data != nil {
		recovered.Data.Close()
		t.LogClosed(topology.Base{})
	}
	t.Release()
}
