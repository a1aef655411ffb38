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

// Promote stops this node's replica of a failed primary, reconciles it with the surviving replicas, and returns the
// recovered state, which the caller owns. It returns nil if there is no such replica. It first waits for up to
// promotionDelay, because the primary may still be serving reads.
func (mgr *Manager) Promote(primary topology.IncarnationID) (state *replay.State, err error) {
	mgr.swapMu.Lock()
	defer mgr.swapMu.Unlock()
	topo, p := mgr.opts.Topology.Load(), promoter{mgr}
	mgr.outwaitLeases(topo)
	replica := p.replicaOf(primary)
	if replica == nil || !replica.Freeze() {
		return p.promoteFromDisk(topo, primary)
	}
	if state, err = failover.Promote(topo, primary, replica, p.replicaOf, p.survivorLinks()); state != nil {
		epochs := failover.PromotedShards(topo, primary, 0)
		mgr.addUnopened(topo, epochs, state)
		p.logNeverSaved(epochs, state)
	}
	return state, err
}

// logNeverSaved logs the data of the promoted shards that the replica's files lack. The node's log would otherwise hold
// changes that cannot be replayed until the shards have a checkpoint.
func (p promoter) logNeverSaved(epochs map[int]uint64, state *replay.State) {
	for n, epoch := range epochs { // iteration order does not matter
		if s := state.Shards[n]; s.NeverSaved && p.opts.Disk.Dir != "" {
			p.opts.Log.LogShardData(n, epoch, s.KS)
		}
	}
}

// promoteFromDisk promotes a replica that a previous incarnation of this node left on disk. It returns nil if there is
// none.
func (p promoter) promoteFromDisk(topo *topology.Topology, primary topology.IncarnationID) (*replay.State, error) {
	epochs := failover.PromotedShards(topo, primary, 0)
	i := slices.IndexFunc(topo.PreviousIncarnations, func(prev topology.PreviousIncarnation) bool {
		return prev.IncarnationID == primary
	})
	disk, dir := p.opts.Disk.Files, p.opts.Disk.Dir
	if len(epochs) == 0 || i < 0 || !slices.Contains(StoredReplicas(disk, dir), primary) {
		return nil, nil
	}
	p.survivorLinks().CloseSurvivors(topo, primary)
	p.opts.Logger.Warn("promoting replica from disk; this node is unavailable until loading finishes",
		"shards", len(epochs))
	diskFiles, loader, err := loadFiles(disk, replicaDir(dir, primary), topo.PreviousIncarnations[i].TruncateAt)
	if err != nil {
		return nil, err
	}
	p.logDiskError(diskFiles.closePromoted(loader.Position()))
	return loader.IntoStandby(false).Finish()
}

func (p promoter) logDiskError(err error) {
	if err != nil {
		p.opts.Logger.Warn("cannot persist promoted replica; its shards are not durable until the next checkpoint",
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
	response, ok := failover.Respond(replica.standby, p.replicaOf(msg.Failed), &msg, kind == frameMerge)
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
		hasOthers = slices.ContainsFunc(src.standby.Detachable(), func(n int) bool { return msg.Epochs[n] == 0 })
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

// Finish implements failover.Replica.
func (f failoverReplica) Finish() (*replay.State, error) {
	replica, p := f.replica, promoter{f.replica.mgr}
	p.mu.Lock()
	delete(p.local, replica.primary.IncarnationID)
	p.mu.Unlock()
	if !replica.stop() {
		return nil, errClosed
	}
	p.logDiskError(replica.disk.files.closePromoted(replica.position))
	return replica.standby.Finish()
}

// Standby implements failover.Log.
func (f failoverReplica) Standby() *standby.Standby { return f.replica.standby }

// Position implements failover.Log.
func (f failoverReplica) Position() uint64 { return f.replica.position }

// After implements failover.Log.
func (f failoverReplica) After(position uint64) []byte { return f.replica.tail.bytesSince(position) }

// Append implements failover.Log.
func (f failoverReplica) Append(records []byte) {
	replica := f.replica
	end := replica.position + uint64(len(records))
	frame := append(standby.AppendRecordsHeader(nil, end), records...)
	diskManager{replica.mgr}.appendFrame(replica, frame)
	replica.tail.add(records, end, maxTail)
	replica.position = end
	_ = replica.standby.Apply(frame) // the standby remembers the error and reports it on promotion
}
