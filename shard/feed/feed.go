package feed

import (
	"cmp"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
)

// maxUnread is how many bytes of entries may wait for a reader, or in a Merger.
const maxUnread = 256 << 20

var errBehind = errors.New("keys change faster than the changes can be fetched")

// Feed has the entries of a node, in the order in which they happened. Any goroutine may use it.
type Feed struct {
	// Now returns the node's time in Unix nanoseconds. It must be set before use.
	Now func() int64

	active     atomic.Bool
	lastNumber atomic.Uint64 // of commands

	mu      sync.Mutex
	readers []*Reader
}

// Wanted tells whether the feed has a reader.
func (f *Feed) Active() bool { return f.active.Load() }

// Tell adds a command that is about no key, such as PUBLISH.
func (f *Feed) AddKeyless(db int, name string, args ...[]byte) {
	c := command{db: uint8(db)}
	f.add(entryChanges, Saga{}, c.append(nil, name, args))
}

func (f *Feed) add(k entryKind, id Saga, commands []byte) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, r := range f.readers {
		switch {
		case r.err != nil:
		case len(r.unread)+len(commands) > maxUnread:
			r.unread, r.err = nil, errBehind
		default:
			r.unread = appendEntry(r.unread, k, id, f.Now(), commands)
		}
	}
}

// Break makes all present readers fail.
func (f *Feed) Break(cause error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, r := range f.readers {
		r.unread, r.err = nil, cmp.Or(r.err, cause)
	}
}

// Reader gets the entries of a feed.
type Reader struct {
	feed   *Feed
	unread []byte
	err    error
}

// Read returns a reader of all entries from now on. Close must follow.
func (f *Feed) NewReader() *Reader {
	f.mu.Lock()
	defer f.mu.Unlock()
	r := &Reader{feed: f}
	f.readers = append(f.readers, r)
	f.active.Store(true)
	return r
}

// Take returns all entries since the last call, or why the feed has broken.
func (r *Reader) Drain() (entries []byte, err error) {
	r.feed.mu.Lock()
	defer r.feed.mu.Unlock()
	entries, r.unread = r.unread, nil
	return entries, r.err
}

// Close removes the reader.
func (r *Reader) Close() {
	f := r.feed
	f.mu.Lock()
	defer f.mu.Unlock()
	f.readers = slices.DeleteFunc(f.readers, func(o *Reader) bool { return o == r })
	f.active.Store(len(f.readers) > 0)
}
