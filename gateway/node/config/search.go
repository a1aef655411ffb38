package config

import (
	"math"
	"slices"
	"time"

	"github.com/troupedb/troupe/shard/search/call"
	"github.com/troupedb/troupe/shard/search/index"
)

var positive = integer{min: 1, max: math.MaxInt64}

const reasonSameIndex = "every replica must index a document in the same way"

// searchParameters are the settings of RediSearch.
var searchParameters = slices.Concat([]parameter{
	{name: "search-default-dialect", kind: integer{min: 1, max: call.MaxDialect}, defaultValue: "1",
		doc: "The dialect of a query without `DIALECT`."},
	{name: "search-timeout", kind: anyLong, defaultValue: "500",
		doc: "Milliseconds for which a query without `TIMEOUT` may run; 0 and values above a minute mean a minute."},
	{name: "search-default-scorer", kind: scorerName{}, defaultValue: "BM25STD",
		doc: "The scorer of a query without `SCORER`."},
	{name: "search-bm25std-tanh-factor", kind: integer{min: 1, max: call.MaxTanhFactor}, defaultValue: "4",
		doc: "The default number by which `BM25STD.TANH` divides a score."},
	{name: "search-min-prefix", kind: positive, defaultValue: "2",
		doc: "The size in bytes of the shortest prefix, suffix or infix that matches anything."},
	{name: "search-max-search-results", kind: integer{max: call.MaxResults}, defaultValue: "1000000",
		doc: "The number of best matches that `FT.SEARCH` can return or skip."},
	{name: "search-max-aggregate-results", kind: integer{max: call.MaxResults}, defaultValue: "2147483648",
		doc: "The maximum number of rows in the result of `FT.AGGREGATE`."},
	{name: "search-index-cursor-limit", kind: anyLong, defaultValue: "128",
		doc: "The maximum number of open cursors of one index on each node."},
	{name: "search-cursor-max-idle", kind: positive, defaultValue: "300000",
		doc: "The default and the limit of a cursor's `MAXIDLE`, in milliseconds."},
	{name: "search-_print-profile-clock", kind: boolean{}, defaultValue: "yes",
		doc: "Whether `FT.PROFILE` shows times."},

	constant("search-on-timeout", enum{"return", "fail"}, "fail", "a query never returns a partial result"),
	constant("search-on-oom", enum{"return", "fail", "ignore"}, "fail", "a query never returns a partial result"),
	constant("search-monitor-expiration", boolean{}, "yes", "a query never finds expired keys or fields"),
	constant("search-min-stem-len", integer{min: 2, max: math.MaxUint32}, "4", reasonSameIndex),
	constant("search-min-phonetic-term-len", positive, "3", reasonSameIndex),
	immutable(constant("search-multi-text-slop", anyLong, "100", reasonSameIndex)),
	immutable(constant("search-ext-load", plainText{}, "", "Troupe cannot load extensions")),

	{name: "search-max-prefix-expansions", kind: positive, defaultValue: "200",
		noEffectReason: "a pattern always matches all words that fit"},
	{name: "search-enable-unstable-features", kind: boolean{}, defaultValue: "no",
		noEffectReason: "no feature of search depends on it"},
	{name: "search-friso-ini", kind: plainText{}, immutable: true, noEffectReason: "Chinese is not supported"},
}, ineffective("it tunes the threads, memory or internal structures of RediSearch", []parameter{
	{name: "search-_bg-index-mem-pct-thr", kind: integer{max: 100}, defaultValue: "100"},
	{name: "search-_bg-index-oom-pause-time", kind: anyLong, defaultValue: "0"},
	{name: "search-_free-resource-on-thread", kind: boolean{}, defaultValue: "yes"},
	{name: "search-_info-on-zero-indexes", kind: boolean{}, defaultValue: "no"},
	{name: "search-_max-trim-delay-ms", kind: positive, defaultValue: "5000"},
	{name: "search-_min-trim-delay-ms", kind: positive, defaultValue: "2000"},
	{name: "search-_numeric-compress", kind: boolean{}, defaultValue: "no"},
	{name: "search-_numeric-ranges-parents", kind: integer{max: 2}, defaultValue: "0"},
	{name: "search-_prioritize-intersect-union-children", kind: boolean{}, defaultValue: "no"},
	{name: "search-_trimming-state-check-delay-ms", kind: positive, defaultValue: "100"},
	{name: "search-bg-index-sleep-duration-us", kind: positive, defaultValue: "1"},
	{name: "search-bg-index-sleep-gap", kind: positive, defaultValue: "100", immutable: true},
	{name: "search-conn-per-shard", kind: anyLong, defaultValue: "0"},
	{name: "search-connect-timeout", kind: anyLong, defaultValue: "10000"},
	{name: "search-cursor-reply-threshold", kind: positive, defaultValue: "1"},
	{name: "search-fork-gc-clean-threshold", kind: anyLong, defaultValue: "100"},
	{name: "search-fork-gc-retry-interval", kind: positive, defaultValue: "5"},
	{name: "search-fork-gc-run-interval", kind: positive, defaultValue: "30"},
	{name: "search-fork-gc-sleep-before-exit", kind: anyLong, defaultValue: "0"},
	{name: "search-gc-scan-size", kind: positive, defaultValue: "100"},
	{name: "search-indexer-yield-every-ops", kind: positive, defaultValue: "1000"},
	{name: "search-max-doctablesize", kind: positive, defaultValue: "1000000", immutable: true},
	{name: "search-min-operation-workers", kind: integer{max: 16}, defaultValue: "4"},
	{name: "search-no-gc", kind: boolean{}, defaultValue: "no", immutable: true},
	{name: "search-no-mem-pools", kind: boolean{}, defaultValue: "no", immutable: true},
	{name: "search-partial-indexed-docs", kind: boolean{}, defaultValue: "no", immutable: true},
	{name: "search-raw-docid-encoding", kind: boolean{}, defaultValue: "no", immutable: true},
	{name: "search-threads", kind: positive, defaultValue: "20", immutable: true},
	{name: "search-tiered-hnsw-buffer-limit", kind: anyLong, defaultValue: "1024", immutable: true},
	{name: "search-topology-validation-timeout", kind: anyLong, defaultValue: "30000"},
	{name: "search-union-iterator-heap", kind: positive, defaultValue: "20"},
	{name: "search-vss-max-resize", kind: anyLong, defaultValue: "0"},
	{name: "search-workers", kind: integer{max: 16}, defaultValue: "0"},
	{name: "search-workers-priority-bias-threshold", kind: anyLong, defaultValue: "1", immutable: true},
}))

func (s *Store) search() *call.Settings {
	duration := func(name string) time.Duration {
		return time.Duration(min(s.number(name), math.MaxUint32)) * time.Millisecond
	}
	return &call.Settings{
		Dialect:             int(s.number("search-default-dialect")),
		Timeout:             duration("search-timeout"),
		Scorer:              index.Scorer(s.number("search-default-scorer")),
		TanhFactor:          int(s.number("search-bm25std-tanh-factor")),
		MinPrefix:           int(s.number("search-min-prefix")),
		MaxSearchResults:    int(s.number("search-max-search-results")),
		MaxAggregateResults: int(s.number("search-max-aggregate-results")),
		MaxCursors:          int(s.number("search-index-cursor-limit")),
		MaxCursorIdle:       duration("search-cursor-max-idle"),
		ProfileClock:        s.enabled("search-_print-profile-clock"),
	}
}

func ineffective(reason string, list []parameter) []parameter {
	for i := range list {
		list[i].noEffectReason = reason
	}
	return list
}

func immutable(p parameter) parameter {
	p.immutable = true
	return p
}

// constant returns a parameter that refuses any other value, even at startup.
func constant(name string, k kind, text, reason string) parameter {
	reason = "only '" + text + "' is supported, because " + reason
	return parameter{
		name: name, kind: oneValue{k, text, reason}, defaultValue: text, fixedReason: reason,
		doc: "Of the values that Redis allows, " + reason + ".",
	}
}

// oneValue is the kind of a constant.
type oneValue struct {
	kind
	text, reason string
}

func (k oneValue) parse(current value, text string) (value, string) {
	v, reason := k.kind.parse(current, text)
	if reason == "" && v.text != k.text {
		reason = k.reason
	}
	return v, reason
}

// scorerName is the kind of search-default-scorer. Its numeric form is an index.Scorer.
type scorerName struct{}

func (scorerName) parse(_ value, text string) (value, string) {
	scorer, ok := index.ScorerNamed(text)
	if !ok {
		return value{}, "Invalid default scorer value"
	}
	return value{text, int64(scorer)}, ""
}
