package engine

import (
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/troupedb/troupe/shard/keyspace"
)

// This file implements the shard's side of client-side caching (CLIENT TRACKING). A shard remembers which clients have
// read a key since it last changed, because they may have cached it. The shard detects changes with a keyspace observer
// that is registered only when needed, so tracking costs nothing while no client uses it.

// Tracking is the state that the shards of a node share in order to invalidate client-side caches.
type Tracking struct {
	// Invalidate delivers invalidations. It is called under a shard's mailbox lock, so it must not block or call back
	// into the shard. It may retain the elements of the slice, but not the slice itself.
	Invalidate func([]Invalidation)
	// Broadcast is set while some clients want to be notified of every change, whether or not they have read the key.
	Broadcast atomic.Bool
	// Keys is the number of tracked keys, and Readers the number of (key, client) pairs.
	Keys, Readers atomic.Int64
}

// Invalidation reports that a key has changed, or is about to be changed by a saga that holds its lock.
type Invalidation struct {
	Key     []byte
	Readers []uint64 // clients that have read the key since it last changed
	Writer  uint64   // the NOLOOP client that made the change and is not to be notified, or 0
	// Evicted means that the key has not changed, but that the shard has stopped tracking it.
	Evicted bool
}

// Client holds the client attributes that affect how a shard runs a command.
type Client struct {
	ID     uint64
	Tracks bool // the client caches the keys that the command reads
	NoLoop bool // the client is not notified of its own changes
	// NoTouch means that the client's reads do not update access clocks (CLIENT NO-TOUCH).
	NoTouch bool
	// HidesExpired means that the client's reads do not see the expired keys and fields that the shard keeps for an
	// upstream server. That server's own commands must see them, because they ran before the expiry.
	HidesExpired bool
	// Unmetered means that the command counts neither toward the shard's load nor as a hit or a miss.
	Unmetered bool
}

// noLoopID returns the client's ID if it should not be notified of the command's changes, and 0 otherwise. A read-only
// command changes keys only by expiring them, and that is not attributed to any client.
func (c *Client) noLoopID(reads bool) uint64 {
	if c.NoLoop && !reads {
		return c.ID
	}
	return 0
}

// trackingTable records which clients have cached which keys of a shard. It does not distinguish between databases,
// because client-side caches do not either.
type trackingTable struct {
	node          *Tracking           // nil if tracking is disabled
	readers       map[string][]uint64 // client IDs by key
	total         int                 // total number of client IDs in readers
	nameBytes     int                 // total length of the keys in readers
	order         []string            // the keys of readers, oldest first; may include removed keys
	pending       []Invalidation      // not delivered yet
	writer        uint64              // see Invalidation.Writer
	ks            *keyspace.Keyspace  // the keyspace being observed, or nil
	stopObserving func()              // unregisters the table as an observer of ks
}

// track records that a client has read a key. maxKeys is Config.TrackedKeys.
func (t *trackingTable) track(ks *keyspace.Keyspace, key []byte, client uint64, maxKeys int64) {
	if t.node == nil {
		return
	}
	t.add(string(key), client)
	if t.ks != ks {
		t.updateObserver(ks)
	}
	t.trim(maxKeys)
}

func (t *trackingTable) add(key string, client uint64) {
	readers, found := t.readers[key]
	if slices.Contains(readers, client) {
		return
	}
	if !found {
		if t.readers == nil {
			t.readers = map[string][]uint64{}
		}
		t.order = append(t.order, key)
		t.nameBytes += len(key)
		t.node.Keys.Add(1)
	}
	t.readers[key] = append(readers, client)
	t.total++
	t.node.Readers.Add(1)
}

// updateObserver registers t as an observer of ks if any client needs invalidations, and unregisters it otherwise. It
// also stops observing any previous keyspace.
func (t *trackingTable) updateObserver(ks *keyspace.Keyspace) {
	needed := t.node != nil && (len(t.readers) > 0 || t.node.Broadcast.Load())
	if t.ks != nil && (!needed || t.ks != ks) {
		t.stopObserving()
		t.ks, t.stopObserving = nil, nil
	}
	if needed && t.ks == nil {
		t.ks, t.stopObserving = ks, ks.Observe(t)
	}
}

// remove stops tracking a key and returns its readers, or nil if it had none.
func (t *trackingTable) remove(key string) []uint64 {
	readers := t.readers[key]
	if readers != nil {
		delete(t.readers, key)
		t.nameBytes -= len(key)
		t.node.Keys.Add(-1)
		t.node.Readers.Add(-int64(len(readers)))
		t.total -= len(readers)
	}
	return readers
}

// maxTrackedNameBytes limits the total length of one shard's tracked keys. It is needed because tracking-table-max-keys
// limits only their number, and a client may read nonexistent keys with arbitrarily long names.
const maxTrackedNameBytes = 16 << 20

// trim evicts the oldest tracked keys, and invalidates them for their readers, until the node tracks at most maxKeys
// keys and this shard is within maxTrackedNameBytes. If maxKeys is 0, neither limit applies.
func (t *trackingTable) trim(maxKeys int64) {
	if t.node == nil {
		return
	}
	for maxKeys > 0 && len(t.readers) > 0 && (t.node.Keys.Load() > maxKeys || t.nameBytes > maxTrackedNameBytes) {
		t.evictOldest()
	}
	const slack = 64
	if len(t.order) > 2*len(t.readers)+slack {
		t.compact()
	}
}

func (t *trackingTable) evictOldest() {
	key := t.order[0]
	t.order[0] = ""
	t.order = t.order[1:]
	if readers := t.remove(key); readers != nil {
		t.pending = append(t.pending, Invalidation{Key: []byte(key), Readers: readers, Evicted: true})
	}
}

// compact removes duplicates and keys without readers from t.order.
func (t *trackingTable) compact() {
	seen := make(map[string]struct{}, len(t.readers))
	t.order = slices.DeleteFunc(t.order, func(key string) bool {
		_, duplicate := seen[key]
		_, found := t.readers[key]
		seen[key] = struct{}{}
		return duplicate || !found
	})
}

// invalidateAll stops tracking all keys and invalidates them for their readers.
func (t *trackingTable) invalidateAll() {
	for len(t.readers) > 0 {
		t.evictOldest()
	}
	t.order = nil
}

// drain moves the pending invalidations to the end of list and returns the result.
func (t *trackingTable) drain(list []Invalidation) []Invalidation {
	list = append(list, t.pending...)
	clear(t.pending)
	t.pending = t.pending[:0]
	return list
}

// checkInvariants panics if the table is empty but its reader or byte count is not zero.
func (t *trackingTable) checkInvariants() {
	if len(t.readers) == 0 && (t.total != 0 || t.nameBytes != 0) {
		panic(fmt.Sprintf("engine: an empty tracking table counts %d readers and %d bytes", t.total, t.nameBytes))
	}
}

// DrainInvalidations moves the shard's pending invalidations to the end of list and returns the extended list, which
// the caller passes to Tracking.Invalidate.
func (e *Engine) DrainInvalidations(list []Invalidation) []Invalidation {
	if len(e.tracking.pending) == 0 {
		return list
	}
	return e.tracking.drain(list)
}

// UpdateBroadcastTracking makes the shard apply the current value of Tracking.Broadcast.
func (e *Engine) UpdateBroadcastTracking() { e.tracking.updateObserver(e.KS) }

// invalidate queues an invalidation for key if any client needs one. It is called for every change to a key.
func (t *trackingTable) invalidate(key []byte) {
	readers := t.remove(string(key))
	if readers == nil && !t.node.Broadcast.Load() {
		return
	}
	if n := len(t.pending); n > 0 && readers == nil && t.pending[n-1].Writer == t.writer &&
		string(t.pending[n-1].Key) == string(key) {
		return // skip the duplicate: a command reports each changed element separately
	}
	t.pending = append(t.pending, Invalidation{Key: slices.Clone(key), Readers: readers, Writer: t.writer})
}

// Key implements keyspace.Observer.
func (t *trackingTable) Key(k *keyspace.Key) { t.invalidate(k.Name) }

// Expiry implements keyspace.Observer.
func (t *trackingTable) Expiry(k *keyspace.Key) { t.invalidate(k.Name) }

// Packed implements keyspace.Observer.
func (t *trackingTable) Packed(k *keyspace.Key, _ []byte) { t.invalidate(k.Name) }

// Bytes implements keyspace.Observer.
func (t *trackingTable) Bytes(k *keyspace.Key, _, _ int) { t.invalidate(k.Name) }

// Resized implements keyspace.Observer.
func (t *trackingTable) Resized(k *keyspace.Key, _ int) { t.invalidate(k.Name) }

// Renamed implements keyspace.Observer.
func (t *trackingTable) Renamed(from, to *keyspace.Key) {
	t.invalidate(from.Name)
	t.invalidate(to.Name)
}

// Element implements keyspace.Observer.
func (t *trackingTable) Element(k *keyspace.Key, _ keyspace.TableObject, _ uint64, _ []byte) {
	t.invalidate(k.Name)
}

// Part implements keyspace.Observer.
func (t *trackingTable) Part(k *keyspace.Key, _ keyspace.OrderedObject, _ []byte) {
	t.invalidate(k.Name)
}

// Spliced implements keyspace.Observer.
func (t *trackingTable) Spliced(k *keyspace.Key, _ keyspace.OrderedObject, _ []byte, _ keyspace.Splice) {
	t.invalidate(k.Name)
}

// Inserted implements keyspace.Observer.
func (t *trackingTable) Inserted(k *keyspace.Key, _ keyspace.ListObject, _ int, _ []byte) {
	t.invalidate(k.Name)
}

// Removed implements keyspace.Observer.
func (t *trackingTable) Removed(k *keyspace.Key, _ keyspace.ListObject, _, _ int) {
	t.invalidate(k.Name)
}

// Replaced implements keyspace.Observer.
func (t *trackingTable) Replaced(k *keyspace.Key, _ keyspace.ListObject, _ int, _ []byte) {
	t.invalidate(k.Name)
}

// Flushed implements keyspace.Observer. clearForFlush does the actual work.
func (t *trackingTable) Flushed(int) {}

// Swapped implements keyspace.Observer. clearForFlush does the actual work.
func (t *trackingTable) Swapped(_, _ int) {}

// clearForFlush stops tracking all keys when a command flushes or swaps databases. It sends no invalidations. Instead,
// the command's caller tells all clients to drop their caches once the command can no longer be rolled back.
func (t *trackingTable) clearForFlush(ks *keyspace.Keyspace) {
	if len(t.readers) == 0 {
		return
	}
	readers, order := t.readers, t.order
	t.readers, t.order = nil, nil
	n := int64(t.total)
	t.total, t.nameBytes = 0, 0
	t.node.Keys.Add(-int64(len(readers)))
	t.node.Readers.Add(-n)
	if !ks.Journaling() {
		return
	}
	ks.AddUndo(func() {
		for _, key := range order {
			for _, client := range readers[key] {
				t.add(key, client)
			}
		}
	})
}

// TrackingStats returns the number of tracked keys on the shard and the number of (key, client) pairs.
func (e *Engine) TrackingStats() (keys, items int) { return len(e.tracking.readers), e.tracking.total }
