package sim

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/catalog"
	"github.com/troupedb/troupe/coordinator/placement"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/storage/standby"
)

// With the real catalog and replication, a process streams its log to replicas by the rules of package replication. It
// keeps serving during a full sync, and removes a replica that is unresponsive. Output waits for a replica whenever the
// catalog might list it as in sync. Unlike in production, a broken link is never resumed, and the replica gets another
// full sync instead.

const (
	replicationTick = 20
	// maxSilence is how many milliseconds a replica may take to acknowledge.
	maxSilence = 1500
	// reproposeAfter is how many milliseconds pass without a result before an entry is proposed again.
	reproposeAfter = 400
	// syncChunk is the number of bytes that a full sync sends at a time. It is tiny, so that a lot happens during a
	// sync.
	syncChunk = 24
	// compareRate is the probability per replicationTick that digests are compared with a replica.
	compareRate = 0.1
	// outOfMemoryRate is the probability per replicationTick that a replica is removed while its node is out of memory.
	outOfMemoryRate = 0.01
)

// replicaSender is the primary's state for one replica.
type replicaSender struct {
	p  *process
	at topology.Replica
	*replicationLink
	log *changelog.Reader

	gatesOutput    bool           // Output waits for the replica, because the catalog may list it as in sync.
	inSync         bool           // The catalog lists the replica as in sync.
	switchBackOnly bool           // The replica is synced only so that it can take its own shards back.
	removing       bool           // The replica is being removed.
	epochs         map[int]uint64 // the replica's shard epochs when it last held all shards
	until          int64          // the deadline of the awaited response, or 0
	sync           *fullSync      // nil unless a shard is being synced
}

// fullSync is the full sync of one shard that is in progress.
type fullSync struct {
	s    *shardNode
	scan *engine.SnapshotScan
}

// tickReplication adds, advances and removes the process's replicas.
func (p *process) tickReplication() {
	if !p.joined() {
		return
	}
	d := p.env.Topology.Load()
	wanted, ready := placement.Replicas(d.Members, p.number, d.ReplicationFactor-1), true
	p.updatePreferredPrimaries(wanted)
	for _, n := range wanted {
		at, to := topology.Replica{Member: n, IncarnationID: d.Member(n).IncarnationID}, p.connTo(n)
		i := slices.IndexFunc(p.senders, func(o *replicaSender) bool { return o.at == at })
		if i < 0 && to != nil && to.to.incarnation == d.Member(n).Incarnation && d.Member(n).State != topology.Down {
			p.senders = append(p.senders, newReplicaSender(p, at, to.to))
		}
		ready = ready && i >= 0 && p.senders[i].inSync
	}
	for _, o := range slices.Clone(p.senders) {
		m := d.Member(o.at.Member)
		switch unwanted := !o.switchBackOnly && !slices.Contains(wanted, m.Number) &&
			placement.CanDropReplica(d, m, ready); {
		case m.IncarnationID != o.at.IncarnationID: // The catalog removed the replica along with its incarnation.
			o.close()
		case p.switchover != nil && p.switchover.to == o && p.switchover.step >= proposing:
			// Only one entry about a replica may be in flight.
		case o.removing || o.unresponsive() || m.State == topology.Down || unwanted:
			o.remove()
		default:
			o.tick()
		}
	}
	p.tickGracefulRestart()
}

func newReplicaSender(p *process, at topology.Replica, to *process) *replicaSender {
	o := &replicaSender{p: p, at: at, replicationLink: newReplicationLink(p, to)}
	o.log = p.log.AddReader(func(r *changelog.Reader, records []byte, end uint64) {
		if !o.gatesOutput {
			r.Commit(end)
		}
		o.send(append(standby.AppendRecordsHeader(nil, end), records...))
	})
	o.begin = o.log.From()
	for _, id := range p.sagas.Outcomes() {
		p.log.RewriteCommit(id)
	}
	o.acknowledged = func(position uint64) {
		if o.gatesOutput {
			o.log.Commit(position)
			p.release()
		}
	}
	return o
}

// tick performs the next step for the replica.
func (o *replicaSender) tick() {
	p, d := o.p, o.p.env.Topology.Load()
	underReplicated := slices.ContainsFunc(d.Assignments, func(a topology.Assignment) bool {
		return a.Primary == p.number && a.UnderReplicated
	})
	switch {
	case o.full() && p.w.chance(outOfMemoryRate):
		p.w.Stats.ReplicasEvicted++
		o.remove()
	case o.sync != nil:
		o.syncNextChunk()
	case p.w.now < o.until, o.pendingQueries > 0:
	case !o.inSync || underReplicated:
		o.until = p.w.now + maxSilence
		p.log.Flush()
		o.queryShards(func(has map[int]uint64, arriving []int) {
			if o.until = 0; !o.removing && o.sync == nil && p.env.Topology.Load().LayoutVersion() == d.LayoutVersion() {
				o.onShardList(has, arriving)
			}
		})
	case p.w.rng.Float64() < compareRate:
		o.compare()
	}
}

// onShardList handles the replica's list of shards. It starts a full sync of a missing shard, or tells the catalog that
// none is missing.
func (o *replicaSender) onShardList(has map[int]uint64, arriving []int) {
	p, d := o.p, o.p.env.Topology.Load()
	var all []topology.StoredShard
	for i := range d.Assignments {
		switch s := p.shard(i); {
		case d.IsLocal(i) && !o.shouldReplicate(&d.Assignments[i]), o.switchBackOnly && !d.IsLocal(i):
		case s.engine.Closed() && (d.IsLocal(i) || s.engine.Importing(0) && !slices.Contains(arriving, i)):
			return // The shard is about to open, and its existing keys are not in the log.
		case s.engine.Closed():
		case has[i] == s.engine.Epoch():
			all = append(all, topology.StoredShard{Shard: i, Epoch: has[i]})
		case o.full():
			p.w.Stats.SyncsRefused++
			return
		case p.log.DecidedUpTo() >= o.log.From():
			p.w.Stats.FullSyncs++
			o.sync = &fullSync{s, engine.NewSnapshotScan(s.engine)}
			o.send(standby.SnapshotBeginFrame(i, s.engine))
			return
		default:
			return
		}
	}
	if o.epochs = has; o.switchBackOnly {
		return
	}
	if o.gatesOutput {
		o.reportInSync(all)
		return
	}
	// The response to the next query proves that the replica holds everything that was ever committed.
	p.log.Barrier(func(uint64) { o.gatesOutput = true })
}

// outOfMemory reports whether the replica's node is out of memory.
func (o *replicaSender) full() bool { return !o.p.w.faultsStopped && o.p.w.now < o.to.node.fullUntil }

// syncNextChunk sends the next chunk of a shard, as standby.FullSync does.
func (o *replicaSender) syncNextChunk() {
	f, log := o.sync, o.p.log
	var ops []byte
	done := f.scan.Invalidated()
	switch {
	case done:
	case !f.scan.CanFinish():
		ops, _ = f.scan.Next(syncChunk, false)
	case f.scan.Finish(func(b []byte) { ops = append(ops, b...) }):
		if done = true; log.DecidedUpTo() >= o.log.From() {
			log.Barrier(func(position uint64) {
				o.send(standby.SnapshotEndFrame(f.s.index, f.s.engine, ops, position))
			})
		}
	}
	if done {
		f.scan.End()
		o.sync = nil
	} else if len(ops) > 0 {
		o.send(standby.AppendSnapshotData(nil, f.s.index, ops))
	}
}

// reportInSync tells the catalog that the replica holds all of the given shards.
func (o *replicaSender) reportInSync(all []topology.StoredShard) {
	p, c := o.p, o.p.w.control.catalog
	me := c.memberSeenBy(p, p.number)
	if o.until = p.w.now + reproposeAfter; !o.inSync {
		c.propose(p, catalog.NewReplicaAdd(me, o.incarnation(), all), func(r catalog.Result) {
			o.until, o.inSync = 0, o.inSync || r.Refused == catalog.Accepted
		})
		return
	}
	// Register it as a surviving replica of the promoted shards until the other replicas hold them too.
	if d := p.env.Topology.Load(); d.ReplicationFactor > 2 && lacksPromotedShard(d, o.at) {
		c.propose(p, catalog.NewReplicaAdd(me, o.incarnation(), all), nil)
	}
	all = slices.DeleteFunc(all, func(k topology.StoredShard) bool {
		return slices.ContainsFunc(p.senders, func(o *replicaSender) bool {
			return o.gatesOutput && o.epochs[k.Shard] != k.Epoch
		})
	})
	c.propose(p, catalog.NewMarkReplicated(me, all), nil)
}

func (o *replicaSender) incarnation() catalog.IncarnationRef {
	return catalog.IncarnationRef{ID: memberID(o.at.Member), Incarnation: o.to.incarnation}
}

// compareDigests sends the replica the digests of a random shard's non-empty slots, as standby.SendDigest does.
func (o *replicaSender) compare() {
	p := o.p
	if s := p.shards[p.w.rng.IntN(len(p.shards))]; s != nil && !s.engine.Closed() && !s.engine.AnyLocked() {
		for _, key := range keysOf(s.engine, 0) {
			p.w.Stats.Compared++
			p.log.Barrier(func(uint64) { o.send(standby.DigestFrame(s.index, s.engine, int(slotOf([]byte(key))))) })
		}
	}
}

// remove removes the replica. If the catalog may list it as in sync, output keeps waiting for it until the catalog has
// removed it.
func (o *replicaSender) remove() {
	p, c := o.p, o.p.w.control.catalog
	if !o.removing {
		// The simulator may drop a replica because the primary paused. Production does not, so count it as a link
		// failure.
		if o.unacked > 0 && p.node.pausedUntil > o.since {
			p.w.Stats.BrokenLinks++
		}
		if o.backpressured() && o.unresponsive() {
			p.w.Stats.TooSlow++
		}
		o.removing, o.inSync, o.until = true, false, 0
	}
	switch {
	case !o.gatesOutput:
		o.close()
	case p.w.now >= o.until:
		o.until = p.w.now + reproposeAfter
		c.propose(p, catalog.NewReplicaDrop(c.memberSeenBy(p, p.number), o.incarnation(), false),
			func(r catalog.Result) {
				if r.Refused == catalog.Accepted {
					o.close()
				}
			})
	}
}

// close stops replicating to the replica and releases the output that waited for it.
func (o *replicaSender) close() {
	p := o.p
	if o.sync != nil {
		o.sync.scan.End()
	}
	o.sync, o.removing, o.broken = nil, true, true
	p.senders = slices.DeleteFunc(p.senders, func(other *replicaSender) bool { return other == o })
	o.log.Close()
	p.release()
}
