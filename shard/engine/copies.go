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
	Tell func([]Change)
	// All tells that some clients want to hear of every change, whether they have read the key or not.
	All atomic.Bool
	// Keys is how many keys have readers, and Readers how many these are together.
	Keys, Readers atomic.Int64
}

// Change tells that a key has changed, or is about to in a saga that holds it locked.
type Change struct {
	Key     []byte
	Readers []uint64 // clients that have read it since its last change
	By      uint64   // a client that does not want to hear of its own changes, 0: none
	// Forgotten: the key has not changed, but the shard does not know its readers any more.
	Forgotten bool
}

// Client is what a shard needs to know of who sends a command.
type Client struct {
	ID     uint64
	Tracks bool // it keeps copies of the keys that the command reads
	NoLoop bool // it does not want to hear of its own changes
	// Untouched: what it reads is as long unused as before (CLIENT NO-TOUCH).
	Untouched bool
}

// author returns the client whose changes a command makes, if that matters. What a command that only reads changes,
// as a key has expired, is nobody's.
func (c *Client) author(reads bool) uint64 {
	if c.NoLoop && !reads {
		return c.ID
	}
	return 0
}

// copies are those that clients have of a shard's keys. They do not tell databases apart, as clients do not either.
type copies struct {
	node    *Tracking           // nil: there are none
	readers map[string][]uint64 // by key
	total   int                 // clients in readers
	names   int                 // bytes of the keys of readers
	order   []string            // the keys of readers in the order in which they came, and some that have gone
	changes []Change            // that nobody was told of yet
	by      uint64              // see Change.By
	ks      *keyspace.Keyspace  // is followed, nil: none is
	end     func()              // ends that
}

// track notes that a client has read a key. most is Config.TrackedKeys.
func (c *copies) track(ks *keyspace.Keyspace, key []byte, client uint64, most int64) {
	if c.node == nil {
		return
	}
	c.add(string(key), client)
	if c.ks != ks {
		c.follow(ks)
	}
	c.trim(most)
}

func (c *copies) add(key string, client uint64) {
	had, there := c.readers[key]
	if slices.Contains(had, client) {
		return
	}
	if !there {
		if c.readers == nil {
			c.readers = map[string][]uint64{}
		}
		c.order = append(c.order, key)
		c.names += len(key)
		c.node.Keys.Add(1)
	}
	c.readers[key] = append(had, client)
	c.total++
	c.node.Readers.Add(1)
}

// follow makes c learn of the changes of ks, if anybody wants to know of any, and of no others.
func (c *copies) follow(ks *keyspace.Keyspace) {
	wanted := c.node != nil && (len(c.readers) > 0 || c.node.All.Load())
	if c.ks != nil && (!wanted || c.ks != ks) {
		c.end()
		c.ks, c.end = nil, nil
	}
	if wanted && c.ks == nil {
		c.ks, c.end = ks, ks.Observe(c)
	}
}

// remove removes a key and returns its readers, nil if there are none.
func (c *copies) remove(key string) []uint64 {
	readers := c.readers[key]
	if readers != nil {
		delete(c.readers, key)
		c.names -= len(key)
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
func (c *copies) trim(most int64) {
	if c.node == nil {
		return
	}
	for most > 0 && len(c.readers) > 0 && (c.node.Keys.Load() > most || c.names > maxTrackedNameBytes) {
		c.forgetFirst()
	}
	const spare = 64
	if len(c.order) > 2*len(c.readers)+spare {
		c.compact()
	}
}

func (c *copies) forgetFirst() {
	key := c.order[0]
	c.order[0] = ""
	c.order = c.order[1:]
	if readers := c.remove(key); readers != nil {
		c.changes = append(c.changes, Change{Key: []byte(key), Readers: readers, Forgotten: true})
	}
}

// compact removes keys from order that have no readers any more.
func (c *copies) compact() {
	met := make(map[string]struct{}, len(c.readers))
	c.order = slices.DeleteFunc(c.order, func(key string) bool {
		_, twice := met[key]
		_, there := c.readers[key]
		met[key] = struct{}{}
		return twice || !there
	})
}

// dismiss forgets all readers, who have to forget their copies.
func (c *copies) dismiss() {
	for len(c.readers) > 0 {
		c.forgetFirst()
	}
	c.order = nil
}

// take removes the changes that nobody was told of, and appends them to list.
func (c *copies) take(list []Change) []Change {
	list = append(list, c.changes...)
	clear(c.changes)
	c.changes = c.changes[:0]
	return list
}

// TakeChanges removes the changes that e has not told of yet, and appends them to list, for Tracking.Tell.
func (e *Engine) DrainInvalidations(list []Change) []Change {
	if len(e.copies.changes) == 0 {
		return list
	}
	return e.copies.take(list)
}

// FollowAll makes e obey Tracking.All.
func (e *Engine) UpdateBroadcastTracking() { e.copies.follow(e.KS) }

// changed is called for every change of a key.
func (c *copies) changed(key []byte) {
	readers := c.remove(string(key))
	if readers == nil && !c.node.All.Load() {
		return
	}
	if n := len(c.changes); n > 0 && readers == nil && c.changes[n-1].By == c.by && string(c.changes[n-1].Key) == string(key) {
		return // a command changes the elements of a value one by one
	}
	c.changes = append(c.changes, Change{Key: slices.Clone(key), Readers: readers, By: c.by})
}

// Key implements keyspace.Observer, as do the methods that follow.
func (c *copies) Key(k *keyspace.Key) { c.changed(k.Name) }

// Expiry implements keyspace.Observer.
func (c *copies) Expiry(k *keyspace.Key) { c.changed(k.Name) }

// Packed implements keyspace.Observer.
func (c *copies) Packed(k *keyspace.Key, _ []byte) { c.changed(k.Name) }

// Bytes implements keyspace.Observer.
func (c *copies) Bytes(k *keyspace.Key, _, _ int) { c.changed(k.Name) }

// Renamed implements keyspace.Observer.
func (c *copies) Renamed(from, to *keyspace.Key) {
	c.changed(from.Name)
	c.changed(to.Name)
}

// Element implements keyspace.Observer.
func (c *copies) Element(k *keyspace.Key, _ keyspace.Tabled, _ uint64, _ []byte) { c.changed(k.Name) }

// Part implements keyspace.Observer.
func (c *copies) Part(k *keyspace.Key, _ keyspace.Parted, _ []byte) { c.changed(k.Name) }

// Inserted implements keyspace.Observer.
func (c *copies) Inserted(k *keyspace.Key, _ keyspace.Sequenced, _ int, _ []byte) { c.changed(k.Name) }

// Removed implements keyspace.Observer.
func (c *copies) Removed(k *keyspace.Key, _ keyspace.Sequenced, _, _ int) { c.changed(k.Name) }

// Replaced implements keyspace.Observer.
func (c *copies) Replaced(k *keyspace.Key, _ keyspace.Sequenced, _ int, _ []byte) { c.changed(k.Name) }

// Flushed implements keyspace.Observer: see emptied.
func (c *copies) Flushed(int) {}

// Swapped implements keyspace.Observer: see emptied.
func (c *copies) Swapped(_, _ int) {}

// emptied forgets all readers, as a command empties or exchanges databases. Whoever runs that tells all clients to forget
// all copies, once it is certain that it is not undone.
func (c *copies) emptied(ks *keyspace.Keyspace) {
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
	ks.Undo(func() {
		for _, key := range order {
			for _, client := range readers[key] {
				c.add(key, client)
			}
		}
	})
}

// Copied returns of how many keys of e clients have copies, and how many these are.
func (e *Engine) TrackingStats() (keys, copies int) { return len(e.copies.readers), e.copies.total }
