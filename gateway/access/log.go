package access

import (
	"slices"
	"strings"
	"sync"
)

const (
	// An entry stands for an equal one too, if it is among the latest sameAmong and at most sameWithin milliseconds old.
	mergeDepth        = 10
	mergeWindowMillis = 60_000
	// maxName is how many bytes of a user's name an entry keeps. Who logs in can give any.
	maxUserNameBytes = 1024
)

// Refusal is what was refused, in the words of ACL LOG.
type Denial struct{ Reason, Context, Object, User string }

// Entry is an entry of ACL LOG.
type Entry struct {
	Denial
	Count  int64
	At     int64  // of the latest, Unix milliseconds
	Client string // of the latest, its line of CLIENT LIST
}

// Log has the latest refusals. The zero value is empty. It is safe for concurrent use.
type Log struct {
	mu      sync.Mutex
	entries []Entry // the latest last
}

// Add adds an entry, or counts it with an equal one. It keeps most entries.
func (l *Log) Add(e Entry, limit int64) {
	e.User = strings.Clone(e.User[:min(len(e.User), maxUserNameBytes)])
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := max(0, len(l.entries)-mergeDepth); i < len(l.entries); i++ {
		if old := &l.entries[i]; old.Denial == e.Denial && e.At-old.At <= mergeWindowMillis {
			e.Count += old.Count
			l.entries = slices.Delete(l.entries, i, i+1)
			break
		}
	}
	l.entries = append(l.entries, e)
	if excess := int64(len(l.entries)) - limit; excess > 0 {
		l.entries = l.entries[excess:]
	}
}

// Entries returns all entries, the latest last.
func (l *Log) Entries() []Entry {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.entries)
}

// Reset removes all entries.
func (l *Log) Reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.entries = nil
}
