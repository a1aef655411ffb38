package stats

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/troupedb/troupe/actors/topology"
)

const (
	// spanningPeriodMillis is the period over which SpanningCalls computes a rate.
	spanningPeriodMillis = 60_000
	// maxSpanningGroups limits the groups with a pattern that are counted in one period, and separately those without
	// one, so that the latter cannot displace a useful suggestion.
	maxSpanningGroups = 64
	// maxSpanningPrefixes limits the number of prefixes that describe a group.
	maxSpanningPrefixes = 3
)

// AnyPrefix stands for keys that have no prefix, and for prefixes that are not listed.
const AnyPrefix = "*"

// Obstacle is the reason why no key pattern would keep the keys of a call together.
type Obstacle string

// These are the values of Obstacle.
const (
	obstacleHashTags  Obstacle = "hash_tags"  // a key has a hash tag, which takes precedence over patterns
	obstacleUnrelated Obstacle = "unrelated"  // the keys have no common prefix
	obstacleTooBroad  Obstacle = "too_broad"  // the pattern would put all keys of a kind on one shard
	obstacleSyntax    Obstacle = "syntax"     // the common prefix cannot be written as a pattern
	obstacleShadowed  Obstacle = "shadowed"   // a longer pattern is in force, and takes precedence
	obstacleUncounted Obstacle = "not_listed" // the calls exceeded maxSpanningGroups, so they may have any keys
)

// SpanningGroup describes similar calls whose keys span nodes. Exactly one of Pattern and Obstacle is set.
type SpanningGroup struct {
	Command string `json:"command"` // exec for a transaction; empty for the calls that exceeded the limit on groups
	// Scripted is set for scripts and transactions, as opposed to multi-key commands.
	Scripted bool `json:"scripted,omitempty"`
	// Prefixes lists the first segments of the keys, sorted and separated by spaces, as in "cart:* user:*".
	Prefixes string   `json:"prefixes"`
	Pattern  string   `json:"pattern,omitempty"` // the key pattern that would keep the keys of each call together
	Obstacle Obstacle `json:"obstacle,omitempty"`
}

// SpanningRate is the estimated rate of a group's calls.
type SpanningRate struct {
	SpanningGroup
	Rate float64 `json:"rate"` // calls per second, over the last minute
}

// SpanningCalls counts the multi-key commands, scripts and transactions whose keys span nodes, or would if the
// cluster were not dense. The zero value is ready to use, and it is safe for concurrent use.
type SpanningCalls struct {
	mu                sync.Mutex
	period            int64
	current, previous map[SpanningGroup]int
	groups            [2]int // the numbers of groups in current without and with a pattern
}

// SuggestedPattern is a key pattern that would keep the keys of some calls on one node.
type SuggestedPattern struct {
	Pattern string  `json:"pattern"`
	Rate    float64 `json:"rate"` // calls per second, over a minute
}

// Add records a call of a command, whose keys span nodes under the given patterns, as a sample that stands for weight
// calls. scripted is described in SpanningGroup. now is in Unix milliseconds.
func (s *SpanningCalls) Add(
	weight int, command string, scripted bool, keys [][]byte, patterns *topology.KeyPatterns, now int64,
) {
	g, kind := SpanningGroup{Command: command, Scripted: scripted, Prefixes: prefixesOf(keys)}, 0
	g.Pattern, g.Obstacle = patternFor(keys, patterns)
	if g.Pattern != "" {
		kind = 1
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.advance(now)
	switch {
	case s.current[g] > 0:
	case s.groups[kind] < maxSpanningGroups:
		s.groups[kind]++
	default:
		g = SpanningGroup{Prefixes: AnyPrefix, Obstacle: obstacleUncounted}
	}
	s.current[g] += weight
}

// Rates returns the groups of the last minute, in no particular order. It omits those whose pattern has since become
// one of the given patterns. now is in Unix milliseconds.
func (s *SpanningCalls) Rates(patterns *topology.KeyPatterns, now int64) (rates []SpanningRate) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.advance(now)
	// The last minute consists of the current period and the end of the previous one.
	overlap := 1 - float64(max(0, now-s.period*spanningPeriodMillis))/spanningPeriodMillis
	samples := map[SpanningGroup]float64{}
	for g, n := range s.previous {
		samples[g] = float64(n) * overlap
	}
	for g, n := range s.current {
		samples[g] += float64(n)
	}
	for g, n := range samples {
		if !patterns.Has(g.Pattern) {
			rates = append(rates, SpanningRate{g, n * 1000 / spanningPeriodMillis})
		}
	}
	return rates
}

// Top returns the pattern that would keep the most scripts and transactions on one node, or the zero value if there is
// none. Its arguments are those of Rates.
func (s *SpanningCalls) Top(patterns *topology.KeyPatterns, now int64) (top SuggestedPattern) {
	rates := map[string]float64{}
	for _, r := range s.Rates(patterns, now) {
		if r.Scripted && r.Pattern != "" {
			rates[r.Pattern] += r.Rate
		}
	}
	for _, pattern := range slices.Sorted(maps.Keys(rates)) {
		if rates[pattern] > top.Rate {
			top = SuggestedPattern{pattern, rates[pattern]}
		}
	}
	return top
}

// advance starts a new period if one is due. The caller must hold s.mu.
func (s *SpanningCalls) advance(now int64) {
	period := now / spanningPeriodMillis
	if s.current != nil && period <= s.period {
		return
	}
	s.previous = nil
	if period == s.period+1 {
		s.previous = s.current
	}
	s.period, s.current, s.groups = period, map[SpanningGroup]int{}, [2]int{}
}

// SumSpanning adds up the rates of all nodes by group, and returns them in descending order.
func SumSpanning(nodes []NodeReport) []SpanningRate {
	sums := map[SpanningGroup]float64{}
	for i := range nodes {
		for _, r := range nodes[i].Spanning {
			sums[r.SpanningGroup] += r.Rate
		}
	}
	rates := make([]SpanningRate, 0, len(sums))
	for g, rate := range sums {
		rates = append(rates, SpanningRate{g, rate})
	}
	slices.SortFunc(rates, func(a, b SpanningRate) int {
		return cmp.Or(cmp.Compare(b.Rate, a.Rate), cmp.Compare(a.Prefixes, b.Prefixes),
			cmp.Compare(a.Command, b.Command), cmp.Compare(a.Pattern, b.Pattern), cmp.Compare(a.Obstacle, b.Obstacle))
	})
	return rates
}

// prefixesOf returns the value of SpanningGroup.Prefixes.
func prefixesOf(keys [][]byte) string {
	prefixes := make([]string, 0, maxSpanningPrefixes)
	var last []byte
	for _, key := range keys {
		if last != nil && bytes.HasPrefix(key, last) {
			continue
		}
		first, _, found := bytes.Cut(key, []byte(":"))
		prefix := AnyPrefix
		if found && len(first) <= maxSegmentBytes && !bytes.ContainsFunc(first, isNotInPrefix) {
			prefix, last = string(first)+":*", key[:len(first)+1]
		}
		if slices.Contains(prefixes, prefix) {
			continue
		}
		if len(prefixes) == maxSpanningPrefixes {
			return AnyPrefix
		}
		prefixes = append(prefixes, prefix)
	}
	slices.Sort(prefixes)
	return strings.Join(prefixes, " ")
}

func isNotInPrefix(r rune) bool { return r <= ' ' || r > '~' || r == '*' }

// patternFor returns a key pattern that gives all the keys the same slot, or the reason why there is none to suggest.
// The keys must share at least two colon-separated segments, as bull:mail:wait and bull:mail:id do. A pattern of one
// segment would put all keys of a kind, such as user:, on one shard. So would a pattern for keys that share no ID and
// go on with one, as app:user:1 and app:user:2 do.
func patternFor(keys [][]byte, inForce *topology.KeyPatterns) (string, Obstacle) {
	common := keys[0]
	for _, key := range keys {
		if hasHashTag(key) {
			return "", obstacleHashTags
		}
		n := 0
		for n < min(len(common), len(key)) && common[n] == key[n] {
			n++
		}
		common = common[:n]
	}
	common = common[:bytes.LastIndexByte(common, ':')+1]
	first, rest, _ := bytes.Cut(common, []byte(":"))
	segments := bytes.Count(rest, []byte(":"))
	continuesWithName := func(key []byte) bool {
		next, _, _ := bytes.Cut(key[len(common):], []byte(":"))
		return !looksLikeID(next)
	}
	switch {
	case len(common) == 0:
		return "", obstacleUnrelated
	case segments == 0, !looksLikeID(rest) && !slices.ContainsFunc(keys, continuesWithName):
		return "", obstacleTooBroad
	case len(first)+2*segments >= topology.MaxKeyPatternBytes || bytes.IndexByte(first, '*') >= 0:
		return "", obstacleSyntax
	case slices.ContainsFunc(keys, func(key []byte) bool { return inForce.Match(key) > len(common) }):
		return "", obstacleShadowed
	}
	pattern := string(first) + ":" + strings.Repeat("*:", segments)
	if _, err := topology.ParseKeyPattern(pattern); err != nil {
		return "", obstacleSyntax
	}
	return pattern, ""
}

// hasHashTag reports whether there is text between the key's first '{' and the next '}'.
func hasHashTag(key []byte) bool {
	_, rest, _ := bytes.Cut(key, []byte("{"))
	return bytes.IndexByte(rest, '}') > 0
}
