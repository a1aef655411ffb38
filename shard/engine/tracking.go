package engine

import (
	"slices"
	"sync/atomic"

	"github.com/troupedb/troupe/shard/keyspace"
)

// Client-side caching (CLIENT TRACKING). A shard remembers which clients have read a key since its last change, as they
// may keep a copy. It learns of changes from the keyspace, as all do who need to know of each. As long as nobody asks
// for that it costs nothing.

// Tracking is what the shards of a node share to tell clients which copies are out of date.
type Tracking struct {
	// Tell takes changes while a shard runs, and keeps nothing of the list but what is in it. It must not block or call back.
	Invalidate func([]Invalidation)
	// All tells that some clients want to hear of every change, whether they have read the key or not.
	Broadcast atomic.Bool
	// Keys is how many keys have readers, and Readers how many these are together.
	Keys, Readers atomic.Int64
}

// Change tells that a key has changed, or is about to in a saga that holds it locked.
type Invalidation struct {
	Key     []byte
	Readers []uint64 // clients that have read it since its last change
	Writer  uint64   // a client that does not want to hear of its own changes, 0: none
	// Forgotten: the key has not changed, but the shard does not know its readers any more.
	Evicted bool
}

// Client is what a shard needs to know of who sends a command.
type Client struct {
	ID     uint64
	Tracks bool // it keeps copies of the keys that the command reads
	NoLoop bool // it does not want to hear of its own changes
	// Untouched: what it reads is as long unused as before (CLIENT NO-TOUCH).
	NoTouch bool
}

// author returns the client whose changes a command makes, if that matters. What a command that only reads changes,
// as a key has expired, is nobody's.
func (c *Client) noLoopID(reads bool) uint64 {
	if c.NoLoop && !reads {
		return c.ID
	}
	return 0
}

// copies are those that clients have of a shard's keys. They do not tell databases apart, as clients do not either.
type trackingTable struct {
	node          *Tracking           // nil: there are none
	readers       map[string][]uint64 // by key
	total         int                 // clients in readers
	nameBytes     int                 // bytes of the keys of readers
	order         []string            // the keys of readers in the order in which they came, and some that have gone
	pending       []Invalidation      // that nobody was told of yet
	writer        uint64              // see Change.By
	ks            *keyspace.Keyspace  // is followed, nil: none is
	stopObserving func()              // ends that
}

// track notes that a client has read a key. most is Config.TrackedKeys.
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

// follow makes c learn of the changes of ks, if anybody wants to know of any, and of no others.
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

// remove removes a key and returns its readers, nil if there are none.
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

// trim forgets the readers of keys, those that were read first, until the node remembers those of most keys; 0: it may
// remember all. They have to forget their copies.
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

// compact removes keys from order that have no readers any more.
func (c *trackingTable) compact() {
	seen := make(map[string]struct{}, len(c.readers))
	c.order = slices.DeleteFunc(c.order, func(key string) bool {
		_, duplicate := seen[key]
		_, found := c.readers[key]
		seen[key] = struct{}{}
		return duplicate || !found
	})
}

// dismiss forgets all readers, who have to forget their copies.
func (c *trackingTable) invalidateAll() {
	for len(c.readers) > 0 {
		c.evictOldest()
	}
	c.order = nil
}

// take removes the changes that nobody was told of, and appends them to list.
func (c *trackingTable) drain(list []Invalidation) []Invalidation {
	list = append(list, c.pending...)
	clear(c.pending)
	c.pending = c.pending[:0]
	return list
}

// TakeChanges removes the changes that e has not told of yet, and appends them to list, for Tracking.Tell.
func (e *Engine) DrainInvalidations(list []Invalidation) []Invalidation {
	if len(e.tracking.pending) == 0 {
		return list
	}
	return e.tracking.drain(list)
}

// FollowAll makes e obey Tracking.All.
func (e *Engine) UpdateBroadcastTracking() { e.tracking.updateObserver(e.KS) }

// changed is called for every change of a key.
func (c *trackingTable) invalidate(key []byte) {
	readers := c.remove(string(key))
	if readers == nil && !c.node.Broadcast.Load() {
		return
	}
	if n := len(c.pending); n > 0 && readers == nil && c.pending[n-1].Writer == c.writer && string(c.pending[n-1].Key) == string(key) {
		return // a command changes the elements of a value one by one
	}
	c.pending = append(c.pending, Invalidation{Key: slices.Clone(key), Readers: readers, Writer: c.writer})
}

// Key implements keyspace.Observer, as do the methods that follow.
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

// Flushed implements keyspace.Observer: see emptied.
func (c *trackingTable) Flushed(int) {}

// Swapped implements keyspace.Observer: see emptied.
func (c *trackingTable) Swapped(_, _ int) {}

// emptied forgets all readers, as a command empties or exchanges databases. Whoever runs that tells all clients to forget
// all copies, once it is certain that it is not undone.
func (c *trackingTable) clearForFlush(ks *keyspace.Keyspace) {
	if len(c.readers) == 0 {
		return
	}
	readers, order := c.readers, c.order
	c.readers, c.order = nil, nil
	n := int64(c.total)
	c.total = 0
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

// Copied returns of how many keys of e clients have copies, and how many these are.
func (e *Engine) TrackingStats() (keys, items int) { return len(e.tracking.readers), e.tracking.total }
