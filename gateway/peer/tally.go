package peer

import (
	"encoding/binary"

	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/shard/engine"
)

// Tally asks another node for its tally. The asker gets the answer for ReadTally, which is never Refused. It is false if
// nothing was sent, as the loop has no stream of its own.
func (l *Loop) Tally(to directory.MemberNumber, asker Asker, ticket uint64) bool {
	s := l.conns[to]
	if s == nil || s.loop != l || s.full() {
		return false
	}
	out, start := s.beginRequest(kindTally, asker, ticket, s.generation.Load())
	s.out = out
	finish(s.out, start)
	s.markDirty()
	return true
}

// tally answers with the directory's epoch and the tally, or with nothing if that cannot be read just now.
func (s *serving) tally(f *frame) {
	out, start := begin(s.conn.W.Buf, kindReply, f.id)
	epoch := s.net.env.Topology.Load().Epoch
	if v, ok := s.net.env.Tally.Snapshot(); ok && !s.fenced {
		out = binary.AppendUvarint(out, epoch)
		out = binary.AppendUvarint(out, uint64(v.Open))
		out = binary.AppendUvarint(out, v.Changes)
		for _, n := range v.Keys {
			out = binary.AppendUvarint(out, uint64(n))
		}
	}
	s.conn.W.Buf = out
	s.conn.Await()
	s.finish(start)
}

// ReadTally reads an answer to Tally; ok is false if the node could not tell.
func ReadTally(b []byte) (v engine.KeyCounts, epoch uint64, ok bool) {
	next := func() (n uint64) {
		size := 0
		if n, size = binary.Uvarint(b); size <= 0 {
			ok = false
			return 0
		}
		b = b[size:]
		return n
	}
	ok = true
	epoch, v.Open, v.Changes = next(), int64(next()), next()
	for db := range v.Keys {
		v.Keys[db] = int64(next())
	}
	return v, epoch, ok && len(b) == 0
}
