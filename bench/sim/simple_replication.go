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

// With Options.Replicated, a node's log is kept by its replica, the next node that is up, instead of on a disk: a
// record counts as written once the replica holds it. When the node goes down, the replica is promoted.

// replicationState is the part of a process's state that concerns replication and failover.
type replicationState struct {
	image       *vfs.Memory // its log as its replica holds it, or nil while the process still writes to it
	superseded  bool        // The process has been failed over or replaced, so nothing that it does counts anymore.
	promoted    map[topology.IncarnationID]*coordinator.RecoveredState
	senders     []*replicaSender      // used only with the real catalog, as is replicas
	replicas    map[*process]*replica // replicas of the logs of other processes
	logEnd      *uint64               // the final end of its log after a failover, or nil
	lateCommits []lateCommit
	promotion   promotion
	switchoverState
	switchoverImages map[int]*vfs.Memory // by shard, the log of the previous primary at the switchover
}

// lateCommit is a commit by a process that has already been failed over. A surviving replica may still receive it.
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

// assignReplicas gives each member that is up a replica that is also up.
func (a *controlPlane) assignReplicas() {
	changed := false
	for i := range a.topo.Members {
		m, next := &a.topo.Members[i], topology.Replica{}
		for k := 1; k < len(a.topo.Members) && next.Member == 0; k++ {
			if o := &a.topo.Members[(i+k)%len(a.topo.Members)]; o.State == topology.Up {
				next = topology.Replica{Member: o.Number, IncarnationID: o.IncarnationID}
			}
		}
		if m.State == topology.Up && m.InSync[0] != next {
			m.InSync[0], changed = next, true
		}
	}
	if changed {
		a.publish()
	}
}

// failOver promotes the replica of a member whose process has exited or is presumed to have.
func (a *controlPlane) failOver(m *topology.Member) {
	successor, was := a.topo.Member(m.InSync[0].Member), a.processes[m.IncarnationID]
	if successor == nil || successor.State != topology.Up || successor.IncarnationID != m.InSync[0].IncarnationID ||
		was == nil {
		return
	}
	a.w.Stats.Failovers++
	a.w.trace("node %d is promoted in place of incarnation %d of node %d", successor.Number, m.IncarnationID, m.Number)
	was.supersede()
	// Discard unreplicated history even if the process is still alive, because a saga may run again on the new primary.
	was.discardHistoryAfter(was.written)
	for i := range a.topo.Assignments {
		s := &a.topo.Assignments[i]
		if s.Primary == m.Number || s.MoveTarget == m.Number {
			s.MoveTarget, s.MoveID = 0, 0
		}
		if s.Primary == m.Number {
			s.Primary, s.PromotedFrom = successor.Number, m.IncarnationID
			s.Epoch++
		}
	}
	former := []topology.PreviousIncarnation{
		{IncarnationID: m.IncarnationID, Member: successor.Number, ResolvedAs: m.IncarnationID,
			SourceLog: m.IncarnationID},
	}
	for _, f := range a.topo.PreviousIncarnations {
		if f.Member == m.Number {
			f.Member, f.SourceLog = successor.Number, m.IncarnationID
		}
		former = append(former, f)
	}
	a.topo.PreviousIncarnations = former
	m.Incarnation, m.IncarnationID, m.InSync = 0, a.nextIncarnation(), [topology.MaxReplicationFactor -
		1]topology.Replica{}
	a.publish()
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

// adopt makes replicated data the shard's own. In the simple model, this node's replica receives the data immediately.
func (s *shardNode) adopt(assigned *topology.Assignment, data *keyspace.Keyspace) {
	if s.p.w.o.RealCatalog { // With the real catalog, the replica needs a full sync.
		s.engine.Adopt(data, changelog.Promoted, s.p.clock())
		s.p.driver.markUncheckpointed(s.index)
		return
	}
	s.p.log.LogShardData(s.index, assigned.Epoch, data)
	s.engine.Adopt(data, changelog.Retained, s.p.clock())
}

// recoveredState returns the state that p recovered from a failed process when it was promoted in its place.
func (p *process) recoveredState(of topology.IncarnationID) *coordinator.RecoveredState {
	if r := p.promoted[of]; r != nil {
		return r
	}
	var found *replay.State
	if !p.w.o.RealCatalog {
		found = p.readLog(p.w.control.processes[of].image)
	} else if found = p.promoteFrom(of); found == nil {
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
	r, err := coordinator.NewRecoveredState(of, found)
	if err != nil {
		p.w.fail("node %d, incarnation %d: %v", p.number, of, err)
		return nil
	}
	if p.promoted == nil {
		p.promoted = map[topology.IncarnationID]*coordinator.RecoveredState{}
	}
	p.promoted[of] = r
	r.RestoreParticipants(p.sagas)
	r.DiscardUnassigned(p.env.Topology.Load(), of)
	return r
}

// openPromoted opens the shard with the data recovered from its failed primary. It returns false if that data is
// missing.
func (s *shardNode) openPromoted(assigned *topology.Assignment) bool {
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
