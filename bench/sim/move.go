package sim

import (
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard"
)

// move is the state of a shard move on the source node. The data is sent in one piece once the shard is sealed, and the
// catalog then decides which node is the primary.
type move struct {
	id             uint64
	shard          int
	to             topology.MemberNumber
	since          int64
	sent           bool // The data has been sent to the target.
	commitProposed bool // The catalog was asked to commit, so only it knows the outcome.
	aborted        bool
}

const (
	moveTick = 20
	// sealTimeout is how many milliseconds a move may keep its shard sealed while it waits for sagas to finish.
	sealTimeout = 2000
)

func (p *process) moving() bool {
	for _, m := range p.moves {
		if m != nil {
			return true
		}
	}
	return false
}

// updateMove starts or ends the move of shard i according to its assignment.
func (p *process) updateMove(i int, assigned *topology.Assignment) {
	if m := p.moves[i]; m != nil &&
		(assigned.MoveTarget == 0 || assigned.MoveID != m.id || assigned.Primary != p.number) {
		p.moves[i] = nil
		if s := p.shards[i]; assigned.Primary == p.number && !s.engine.Closed() {
			p.w.trace("node %d keeps shard %d", p.number, i)
			s.engine.EndExport(true)
			s.engine.Unseal()
		}
	}
	if s := p.shards[i]; p.w.opts.RealCatalog && s != nil && s.importedMove != 0 && s.importedMove != assigned.MoveID {
		s.engine.AbortImport()
		s.importedMove = 0
	}
	if assigned.Primary == p.number && assigned.MoveTarget != 0 && p.moves[i] == nil {
		p.moves[i] = &move{id: assigned.MoveID, shard: i, to: assigned.MoveTarget, since: p.w.now}
	}
}

func (p *process) tickMoves() {
	for _, m := range p.moves {
		if m != nil {
			p.shard(m.shard).enqueue(func() { m.tick(p) })
		}
	}
}

func (m *move) tick(p *process) {
	e := p.shards[m.shard].engine
	if e.Closed() || p.moves[m.shard] != m {
		return
	}
	e.Seal()
	switch {
	case m.commitProposed:
		m.proposeCommit(p)
	case m.sent || m.aborted:
	case e.Sealed():
		m.send(p)
	}
	if !m.commitProposed && p.w.now-m.since > sealTimeout {
		m.aborted = true
		p.w.control.proposeMoveEnd(p, m, false)
	}
}

// send tries to send the shard's data to the target.
func (m *move) send(p *process) {
	e := p.shards[m.shard].engine
	conn := p.connTo(m.to)
	if conn == nil || p.w.opts.RealCatalog && conn.to.env.Topology.Load().Assignments[m.shard].MoveID != m.id {
		return
	}
	e.BeginExport(m.id)
	var chunks [][]byte
	for {
		chunk, done := e.ExportChunk(m.id, 1<<10)
		if chunk == nil && !done {
			p.w.fail("shard %d is sealed but cannot be exported", m.shard)
			return
		}
		if chunk != nil {
			chunks = append(chunks, chunk)
		}
		if done {
			break
		}
	}
	m.sent = true
	arrived := func() {
		conn.to.run(func() {
			if conn.to.receive(m, chunks) {
				conn.to.gate(conn.to.last(), func() {
					p.w.net.sendOnce(m.to, p.number, func() { p.run(func() { m.proposeCommit(p) }) })
				})
			}
		})
	}
	p.gate(p.last(), func() { p.w.net.sendOnce(p.number, m.to, arrived) })
}

// receive imports the data on the target and reports whether the import is complete.
func (p *process) receive(m *move, chunks [][]byte) bool {
	s := p.shard(m.shard)
	if !s.engine.Closed() || p.w.opts.RealCatalog && p.env.Topology.Load().Assignments[m.shard].MoveID != m.id {
		return false
	}
	s.engine.BeginImport(m.id, shard.Makers())
	for _, chunk := range chunks {
		if err := s.engine.ImportChunk(chunk); err != nil {
			p.w.fail("cannot import shard %d: %v", m.shard, err)
			return false
		}
	}
	s.importedMove = m.id
	return s.engine.ImportComplete()
}

// proposeCommit asks the catalog to commit the move. It is called repeatedly until the topology shows the outcome.
func (m *move) proposeCommit(p *process) {
	if p.moves[m.shard] != m || m.aborted {
		return
	}
	m.commitProposed = true
	p.w.control.proposeMoveEnd(p, m, true)
}
