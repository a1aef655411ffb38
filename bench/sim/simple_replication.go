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

// In worlds with copies a node's log is at its partner, which is the next node that is up, instead of on a disk: what is written
// is what the partner has. If the node is down the partner takes its shards over.

// copied is what a process has to do with copies.
type replicationState struct {
	image       *vfs.Memory // its log as its partner has it, nil: the process writes that still
	superseded  bool        // another node has taken it over, so that nothing of it counts any more
	promoted    map[topology.IncarnationID]*coordinator.RecoveredState
	senders     []*replicaSender      // in a whole world, as are these:
	replicas    map[*process]*replica // of the logs of others
	logEnd      *uint64               // where its log ends for good, nil: nobody has taken that over
	lateCommits []lateCommit
	promotion   promotion
	switchoverState
	switchoverImages map[int]*vfs.Memory // by shard: the log of who has handed it over
}

// lateCommit is one of a process that was taken over already. A holder's copy may still get it.
type lateCommit struct {
	saga              engine.SagaID
	attempt, position uint64
}

// seal ends the writing of a process's log.
func (p *process) supersede() {
	if p.image == nil {
		p.image = p.node.disk.AfterProcessExit()
	}
	p.superseded = true
}

// partner gives each member that is up a partner that is.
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

// takeOver gives the shards of a member whose process has ended, or counts as such, to its partner.
func (a *controlPlane) failOver(m *topology.Member) {
	successor, was := a.topo.Member(m.InSync[0].Member), a.processes[m.IncarnationID]
	if successor == nil || successor.State != topology.Up || successor.IncarnationID != m.InSync[0].IncarnationID || was == nil {
		return
	}
	a.w.Stats.Failovers++
	a.w.trace("node %d takes over process %d of node %d", successor.Number, m.IncarnationID, m.Number)
	was.supersede()
	was.discardHistoryAfter(was.written) // also if it lives on: a saga may run again at the heir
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
	former := []topology.PreviousIncarnation{{IncarnationID: m.IncarnationID, Member: successor.Number, ResolvedAs: m.IncarnationID, SourceLog: m.IncarnationID}}
	for _, f := range a.topo.PreviousIncarnations {
		if f.Member == m.Number {
			f.Member, f.SourceLog = successor.Number, m.IncarnationID
		}
		former = append(former, f)
	}
	a.topo.PreviousIncarnations = former
	m.Incarnation, m.IncarnationID, m.InSync = 0, a.nextIncarnation(), [topology.MaxReplicationFactor - 1]topology.Replica{}
	a.publish()
}

// read returns what another process's log has come to.
func (p *process) readLog(image *vfs.Memory) *replay.State {
	store, found, err := persist.Open(persist.Options{
		FS: image.AfterProcessExit(), Log: changelog.New(), Makers: shard.Makers(), Logger: slog.New(slog.DiscardHandler), Policy: persist.Never,
	})
	if err != nil {
		p.w.fail("node %d cannot read the log of another: %v", p.number, err)
		return &replay.State{}
	}
	_ = store.Close()
	return &found.State
}

// adopt makes a copy the shard's data. This node's partner has it at once.
func (s *shardNode) adopt(assigned *topology.Assignment, data *keyspace.Keyspace) {
	if s.p.w.o.RealCatalog { // or is filled
		s.engine.Adopt(data, changelog.Promoted, s.p.clock())
		s.p.driver.markUncheckpointed(s.index)
		return
	}
	s.p.log.LogShardData(s.index, assigned.Epoch, data)
	s.engine.Adopt(data, changelog.Retained, s.p.clock())
}

// remains returns what this process has of another one that it has taken over.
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
		if retained, ok := found.Shards[i]; ok && a.FromSwitchover() { // it was taken out of the copy
			retained.KS.Close()
			delete(found.Shards, i)
		}
	}
	p.w.Stats.Recovered += len(found.Prepared)
	r, err := coordinator.NewRecoveredState(of, found)
	if err != nil {
		p.w.fail("node %d, process %d: %v", p.number, of, err)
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

// takeOver opens a shard with what a process of another node had; false: that had nothing.
func (s *shardNode) openPromoted(assigned *topology.Assignment) bool {
	p := s.p
	retained := p.recoveredState(assigned.PromotedFrom).ClaimShard(s.index)
	defer retained.Txns.ShardDone(s.index)
	if retained.Data == nil || !assigned.Matches(retained.StoredShard) {
		p.w.fail("shard %d is lost with process %d, whose copy has it under %+v", s.index, assigned.PromotedFrom, retained.StoredShard)
		return false
	}
	s.adopt(assigned, retained.Data)
	s.restorePrepared(retained.Txns)
	return true
}
