package stats

import (
	"bytes"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/troupedb/troupe/actors/topology"
)

const (
	// SpanningSampleRatio is the number of calls that one sample of SpanningCalls stands for.
	SpanningSampleRatio = 16
	// spanningPeriodSeconds is the period over which SpanningCalls computes a rate.
	spanningPeriodSeconds = 60
	// maxSpanningPatterns limits the number of patterns that are counted in one period.
	maxSpanningPatterns = 64
)

// SpanningCalls counts the scripts and transactions whose keys span nodes, by the key pattern that would keep those
// keys together. The zero value is ready to use, and it is safe for concurrent use.
type SpanningCalls struct {
	mu                sync.Mutex
	period            int64
	current, previous map[string]int
}

// SuggestedPattern is a key pattern that would keep the keys of some calls on one node.
type SuggestedPattern struct {
	Pattern string  `json:"pattern"`
	Rate    float64 `json:"rate"` // calls per second, over a minute
}

// Add records a sampled call with the given keys. now is in Unix milliseconds.
func (s *SpanningCalls) Add(keys [][]byte, now int64) {
	pattern := patternFor(keys)
	if pattern == "" {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.advance(now)
	if len(s.current) < maxSpanningPatterns || s.current[pattern] > 0 {
		s.current[pattern]++
	}
}

// Top returns the pattern with the most calls in the current or the previous period, or the zero value if there is
// none. now is in Unix milliseconds.
func (s *SpanningCalls) Top(now int64) (top SuggestedPattern) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.advance(now)
	for _, counts := range []map[string]int{s.current, s.previous} {
		for _, pattern := range slices.Sorted(maps.Keys(counts)) {
			if rate := float64(counts[pattern]*SpanningSampleRatio) / spanningPeriodSeconds; rate > top.Rate {
				top = SuggestedPattern{pattern, rate}
			}
		}
	}
	return top
}

// advance starts a new period if one is due. The caller must hold s.mu.
func (s *SpanningCalls) advance(now int64) {
	switch period := now / 1000 / spanningPeriodSeconds; {
	case s.current != nil && period <= s.period:
	case period == s.period+1:
		s.period, s.previous, s.current = period, s.current, map[string]int{}
	default:
		s.period, s.previous, s.current = period, nil, map[string]int{}
	}
}

// patternFor returns a key pattern that gives all the keys the same slot, or "" if there is none to suggest. The keys
// must share at least two colon-separated segments, as bull:mail:wait and bull:mail:id do. A pattern of one segment
// would put all keys of a kind, such as user:, on one shard.
func patternFor(keys [][]byte) string {
	common := keys[0]
	for _, key := range keys {
		if bytes.IndexByte(key, '{') >= 0 { // A pattern does not apply to a key with a hash tag.
			return ""
		}
		n := 0
		for n < min(len(common), len(key)) && common[n] == key[n] {
			n++
		}
		common = common[:n]
	}
	first, rest, _ := bytes.Cut(common, []byte(":"))
	segments := bytes.Count(rest, []byte(":"))
	if segments == 0 || len(first)+2*segments >= topology.MaxKeyPatternBytes || bytes.IndexByte(first, '*') >= 0 {
		return ""
	}
	pattern := string(first) + ":" + strings.Repeat("*:", segments)
	if _, err := topology.ParseKeyPattern(pattern); err != nil {
		return ""
	}
	return pattern
}
