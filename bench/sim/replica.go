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

// In whole worlds with copies a process gives its log to partners, by the rules of coordinator/replication: it fills one while it serves,
// waits for it from before the catalog hears of it until the catalog has dropped it, and drops one that is silent. A link that
// breaks does not go on: the partner is filled anew.

const (
	replicationTick = 20
	// maxSilence is how long a partner may have something to acknowledge.
	maxSilence = 1500
	// askAgain is after how long an entry is proposed again whose result has not come.
	reproposeAfter = 400
	// fillChunk is how many bytes of a shard are copied at a time: so few that much happens during a fill.
	syncChunk = 24
	// compares is how often a slot is compared with its copy, in a partnerTick.
	compareRate = 0.1
	// outgrows is how often a copy is given up while its partner is full, in a partnerTick.
	outOfMemoryRate = 0.01
)

// partner is another process that is to have a copy of this one's shards.
type replicaSender struct {
	p  *process
	at topology.Replica
	*replicationLink
	log *changelog.Reader

	gatesOutput    bool           // output waits for it, as the catalog may count it
	inSync         bool           // the catalog does
	switchBackOnly bool           // it only gets back the shards that it has lent
	removing       bool           // it is to be dropped
	epochs         map[int]uint64 // epochs of the shards that it had when it last had all
	until          int64          // an answer is awaited so long, 0: none is
	sync           *fullSync      // nil: no shard is being copied
}

// fill is a copy of a shard that is under way.
type fullSync struct {
	s    *shardNode
	scan *engine.SnapshotScan
}

// tendPartners is the tick of a process's partners.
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
		switch unwanted := !o.switchBackOnly && !slices.Contains(wanted, m.Number) && placement.CanDropReplica(d, m, ready); {
		case m.IncarnationID != o.at.IncarnationID: // the catalog has dropped it with its process
			o.close()
		case p.switchover != nil && p.switchover.to == o && p.switchover.step >= proposing: // one entry about it at a time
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

// tick does the next thing that the partner needs.
func (o *replicaSender) tick() {
	p, d := o.p, o.p.env.Topology.Load()
	underReplicated := slices.ContainsFunc(d.Assignments, func(a topology.Assignment) bool { return a.Primary == p.number && a.UnderReplicated })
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

// heard takes the partner's word of what it has. It begins to copy a shard that is missing, or tells the catalog that none is.
func (o *replicaSender) onShardList(has map[int]uint64, arriving []int) {
	p, d := o.p, o.p.env.Topology.Load()
	var all []topology.StoredShard
	for i := range d.Assignments {
		switch s := p.shard(i); {
		case d.IsLocal(i) && !o.shouldReplicate(&d.Assignments[i]), o.switchBackOnly && !d.IsLocal(i):
		case s.engine.Closed() && (d.IsLocal(i) || s.engine.Importing(0) && !slices.Contains(arriving, i)):
			return // it is about to come, and not wholly by the log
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
	p.log.Barrier(func(uint64) { o.gatesOutput = true }) // the answer to the next question shows that it has all that was ever safe
}

// full tells whether the partner has no room.
func (o *replicaSender) full() bool { return !o.p.w.faultsStopped && o.p.w.now < o.to.node.fullUntil }

// copyMore copies the next piece of a shard, as standby.Fill does.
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
			log.Barrier(func(position uint64) { o.send(standby.SnapshotEndFrame(f.s.index, f.s.engine, ops, position)) })
		}
	}
	if done {
		f.scan.End()
		o.sync = nil
	} else if len(ops) > 0 {
		o.send(standby.AppendSnapshotData(nil, f.s.index, ops))
	}
}

// tell tells the catalog that the partner has these shards, which are all.
func (o *replicaSender) reportInSync(all []topology.StoredShard) {
	p, c := o.p, o.p.w.control.catalog
	me := c.memberSeenBy(p, p.number)
	if o.until = p.w.now + reproposeAfter; !o.inSync {
		c.propose(p, catalog.NewReplicaAdd(me, o.incarnation(), all), func(r catalog.Result) {
			o.until, o.inSync = 0, o.inSync || r.Refused == catalog.Accepted
		})
		return
	}
	if d := p.env.Topology.Load(); d.ReplicationFactor > 2 && lacksPromotedShard(d, o.at) { // it is a holder until the others have them too
		c.propose(p, catalog.NewReplicaAdd(me, o.incarnation(), all), nil)
	}
	all = slices.DeleteFunc(all, func(k topology.StoredShard) bool {
		return slices.ContainsFunc(p.senders, func(o *replicaSender) bool { return o.gatesOutput && o.epochs[k.Shard] != k.Epoch })
	})
	c.propose(p, catalog.NewMarkReplicated(me, all), nil)
}

func (o *replicaSender) incarnation() catalog.IncarnationRef {
	return catalog.IncarnationRef{ID: memberID(o.at.Member), Incarnation: o.to.incarnation}
}

// compare has the partner compare the slots of a shard's keys with this process's, as standby.Compare does.
func (o *replicaSender) compare() {
	p := o.p
	if s := p.shards[p.w.rng.IntN(len(p.shards))]; s != nil && !s.engine.Closed() && !s.engine.AnyLocked() {
		for _, key := range keysOf(s.engine, 0) {
			p.w.Stats.Compared++
			p.log.Barrier(func(uint64) { o.send(standby.DigestFrame(s.index, s.engine, int(slotOf([]byte(key))))) })
		}
	}
}

// leave has the catalog drop the partner, if that may count it. Until then output waits for it.
func (o *replicaSender) remove() {
	p, c := o.p, o.p.w.control.catalog
	if !o.removing {
		if o.unacked > 0 && p.node.pausedUntil > o.since { // for its own pause, as the product does not: so the link has failed too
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
		c.propose(p, catalog.NewReplicaDrop(c.memberSeenBy(p, p.number), o.incarnation(), false), func(r catalog.Result) {
			if r.Refused == catalog.Accepted {
				o.close()
			}
		})
	}
}

// end forgets the partner.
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
