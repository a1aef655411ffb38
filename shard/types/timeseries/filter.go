package timeseries

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/reply"
)

// A filter is limited because every shard receives it, and compares each expression with each label of a candidate.
const maxFilterExpressions, maxFilterValues, maxFilterBytes = 128, 10_000, 256 << 10

const (
	errFilter         reply.Error = "ERR TSDB: failed parsing labels"
	errNoMatcher      reply.Error = "ERR TSDB: please provide at least one matcher"
	errFilterTooLarge reply.Error = "ERR TSDB: a filter can have at most 128 expressions, 10000 values and 256 KiB"
)

// Filter selects the series whose labels satisfy all of its matchers. At least one of those is positive.
type Filter []matcher

// matcher tests whether a series has a label with the given name, and with one of the values unless anyValue is set.
type matcher struct {
	name     string
	values   []string // sorted and distinct
	anyValue bool
	negated  bool
}

// ParseFilter parses expressions of the forms name=value, name=(value,…) and name=, each of which may have != instead.
func ParseFilter(expressions [][]byte) (Filter, reply.Error) {
	if len(expressions) > maxFilterExpressions || argbuf.Size(expressions) > maxFilterBytes {
		return nil, errFilterTooLarge
	}
	f := make(Filter, len(expressions))
	values := 0
	for i, expression := range expressions {
		values += 1 + bytes.Count(expression, []byte(","))
		if values > maxFilterValues {
			return nil, errFilterTooLarge
		}
		m, ok := parseMatcher(string(expression))
		if !ok {
			return nil, errFilter
		}
		f[i] = m
	}
	if !slices.ContainsFunc(f, matcher.isPositive) {
		return nil, errNoMatcher
	}
	return f, ""
}

func parseMatcher(expression string) (m matcher, ok bool) {
	name, value, ok := strings.Cut(expression, "=")
	m.name, m.negated = strings.CutSuffix(name, "!")
	value = strings.TrimPrefix(value, "=") // The module also accepts == and !==.
	switch {
	case !ok || m.name == "":
		return m, false
	case value == "": // A missing label equals the empty value.
		m.anyValue, m.negated = true, !m.negated
	case value[0] != '(':
		m.values = []string{value}
	case value != "()":
		m.values, ok = parseValueList(value)
	}
	return m, ok
}

// parseValueList parses text that begins with a parenthesis.
func parseValueList(text string) (values []string, ok bool) {
	list, closed := strings.CutSuffix(text[1:], ")")
	values = strings.Split(list, ",")
	slices.Sort(values)
	return slices.Compact(values), closed && values[0] != "" && !strings.ContainsAny(list, "()")
}

// sortLists returns the expressions from which f was parsed, with their lists sorted. Each shard then parses them in
// linear time.
func (f Filter) sortLists(expressions [][]byte) [][]byte {
	sorted := slices.Clone(expressions)
	for i, m := range f {
		if len(m.values) > 1 {
			head := sorted[i][:bytes.LastIndexByte(sorted[i], '(')]
			sorted[i] = fmt.Appendf(nil, "%s(%s)", head, strings.Join(m.values, ","))
		}
	}
	return sorted
}

// isPositive reports whether the label index can list all series that satisfy m.
func (m matcher) isPositive() bool { return !m.negated && !m.anyValue }

func (m matcher) covers(l Label) bool {
	if l.Name != m.name {
		return false
	}
	_, listed := slices.BinarySearch(m.values, l.Value)
	return listed || m.anyValue
}

// Matches reports whether the filter selects a series with the given labels.
func (f Filter) Matches(labels []Label) bool {
	return !slices.ContainsFunc(f, func(m matcher) bool { return slices.ContainsFunc(labels, m.covers) == m.negated })
}
