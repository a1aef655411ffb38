package replication

import (
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/replication/failover"
	"github.com/troupedb/troupe/shard/storage/replay"
	"github.com/troupedb/troupe/shard/storage/standby"
)

// This file gives package takeover its copies and links. A takeover.Share is rare, so it travels as JSON. An empty answer is a refusal.

const (
	// maxTail is how many bytes of the end of a log a copy keeps for others, where there are others.
	maxTail = 16 << 20
	// shareFor is how long an heir waits for the holders.
	reconcileTimeout = time.Second
)

var errReconcile = errors.New("its copy of a node that this one takes over from cannot be made the same as this one's")

// heir takes over from other processes.
type promoter struct{ *Manager }

// Take ends the copy of a process's log, and returns what it has come to. It is nil if there is none.
func (mgr *Manager) Promote(primary topology.IncarnationID) (all *replay.State, err error) {
	mgr.swapMu.Lock()
	defer mgr.swapMu.Unlock()
	d, h := mgr.opts.Topology.Load(), promoter{mgr}
	c := h.replicaOf(primary)
	if c == nil || !c.Freeze() {
		return h.promoteFromDisk(d, primary)
	}
	return failover.Promote(d, primary, c, h.replicaOf, h.survivorLinks())
}

// load is Take for a copy that an earlier process of this node has left on the disk.
func (p promoter) promoteFromDisk(d *topology.Topology, primary topology.IncarnationID) (*replay.State, error) {
	epochs := failover.PromotedShards(d, primary, 0)
	at := slices.IndexFunc(d.PreviousIncarnations, func(f topology.PreviousIncarnation) bool { return f.IncarnationID == primary })
	if len(epochs) == 0 || at < 0 || !slices.Contains(StoredReplicas(p.opts.Disk.Dir), primary) {
		return nil, nil
	}
	p.survivorLinks().CloseSurvivors(d, primary)
	p.opts.Logger.Warn("this node takes shards over from a copy on its disk, and serves nothing until it has read that", "shards", len(epochs))
	f, l, err := loadFiles(replicaDir(p.opts.Disk.Dir, primary), d.PreviousIncarnations[at].TruncateAt)
	if err != nil {
		return nil, err
	}
	p.logDiskError(f.closePromoted(l.Position()))
	return l.Finish(nil, false).Finish()
}

func (p promoter) logDiskError(err error) {
	if err != nil {
		p.opts.Logger.Warn("a copy that is taken over is not on the disk until its shards have checkpoints", "error", err)
	}
}

// copy is takeover.Copies.
func (p promoter) replicaOf(primary topology.IncarnationID) failover.Replica {
	if c := p.findLocal(primary); c != nil {
		return frozenReplica{c}
	}
	return nil
}

// holders returns the links to all partners, of which some may be holders.
func (p promoter) survivorLinks() failover.Links {
	p.mu.Lock()
	defer p.mu.Unlock()
	all := failover.Links{}
	for at, replica := range p.remote {
		if l := replica.link.Load(); l != nil {
			all[at.IncarnationID] = survivorLink{p.Manager, l}
		}
	}
	return all
}

// answer is a holder's part. c is its copy of the heir, whose goroutine calls it.
func (p promoter) handleReconcile(c *localReplica, kind byte, request []byte) []byte {
	var s failover.Message
	if json.Unmarshal(request, &s) != nil || s.Of == c.primary.IncarnationID {
		return nil
	}
	response, ok := failover.Respond(c.standby, p.replicaOf(s.Of), &s, kind == frameMerge)
	if !ok {
		return nil
	}
	b, _ := json.Marshal(response) // numbers and bytes never fail
	return b
}

// holder is a link as a takeover.Link.
type survivorLink struct {
	mgr  *Manager
	link *replicaLink
}

// Ask implements takeover.Link.
func (h survivorLink) Request(s *failover.Message, inherit bool) (response failover.Message, ok bool) {
	defer time.AfterFunc(reconcileTimeout, func() { h.link.fail(errUnresponsive) }).Stop()
	kind := byte(frameTail)
	if inherit {
		kind = frameMerge
	}
	b, _ := json.Marshal(s) // numbers and bytes never fail
	b, err := h.link.request(h.mgr.ctx, append([]byte{kind}, b...)...)
	ok = err == nil && json.Unmarshal(b, &response) == nil
	return response, ok
}

// End implements takeover.Link.
func (s survivorLink) Close() { s.link.fail(errReconcile) }

// estate is the copy of a dead process's log, as a takeover.Copy and a takeover.Log.
type frozenReplica struct{ replica *localReplica }

// Freeze implements takeover.Copy.
func (f frozenReplica) Freeze() bool { return f.replica.freeze() }

// With implements takeover.Copy.
func (e frozenReplica) WithLog(f func(failover.Log)) { e.replica.whenApplied(func() { f(e) }) }

// End implements takeover.Copy.
func (f frozenReplica) Finish() (*replay.State, error) {
	c, h := f.replica, promoter{f.replica.mgr}
	h.mu.Lock()
	delete(h.local, c.primary.IncarnationID)
	h.mu.Unlock()
	if !c.stop() {
		return nil, errClosed
	}
	h.logDiskError(c.disk.files.closePromoted(c.position))
	return c.standby.Finish()
}

// Standby implements takeover.Log.
func (f frozenReplica) Standby() *standby.Standby { return f.replica.standby }

// Position implements takeover.Log.
func (f frozenReplica) Position() uint64 { return f.replica.position }

// After implements takeover.Log.
func (f frozenReplica) After(position uint64) []byte { return f.replica.tail.bytesSince(position) }

// Append implements takeover.Log.
func (f frozenReplica) Append(records []byte) {
	c := f.replica
	end := c.position + uint64(len(records))
	frame := append(standby.AppendRecordsHeader(nil, end), records...)
	diskManager{c.mgr}.appendFrame(c, frame)
	c.tail.add(records, end, maxTail)
	c.position = end
	_ = c.standby.Apply(frame) // the standby keeps the error for who takes it
}
