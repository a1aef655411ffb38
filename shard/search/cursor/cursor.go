// Package cursor holds the unread rows of FT.AGGREGATE WITHCURSOR. They are a finished result, so a cursor shows one
// snapshot, and needs nothing from its index or from other nodes.
package cursor

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/call"
	"github.com/troupedb/troupe/shard/search/option"
	"github.com/troupedb/troupe/shard/search/pipeline"
	"github.com/troupedb/troupe/shard/search/schema"
	"github.com/troupedb/troupe/shard/search/work"
)

const (
	defaultCount = 1000
	// These limits end a page before it has as many rows as were requested.
	maxPageRows  = 100_000
	maxPageBytes = 16 << 20
	// These limits apply to all cursors of a node. A setting applies to those of each index.
	maxCursors = 4096
	maxBytes   = 1 << 30
)

// These are the errors of a Table.
const (
	ErrNotFound reply.Error = "Cursor not found"
	ErrDenied   reply.Error = "NOPERM User does not have the required permissions to query the index"
	ErrTooMany  reply.Error = "ERR this node has too many cursors. Delete unused ones, or lower their MAXIDLE."
	ErrNoRoom   reply.Error = "OOM this node's cursors would exceed their limit. Delete unused cursors, load fewer " +
		"fields, or raise 'maxmemory-clients'."
)

// ID identifies a cursor and its node. It has 53 bits, so that JavaScript and Lua can represent it. 0 means no cursor.
type ID int64

const randomBits = 43

// NewID returns an ID for a cursor on the given node.
func NewID(node topology.MemberNumber, random uint64) ID {
	return ID(node)<<randomBits | ID(max(random>>(64-randomBits), 1))
}

// Node returns the node that has the cursor.
func (id ID) Node() topology.MemberNumber { return topology.MemberNumber(id >> randomBits) }

// Page is one part of a result.
type Page struct {
	Result *pipeline.Result
	Next   ID // 0 for the last page
}

// Write writes the reply of FT.CURSOR READ.
func (p Page) Write(out *reply.Writer, budget *work.Budget) error {
	out.Array(2)
	err := p.Result.Write(out, budget)
	out.Int(int64(p.Next))
	return err
}

// Cursor is the rest of a result.
type Cursor struct {
	id       ID
	indexID  uint64
	names    [2]string // that of the index, and the one in the query, which may be an alias
	prefixes []string
	maxOpen  int // limits the cursors of the index

	rest              *pipeline.Result
	count             int // of the rows in a page
	bytes             int
	maxIdle, lastUsed time.Duration
}

// New returns the first page of a result, and a cursor that owns the rest. That is needed only if first.Next is not 0.
func New(
	id ID, name string, def *schema.Index, result *pipeline.Result, options pipeline.CursorOptions,
	settings *call.Settings,
) (c *Cursor, first Page) {
	maxIdle := settings.MaxCursorIdle
	c = &Cursor{
		id: id, indexID: def.ID, names: [2]string{def.Name, name}, prefixes: def.Prefixes, maxOpen: settings.MaxCursors,
		rest: result, count: cmp.Or(options.Count, defaultCount), bytes: result.Size() + len(def.Name),
		maxIdle: min(cmp.Or(time.Duration(options.MaxIdleMillis)*time.Millisecond, maxIdle), maxIdle),
	}
	for _, prefix := range def.Prefixes { // The cursor can outlive the definition.
		c.bytes += len(prefix)
	}
	return c, c.nextPage()
}

// nextPage never makes a full page the last one. Clients can rely on that, because RediSearch does not know whether
// more rows follow.
func (c *Cursor) nextPage() Page {
	result, bytes := c.rest.Take(min(c.count, maxPageRows), maxPageBytes)
	c.bytes -= bytes
	if len(c.rest.Rows) == 0 {
		if len(result.Rows) < c.count {
			return Page{Result: result}
		}
		c.rest.Rows, c.rest.Total = nil, 0
	}
	return Page{Result: result, Next: c.id}
}

func (c *Cursor) hasExpired(now time.Duration) bool { return now-c.lastUsed > c.maxIdle }

// Table holds the cursors of a node. The zero value is empty. It is safe for concurrent use. All times are readings of
// one monotonic clock.
type Table struct {
	mu      sync.Mutex
	cursors map[ID]*Cursor
	bytes   atomic.Int64
}

// Bytes estimates the memory of all cursors.
func (t *Table) Bytes() int64 { return t.bytes.Load() }

// Add opens a cursor. It replaces one with the same ID, which an earlier attempt of the call has left. Cursors may use
// half of maxClientBytes, unless that is 0.
func (t *Table) Add(c *Cursor, now time.Duration, maxClientBytes int64) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.removeLocked(c.id)
	t.expireLocked(now)
	switch limit := min(cmp.Or(maxClientBytes/2, maxBytes), maxBytes); {
	case t.countLocked(c.indexID) >= c.maxOpen:
		return option.Errorf("INDEX_CURSOR_LIMIT of %d has been reached for an index", c.maxOpen)
	case len(t.cursors) >= maxCursors:
		return ErrTooMany
	case t.Bytes()+int64(c.bytes) > limit:
		return ErrNoRoom
	case t.cursors == nil:
		t.cursors = map[ID]*Cursor{}
	}
	t.insertLocked(c, now)
	return nil
}

func (t *Table) insertLocked(c *Cursor, now time.Duration) {
	t.cursors[c.id], c.lastUsed = c, now
	t.bytes.Add(int64(c.bytes))
}

func (t *Table) removeLocked(id ID) {
	if c := t.cursors[id]; c != nil {
		delete(t.cursors, id)
		t.bytes.Add(-int64(c.bytes))
	}
}

// Access is a client's request for a cursor.
type Access struct {
	ID    ID
	Index string
	Now   time.Duration
	// MayRead reports whether the client may search the keys with a prefix.
	MayRead func(prefix string) bool
}

// takeLocked removes and returns a cursor, if the client may use it.
func (t *Table) takeLocked(a Access) (*Cursor, error) {
	c := t.cursors[a.ID]
	switch {
	case c == nil || !slices.Contains(c.names[:], a.Index) || c.hasExpired(a.Now):
		return nil, ErrNotFound
	case slices.ContainsFunc(c.prefixes, func(prefix string) bool { return !a.MayRead(prefix) }):
		return nil, ErrDenied
	}
	t.removeLocked(a.ID)
	return c, nil
}

// Read returns the next page, and closes the cursor after the last. A count other than 0 also applies to later pages.
func (t *Table) Read(a Access, count int) (Page, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	c, err := t.takeLocked(a)
	if err != nil {
		return Page{}, err
	}
	c.count = cmp.Or(count, c.count)
	page := c.nextPage()
	if page.Next != 0 {
		t.insertLocked(c, a.Now)
	}
	return page, nil
}

// Delete closes a cursor.
func (t *Table) Delete(a Access) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	_, err := t.takeLocked(a)
	return err
}

// Expire closes the cursors that have been idle for too long, and returns their number.
func (t *Table) Expire(now time.Duration) int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.expireLocked(now)
}

func (t *Table) expireLocked(now time.Duration) (closed int) {
	for id, c := range t.cursors {
		if c.hasExpired(now) {
			t.removeLocked(id)
			closed++
		}
	}
	return closed
}

// Counts returns the numbers of cursors by the IDs of their indexes.
func (t *Table) Counts() map[uint64]int {
	t.mu.Lock()
	defer t.mu.Unlock()
	counts := map[uint64]int{}
	for _, c := range t.cursors {
		counts[c.indexID]++
	}
	return counts
}

func (t *Table) countLocked(indexID uint64) (n int) {
	for _, c := range t.cursors {
		if c.indexID == indexID {
			n++
		}
	}
	return n
}
