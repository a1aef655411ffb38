package replication

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/replication/failover"
	"github.com/troupedb/troupe/shard/storage/replay"
	"github.com/troupedb/troupe/shard/storage/standby"
)

// This file adapts replicas and links to the interfaces of package failover. Failovers are rare, so a failover.Message
// is simply encoded as JSON. An empty response means that the request was refused.

const (
	// maxTail is how many bytes of recent log records a replica keeps, so that it can bring other replicas up to date
	// after a failover. It only applies if the replication factor is above 2.
	maxTail = 16 << 20
	// reconcileTimeout is how long a promotion candidate waits for a response from a surviving replica.
	reconcileTimeout = time.Second
)

var errNotReconciled = errors.New("replica was not reconciled with the failed primary's log during failover")

// promoter handles this node's part in a failover, as the promotion candidate or as a surviving replica.
type promoter struct{ *Manager }

// ExpectCopy implements shardtable.Replicas.
func (mgr *Manager) ExpectCopy(shard int, base topology.Base) { mgr.copies.expect(shard, base) }

// PutCopy implements shardtable.Replicas.
func (mgr *Manager) PutCopy(shard int, data replay.Shard) { mgr.copies.put(shard, data) }

// mayHaveCopy reports whether this node could have, or come to have, a copy that ends at base.
func (mgr *Manager) mayHaveCopy(base topology.Base) bool {
	return base.Log != 0 && (base.Log == mgr.opts.Topology.Load().LocalIncarnation() || mgr.findLocal(base.Log) != nil)
}

// Promote implements shardtable.Replicas. It moves the shards whose epochs have ended in topo to the table of copies,
// and then takes the given shards from the table. After a failover, it first waits for up to promotionDelay, because
// the failed primary may still be serving reads.
func (mgr *Manager) Promote(topo *topology.Topology, shards []int) map[int]replay.Shard {
	mgr.releaseSwitchedOver(topo)
	for _, r := range mgr.localReplicas() {
		if m := topo.ByIncarnation(r.primary.IncarnationID); m != nil {
			r.setVersion(m.LogVersion)
		}
	}
	mgr.copies.advance(topo)
	if len(shards) == 0 {
		return nil
	}
	mgr.swapMu.Lock()
	defer mgr.swapMu.Unlock()
	for _, r := range mgr.localReplicas() {
		diskManager{mgr}.markSwitchedOver(r, topo, shards)
	}
	recovered := map[topology.IncarnationID]bool{}
	shards = slices.DeleteFunc(slices.Clone(shards), func(n int) bool {
		a := &topo.Assignments[n]
		if _, known := recovered[a.PromotedFrom]; !known && !a.FromSwitchover() {
			recovered[a.PromotedFrom] = promoter{mgr}.failOver(topo, a.PromotedFrom)
		}
		return !a.FromSwitchover() && !recovered[a.PromotedFrom]
	})
	if mgr.copies.awaitCopies(mgr.ctx, shards) != nil {
		return nil
	}
	promoted := map[int]replay.Shard{}
	for _, n := range shards {
		promoted[n] = mgr.claim(n, &topo.Assignments[n])
	}
	return promoted
}

// releaseSwitchedOver tells the local replicas about the switchovers that are new in topo.
func (mgr *Manager) releaseSwitchedOver(topo *topology.Topology) {
	for n, a := range topo.Assignments {
		if a.Base.Log == 0 || a.Base == mgr.copies.assignment(n).Base {
			continue
		}
		if r := mgr.findLocal(a.Base.Log); r != nil {
			r.release(n, a.SinceEpoch-1, a.Base)
		}
	}
}

// claim takes the copy from which this node opens a shard that it has been promoted for. If the files of the previous
// primary's replica lack the shard, claim logs its data. The node's log would otherwise hold changes that cannot be
// replayed until the shard has a checkpoint.
func (mgr *Manager) claim(n int, a *topology.Assignment) replay.Shard {
	c := mgr.copies.take(n, func(c replay.Shard) bool { return continues(a, c) })
	if c.KS != nil && mgr.opts.Disk.Dir != "" && (c.NeverSaved || c.Base.Log != a.PromotedFrom) {
		mgr.opts.Log.LogShardData(n, a.Epoch, c.KS)
	}
	return c
}

// salvage finishes the standby of a log that has ended at base, and puts the shards in successors in the table of
// copies. successors holds their new epochs.
//
// The standby lacks a shard that the log has never opened. The copy from which it would have been opened is then still
// in the table, and remains current.
func (mgr *Manager) salvage(s *standby.Standby, base topology.Base, successors map[int]uint64) {
	topo, opened := mgr.opts.Topology.Load(), map[int]uint64{}
	for n := range successors { // iteration order does not matter
		opened[n] = s.LastEpoch(n)
	}
	state, err := s.Finish()
	if err != nil {
		mgr.opts.Logger.Error("local replica of a failed primary is unusable", "error", err)
		state = &replay.State{}
	}
	defer state.Close()
	for n, epoch := range successors { // iteration order does not matter
		c, a := state.Shards[n], topo.AssignmentOf(n)
		// The data may be from an earlier assignment or from an aborted move.
		if c.KS == nil || a.Epoch >= epoch && !a.Matches(topology.StoredShard{Epoch: c.Epoch, MoveID: c.Move}) {
			c = replay.Shard{}
		} else {
			delete(state.Shards, n)
		}
		if err != nil {
			opened[n] = epoch
		}
		c.Epoch, c.Move, c.Base = epoch-1, 0, base
		mgr.copies.discardBefore(n, opened[n])
		mgr.copies.put(n, c)
	}
}

// failOver reconciles this node's replica of a failed primary with the surviving replicas, and releases the shards that
// this node has been promoted for. It returns false if there is no such replica.
func (p promoter) failOver(topo *topology.Topology, primary topology.IncarnationID) bool {
	p.outwaitLeases(topo)
	if replica := p.replicaOf(primary); replica != nil && replica.Freeze() {
		failover.Promote(topo, primary, replica, p.replicaOf, p.survivorLinks())
		return true
	}
	found, err := p.promoteFromDisk(topo, primary)
	if err != nil {
		p.opts.Logger.Error("failover failed: local replica is unusable; shards remain closed", "error", err)
	}
	return found
}

// promoteFromDisk promotes a replica that a previous incarnation of this node left on disk. It returns false if there
// is none.
func (p promoter) promoteFromDisk(topo *topology.Topology, primary topology.IncarnationID) (bool, error) {
	epochs := failover.PromotedShards(topo, primary, 0)
	i := slices.IndexFunc(topo.PreviousIncarnations, func(prev topology.PreviousIncarnation) bool {
		return prev.IncarnationID == primary
	})
	disk, dir := p.opts.Disk.Files, p.opts.Disk.Dir
	if len(epochs) == 0 || i < 0 || !slices.Contains(StoredReplicas(disk, dir), primary) {
		return false, nil
	}
	p.survivorLinks().CloseSurvivors(topo, primary)
	p.opts.Logger.Warn("promoting replica from disk; this node is unavailable until loading finishes",
		"shards", len(epochs))
	diskFiles, loader, err := loadFiles(disk, replicaDir(dir, primary), topo.PreviousIncarnations[i].TruncateAt)
	if err != nil {
		return false, err
	}
	p.logDiskError(diskFiles.closePromoted(loader.Position()))
	p.salvage(loader.IntoStandby(), topology.Base{Log: primary, Position: loader.Position()}, epochs)
	return true, nil
}

func (mgr *Manager) logDiskError(err error) {
	if err != nil {
		mgr.opts.Logger.Warn("cannot persist promoted replica; its shards are not durable until the next checkpoint",
			"error", err)
	}
}

// replicaOf implements failover.ReplicaLookup.
func (p promoter) replicaOf(primary topology.IncarnationID) failover.Replica {
	if replica := p.findLocal(primary); replica != nil {
		return failoverReplica{replica}
	}
	return nil
}

// survivorLinks returns the links to all of this node's replicas, some of which may be surviving replicas of a failed
// primary.
func (p promoter) survivorLinks() failover.Links {
	p.mu.Lock()
	defer p.mu.Unlock()
	links := failover.Links{}
	for id, replica := range p.remote {
		if l := replica.link.Load(); l != nil {
			links[id.IncarnationID] = survivorLink{p.Manager, l}
		}
	}
	return links
}

// handleReconcile responds to a promotion candidate's request when this node is a surviving replica. The argument
// replica is this node's replica of the candidate, and the call runs on that replica's apply goroutine.
func (p promoter) handleReconcile(replica *localReplica, kind byte, request []byte) []byte {
	var msg failover.Message
	if json.Unmarshal(request, &msg) != nil || msg.Failed == replica.primary.IncarnationID {
		return nil
	}
	// The timeout prevents a deadlock, because src may be waiting to take a base from the candidate's replica.
	src := p.findLocal(msg.Failed)
	if src != nil && src.freeze() && !(src.appliedWithin(reconcileTimeout) && p.awaitSwitchovers(src, &msg)) {
		return nil
	}
	response, ok := failover.Respond(p.replicaOf(msg.Failed), &msg, kind == frameMerge)
	if !ok {
		return nil
	}
	b, _ := json.Marshal(response) // cannot fail for numbers and bytes
	return b
}

// awaitSwitchovers waits until this node has claimed any shards that the failed primary had switched over to it, and
// reports whether that happened within reconcileTimeout. Reconciliation frees all shards of src that do not fail over,
// and a node that lags behind the catalog cannot tell whether one of them is now its own.
func (p promoter) awaitSwitchovers(src *localReplica, msg *failover.Message) bool {
	hasOthers := false
	src.whenApplied(func() {
		for n := range src.standby.Epochs() {
			hasOthers = hasOthers || msg.Epochs[n] == 0
		}
	})
	ctx, cancel := context.WithTimeout(p.ctx, reconcileTimeout)
	defer cancel()
	for hasOthers && !p.hasAppliedEndOf(msg.Failed) {
		if !sleep(ctx, time.Millisecond) {
			return false
		}
	}
	return true
}

// hasAppliedEndOf reports whether this node has applied a topology in which the given incarnation has ended.
func (p promoter) hasAppliedEndOf(id topology.IncarnationID) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.applied != nil && p.applied.IncarnationEnded(id)
}

// survivorLink adapts a replicaLink to failover.Link.
type survivorLink struct {
	mgr  *Manager
	link *replicaLink
}

// Request implements failover.Link.
func (l survivorLink) Request(msg *failover.Message, merge bool) (response failover.Message, ok bool) {
	defer time.AfterFunc(reconcileTimeout, func() { l.link.fail(errUnresponsive) }).Stop()
	kind := byte(frameTail)
	if merge {
		kind = frameMerge
	}
	b, _ := json.Marshal(msg) // cannot fail for numbers and bytes
	b, err := l.link.request(l.mgr.ctx, append([]byte{kind}, b...)...)
	ok = err == nil && json.Unmarshal(b, &response) == nil
	return response, ok
}

// Close implements failover.Link.
func (l survivorLink) Close() { l.link.fail(errNotReconciled) }

// failoverReplica adapts the replica of a failed primary to failover.Replica and failover.Log.
type failoverReplica struct{ replica *localReplica }

// Freeze implements failover.Replica.
func (f failoverReplica) Freeze() bool { return f.replica.freeze() }

// WithLog implements failover.Replica.
func (f failoverReplica) WithLog(use func(failover.Log)) { f.replica.whenApplied(func() { use(f) }) }

// Release implements failover.Replica.
func (f failoverReplica) Release(epochs map[int]uint64) {
	f.replica.mu.Lock()
	f.replica.endAt(f.replica.log.Stored(), epochs)
	f.replica.mu.Unlock()
	<-f.replica.done
}

// Standby implements failover.Log.
func (f failoverReplica) Standby() *standby.Standby { return f.replica.standby }

// Position implements failover.Log.
func (f failoverReplica) Position() uint64 { return f.replica.log.Stored() }

// After implements failover.Log.
func (f failoverReplica) After(position uint64) []byte { return f.replica.tail.bytesSince(position) }

// Append implements failover.Log.
func (f failoverReplica) Append(records []byte) {
	replica := f.replica
	end := replica.log.Stored() + uint64(len(records))
	frame := append(standby.AppendRecordsHeader(nil, end, end), records...)
	diskManager{replica.mgr}.appendFrame(replica, frame)
	replica.tail.add(records, end, maxTail)
	replica.log.ReceiveRecords(records, end)
	replica.log.Commit(end)
	replica.startApplier()
}
