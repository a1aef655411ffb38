package feed

import (
	"cmp"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
)

// maxUnread limits the bytes of entries that may be buffered for a Reader or in a Merger.
const maxUnread = 256 << 20

var errBehind = errors.New("keys are changing faster than the changes can be fetched")

// Feed distributes a node's entries to its readers, in the order in which they happened. It is safe for concurrent use.
type Feed struct {
	// Now returns the node's time in Unix nanoseconds. It must be set before use.
	Now func() int64

	active     atomic.Bool
	lastNumber atomic.Uint64 // the last command number assigned

	mu      sync.Mutex
	readers []*Reader
}

// Active reports whether the feed has any readers.
func (f *Feed) Active() bool { return f.active.Load() }

// AddKeyless adds a command that has no key, such as PUBLISH.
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

// Break makes all current readers fail with the given cause.
func (f *Feed) Break(cause error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, r := range f.readers {
		r.unread, r.err = nil, cmp.Or(r.err, cause)
	}
}

// Reader receives the entries of a feed.
type Reader struct {
	feed   *Feed
	unread []byte
	err    error
}

// NewReader returns a reader for all entries that are added from now on. The caller must close it.
func (f *Feed) NewReader() *Reader {
	f.mu.Lock()
	defer f.mu.Unlock()
	r := &Reader{feed: f}
	f.readers = append(f.readers, r)
	f.active.Store(true)
	return r
}

// Drain returns the entries added since the last call, or the error that broke the feed.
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
