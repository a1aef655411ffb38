package auth

import (
	"slices"
	"strings"
	"sync"
)

const (
	// Add merges a new entry with an identical one if that entry is among the last mergeDepth entries and is at most
	// mergeWindowMillis old.
	mergeDepth        = 10
	mergeWindowMillis = 60_000
	// maxUserNameBytes limits the user name stored in an entry, because a client can send any name when it logs in.
	maxUserNameBytes = 1024
)

// Denial describes a denied request, using the fields of ACL LOG.
type Denial struct{ Reason, Context, Object, User string }

// LogEntry is an entry of ACL LOG.
type LogEntry struct {
	Denial
	ID      uint64 // unique in the cluster, and increasing on each node
	Count   int64
	Created int64  // time of the first occurrence, in Unix milliseconds
	At      int64  // time of the latest occurrence, in Unix milliseconds
	Client  string // CLIENT LIST line of the most recently denied client
}

// DenialLog holds the most recent denials. The zero value is an empty log, and a DenialLog is safe for concurrent use.
type DenialLog struct {
	mu      sync.Mutex
	entries []LogEntry // oldest first
}

// Add appends an entry or merges it with a recent identical one. It keeps at most limit entries.
func (l *DenialLog) Add(e LogEntry, limit int64) {
	e.User = strings.Clone(e.User[:min(len(e.User), maxUserNameBytes)])
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := max(0, len(l.entries)-mergeDepth); i < len(l.entries); i++ {
		if old := &l.entries[i]; old.Denial == e.Denial && e.At-old.At <= mergeWindowMillis {
			e.ID, e.Created, e.Count = old.ID, old.Created, e.Count+old.Count
			l.entries = slices.Delete(l.entries, i, i+1)
			break
		}
	}
	l.entries = append(l.entries, e)
	if excess := int64(len(l.entries)) - limit; excess > 0 {
		l.entries = l.entries[excess:]
	}
}

// Entries returns a copy of all entries, oldest first.
func (l *DenialLog) Entries() []LogEntry {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.entries)
}

// Reset removes all entries.
func (l *DenialLog) Reset() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.entries = nil
}
