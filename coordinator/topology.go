package coordinator

import (
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/migrate"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// Kept is the data of a shard that the node's disk has from its last process. Options.Kept returns it once, to the owner
// of the shard's mailbox, and then nothing.
type RecoveredShard struct {
	topology.StoredShard
	Data *keyspace.Keyspace
	Txns *RecoveredTxns // what sagas have prepared there, nil: the log has none
}

// Follow takes a directory, opens the shards that are this node's, under their epochs,
// and closes all others. It returns false, and does nothing, if d is not newer than the
// last one. Calls must not overlap.
func (n *Node) ApplyTopology(d *topology.Topology) bool {
	before := n.Env.Topology.Load()
	if !n.Env.Topology.Advance(d) {
		return false
	}
	if n.Env.Log != nil {
		n.Env.Log.EnablePatches(keyspace.PatchFrom)
	}
	first := (before.ClusterID == "") != (d.ClusterID == "") || before.Self != d.Self
	for i, h := range n.Env.Shards {
		if assigned := d.Assignments[i]; assigned.Primary != d.Self && (first || before.Assignments[i] != assigned) {
			primary := remotePrimary(assigned.Primary)
			h.SetRemotePrimary(primary) // at once, so that no more commands are sent to the shard
			if n.o.RecoverShard != nil && d.Self == 0 && migrate.OutcomeOf(before.Assignments[i], assigned) != migrate.Committed {
				continue // the node was given up, and its disk must not forget what it has
			}
			handed := !first && before.IsLocal(i) && assigned.FromSwitchover() && d.LocalMember() != nil && assigned.PromotedFrom == d.LocalMember().IncarnationID
			h.Send(shard.Func(func(e *engine.Engine) { n.closeShard(h, e, primary, handed) }))
		}
	}
	handed := n.switchoverStates(before, d)    // before takeovers, which end the copy; after shards have left, which others' copies here may wait for
	for _, f := range d.PreviousIncarnations { // also of a process without shards: it may have promised something
		if f.Member == d.Self {
			n.promotedState(d, f.SourceLog)
		}
	}
	for i, h := range n.Env.Shards {
		if assigned := d.Assignments[i]; assigned.Primary == d.Self && (first || before.Assignments[i] != assigned) {
			from := handed[assigned.PromotedFrom]
			if !assigned.FromSwitchover() {
				from = n.promotedState(d, assigned.PromotedFrom)
			}
			a := shardArrival{assigned, first, n.preloaded, from}
			h.Send(shard.Func(func(e *engine.Engine) { n.openShard(h, e, a) }))
		}
	}
	n.preloaded = false
	return true
}

// elsewhere returns the owner as a Handle names it: a shard without an owner is not on
// this node either.
func remotePrimary(primary topology.MemberNumber) topology.MemberNumber {
	if primary == 0 {
		return topology.MaxMembers
	}
	return primary
}

// arrival tells how a shard comes to this node.
type shardArrival struct {
	topology.Assignment
	first     bool            // the node had no shards before, but its disk may have this one's data
	preloaded bool            // it has the data of a file, with which its node has founded the cluster
	promoted  *RecoveredState // of the process that it is taken over from; nil: it is not
}

// enter opens a shard that this node has from now on, with the data that its disk has or a
// move has brought, or empty. If data is missing the shard stays closed, and clients are told so:
// an empty shard would give wrong answers. That cannot happen as long as only the source
// proposes to commit a move, and only when the target has everything, and a node says only what
// is on its disk. The way out is to restart the node; the catalog then counts the data as lost.
//
// By the time the shard runs this its epoch may be over. Then it does not open: the
// newest directory's message comes next.
func (n *Node) openShard(h *shard.Handle, e *engine.Engine, a shardArrival) {
	if n.Env.Topology.Load().Assignments[h.Index].Epoch != a.Epoch {
		if a.SourceMoveID != 0 && e.Importing(a.SourceMoveID) {
			e.AbortImport()
		}
		if a.FromSwitchover() {
			recovered := a.promoted.ClaimShard(h.Index)
			recovered.discard()
		}
		return
	}
	if !e.Closed() && e.Epoch() == a.Epoch {
		h.SetRemotePrimary(0)
		return
	}
	if !e.Closed() {
		e.Close() // it was here before, and has missed what happened since
	}
	recovered, from := n.claimRecovered(h.Index), changelog.Retained
	if a.promoted != nil {
		recovered.discard() // which is out of date
		recovered, from = a.promoted.ClaimShard(h.Index), changelog.Promoted
	}
	defer recovered.Txns.ShardDone(h.Index)
	if recovered.Data != nil && !a.Matches(recovered.StoredShard) {
		recovered.Data.Close()
		recovered.Data = nil
	}
	resumes := a.SinceEpoch != 0 && a.SinceEpoch < a.Epoch // with what the node's last process had
	switch {
	case a.preloaded:
	case recovered.Data != nil:
		e.Adopt(recovered.Data, from, time.Now().UnixMilli())
		if err := recovered.Txns.RestoreShard(h.Index, e); err != nil {
			n.System.Logger().Error("what a saga has prepared on a shard does not come back: it stays closed", "shard", h.Index, "error", err)
			return
		}
	case a.SourceMoveID != 0 && e.Importing(a.SourceMoveID) && e.ImportComplete():
		e.EndExport(true)
		if err := e.EndImport(time.Now().UnixMilli()); err != nil {
			panic("coordinator: a complete import does not end: " + err.Error())
		}
	case a.FromStaleReplica():
		n.System.Logger().Error("the stale replica does not have this shard, so it restarts empty", "shard", h.Index)
		fallthrough
	case !resumes && (a.SourceMoveID == 0 || a.first):
		e.AbortImport()
		e.EndExport(false)
	default:
		n.System.Logger().Error("a shard is this node's, and its data is not here: it stays closed",
			"shard", h.Index, "epoch", a.Epoch, "move", a.SourceMoveID, "bytes", e.ImportProgress().Bytes)
		return
	}
	countKeys(e)
	e.Open(a.Epoch)
	h.SetRemotePrimary(0)
}

// takeKept returns what the node's disk has of a shard, once.
func (n *Node) claimRecovered(shard int) RecoveredShard {
	if n.o.RecoverShard == nil {
		return RecoveredShard{}
	}
	return n.o.RecoverShard(shard)
}

// countKeys publishes how many keys a new shard has. If its node is lost before the next
// Tick, that is how many keys are lost.
func countKeys(e *engine.Engine) {
	keys := 0
	for db := range keyspace.Databases {
		keys += e.KS.Len(db)
	}
	e.Keys.Store(int64(keys))
}

// leave closes a shard that another node has, and frees its data piece by piece, unless that was handed over, and is of use for a
// copy. It sets the owner again, as an enter may have run since Follow did.
func (n *Node) closeShard(h *shard.Handle, e *engine.Engine, primary topology.MemberNumber, handed bool) {
	h.SetRemotePrimary(primary)
	if recovered := n.claimRecovered(h.Index); recovered.Data != nil { // which has moved away before the last process ended
		defer recovered.Txns.ShardDone(h.Index)
		recovered.Data.Close()
		if log := e.Changelog(); log != nil {
			log.Close()
		}
	}
	if e.Closed() {
		return
	}
	e.Close()
	if handed && n.o.RetainAsReplica != nil {
		if ks := e.DetachKeyspace(); ks != nil {
			n.o.RetainAsReplica(h.Index, e.Epoch(), ks)
		}
	}
	e.EndExport(false)
}
