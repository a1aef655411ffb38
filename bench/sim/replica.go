package sim

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/catalog"
	"github.com/troupedb/troupe/coordinator/placement"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/storage/standby"
)

// With the real catalog and replication, a process streams its log to replicas, following the same rules as package
// replication. It keeps serving during a full sync and removes unresponsive replicas. Output waits for a replica
// whenever the catalog might list that replica as in sync. Unlike in production, a broken link is never resumed; the
// replica gets another full sync instead.

const (
	replicationTick = 20
	// ackTimeout is how many milliseconds a replica may take to acknowledge a frame.
	ackTimeout = 1500
	// reproposeAfter is how many milliseconds to wait for a result before proposing a catalog entry again.
	reproposeAfter = 400
	// syncChunk is the number of bytes that a full sync sends at a time. It is tiny, so that many other events
	// interleave with a sync.
	syncChunk = 24
	// compareRate is the probability per replicationTick that digests are compared with a replica.
	compareRate = 0.1
	// outOfMemoryRate is the probability per replicationTick that a replica is removed while its node is out of memory.
	outOfMemoryRate = 0.01
)

// replicaSender is the primary's state for one replica.
type replicaSender struct {
	p   *process
	ref topology.Replica
	*replicationLink
	log *changelog.Reader

	gatesOutput    bool           // Output waits for the replica, because the catalog may list it as in sync.
	inSync         bool           // The catalog lists the replica as in sync.
	switchBackOnly bool           // The replica is a restarted member that is synced only to take its own shards back.
	removing       bool           // The replica is being removed.
	epochs         map[int]uint64 // the replica's shard epochs when it last held all shards
	deadline       int64          // the deadline of the awaited response, or 0
	sync           *fullSync      // nil unless a shard is being synced
}

// fullSync is an in-progress full sync of one shard.
type fullSync struct {
	s    *simShard
	scan *engine.SnapshotScan
}

// tickReplication adds, advances and removes the process's replicas.
func (p *process) tickReplication() {
	if !p.joined() {
		return
	}
	topo := p.env.Topology.Load()
	wanted, ready := placement.Replicas(topo.Members, p.number, topo.ReplicationFactor-1), true
	p.updatePreferredPrimaries(wanted)
	for _, n := range wanted {
		ref, to := topology.Replica{Member: n, IncarnationID: topo.Member(n).IncarnationID}, p.connTo(n)
		i := slices.IndexFunc(p.senders, func(rs *replicaSender) bool { return rs.ref == ref })
		if i < 0 && to != nil && to.to.incarnation == topo.Member(n).Incarnation &&
			topo.Member(n).State != topology.Down {
			p.senders = append(p.senders, newReplicaSender(p, ref, to.to))
		}
		ready = ready && i >= 0 && p.senders[i].inSync
	}
	for _, rs := range slices.Clone(p.senders) {
		m := topo.Member(rs.ref.Member)
		switch unwanted := !rs.switchBackOnly && !slices.Contains(wanted, m.Number) &&
			placement.CanDropReplica(topo, m, ready); {
		case m.IncarnationID != rs.ref.IncarnationID: // The catalog removed the replica along with its incarnation.
			rs.close()
		case p.switchover != nil && p.switchover.to == rs && p.switchover.step >= proposing:
			// Wait, because only one catalog entry per replica may be in flight.
		case rs.removing || rs.unresponsive() || m.State == topology.Down || unwanted:
			rs.remove()
		default:
			rs.tick()
		}
	}
	p.tickGracefulRestart()
}

func newReplicaSender(p *process, ref topology.Replica, to *process) *replicaSender {
	rs := &replicaSender{p: p, ref: ref, replicationLink: newReplicationLink(p, to)}
	rs.log = p.log.AddReader(func(r *changelog.Reader, records []byte, end uint64) {
		if !rs.gatesOutput {
			r.Commit(end)
		}
		rs.send(append(standby.AppendRecordsHeader(nil, end), records...))
	})
	rs.begin = rs.log.From()
	for _, id := range p.sagas.Outcomes() {
		p.log.LogCommitAgain(id)
	}
	rs.acknowledged = func(position uint64) {
		if rs.gatesOutput {
			rs.log.Commit(position)
			p.release()
		}
	}
	return rs
}

// tick advances the replica by one step: it continues a full sync, checks for missing shards, or compares digests.
func (rs *replicaSender) tick() {
	p, topo := rs.p, rs.p.env.Topology.Load()
	underReplicated := slices.ContainsFunc(topo.Assignments, func(a topology.Assignment) bool {
		return a.Primary == p.number && a.UnderReplicated
	})
	switch {
	case rs.outOfMemory() && p.w.chance(outOfMemoryRate):
		p.w.Stats.ReplicasEvicted++
		rs.remove()
	case rs.sync != nil:
		rs.syncNextChunk()
	case p.w.now < rs.deadline, rs.pendingQueries > 0:
	case !rs.inSync || underReplicated:
		rs.deadline = p.w.now + ackTimeout
		p.log.Flush()
		rs.queryShards(func(epochs map[int]uint64, arriving []int) {
			if rs.deadline = 0; !rs.removing && rs.sync == nil &&
				p.env.Topology.Load().LayoutVersion() == topo.LayoutVersion() {
				rs.onShardList(epochs, arriving)
			}
		})
	case p.w.rng.Float64() < compareRate:
		rs.compareDigests()
	}
}

// onShardList handles the replica's list of shards. It starts a full sync of a missing shard, or tells the catalog that
// the replica has all of them.
func (rs *replicaSender) onShardList(epochs map[int]uint64, arriving []int) {
	p, topo := rs.p, rs.p.env.Topology.Load()
	var synced []topology.StoredShard
	for i := range topo.Assignments {
		switch s := p.shard(i); {
		case topo.IsLocal(i) && !rs.shouldReplicate(&topo.Assignments[i]), rs.switchBackOnly && !topo.IsLocal(i):
		case s.engine.Closed() && (topo.IsLocal(i) || s.engine.Importing(0) && !slices.Contains(arriving, i)):
			return // The shard is about to open, and its existing keys are not in the log.
		case s.engine.Closed():
		case epochs[i] == s.engine.Epoch():
			synced = append(synced, topology.StoredShard{Shard: i, Epoch: epochs[i]})
		case rs.outOfMemory():
			p.w.Stats.SyncsRefused++
			return
		case p.log.DecidedUpTo() >= rs.log.From():
			p.w.Stats.FullSyncs++
			rs.sync = &fullSync{s, engine.NewSnapshotScan(s.engine)}
			rs.send(standby.SnapshotBeginFrame(i, shard.StateOf(s.engine)))
			return
		default:
			return
		}
	}
	if rs.epochs = epochs; rs.switchBackOnly {
		return
	}
	if rs.gatesOutput {
		rs.reportInSync(synced)
		return
	}
	// The response to the next query proves that the replica holds everything that was ever committed.
	p.log.Barrier(func(uint64) { rs.gatesOutput = true })
}

// outOfMemory reports whether the replica's node is out of memory.
func (rs *replicaSender) outOfMemory() bool {
	return !rs.p.w.faultsStopped && rs.p.w.now < rs.to.node.outOfMemoryUntil
}

// syncNextChunk sends the next chunk of a shard, as standby.FullSync does.
func (rs *replicaSender) syncNextChunk() {
	sync, log := rs.sync, rs.p.log
	var ops []byte
	done := sync.scan.Invalidated()
	switch {
	case done:
	case !sync.scan.CanFinish():
		ops, _ = sync.scan.Next(syncChunk, false)
	case sync.scan.Finish(func(b []byte) { ops = append(ops, b...) }):
		if done = true; log.DecidedUpTo() >= rs.log.From() {
			log.Barrier(func(position uint64) {
				rs.send(standby.SnapshotEndFrame(sync.s.index, shard.StateOf(sync.s.engine), ops, position))
			})
		}
	}
	if done {
		sync.scan.End()
		rs.sync = nil
	} else if len(ops) > 0 {
		rs.send(standby.AppendSnapshotData(nil, sync.s.index, ops))
	}
}

// reportInSync tells the catalog that the replica holds all of the given shards.
func (rs *replicaSender) reportInSync(shards []topology.StoredShard) {
	p, c := rs.p, rs.p.w.control.catalog
	self := c.memberSeenBy(p, p.number)
	if rs.deadline = p.w.now + reproposeAfter; !rs.inSync {
		c.propose(p, catalog.NewReplicaAdd(self, rs.incarnation(), shards), func(r catalog.Result) {
			rs.deadline, rs.inSync = 0, rs.inSync || r.Refused == catalog.Accepted
		})
		return
	}
	// Register the replica as a surviving replica of the promoted shards, until the other replicas hold them too.
	if topo := p.env.Topology.Load(); topo.ReplicationFactor > 2 && lacksPromotedShard(topo, rs.ref) {
		c.propose(p, catalog.NewReplicaAdd(self, rs.incarnation(), shards), nil)
	}
	shards = slices.DeleteFunc(shards, func(stored topology.StoredShard) bool {
		return slices.ContainsFunc(p.senders, func(rs *replicaSender) bool {
			return rs.gatesOutput && rs.epochs[stored.Shard] != stored.Epoch
		})
	})
	c.propose(p, catalog.NewMarkReplicated(self, shards), nil)
}

func (rs *replicaSender) incarnation() catalog.IncarnationRef {
	return catalog.IncarnationRef{ID: memberID(rs.ref.Member), Incarnation: rs.to.incarnation}
}

// compareDigests sends the replica the digests of a random shard's non-empty slots, as standby.SendDigest does.
func (rs *replicaSender) compareDigests() {
	p := rs.p
	if s := p.shards[p.w.rng.IntN(len(p.shards))]; s != nil && !s.engine.Closed() && !s.engine.AnyLocked() {
		for _, key := range keysOf(s.engine, 0) {
			p.w.Stats.Compared++
			slot := int(slotOf([]byte(key)))
			p.log.Barrier(func(uint64) {
				rs.send(standby.DigestFrame(s.index, s.engine.Epoch(), slot, s.engine.KS.Digest(slot)))
			})
		}
	}
}

// remove starts or continues removing the replica. If the catalog might list the replica as in sync, output keeps
// waiting for it until the catalog confirms the removal.
func (rs *replicaSender) remove() {
	p, c := rs.p, rs.p.w.control.catalog
	if !rs.removing {
		// The simulator may drop a replica because the primary paused. Production does not, so count it as a link
		// failure.
		if rs.unacked > 0 && p.node.pausedUntil > rs.since {
			p.w.Stats.BrokenLinks++
		}
		if rs.backpressured() && rs.unresponsive() {
			p.w.Stats.TooSlow++
		}
		rs.removing, rs.inSync, rs.deadline = true, false, 0
	}
	switch {
	case !rs.gatesOutput:
		rs.close()
	case p.w.now >= rs.deadline:
		rs.deadline = p.w.now + reproposeAfter
		c.propose(p, catalog.NewReplicaDrop(c.memberSeenBy(p, p.number), rs.incarnation(), false),
			func(r catalog.Result) {
				if r.Refused == catalog.Accepted {
					rs.close()
				}
			})
	}
}

// close stops replicating to the replica and releases the output that waited for it.
func (rs *replicaSender) close() {
	p := rs.p
	if rs.sync != nil {
		rs.sync.scan.End()
	}
	rs.sync, rs.removing, rs.broken = nil, true, true
	p.senders = slices.DeleteFunc(p.senders, func(other *replicaSender) bool { return other == rs })
	rs.log.Close()
	p.release()
}
