package sim

import (
	"log/slog"

	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/coordinator"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/changelog"
	"github.com/troupedb/troupe/shard/disk"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/persist"
	"github.com/troupedb/troupe/shard/replay"
)

// In worlds with copies a node's log is at its partner, which is the next node that is up, instead of on a disk: what is written
// is what the partner has. If the node is down the partner takes its shards over.

// copied is what a process has to do with copies.
type replicationState struct {
	image     *disk.Memory // its log as its partner has it, nil: the process writes that still
	deposed   bool         // another node has taken it over, so that nothing of it counts any more
	promoted  map[directory.IncarnationID]*coordinator.RecoveredState
	partners  []*replicaSender      // in a whole world, as are these:
	replicas  map[*process]*replica // of the logs of others
	cut       *uint64               // where its log ends for good, nil: nobody has taken that over
	late      []lateCommit
	promotion promotion
	switchoverState
	handed map[int]*disk.Memory // by shard: the log of who has handed it over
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
	p.deposed = true
}

// partner gives each member that is up a partner that is.
func (a *arbiter) assignReplicas() {
	changed := false
	for i := range a.topo.Members {
		m, next := &a.topo.Members[i], directory.Replica{}
		for k := 1; k < len(a.topo.Members) && next.Member == 0; k++ {
			if o := &a.topo.Members[(i+k)%len(a.topo.Members)]; o.State == directory.Up {
				next = directory.Replica{Member: o.Number, IncarnationID: o.IncarnationID}
			}
		}
		if m.State == directory.Up && m.InSync[0] != next {
			m.InSync[0], changed = next, true
		}
	}
	if changed {
		a.changed()
	}
}

// takeOver gives the shards of a member whose process has ended, or counts as such, to its partner.
func (a *arbiter) failOver(m *directory.Member) {
	heir, was := a.topo.Member(m.InSync[0].Member), a.run[m.IncarnationID]
	if heir == nil || heir.State != directory.Up || heir.IncarnationID != m.InSync[0].IncarnationID || was == nil {
		return
	}
	a.w.Stats.Failovers++
	a.w.trace("node %d takes over process %d of node %d", heir.Number, m.IncarnationID, m.Number)
	was.supersede()
	was.forget(was.written) // also if it lives on: a saga may run again at the heir
	for i := range a.topo.Assignments {
		s := &a.topo.Assignments[i]
		if s.Primary == m.Number || s.MoveTarget == m.Number {
			s.MoveTarget, s.MoveID = 0, 0
		}
		if s.Primary == m.Number {
			s.Primary, s.PromotedFrom = heir.Number, m.IncarnationID
			s.Epoch++
		}
	}
	former := []directory.PreviousIncarnation{{IncarnationID: m.IncarnationID, Member: heir.Number, ResolvedAs: m.IncarnationID, SourceLog: m.IncarnationID}}
	for _, f := range a.topo.PreviousIncarnations {
		if f.Member == m.Number {
			f.Member, f.SourceLog = heir.Number, m.IncarnationID
		}
		former = append(former, f)
	}
	a.topo.PreviousIncarnations = former
	m.Incarnation, m.IncarnationID, m.InSync = 0, a.nextIncarnation(), [directory.MaxReplicationFactor - 1]directory.Replica{}
	a.changed()
}

// read returns what another process's log has come to.
func (p *process) readLog(image *disk.Memory) *replay.State {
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
func (s *shardNode) adopt(assigned *directory.Assignment, data *keyspace.Keyspace) {
	if s.p.w.o.Whole { // or is filled
		s.engine.Adopt(data, changelog.Promoted, s.p.clock())
		s.p.drive.secure(s.index)
		return
	}
	s.p.log.LogShardData(s.index, assigned.Epoch, data)
	s.engine.Adopt(data, changelog.Retained, s.p.clock())
}

// remains returns what this process has of another one that it has taken over.
func (p *process) recoveredState(of directory.IncarnationID) *coordinator.RecoveredState {
	if r := p.promoted[of]; r != nil {
		return r
	}
	var found *replay.State
	if !p.w.o.Whole {
		found = p.readLog(p.w.arbiter.run[of].image)
	} else if found = p.promoteFrom(of); found == nil {
		return nil
	}
	for i, a := range p.env.Topology.Load().Assignments {
		if kept, ok := found.Shards[i]; ok && a.FromSwitchover() { // it was taken out of the copy
			kept.KS.Close()
			delete(found.Shards, i)
		}
	}
	p.w.Stats.Revived += len(found.Prepared)
	r, err := coordinator.NewRecoveredState(of, found)
	if err != nil {
		p.w.fail("node %d, process %d: %v", p.number, of, err)
		return nil
	}
	if p.promoted == nil {
		p.promoted = map[directory.IncarnationID]*coordinator.RecoveredState{}
	}
	p.promoted[of] = r
	r.RestoreParticipants(p.sagas)
	r.DiscardUnassigned(p.env.Topology.Load(), of)
	return r
}

// takeOver opens a shard with what a process of another node had; false: that had nothing.
func (s *shardNode) openPromoted(assigned *directory.Assignment) bool {
	p := s.p
	kept := p.recoveredState(assigned.PromotedFrom).ClaimShard(s.index)
	defer kept.Txns.ShardDone(s.index)
	if kept.Data == nil || !assigned.Matches(kept.StoredShard) {
		p.w.fail("shard %d is lost with process %d, whose copy has it under %+v", s.index, assigned.PromotedFrom, kept.StoredShard)
		return false
	}
	s.adopt(assigned, kept.Data)
	s.restore(kept.Txns)
	return true
}
