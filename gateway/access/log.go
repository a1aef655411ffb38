package access

import (
	"slices"
	"strings"
	"sync"
)

const (
	// An entry stands for an equal one too, if it is among the latest sameAmong and at most sameWithin milliseconds old.
	sameAmong  = 10
	sameWithin = 60_000
	// maxName is how many bytes of a user's name an entry keeps. Who logs in can give any.
	maxName = 1024
)

// Refusal is what was refused, in the words of ACL LOG.
type Refusal struct{ Reason, Context, Object, User string }

// Entry is an entry of ACL LOG.
type Entry struct {
	Refusal
	Count  int64
	At     int64  // of the latest, Unix milliseconds
	Client string // of the latest, its line of CLIENT LIST
}

// Log has the latest refusals. The zero value is empty. It is safe for concurrent use.
type Log struct {
	mu   sync.Mutex
	list []Entry // the latest last
}

// Add adds an entry, or counts it with an equal one. It keeps most entries.
func (l *Log) Add(e Entry, most int64) {
	e.User = strings.Clone(e.User[:min(len(e.User), maxName)])
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := max(0, len(l.list)-sameAmong); i < len(l.list); i++ {
		if old := &l.list[i]; old.Refusal == e.Refusal && e.At-old.At <= sameWithin {
			e.Count += old.Count
			l.list = slices.Delete(l.list, i, i+1)
			break
		}
	}
	l.list = append(l.list, e)
	if over := int64(len(l.list)) - most; over > 0 {
		l.list = l.list[over:]
	}
}

// Entries returns all entries, the latest last.
func (l *Log) Entries() []Entry {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.list)
}

// Reset removes all entries.
func (l *Log) Reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.list = nil
}
