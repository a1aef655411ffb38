package sim

import (
	"slices"
	"strings"

	"github.com/troupedb/troupe/shard/keyspace"
)

// Like a call, the expiry of a key has a known linearization point: the moment when its shard notices it, either on
// access or in the background. Only the shard knows its own time, so the reference node has no clock. It removes each
// key at the point in the history where the shard did. The replay then detects any call that saw an expired key, and
// any expiry of a key without a TTL. An expiry stays in the history even if the saga that first noticed it is rolled
// back, because other calls may have observed it too.

// expiryObserver records the keys that expire on a shard.
type expiryObserver struct{ s *simShard }

// Expired implements keyspace.Events.
func (obs expiryObserver) Expired(k *keyspace.Key) {
	e, w := obs.s.engine, obs.s.p.w
	e.Expired(k)
	if e.Closed() {
		return // No client can see a closed shard.
	}
	name := string(k.Name)
	if i := slices.Index(obs.s.undoneExpiries, name); i >= 0 {
		obs.s.undoneExpiries = slices.Delete(obs.s.undoneExpiries, i, i+1)
		return
	}
	w.recordExpiry(obs.s, name)
	if e.KS.Journaling() {
		e.KS.AddUndo(func() { obs.s.undoneExpiries = append(obs.s.undoneExpiries, name) })
	}
}

// observeExpiry installs an expiryObserver. It must be called whenever the shard gets a new keyspace.
func (s *simShard) observeExpiry() { s.engine.KS.Events = expiryObserver{s} }

// recordExpiry adds the expiry of a key to the history, just before the running command that noticed it.
func (w *World) recordExpiry(s *simShard, key string) {
	w.Stats.Expired++
	w.trace("shard %d: key %s expires", s.index, key)
	entry := &historyEntry{shard: s.index, expiredKey: key, definite: true, proc: s.p}
	if s.p.log != nil {
		entry.position = s.p.last() + 1 // The record is appended when the command finishes.
	}
	at := len(w.history)
	if w.running != nil {
		at = slices.Index(w.history, w.running)
	}
	w.history = slices.Insert(w.history, at, entry)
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

func (s *simShard) eachExpiringKey(f func(*keyspace.Key)) {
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
func (s *simShard) overdue() (keys []string) {
	alive := keysOf(s.engine, 0)
	s.eachExpiringKey(func(k *keyspace.Key) { // Each of these keys is alone in its slot.
		if name := string(k.Name); !slices.Contains(alive, name) && s.engine.KS.SlotLen(0, slotOf(k.Name)) > 0 {
			keys = append(keys, name)
		}
	})
	return keys
}

// restoreOverdue re-creates, on the reference node, keys that had already expired but are present again when a shard
// opens. That happens when a saga noticed the expiry and its process died before the saga's record was written. As in
// Redis, DBSIZE counts such a key, and any other access expires it again first.
func (r *reference) restoreOverdue(entry *historyEntry) {
	for _, key := range entry.overdue {
		if expirer := r.expiredBy[key]; expirer != nil && (expirer.dead || expirer.superseded) {
			r.w.opts.Setup.do(r.engine, 0, []string{"SET", key, "ended", "NX", "PX", "1"})
		}
	}
}

// expire removes an expired key from the reference node.
func (r *reference) expire(entry *historyEntry) {
	var k keyspace.Key
	ks := r.engine.KS
	ks.Key(&k, 0, []byte(entry.expiredKey))
	ref := ks.Peek(&k)
	if ref == 0 && r.expiredBy[entry.expiredKey] != nil && r.expiredBy[entry.expiredKey].dead {
		return // The process that first noticed the expiry died before logging it.
	}
	r.expiredBy[entry.expiredKey] = entry.proc
	if ref == 0 || ks.Arena.Expiry(ref) == 0 {
		r.w.fail("key %s expired, but has no TTL in the serial replay", entry.expiredKey)
		return
	}
	ks.Remove(&k, ref)
}

// restoreAbortedDeletes records overdue keys that reappear because the prepared saga that removed them was aborted.
func (s *simShard) restoreAbortedDeletes() {
	if s.undoEarlyExpiries(); len(s.overdueDeleted) == 0 {
		return
	}
	restored := slices.DeleteFunc(s.overdue(), func(key string) bool { return !slices.Contains(s.overdueDeleted, key) })
	if len(restored) > 0 {
		s.p.w.history = append(s.p.w.history, &historyEntry{shard: s.index, definite: true, overdue: restored})
	}
	s.overdueDeleted = slices.DeleteFunc(s.overdueDeleted, func(key string) bool {
		return slices.Contains(restored, key) || !s.engine.AnyLocked()
	})
}

// earlyExpiry is an expiry that was observed only by a prepared saga whose process then died. By the clock of the
// shard's next process, the key has not expired yet.
type earlyExpiry struct {
	*historyEntry
	expiry int64
}

// earlyExpiries returns the early expiries among the keys of a shard that is opening. It must be called before the
// prepared sagas are restored.
func (s *simShard) earlyExpiries() (expiries []earlyExpiry) {
	for i := range expiringKeys {
		name := expiringKey(i)
		expiry := s.expiryOf(name)
		if expiry == 0 {
			continue
		}
		for _, entry := range slices.Backward(s.p.w.history) {
			if entry.expiredKey == name && (entry.proc.dead || entry.proc.superseded) {
				expiries = append(expiries, earlyExpiry{entry, expiry})
			}
			if entry.expiredKey == name ||
				entry.op != nil && entry.definite && strings.Contains(entry.op.String(), name) {
				break
			}
		}
	}
	return expiries
}

// undoEarlyExpiries removes an early expiry from the history if its saga was aborted. The key is then unchanged, and no
// client has observed the expiry.
func (s *simShard) undoEarlyExpiries() {
	w := s.p.w
	s.pendingEarlyExpiries = slices.DeleteFunc(s.pendingEarlyExpiries, func(e earlyExpiry) bool {
		restored := s.expiryOf(e.expiredKey) == e.expiry || slices.Contains(s.overdue(), e.expiredKey)
		if restored {
			w.history = slices.DeleteFunc(w.history, func(entry *historyEntry) bool { return entry == e.historyEntry })
		}
		return restored || !s.engine.AnyLocked()
	})
}

// expiryOf returns the expiry time of a key. It returns 0 if the key has no TTL, does not exist or is overdue.
func (s *simShard) expiryOf(name string) int64 {
	if !slices.Contains(keysOf(s.engine, 0), name) {
		return 0
	}
	var k keyspace.Key
	s.engine.KS.Key(&k, 0, []byte(name))
	return s.engine.KS.Expiry(s.engine.KS.Peek(&k))
}
