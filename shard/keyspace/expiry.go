package keyspace

import "github.com/troupedb/troupe/shard/data"

// hasExpired reports whether the key in record r, or all of its fields, have expired by CallTime.
func (ks *Keyspace) hasExpired(r data.Ref) bool {
	return hasPassed(ks.Arena.Expiry(r), ks.callTime) || ks.allFieldsExpired(r, ks.callTime)
}

// expire removes an expired key. The removal is journaled like any other, because earlier journal entries may refer to
// the key's object.
func (ks *Keyspace) expire(k *Key, r data.Ref) {
	if !hasPassed(ks.Arena.Expiry(r), ks.callTime) {
		ks.expireAllFields(k, r)
		return
	}
	ks.Remove(k, r)
	ks.counters.expired++
	if ks.Events != nil {
		ks.Events.Expired(k)
	}
}

// ExpiredTotal returns the number of keys and hash fields that have expired.
func (ks *Keyspace) ExpiredTotal() uint64 { return ks.counters.expired + ks.counters.expiredFields }

// MayExpire reports whether any key or hash field of a database has an expiry.
func (ks *Keyspace) MayExpire(db int) bool { return ks.Volatile(db) > 0 || ks.ExpiringHashes(db) > 0 }

// ExpireSome checks about n keys that have an expiry, continuing where the previous call stopped. It removes the keys
// that have expired, does the same for hashes with expiring fields, and returns how many keys and fields it removed.
// Keys for which skip returns true, such as keys locked by a saga, are left unchanged. ExpireSome does nothing while
// ActiveExpiryOff, Paused or AccessPolicy.NoExpiry is set.
func (ks *Keyspace) ExpireSome(n int, skip func(*Key) bool) (expired int) {
	if ks.ActiveExpiryOff || ks.Paused || ks.accessPolicy.NoExpiry {
		return 0
	}
	volatile := 0
	for i := range ks.dbs {
		if ks.MayExpire(i) {
			volatile++
		}
	}
	for i := range ks.dbs {
		if ks.dbs[i].volatile.Len() > 0 {
			expired += ks.expireSomeIn(i, (n+volatile-1)/volatile, skip)
		}
		if ks.ExpiringHashes(i) > 0 {
			expired += ks.expireSomeFieldsIn(i, (n+volatile-1)/volatile, skip)
		}
	}
	return expired
}

func (ks *Keyspace) expireSomeIn(db, n int, skip func(*Key) bool) (expired int) {
	d := &ks.dbs[db]
	ks.expiredScratch = ks.expiredScratch[:0]
	var totalTTL, alive int64
	next, done := d.volatile.table.Scan(ks.Arena, ks.hash, d.expiryCursor, n, func(r data.Ref) {
		if d.volatile.isDropped(ks, r) {
			return
		}
		if ttl := ks.Arena.Expiry(r) - ks.now; ttl <= 0 {
			ks.expiredScratch = append(ks.expiredScratch, r)
		} else {
			totalTTL += ttl
			alive++
		}
	})
	if alive > 0 {
		d.meanTTL = totalTTL / alive
	}
	if done {
		next = 0
	}
	d.expiryCursor = next
	for _, r := range ks.expiredScratch {
		if k := ks.keyOf(db, r); !skip(&k) {
			ks.expire(&k, r)
			expired++
		}
	}
	ks.counters.activelyExpired += uint64(expired)
	return expired
}

// AverageTTL estimates the mean time to live of a database's volatile keys, in milliseconds. As in Redis, it is based
// on a sample: the keys that ExpireSome checked last.
func (ks *Keyspace) AverageTTL(db int) int64 {
	if ks.dbs[db].volatile.Len() == 0 {
		return 0
	}
	return ks.dbs[db].meanTTL
}

// NextExpiry returns the earliest time after CallTime at which the key in record r or one of its fields expires, in
// Unix milliseconds. It returns 0 if there is no such time, if r is 0, or if the key has already expired.
func (ks *Keyspace) NextExpiry(r data.Ref) int64 {
	if r == 0 {
		return 0
	}
	expiry := ks.Arena.Expiry(r)
	switch {
	case hasPassed(expiry, ks.callTime):
		return 0
	case ks.HasExpiringFields(r):
		return EarlierExpiry(expiry, ks.nextFieldExpiry(r))
	}
	return expiry
}

// EarlierExpiry returns the earlier of two expiries, each of which is 0 for none.
func EarlierExpiry(a, b int64) int64 {
	if a == 0 || b != 0 && b < a {
		return b
	}
	return a
}

// ScanExpiring iterates like Scan over the keys whose names match, and also removes those of them that have expired.
// The caller must have locked all keys.
func (ks *Keyspace) ScanExpiring(
	db int, pos uint64, want int, match func(name []byte) bool, f func(data.Ref),
) (next uint64) {
	var expired []Key
	next = ks.dbs[db].scan(ks, pos, want, func(r data.Ref) {
		switch {
		case !match(ks.Arena.Key(r)):
		case !ks.hasExpired(r):
			f(r)
		default:
			expired = append(expired, ks.keyOf(db, r))
		}
	})
	for i := range expired {
		ks.Peek(&expired[i])
	}
	return next
}
