package config

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/call"
	"github.com/troupedb/troupe/shard/search/option"
)

// SearchOption is a search setting under its older name, which FT.CONFIG uses. Some values are spelled differently too.
type SearchOption struct {
	Name string
	p    *parameter // has no name if the option is obsolete
}

// irregularOptions has the names of options that are not simply those of their settings in upper case.
var irregularOptions = map[string][]string{
	"ext-load": {"EXTLOAD"}, "no-gc": {"NOGC"}, "min-prefix": {"MINPREFIX"}, "min-stem-len": {"MINSTEMLEN"},
	"friso-ini": {"FRISOINI"}, "gc-scan-size": {"GCSCANSIZE"}, "threads": {"SEARCH_THREADS"},
	"max-search-results": {"MAXSEARCHRESULTS"}, "max-aggregate-results": {"MAXAGGREGATERESULTS"},
	"max-doctablesize": {"MAXDOCTABLESIZE"}, "fork-gc-sleep-before-exit": {"FORKGC_SLEEP_BEFORE_EXIT"},
	"max-prefix-expansions":           {"MAXEXPANSIONS", "MAXPREFIXEXPANSIONS"},
	"workers-priority-bias-threshold": {"PRIVILEGED_THREADS_NUM", "WORKERS_PRIORITY_BIAS_THRESHOLD"},
}

// obsoleteOptions lists the options for which Redis has no setting either.
var obsoleteOptions = []Pair{
	{"WORKER_THREADS", "0"}, {"MT_MODE", "MT_MODE_OFF"}, {"GC_POLICY", "fork"}, {"PARTITIONS", "AUTO"},
	{"FORK_GC_CLEAN_NUMERIC_EMPTY_NODES", "true"}, {"_FORK_GC_CLEAN_NUMERIC_EMPTY_NODES", "true"},
	{"UPGRADE_INDEX", ""}, {"OSS_GLOBAL_PASSWORD", ""},
}

// SearchOptions lists all options.
var SearchOptions = listSearchOptions()

func listSearchOptions() (all []SearchOption) {
	for i := range searchParameters {
		short := strings.TrimPrefix(searchParameters[i].name, "search-")
		names := irregularOptions[short]
		if names == nil {
			names = []string{strings.ToUpper(strings.ReplaceAll(short, "-", "_"))}
		}
		for _, name := range names {
			all = append(all, SearchOption{name, &searchParameters[i]})
		}
	}
	for _, o := range obsoleteOptions {
		p := &parameter{defaultValue: o.Value, immutable: true, noEffectReason: "it is obsolete"}
		all = append(all, SearchOption{o.Name, p})
	}
	return all
}

// FindSearchOption returns the option with the given name, ignoring case.
func FindSearchOption(name []byte) (o SearchOption, ok bool) {
	i := slices.IndexFunc(SearchOptions, func(o SearchOption) bool { return option.Is(name, o.Name) })
	if i < 0 {
		return o, false
	}
	return SearchOptions[i], true
}

// Setting returns the name that CONFIG uses, or "" if the option is obsolete.
func (o SearchOption) Setting() string { return o.p.name }

// Help describes the option in one sentence.
func (o SearchOption) Help() string {
	return cmp.Or(o.p.doc, "This option has no effect: "+o.p.noEffectReason+".")
}

func (o SearchOption) limitsResults() bool { return o.p.kind == integer{max: call.MaxResults} }

// Value returns the current value.
func (o SearchOption) Value(s *Store) string {
	if o.p.name == "" {
		return o.p.defaultValue
	}
	text := s.Value(o.p.name)
	switch {
	case o.baseKind() == boolean{}:
		return strconv.FormatBool(text == "yes")
	case o.limitsResults() && text == strconv.Itoa(call.MaxResults):
		return unlimited
	}
	return text
}

const unlimited = "unlimited"

// baseKind returns the kind that the option has in Redis.
func (o SearchOption) baseKind() kind {
	if k, ok := o.p.kind.(oneValue); ok {
		return k.kind
	}
	return o.p.kind
}

// ParseChange reads a new value, and returns it in the syntax of CONFIG SET. The error is a reply.Error.
func (o SearchOption) ParseChange(s *option.Scanner) (string, error) {
	if o.p.immutable {
		return "", reply.Error("Not modifiable at runtime")
	}
	text, err := o.Parse(s)
	if err != nil {
		return "", err
	}
	if _, reason := o.p.kind.parse(value{}, text); reason != "" {
		return "", option.Errorf("Invalid %s value: %s", o.Name, reason)
	}
	return text, nil
}

// Parse is like ParseChange, but also accepts the values that only Redis supports.
func (o SearchOption) Parse(s *option.Scanner) (string, error) {
	if k, ok := o.baseKind().(integer); ok {
		n, err := o.parseInteger(k, s)
		return strconv.Itoa(n), err
	}
	arg, err := s.Bytes()
	switch isBoolean := o.baseKind() == (boolean{}); {
	case err != nil:
		return "", err
	case isBoolean && option.Is(arg, "true"):
		return "yes", nil
	case isBoolean && option.Is(arg, "false"):
		return "no", nil
	case isBoolean:
		return "", option.ErrType
	}
	v, reason := o.baseKind().parse(value{}, string(arg))
	if reason != "" {
		return "", option.Errorf("Invalid %s value", o.Name)
	}
	return v.text, nil
}

// rangeErrors has the errors of some options for a positive number that is out of range.
var rangeErrors = map[string]reply.Error{
	"DEFAULT_DIALECT":         "Default dialect version cannot be higher than 4",
	"MINSTEMLEN":              "Minimum stem length cannot be lower than 2",
	"WORKERS":                 "Number of worker threads cannot exceed 16",
	"MIN_OPERATION_WORKERS":   "Number of worker threads cannot exceed 16",
	"BM25STD_TANH_FACTOR":     "BM25STD_TANH_FACTOR must be between 1 and 10000 inclusive",
	"_NUMERIC_RANGES_PARENTS": "Max depth for range cannot be higher than max depth for balance",
	"_BG_INDEX_MEM_PCT_THR":   "Memory limit for indexing cannot be greater then 100%",
}

func (o SearchOption) parseInteger(k integer, s *option.Scanner) (int, error) {
	isUnlimited := option.Is(s.Peek(), unlimited)
	n, err := s.Int(math.MinInt, math.MaxInt)
	switch inRange := int64(n) >= k.min && int64(n) <= k.max; {
	case o.limitsResults() && (isUnlimited || !inRange):
		return call.MaxResults, nil
	case err != nil || inRange:
		return n, err
	case n > 0:
		return 0, cmp.Or(rangeErrors[o.Name], option.ErrRange)
	}
	return 0, option.ErrRange
}
