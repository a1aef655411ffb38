package timeseries

import (
	"cmp"
	"slices"
	"strings"

	"github.com/troupedb/troupe/shard/data/aggregate"
	"github.com/troupedb/troupe/shard/reply"
)

// maxSelectedLabels is the module's limit for SELECTED_LABELS.
const maxSelectedLabels = 50

const (
	errNoFilter        reply.Error = "ERR TSDB: missing FILTER argument"
	errEmptyFilter     reply.Error = "ERR TSDB: missing labels for filter argument"
	errBothLabelModes  reply.Error = "ERR TSDB: cannot accept WITHLABELS and SELECT_LABELS together"
	errNoneSelected    reply.Error = "ERR TSDB: SELECT_LABELS should have at least 1 parameter"
	errTooManySelected reply.Error = "ERR TSDB: reached max size for SELECT_LABELS"
	errEarlyGroupBy    reply.Error = "ERR TSDB: GROUPBY should always come after filter"
	errReducer         reply.Error = "ERR TSDB: Invalid reducer type"
	errGroupedFuncs    reply.Error = "ERR TSDB: GROUPBY is not allowed when multiple aggregators are specified"
)

// Query is a query by labels.
type Query struct {
	Filter      Filter
	Expressions [][]byte // the source of Filter
	Latest      bool
	WithLabels  bool
	Selected    []string // the names after SELECTED_LABELS

	// The remaining fields belong to TS.MRANGE and TS.MREVRANGE.
	Range   Range
	Grouped bool
	GroupBy string
	Reducer aggregate.Func
}

// cut returns the arguments before and after a keyword.
func (o options) cut(keyword string) (before, after options, found bool) {
	after, found = o.after(keyword)
	if !found {
		return o, nil, false
	}
	return o[:len(o)-len(after)-1], after, true
}

// ParseQueryIndex parses the arguments of TS.QUERYINDEX.
func ParseQueryIndex(args [][]byte) (*Query, reply.Error) {
	q := &Query{}
	return q, q.parseFilter(args)
}

// ParseMGet parses the arguments of TS.MGET.
func ParseMGet(args [][]byte) (*Query, reply.Error) {
	leading, expressions, found := options(args).cut("FILTER")
	if !found {
		return nil, reply.WrongArity("ts.mget")
	}
	q := &Query{}
	_, q.Latest = leading.after("LATEST")
	return q, cmp.Or(q.parseLabelOptions(leading), q.parseFilter(expressions))
}

// ParseMRange parses the arguments of the named command, which is TS.MRANGE or TS.MREVRANGE.
func ParseMRange(command string, args [][]byte) (q *Query, err reply.Error) {
	const bounds = 2
	leading, rest, hasFilter := options(args[bounds:]).cut("FILTER")
	expressions, grouping, grouped := rest.cut("GROUPBY")
	_, groupedEarly := leading.after("GROUPBY")
	q = &Query{Grouped: grouped}
	// The word FILTER is included, because it decides the error for an option that lacks its value.
	q.Range, err = ParseRange(command, args[:len(args)-len(rest)])
	q.Latest = q.Range.Latest
	if !hasFilter {
		return nil, cmp.Or(err, errNoFilter)
	}
	err = cmp.Or(err, q.parseLabelOptions(leading))
	switch {
	case err != "":
		return nil, err
	case groupedEarly:
		return nil, errEarlyGroupBy
	case len(expressions) == 0:
		return nil, errEmptyFilter
	}
	return q, cmp.Or(q.parseFilter(expressions), q.parseGrouping(command, grouping))
}

func (q *Query) parseFilter(expressions [][]byte) (err reply.Error) {
	q.Filter, err = ParseFilter(expressions)
	if err == "" {
		q.Expressions = q.Filter.sortLists(expressions)
	}
	return err
}

func (q *Query) parseLabelOptions(o options) reply.Error {
	_, q.WithLabels = o.after("WITHLABELS")
	names, selects := o.after("SELECTED_LABELS")
	if end := slices.IndexFunc(names, endsSelectedLabels); end >= 0 {
		names = names[:end]
	}
	switch {
	case selects && q.WithLabels:
		return errBothLabelModes
	case selects && len(names) == 0:
		return errNoneSelected
	case len(names) > maxSelectedLabels:
		return errTooManySelected
	}
	for _, name := range names {
		q.Selected = append(q.Selected, string(name))
	}
	return ""
}

// endsSelectedLabels reports whether arg ends the list of names. As in the module, LATEST and ALIGN do not.
func endsSelectedLabels(arg []byte) bool {
	return isAnyOf(arg, "AGGREGATION", "COUNT", "FILTER_BY_TS", "FILTER_BY_VALUE", "GROUPBY", "LIMIT", "REDUCE")
}

// parseGrouping parses what follows GROUPBY.
func (q *Query) parseGrouping(command string, args [][]byte) reply.Error {
	if !q.Grouped {
		return ""
	}
	if len(args) != 3 || !isAnyOf(args[1], "REDUCE") {
		return reply.WrongArity(command)
	}
	reducer, known := aggregate.Parse(args[2])
	switch {
	case !known, reducer == aggregate.First, reducer == aggregate.Last, reducer == aggregate.TWA:
		return errReducer
	case len(q.Range.Funcs) > 1:
		return errGroupedFuncs
	}
	q.GroupBy, q.Reducer = string(args[0]), reducer
	return ""
}

// WriteLabels writes those of a series' labels that the query asks for.
func (q *Query) WriteLabels(w *reply.Writer, labels []Label) {
	if q.WithLabels {
		WriteLabels(w, labels)
		return
	}
	WriteMapHeader(w, len(q.Selected))
	for _, name := range q.Selected {
		if !w.Resp3() {
			w.Array(2)
		}
		// The module ignores case here, but not in a filter or in GROUPBY.
		if i := slices.IndexFunc(labels, func(l Label) bool { return strings.EqualFold(l.Name, name) }); i >= 0 {
			w.BulkString(labels[i].Name)
			w.BulkString(labels[i].Value)
		} else {
			w.BulkString(name)
			w.Null()
		}
	}
}

// WriteMapHeader begins a map of n entries. In RESP2, it is an array that has an array for each entry.
func WriteMapHeader(w *reply.Writer, n int) {
	if w.Resp3() {
		w.Map(n)
	} else {
		w.Array(n)
	}
}
