package search

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/RoaringBitmap/roaring/v2"
	"github.com/troupedb/troupe/shard/search/index"
	"github.com/troupedb/troupe/shard/search/schema"
	"github.com/troupedb/troupe/shard/txn"
)

const (
	// maxPostedBytes is the size of the posted updates of one index from which a source waits for them to be applied.
	maxPostedBytes = 16 << 20
	// maxInlineUpdateBytes limits the size of the updates that an event loop applies at once.
	maxInlineUpdateBytes = 256 << 10
	// maxRetainedBytes limits the size of the changes that one index retains for searches, which start again if they
	// would need more.
	maxRetainedBytes = 64 << 20
	// updateBytes is what an update or a change counts toward those limits, apart from its entry.
	updateBytes = 96
)

// sharedIndex lets the sources of a node change an index while searches read it at earlier versions.
type sharedIndex struct {
	node        *Node
	def         *schema.Index
	encoded     string
	shapeFields int
	users       int          // the number of parts, guarded by Node.mu
	queries     atomic.Int64 // see call.Info.Queries
	// needsUpkeep is set if the indexer may have something to do.
	needsUpkeep atomic.Bool
	queue       updateQueue
	estimates   estimates

	// Searches hold mu for one work.Slice at a time. Nothing may wait for a shard while it holds mu.
	mu            sync.RWMutex
	entries       *index.Index
	current       entrySet       // the latest entries of the visible parts
	changes       []change       // those changes to current that a search may have to undo, oldest first
	retainedBytes int            // of changes
	garbage       roaring.Bitmap // the entries that nothing uses any more
	failure       error          // set once a change has panicked, which makes the index unusable

	// frozen is a copy of current that searches share, or nil. Holders of the read lock need frozenMu to use it.
	frozenMu sync.Mutex
	frozen   *roaring.Bitmap
}

func newSharedIndex(n *Node, def *schema.Index, encoded string) *sharedIndex {
	x := &sharedIndex{node: n, def: def, encoded: encoded, entries: index.New(def)}
	for i := range def.Fields {
		if def.Fields[i].Type == schema.Shape {
			x.shapeFields++
		}
	}
	return x
}

// entrySet is a set of entries and the sum of their lengths.
type entrySet struct {
	ids    roaring.Bitmap
	length uint64
}

// replace replaces one entry with another. Either may be index.None.
func (s *entrySet) replace(entries *index.Index, removed, added index.ID) {
	if removed != index.None {
		s.ids.Remove(removed)
		s.length -= entries.Length(removed)
	}
	if added != index.None {
		s.ids.Add(added)
		s.length += entries.Length(added)
	}
}

// clone returns a copy that shares the bitmap's containers until either side changes them. That modifies s.
func (s *entrySet) clone() *entrySet {
	s.ids.SetCopyOnWrite(true)
	ids := s.ids.Clone()
	ids.SetCopyOnWrite(false) // Reading the copy would otherwise modify it too.
	return &entrySet{*ids, s.length}
}

// change records that a key got another entry. The removed entry stays in the index as long as the change does.
type change struct {
	version        txn.Version
	removed, added index.ID
	bytes          int
}

// update is a request from a source to an index.
type update struct {
	kind updateKind
	part *part

	// These are the fields of putDocument.
	key     *indexedKey
	record  *index.Record // nil removes the key
	bytes   int           // the size of the key's previous and next entry
	version txn.Version

	dropped []*indexedKey // for dropDocuments
}

type updateKind uint8

const (
	putDocument   updateKind = iota
	dropDocuments            // of a hidden part
	showPart
	hidePart
	dropPart // which is hidden
)

// updateQueue holds the updates that were posted while the index was in use. It is safe for concurrent use.
type updateQueue struct {
	mu      sync.Mutex
	updates []update
	bytes   int
	// posted and taken count the updates that have entered and left the queue. They leave only under sharedIndex.mu.
	posted, taken atomic.Uint64
}

func (q *updateQueue) isEmpty() bool { return q.taken.Load() == q.posted.Load() }

func (q *updateQueue) size() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.bytes
}

func (q *updateQueue) push(u *update) (isFull bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.updates, q.bytes = append(q.updates, *u), q.bytes+u.bytes+updateBytes
	q.posted.Add(1)
	return q.bytes > maxPostedBytes
}

func (q *updateQueue) pop() (u update) {
	q.mu.Lock()
	defer q.mu.Unlock()
	u, q.updates[0] = q.updates[0], update{}
	q.updates, q.bytes = q.updates[1:], q.bytes-u.bytes-updateBytes
	q.taken.Add(1)
	return u
}

// post applies an update at once if it is small and the index is idle, and otherwise leaves it to the indexer.
func (x *sharedIndex) post(u update) {
	if u.bytes <= maxInlineUpdateBytes && x.queue.isEmpty() && x.mu.TryLock() {
		x.apply(&u)
		x.mu.Unlock()
		x.needsUpkeep.Store(true)
		return
	}
	isFull := x.queue.push(&u)
	x.needsUpkeep.Store(true)
	x.node.indexer.wake()
	if isFull {
		x.mu.Lock()
		x.applyPosted(sliceBytes + u.bytes)
		x.mu.Unlock()
	}
}

// sliceBytes is the size of the updates that take about one work.Slice to apply.
const sliceBytes = 32 << 10

// applyPosted applies the oldest updates, until they add up to the given size. The caller must hold x.mu.
func (x *sharedIndex) applyPosted(bytes int) {
	for bytes > 0 && !x.queue.isEmpty() {
		u := x.queue.pop()
		x.apply(&u)
		bytes -= u.bytes + updateBytes
	}
}

// apply applies an update. The caller must hold x.mu.
func (x *sharedIndex) apply(u *update) {
	defer x.node.containPanic(&x.failure)
	switch p := u.part; {
	case x.failure != nil:
	case u.kind == putDocument:
		x.put(u)
	case u.kind == dropDocuments:
		for _, key := range u.dropped {
			p.entries.replace(x.entries, key.id, index.None)
			x.garbage.Add(key.id)
		}
	case u.kind == dropPart:
		x.garbage.Or(&p.entries.ids)
	default:
		x.setVisible(p, u.kind == showPart)
	}
}

func (x *sharedIndex) put(u *update) {
	c := change{version: u.version, removed: u.key.id, added: index.None, bytes: u.bytes + updateBytes}
	if u.record != nil {
		if c.removed != index.None && x.entries.Equal(c.removed, u.record) {
			return
		}
		c.added = x.entries.Add(u.record, c.removed)
		x.collect(1) // Garbage must not pile up, however far the indexer lags.
	}
	u.key.id = c.added
	u.part.entries.replace(x.entries, c.removed, c.added)
	if u.part.visible {
		x.current.replace(x.entries, c.removed, c.added)
		x.frozen = nil
	}
	switch {
	case u.part.visible && c.version.After(x.trimChanges()):
		x.changes, x.retainedBytes = append(x.changes, c), x.retainedBytes+c.bytes
		if x.retainedBytes > maxRetainedBytes {
			x.node.revokePins()
		}
	case c.removed != index.None:
		x.entries.Remove(c.removed)
	}
}

func (x *sharedIndex) setVisible(p *part, visible bool) {
	switch {
	case visible == p.visible:
		return
	case visible:
		x.current.ids.Or(&p.entries.ids)
		x.current.length += p.entries.length
	default:
		x.current.ids.AndNot(&p.entries.ids)
		x.current.length -= p.entries.length
	}
	p.visible, x.frozen = visible, nil
}

// trimChanges forgets the oldest changes that every search sees, and returns the node's horizon.
func (x *sharedIndex) trimChanges() txn.Version {
	horizon := x.node.horizon()
	for ; len(x.changes) > 0 && !x.changes[0].version.After(horizon); x.changes = x.changes[1:] {
		x.retainedBytes -= x.changes[0].bytes
		if id := x.changes[0].removed; id != index.None {
			x.garbage.Add(id)
		}
	}
	return horizon
}

// collect removes up to n unused entries.
func (x *sharedIndex) collect(n int) {
	for ; n > 0 && !x.garbage.IsEmpty(); n-- {
		id := x.garbage.Maximum()
		x.garbage.Remove(id)
		x.entries.Remove(id)
	}
}

// viewAt returns the entries at a pinned version. The caller must hold the read lock.
func (x *sharedIndex) viewAt(version txn.Version) index.View {
	x.frozenMu.Lock()
	defer x.frozenMu.Unlock()
	isLater := func(c change) bool { return c.version.After(version) }
	first := slices.IndexFunc(x.changes, isLater)
	if first < 0 {
		if x.frozen == nil {
			x.frozen = &x.current.clone().ids
		}
		return index.View{Entries: x.frozen, Length: x.current.length}
	}
	set := x.current.clone()
	for _, c := range slices.Backward(x.changes[first:]) {
		if isLater(c) {
			set.replace(x.entries, c.added, c.removed)
		}
	}
	return index.View{Entries: &set.ids, Length: set.length}
}
