package sim

import (
	"slices"
	"strings"

	"github.com/troupedb/troupe/shard/keyspace"
)

// Like a call, the expiry of a key has a known linearization point: when its shard notices it, either on access or in
// the background. Only the shard knows its own time, so the reference node has no clock and removes each key at the
// point where the shard did. The replay then detects any call that saw a key when it should not have, and any expiry of
// a key without a TTL. An expiry stands even if the saga that first noticed it is rolled back, because other calls may
// have observed it too.

// expiryObserver records the keys that expire on a shard.
type expiryObserver struct{ s *shardNode }

// Expired implements keyspace.Events.
func (h expiryObserver) Expired(k *keyspace.Key) {
	e, w := h.s.engine, h.s.p.w
	e.Expired(k)
	if e.Closed() {
		return // No client can see a closed shard.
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

// observeExpiry installs an expiryObserver. It must be called whenever the shard gets a new keyspace.
func (s *shardNode) observeExpiry() { s.engine.KS.Events = expiryObserver{s} }

// recordExpiry adds the expiry of a key to the history, just before the running command that noticed it.
func (w *World) recordExpiry(s *shardNode, key string) {
	w.Stats.Expired++
	w.trace("shard %d: key %s expires", s.index, key)
	m := &historyEntry{shard: s.index, expiredKey: key, definite: true, at: s.p}
	if s.p.log != nil {
		m.after = s.p.last() + 1 // The record is appended when the command finishes.
	}
	at := len(w.history)
	if w.running != nil {
		at = slices.Index(w.history, w.running)
	}
	w.history = slices.Insert(w.history, at, m)
}

// expireOverdueKeys makes all shards expire their overdue keys, so that the final states can be compared.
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

// overdue returns the keys that are past their expiry time but have not been removed yet.
func (s *shardNode) overdue() (keys []string) {
	alive := keysOf(s.engine, 0)
	s.eachExpiringKey(func(k *keyspace.Key) { // Each of these keys is alone in its slot.
		if name := string(k.Name); !slices.Contains(alive, name) && s.engine.KS.SlotLen(0, slotOf(k.Name)) > 0 {
			keys = append(keys, name)
		}
	})
	return keys
}

// restoreOverdue brings back keys that had already expired but are present when a shard opens. That happens when a saga
// noticed the expiry and the process died before the saga's record was written. As in Redis, DBSIZE counts such a key,
// and any other access expires it again first.
func (r *reference) restoreOverdue(m *historyEntry) {
	for _, key := range m.overdue {
		if by := r.expiredBy[key]; by != nil && (by.dead || by.superseded) {
			r.w.o.Setup.do(r.engine, 0, []string{"SET", key, "ended", "NX", "PX", "1"})
		}
	}
}

// expire removes an expired key from the reference node.
func (r *reference) expire(m *historyEntry) {
	var k keyspace.Key
	ks := r.engine.KS
	ks.Key(&k, 0, []byte(m.expiredKey))
	at := ks.Peek(&k)
	if at == 0 && r.expiredBy[m.expiredKey] != nil && r.expiredBy[m.expiredKey].dead {
		return // The process that first noticed the expiry died before logging it.
	}
	r.expiredBy[m.expiredKey] = m.at
	if at == 0 || ks.Arena.Expiry(at) == 0 {
		r.w.fail("key %s expired, but has no TTL in the serial replay", m.expiredKey)
		return
	}
	ks.Remove(&k, at)
}

// restoreAbortedDeletes records overdue keys that reappear because the prepared saga that removed them was aborted.
func (s *shardNode) restoreAbortedDeletes() {
	if s.undoEarlyExpiries(); len(s.overdueDeleted) == 0 {
		return
	}
	back := slices.DeleteFunc(s.overdue(), func(key string) bool { return !slices.Contains(s.overdueDeleted, key) })
	if len(back) > 0 {
		s.p.w.history = append(s.p.w.history, &historyEntry{shard: s.index, definite: true, overdue: back})
	}
	s.overdueDeleted = slices.DeleteFunc(s.overdueDeleted, func(key string) bool {
		return slices.Contains(back, key) || !s.engine.AnyLocked()
	})
}

// earlyExpiry is an expiry that only a prepared saga observed, on a process that then died. By the clock of the shard's
// next process, the key has not expired yet.
type earlyExpiry struct {
	*historyEntry
	expiry int64
}

// earlyExpiries returns the early expiries in the data that the shard opens with. It must be called before the prepared
// sagas are restored.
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

// undoEarlyExpiries removes early expiries from the history if their sagas were aborted. The keys are then unchanged,
// and no client has observed otherwise.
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

// expiryOf returns the expiry time of a key. It returns 0 if the key has no TTL, does not exist or is overdue.
func (s *shardNode) expiryOf(name string) int64 {
	if !slices.Contains(keysOf(s.engine, 0), name) {
		return 0
	}
	var k keyspace.Key
	s.engine.KS.Key(&k, 0, []byte(name))
	return s.engine.KS.Expiry(s.engine.KS.Peek(&k))
}
