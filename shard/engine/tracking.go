package engine

import (
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/troupedb/troupe/shard/keyspace"
)

// This file implements the shard's side of client-side caching (CLIENT TRACKING). A shard remembers which clients have
// read a key since it last changed, because they may have cached it. It learns about changes as a keyspace observer, so
// tracking costs nothing while no client uses it.

// Tracking is the state that the shards of a node share in order to invalidate client-side caches.
type Tracking struct {
	// Invalidate delivers invalidations. It is called while a shard is running, so it must not block or call back into
	// the shard. It may retain the elements of the slice, but not the slice itself.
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

// Client describes the client that sent a command, as far as a shard needs to know.
type Client struct {
	ID     uint64
	Tracks bool // the client caches the keys that the command reads
	NoLoop bool // the client is not notified of its own changes
	// NoTouch means that the client's reads do not update access clocks (CLIENT NO-TOUCH).
	NoTouch bool
}

// noLoopID returns the client's ID if it should not be notified of the command's changes, and 0 otherwise. A read-only
// command changes keys only by expiring them, and that is not attributed to any client.
func (c *Client) noLoopID(reads bool) uint64 {
	if c.NoLoop && !reads {
		return c.ID
	}
	return 0
}

// trackingTable records which clients have cached which keys of a shard. Like the clients, it does not distinguish
// between databases.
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
func (c *trackingTable) track(ks *keyspace.Keyspace, key []byte, client uint64, maxKeys int64) {
	if c.node == nil {
		return
	}
	c.add(string(key), client)
	if c.ks != ks {
		c.updateObserver(ks)
	}
	c.trim(maxKeys)
}

func (c *trackingTable) add(key string, client uint64) {
	readers, found := c.readers[key]
	if slices.Contains(readers, client) {
		return
	}
	if !found {
		if c.readers == nil {
			c.readers = map[string][]uint64{}
		}
		c.order = append(c.order, key)
		c.nameBytes += len(key)
		c.node.Keys.Add(1)
	}
	c.readers[key] = append(readers, client)
	c.total++
	c.node.Readers.Add(1)
}

// updateObserver makes t observe ks, and no other keyspace, for as long as any client needs invalidations.
func (c *trackingTable) updateObserver(ks *keyspace.Keyspace) {
	wanted := c.node != nil && (len(c.readers) > 0 || c.node.Broadcast.Load())
	if c.ks != nil && (!wanted || c.ks != ks) {
		c.stopObserving()
		c.ks, c.stopObserving = nil, nil
	}
	if wanted && c.ks == nil {
		c.ks, c.stopObserving = ks, ks.Observe(c)
	}
}

// remove stops tracking a key and returns its readers, or nil if it had none.
func (c *trackingTable) remove(key string) []uint64 {
	readers := c.readers[key]
	if readers != nil {
		delete(c.readers, key)
		c.nameBytes -= len(key)
		c.node.Keys.Add(-1)
		c.node.Readers.Add(-int64(len(readers)))
		c.total -= len(readers)
	}
	return readers
}

// maxTrackedNameBytes limits the total length of the tracked keys of one shard. tracking-table-max-keys only limits
// their number, and a client may read missing keys with names of any length.
const maxTrackedNameBytes = 16 << 20

// trim evicts the oldest tracked keys, and invalidates them for their readers, until the node tracks at most maxKeys
// keys. If maxKeys is 0, there is no limit.
func (c *trackingTable) trim(maxKeys int64) {
	if c.node == nil {
		return
	}
	for maxKeys > 0 && len(c.readers) > 0 && (c.node.Keys.Load() > maxKeys || c.nameBytes > maxTrackedNameBytes) {
		c.evictOldest()
	}
	const spare = 64
	if len(c.order) > 2*len(c.readers)+spare {
		c.compact()
	}
}

func (c *trackingTable) evictOldest() {
	key := c.order[0]
	c.order[0] = ""
	c.order = c.order[1:]
	if readers := c.remove(key); readers != nil {
		c.pending = append(c.pending, Invalidation{Key: []byte(key), Readers: readers, Evicted: true})
	}
}

// compact removes duplicates and keys without readers from t.order.
func (c *trackingTable) compact() {
	seen := make(map[string]struct{}, len(c.readers))
	c.order = slices.DeleteFunc(c.order, func(key string) bool {
		_, duplicate := seen[key]
		_, found := c.readers[key]
		seen[key] = struct{}{}
		return duplicate || !found
	})
}

// invalidateAll stops tracking all keys and invalidates them for their readers.
func (c *trackingTable) invalidateAll() {
	for len(c.readers) > 0 {
		c.evictOldest()
	}
	c.order = nil
}

// drain moves the pending invalidations to the end of list and returns the result.
func (c *trackingTable) drain(list []Invalidation) []Invalidation {
	list = append(list, c.pending...)
	clear(c.pending)
	c.pending = c.pending[:0]
	return list
}

// checkInvariants panics if a table without keys still counts readers or bytes.
func (c *trackingTable) checkInvariants() {
	if len(c.readers) == 0 && (c.total != 0 || c.nameBytes != 0) {
		panic(fmt.Sprintf("engine: an empty tracking table counts %d readers and %d bytes", c.total, c.nameBytes))
	}
}

// DrainInvalidations moves the shard's pending invalidations to the end of list and returns the result. The caller
// passes it to Tracking.Invalidate.
func (e *Engine) DrainInvalidations(list []Invalidation) []Invalidation {
	if len(e.tracking.pending) == 0 {
		return list
	}
	return e.tracking.drain(list)
}

// UpdateBroadcastTracking makes the shard apply the current value of Tracking.Broadcast.
func (e *Engine) UpdateBroadcastTracking() { e.tracking.updateObserver(e.KS) }

// invalidate is called for every change to a key.
func (c *trackingTable) invalidate(key []byte) {
	readers := c.remove(string(key))
	if readers == nil && !c.node.Broadcast.Load() {
		return
	}
	if n := len(c.pending); n > 0 && readers == nil && c.pending[n-1].Writer == c.writer &&
		string(c.pending[n-1].Key) == string(key) {
		return // skip the duplicate: a command reports each changed element separately
	}
	c.pending = append(c.pending, Invalidation{Key: slices.Clone(key), Readers: readers, Writer: c.writer})
}

// Key implements keyspace.Observer.
func (c *trackingTable) Key(k *keyspace.Key) { c.invalidate(k.Name) }

// Expiry implements keyspace.Observer.
func (c *trackingTable) Expiry(k *keyspace.Key) { c.invalidate(k.Name) }

// Packed implements keyspace.Observer.
func (c *trackingTable) Packed(k *keyspace.Key, _ []byte) { c.invalidate(k.Name) }

// Bytes implements keyspace.Observer.
func (c *trackingTable) Bytes(k *keyspace.Key, _, _ int) { c.invalidate(k.Name) }

// Renamed implements keyspace.Observer.
func (c *trackingTable) Renamed(from, to *keyspace.Key) {
	c.invalidate(from.Name)
	c.invalidate(to.Name)
}

// Element implements keyspace.Observer.
func (c *trackingTable) Element(k *keyspace.Key, _ keyspace.TableObject, _ uint64, _ []byte) {
	c.invalidate(k.Name)
}

// Part implements keyspace.Observer.
func (c *trackingTable) Part(k *keyspace.Key, _ keyspace.OrderedObject, _ []byte) {
	c.invalidate(k.Name)
}

// Inserted implements keyspace.Observer.
func (c *trackingTable) Inserted(k *keyspace.Key, _ keyspace.ListObject, _ int, _ []byte) {
	c.invalidate(k.Name)
}

// Removed implements keyspace.Observer.
func (c *trackingTable) Removed(k *keyspace.Key, _ keyspace.ListObject, _, _ int) {
	c.invalidate(k.Name)
}

// Replaced implements keyspace.Observer.
func (c *trackingTable) Replaced(k *keyspace.Key, _ keyspace.ListObject, _ int, _ []byte) {
	c.invalidate(k.Name)
}

// Flushed implements keyspace.Observer. clearForFlush does the actual work.
func (c *trackingTable) Flushed(int) {}

// Swapped implements keyspace.Observer. clearForFlush does the actual work.
func (c *trackingTable) Swapped(_, _ int) {}

// clearForFlush stops tracking all keys when a command flushes or swaps databases. It sends no invalidations: the code
// that runs the command tells all clients to drop their caches once the command can no longer be rolled back.
func (c *trackingTable) clearForFlush(ks *keyspace.Keyspace) {
	if len(c.readers) == 0 {
		return
	}
	readers, order := c.readers, c.order
	c.readers, c.order = nil, nil
	n := int64(c.total)
	c.total, c.nameBytes = 0, 0
	c.node.Keys.Add(-int64(len(readers)))
	c.node.Readers.Add(-n)
	if !ks.Journaling() {
		return
	}
	ks.AddUndo(func() {
		for _, key := range order {
			for _, client := range readers[key] {
				c.add(key, client)
			}
		}
	})
}

// TrackingStats returns the number of tracked keys on the shard and the number of (key, client) pairs.
func (e *Engine) TrackingStats() (keys, items int) { return len(e.tracking.readers), e.tracking.total }
