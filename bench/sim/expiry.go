package sim

import (
	"slices"
	"strings"

	"github.com/troupedb/troupe/shard/keyspace"
)

// A key whose time has come ends at one known moment, as calls do: when its shard sees
// that, on an access or by itself. Which time it is at a shard, only the shard knows. So the reference has no time, and removes keys
// when shards did. Whoever has seen the key at another place of the history than he
// could, or an end of a key that has no time, is found there. It has ended even if the
// saga that saw it first is undone: others may have seen it too.

// witness is told of the keys that end at a shard.
type expiryObserver struct{ s *shardNode }

// Expired implements keyspace.Events.
func (h expiryObserver) Expired(k *keyspace.Key) {
	e, w := h.s.engine, h.s.p.w
	e.Expired(k)
	if e.Closed() {
		return // it is a copy that nobody sees
	}
	name := string(k.Name)
	if i := slices.Index(h.s.undoneExpiries, name); i >= 0 {
		h.s.undoneExpiries = slices.Delete(h.s.undoneExpiries, i, i+1)
		return
	}
	w.recordExpiry(h.s, name)
	if e.KS.Journaling() {
		e.KS.AddUndo(func() { h.s.undoneExpiries = append(h.s.undoneExpiries, name) })
	}
}

// heed makes the shard's keyspace, which is a new one, tell of keys that end.
func (s *shardNode) observeExpiry() { s.engine.KS.Events = expiryObserver{s} }

// gone notes that a key has ended, before the command that is running now and has
// found that out.
func (w *World) recordExpiry(s *shardNode, key string) {
	w.Stats.Expired++
	w.trace("shard %d: the time of %s has come", s.index, key)
	m := &historyEntry{shard: s.index, expiredKey: key, definite: true, at: s.p}
	if s.p.log != nil {
		m.after = s.p.last() + 1 // the record comes with the end of the command
	}
	at := len(w.history)
	if w.running != nil {
		at = slices.Index(w.history, w.running)
	}
	w.history = slices.Insert(w.history, at, m)
}

// lookAtBriefs has all shards see whose time has come, as the state at the end is to be
// compared.
func (w *World) expireOverdueKeys() {
	for _, n := range w.nodes[1:] {
		for _, s := range n.p.shards {
			if s != nil && !s.engine.Closed() {
				s.eachExpiringKey(func(k *keyspace.Key) { s.engine.KS.Peek(k) })
			}
		}
	}
}

func (s *shardNode) eachExpiringKey(f func(*keyspace.Key)) {
	for i := range expiringKeys {
		var k keyspace.Key
		name := []byte(expiringKey(i))
		if s.p.env.ShardOf(name) == s.index {
			s.engine.KS.Key(&k, 0, name)
			f(&k)
		}
	}
}

// overdue returns the keys whose time has come, and that have not ended yet.
func (s *shardNode) overdue() (keys []string) {
	alive := keysOf(s.engine, 0)
	s.eachExpiringKey(func(k *keyspace.Key) { // which has its slot for itself
		if name := string(k.Name); !slices.Contains(alive, name) && s.engine.KS.SlotLen(0, slotOf(k.Name)) > 0 {
			keys = append(keys, name)
		}
	})
	return keys
}

// linger brings back the keys that a shard opens with although they have ended: a saga saw that, and the process was lost before the saga's
// record. As in Redis DBSIZE counts such a key. Whoever else looks at it ends it again first.
func (r *reference) restoreOverdue(m *historyEntry) {
	for _, key := range m.overdue {
		if by := r.expiredBy[key]; by != nil && (by.dead || by.superseded) {
			r.w.o.Setup.do(r.handle.Engine, 0, []string{"SET", key, "ended", "NX", "PX", "1"})
		}
	}
}

// expire removes a key whose time has come.
func (r *reference) expire(m *historyEntry) {
	var k keyspace.Key
	ks := r.handle.Engine.KS
	ks.Key(&k, 0, []byte(m.expiredKey))
	at := ks.Peek(&k)
	if at == 0 && r.expiredBy[m.expiredKey] != nil && r.expiredBy[m.expiredKey].dead {
		return // the process that saw it first had not written it down
	}
	r.expiredBy[m.expiredKey] = m.at
	if at == 0 || ks.Arena.Expiry(at) == 0 {
		r.w.fail("the time of %s has come; one after the other it has none", m.expiredKey)
		return
	}
	ks.Remove(&k, at)
}

// spared notes the keys that linger after all, as the prepared saga that had removed them is aborted.
func (s *shardNode) restoreAbortedDeletes() {
	if s.undoEarlyExpiries(); len(s.overdueDeleted) == 0 {
		return
	}
	back := slices.DeleteFunc(s.overdue(), func(key string) bool { return !slices.Contains(s.overdueDeleted, key) })
	if len(back) > 0 {
		s.p.w.history = append(s.p.w.history, &historyEntry{shard: s.index, definite: true, overdue: back})
	}
	s.overdueDeleted = slices.DeleteFunc(s.overdueDeleted, func(key string) bool { return slices.Contains(back, key) || !s.engine.AnyLocked() })
}

// earlyEnd is the end of a key that only a prepared saga has seen, at a process that was lost then. By the time of the shard's next process
// the key has not ended yet.
type earlyExpiry struct {
	*historyEntry
	expiry int64
}

// endedEarly returns the early ends in the data that a shard opens with, before its prepared sagas are back.
func (s *shardNode) earlyExpiries() (ends []earlyExpiry) {
	for i := range expiringKeys {
		name := expiringKey(i)
		expiry := s.expiryOf(name)
		if expiry == 0 {
			continue
		}
		for _, m := range slices.Backward(s.p.w.history) {
			if m.expiredKey == name && (m.at.dead || m.at.superseded) {
				ends = append(ends, earlyExpiry{m, expiry})
			}
			if m.expiredKey == name || m.op != nil && m.definite && strings.Contains(m.op.String(), name) {
				break
			}
		}
	}
	return ends
}

// takeBack takes early ends out of the history whose sagas were aborted: the keys are as they were, and nobody has heard otherwise.
func (s *shardNode) undoEarlyExpiries() {
	w := s.p.w
	s.early = slices.DeleteFunc(s.early, func(e earlyExpiry) bool {
		back := s.expiryOf(e.expiredKey) == e.expiry || slices.Contains(s.overdue(), e.expiredKey)
		if back {
			w.history = slices.DeleteFunc(w.history, func(m *historyEntry) bool { return m == e.historyEntry })
		}
		return back || !s.engine.AnyLocked()
	})
}

// expiryOf returns when a key of a shard ends; 0: never, or it is not there, or its time has come.
func (s *shardNode) expiryOf(name string) int64 {
	if !slices.Contains(keysOf(s.engine, 0), name) {
		return 0
	}
	var k keyspace.Key
	s.engine.KS.Key(&k, 0, []byte(name))
	return s.engine.KS.Expiry(s.engine.KS.Peek(&k))
}
