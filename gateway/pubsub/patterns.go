package pubsub

import (
	"slices"

	"github.com/troupedb/troupe/shard/data/glob"
	"github.com/troupedb/troupe/shard/reply"
)

// Every message is matched against the patterns of the whole cluster. These limits bound the work for one message.
const (
	// maxPatterns and maxPatternBytes limit the distinct patterns of the cluster. Each node checks them against the
	// patterns that it knows, so simultaneous subscriptions can exceed them.
	maxPatterns     = 1 << 15
	maxPatternBytes = 4 << 20
	// maxSearchBytes is how many bytes of a channel name all patterns together may search. Each pattern that searches
	// gets an equal share, so that an expensive pattern cannot use up the share of a cheap one.
	maxSearchBytes = 8 << 20
	// minSearchShare is the smallest share. A channel name of at most this length can always be matched.
	minSearchShare = maxSearchBytes / maxPatterns
)

const (
	errTooManyPatterns reply.Error = "ERR too many pattern subscriptions: the cluster allows 32768 distinct patterns " +
		"with 4 MiB in total"
	errChannelTooLong reply.Error = "ERR channel name is too long to be matched against all subscribed patterns; " +
		"nothing was published"
)

// patternLoad sums up what a set of patterns costs.
type patternLoad struct {
	count, bytes int
	searching    int // the number of patterns for which glob.Searches is true
	share        int // the number of bytes that each of those may search
}

// add adds a pattern if sign is 1, and removes it if sign is -1.
func (l *patternLoad) add(p []byte, sign int) {
	l.count += sign
	l.bytes += sign * len(p)
	if glob.Searches(p) {
		l.searching += sign
	}
	l.share = max(maxSearchBytes/max(l.searching, 1), minSearchShare)
}

// patternRefusal returns why a client may not subscribe to the patterns, or "" if it may.
func (h *Hub) patternRefusal(patterns [][]byte) reply.Error {
	if slices.ContainsFunc(patterns, glob.TooComplex) {
		return reply.ErrPatternTooComplex
	}
	h.mu.RLock()
	defer h.mu.RUnlock()
	count, bytes, seen := h.load.count, h.load.bytes, map[string]bool{}
	for _, p := range patterns {
		if h.topics[pattern][string(p)] != nil || seen[string(p)] {
			continue
		}
		if count, bytes = count+1, bytes+len(p); count > maxPatterns || bytes > maxPatternBytes {
			return errTooManyPatterns
		}
		seen[string(p)] = true
	}
	return ""
}

// match matches a pattern against a channel name within the pattern's share. The caller holds the lock.
func (h *Hub) match(t *topic, name []byte) (matched, decided bool) {
	return glob.MatchWithin(t.glob, name, false, h.load.share)
}

// mayMatch reports whether a pattern matches or is undecided. The caller holds the lock.
func (h *Hub) mayMatch(t *topic, name []byte) bool {
	matched, decided := h.match(t, name)
	return matched || !decided
}

// tooLongToMatch reports whether a pattern needs more than its share to be matched against a channel name.
func (h *Hub) tooLongToMatch(name []byte) bool {
	if len(name) <= minSearchShare {
		return false
	}
	h.mu.RLock()
	defer h.mu.RUnlock()
	return len(name) > h.load.share && slices.ContainsFunc(h.patterns, func(t *topic) bool {
		_, decided := h.match(t, name)
		return !decided
	})
}
