package engine

import (
	"encoding/binary"
	"slices"

	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/locks"
)

// StepEach runs a read-only command on many keys in a single step. Its reply is a 4-byte count of the keys processed,
// followed by one reply per key.

const (
	// EachHeaderSize is the size of that count in bytes.
	EachHeaderSize = 4
	// maxEachReply is the reply size in bytes at which StepEach stops early. The caller then sends another step for the
	// remaining keys.
	maxEachReply = 4 << 20
)

// StepEach runs Step once for each key in names, substituting the key for argument r.Key, until the reply reaches
// maxEachReply bytes. It ignores r.Slot.
func (e *Engine) StepEach(r *Request, names argbuf.Packed, j *keyspace.Journal) {
	start, n := len(r.Out.Buf), uint32(0)
	// Assume that values are about as long as their keys.
	r.Out.Buf = slices.Grow(r.Out.Buf, EachHeaderSize+min(len(names), maxEachReply))
	r.Out.Buf = append(r.Out.Buf, make([]byte, EachHeaderSize)...)
	e.branches.scratch.each = append(e.branches.scratch.each[:0], r.Args...)
	r.Args = e.branches.scratch.each
	e.clock.advance(e.KS, r.Now)
	e.KS.SetJournal(j)
	defer e.KS.SetJournal(nil)
	for name := []byte(nil); len(names) > 0 && len(r.Out.Buf)-start < maxEachReply && !r.Out.Exceeded(); n++ {
		if n%keyspace.MaxPrefetch == 0 {
			e.prefetchNames(r.DB, names)
		}
		name, names = names.Next()
		r.Args[r.Key], r.Slot = name, e.branches.scratch.slots[n%keyspace.MaxPrefetch]
		e.run(r)
	}
	clear(e.branches.scratch.each)
	binary.LittleEndian.PutUint32(r.Out.Buf[start:], n)
}

// EachCount returns the number of keys covered by a reply of StepEach.
func EachCount(out []byte) int { return int(binary.LittleEndian.Uint32(out)) }

// prefetchNames prefetches the first keyspace.MaxPrefetch keys in names and computes their slots.
func (e *Engine) prefetchNames(db int, names argbuf.Packed) {
	for i := 0; i < keyspace.MaxPrefetch && len(names) > 0; i++ {
		var name []byte
		name, names = names.Next()
		e.branches.scratch.slots[i] = e.KS.SlotOf(name)
		e.branches.scratch.prefetcher.Add(e.KS, db, e.branches.scratch.slots[i], name)
	}
	e.branches.scratch.prefetcher.Fetch()
}

// MustWaitForAny reports whether MustWait is true for a read-only command on any of the named keys.
func (e *Engine) MustWaitForAny(db int, names argbuf.Packed, now int64) bool {
	mayWait := e.branches.locks.Len() > 0 || e.KS.KeyPatterns().Changing() != nil
	for name := []byte(nil); len(names) > 0 && mayWait; {
		if name, names = names.Next(); e.MustWait(db, name, now, true) {
			return true
		}
	}
	return false
}

// eachLock calls f with each lock that the step needs. The key names point into the step's memory.
func (s *SagaStep) eachLock(f func(locks.Key)) {
	s.eachName(func(name []byte) { f(locks.KeyOf(s.DB, name)) })
}

// eachName calls f with the name of each key of a step. A step that applies to the whole shard has none.
func (s *SagaStep) eachName(f func(name []byte)) {
	if s.Key > 0 && s.Each == nil {
		f(s.Args[s.Key])
	}
	for rest := s.Each; len(rest) > 0; {
		var name []byte
		name, rest = rest.Next()
		f(name)
	}
}
