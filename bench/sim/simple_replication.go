package sim

import (
	"log/slog"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/storage/persist"
	"github.com/troupedb/troupe/shard/storage/replay"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// This file implements simplified replication, for Options.Replicated without the real catalog. Each node's replica is
// the next node that is up. The in-memory disk stands for the replica's copy of the log, so a record is replicated once
// it is written. When a node goes down, its replica is promoted.

// replicationState holds a process's replication and failover state.
type replicationState struct {
	image       *vfs.Memory // the replica's final copy of the log; nil while the process still writes to it
	superseded  bool        // The process has been failed over or replaced, so its later writes do not count.
	promoted    map[topology.IncarnationID]*coordinator.RecoveredState
	senders     []*replicaSender      // senders and replicas are used only with the real catalog
	replicas    map[*process]*replica // replicas of the logs of other processes
	logEnd      *uint64               // the final end of its log after a failover, or nil
	lateCommits []lateCommit
	promotion   promotion
	switchoverState
	switchoverImages map[int]*vfs.Memory // by shard, the log of the previous primary at the switchover
}

// lateCommit is a commit by a process that has already been failed over. It counts only if its log record still reaches
// a replica.
type lateCommit struct {
	saga              engine.SagaID
	attempt, position uint64
}

// supersede takes the final image of the process's log and marks the process as superseded.
func (p *process) supersede() {
	if p.image == nil {
		p.image = p.node.disk.AfterProcessExit()
	}
	p.superseded = true
}

// assignReplicas gives each live member a replica on the next live member.
func (cp *controlPlane) assignReplicas() {
	changed := false
	for i := range cp.topo.Members {
		m, next := &cp.topo.Members[i], topology.Replica{}
		for k := 1; k < len(cp.topo.Members) && next.Member == 0; k++ {
			if other := &cp.topo.Members[(i+k)%len(cp.topo.Members)]; other.State == topology.Up {
				next = topology.Replica{Member: other.Number, IncarnationID: other.IncarnationID}
			}
		}
		if m.State == topology.Up && m.InSync[0] != next {
			m.InSync[0], changed = next, true
		}
	}
	if changed {
		cp.publish()
	}
}

// failOver promotes the replica of a member whose process has exited or is presumed dead.
func (cp *controlPlane) failOver(m *topology.Member) {
	successor, failed := cp.topo.Member(m.InSync[0].Member), cp.processes[m.IncarnationID]
	if successor == nil || successor.State != topology.Up || successor.IncarnationID != m.InSync[0].IncarnationID ||
		failed == nil {
		return
	}
	cp.w.Stats.Failovers++
	cp.w.trace("node %d is promoted in place of incarnation %d of node %d", successor.Number, m.IncarnationID, m.Number)
	failed.supersede()
	// Discard unreplicated history even if the process is still alive, because a saga may run again on the new primary.
	failed.discardHistoryAfter(failed.written)
	for i := range cp.topo.Assignments {
		s := &cp.topo.Assignments[i]
		if s.Primary == m.Number || s.MoveTarget == m.Number {
			s.MoveTarget, s.MoveID = 0, 0
		}
		if s.Primary == m.Number {
			s.Primary, s.PromotedFrom = successor.Number, m.IncarnationID
			s.Epoch++
		}
	}
	previous := []topology.PreviousIncarnation{
		{IncarnationID: m.IncarnationID, Member: successor.Number, ResolvedAs: m.IncarnationID,
			SourceIncarnation: m.IncarnationID},
	}
	for _, prev := range cp.topo.PreviousIncarnations {
		if prev.Member == m.Number {
			prev.Member, prev.SourceIncarnation = successor.Number, m.IncarnationID
		}
		previous = append(previous, prev)
	}
	cp.topo.PreviousIncarnations = previous
	m.Incarnation, m.IncarnationID, m.InSync = 0, cp.nextIncarnation(), [topology.MaxReplicationFactor -
		1]topology.Replica{}
	cp.publish()
}

// readLog replays the log of another process and returns the resulting state.
func (p *process) readLog(image *vfs.Memory) *replay.State {
	store, found, err := persist.Open(persist.Options{
		FS: image.AfterProcessExit(), Log: changelog.New(), Makers: shard.Makers(),
		Logger: slog.New(slog.DiscardHandler), Policy: persist.Never,
	})
	if err != nil {
		p.w.fail("node %d cannot read the log of another node: %v", p.number, err)
		return &replay.State{}
	}
	_ = store.Close()
	return &found.State
}

// adopt installs replicated data as the shard's keyspace. With simplified replication, the data also reaches this
// node's own replica immediately.
func (s *simShard) adopt(assigned *topology.Assignment, data *keyspace.Keyspace) {
	if s.p.w.opts.RealCatalog { // With the real catalog, the replica needs a full sync.
		s.engine.Adopt(data, changelog.Promoted, s.p.clock())
		s.p.driver.markUncheckpointed(s.index)
		return
	}
	s.p.log.LogShardData(s.index, assigned.Epoch, data)
	s.engine.Adopt(data, changelog.Retained, s.p.clock())
}

// recoveredState returns the state that p recovered from the failed incarnation id. The first call performs the
// recovery.
func (p *process) recoveredState(id topology.IncarnationID) *coordinator.RecoveredState {
	if r := p.promoted[id]; r != nil {
		return r
	}
	var found *replay.State
	if !p.w.opts.RealCatalog {
		found = p.readLog(p.w.control.processes[id].image)
	} else if found = p.promoteFrom(id); found == nil {
		return nil
	}
	for i, a := range p.env.Topology.Load().Assignments {
		// The shard was already detached from the replica.
		if retained, ok := found.Shards[i]; ok && a.FromSwitchover() {
			retained.KS.Close()
			delete(found.Shards, i)
		}
	}
	p.w.Stats.Recovered += len(found.Prepared)
	r, err := coordinator.NewRecoveredState(id, found)
	if err != nil {
		p.w.fail("node %d, incarnation %d: %v", p.number, id, err)
		return nil
	}
	if p.promoted == nil {
		p.promoted = map[topology.IncarnationID]*coordinator.RecoveredState{}
	}
	p.promoted[id] = r
	r.RestoreParticipants(p.sagas)
	r.DiscardUnassigned(p.env.Topology.Load(), id)
	return r
}

// openPromoted opens the shard with the data recovered from its failed primary. It returns false if that data is
// missing.
func (s *simShard) openPromoted(assigned *topology.Assignment) bool {
	p := s.p
	retained := p.recoveredState(assigned.PromotedFrom).ClaimShard(s.index)
	defer retained.Txns.ShardDone(s.index)
	if retained.Data == nil || !assigned.Matches(retained.StoredShard) {
		p.w.fail("shard %d was lost with incarnation %d; the replica holds %+v",
			s.index, assigned.PromotedFrom, retained.StoredShard)
		return false
	}
	s.adopt(assigned, retained.Data)
	s.restorePrepared(retained.Txns)
	return true
}
