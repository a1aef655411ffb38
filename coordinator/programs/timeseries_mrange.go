package programs

import (
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/bulk"
	"github.com/troupedb/troupe/shard/data/gorilla"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/timeseries"
)

var tsMRangeSpec = command.Spec{
	Name:       "ts.mrange",
	Number:     882,
	Group:      command.GroupModule,
	Module:     command.TimeSeriesModule,
	Since:      "1.0.0",
	Summary:    "Returns a range of each time series whose labels match a filter, earliest first",
	Complexity: "O(N log N + M), where N is the number of series and M that of their samples in the range",
	Arity:      -4,
	Flags:      command.ReadOnly | command.Module,
	ACL:        command.CatRead | command.CatTimeSeries,
	Route:      command.RouteSaga,
	Args:       tsMRangeArgs,
}

var tsMRevRangeSpec = command.Spec{
	Name:       "ts.mrevrange",
	Number:     883,
	Group:      command.GroupModule,
	Module:     command.TimeSeriesModule,
	Since:      "1.4.0",
	Summary:    "Returns a range of each time series whose labels match a filter, latest first",
	Complexity: "O(N log N + M), where N is the number of series and M that of their samples in the range",
	Arity:      -4,
	Flags:      command.ReadOnly | command.Module,
	ACL:        command.CatRead | command.CatTimeSeries,
	Route:      command.RouteSaga,
	Args:       tsMRangeArgs,
}

var tsMRangeArgs = slices.Concat(tsRangeArgs, []command.Arg{
	tsLabelsArg,
	tsFilterArg,
	{Name: "grouping", Type: command.ArgBlock, Optional: true, Args: []command.Arg{
		{Name: "label", Type: command.ArgString, Token: "GROUPBY"},
		{Name: "reducer", Type: command.ArgString, Token: "REDUCE"},
	}},
})

func tsMRange(flags timeseries.RangeFlags) saga.Program {
	return func(t *saga.Tx) {
		q, err := timeseries.ParseMRange(t.Cmd.Name, t.Args[1:])
		if err != "" {
			t.Out.Error(err)
			return
		}
		matches, ok := findReadableSeries(t, q)
		switch {
		case !ok:
		case q.Grouped:
			writeGroups(t, q, flags, groupSeries(matches, q.GroupBy))
		default:
			writeRanges(t, q, flags, matches)
		}
	}
}

// prepareReads returns a read for each series. If they will take long, it leaves the event loop before any is wasted.
func prepareReads(t *saga.Tx, matches []matchedSeries) []rangeRead {
	reads, work := make([]rangeRead, len(matches)), 0
	for i, m := range matches {
		reads[i] = rangeRead{key: m.key, latest: m.latest}
		work += m.Work
	}
	t.Mode().RestartIfLarge(work)
	return reads
}

func writeRanges(t *saga.Tx, q *timeseries.Query, flags timeseries.RangeFlags, matches []matchedSeries) {
	reads := prepareReads(t, matches)
	size := readRanges(t, &q.Range, flags, reads)
	t.Out.Buf = bulk.Reserve(t.Out.Buf, size)
	var aggregators []string
	for _, f := range q.Range.Funcs {
		aggregators = append(aggregators, strings.ToLower(f.String()))
	}
	timeseries.WriteMapHeader(t.Out, len(matches))
	for i, m := range matches {
		beginSeriesReply(t.Out, m.key, 1)
		q.WriteLabels(t.Out, m.Labels)
		writeResp3Field(t.Out, "aggregators", aggregators...)
		reads[i].writeTo(t.Out)
	}
}

// writeResp3Field writes a map from one name to a list. It writes nothing in RESP2.
func writeResp3Field(w *reply.Writer, name string, list ...string) {
	if !w.Resp3() {
		return
	}
	w.Map(1)
	w.BulkString(name)
	w.Array(len(list))
	for _, element := range list {
		w.BulkString(element)
	}
}

// groupSeries groups series by the first value of a label, and omits those that lack it.
func groupSeries(matches []matchedSeries, name string) map[string][]matchedSeries {
	groups := map[string][]matchedSeries{}
	for _, m := range matches {
		if i := slices.IndexFunc(m.Labels, func(l timeseries.Label) bool { return l.Name == name }); i >= 0 {
			groups[m.Labels[i].Value] = append(groups[m.Labels[i].Value], m)
		}
	}
	return groups
}

func writeGroups(t *saga.Tx, q *timeseries.Query, flags timeseries.RangeFlags, groups map[string][]matchedSeries) {
	values := slices.Sorted(maps.Keys(groups))
	var members []matchedSeries
	for _, value := range values {
		members = append(members, groups[value]...)
	}
	sources := readSamples(t, q.Range, flags, prepareReads(t, members))
	timeseries.WriteMapHeader(t.Out, len(values))
	for _, value := range values {
		var keys []string
		for _, m := range groups[value] {
			keys = append(keys, string(m.key))
		}
		beginGroupReply(t.Out, q, value, keys)
		q.WriteReduced(t.Out, sources[:len(keys)], flags&timeseries.Reverse != 0)
		sources = sources[len(keys):]
	}
}

// readSamples returns the samples that each series contributes to its group.
func readSamples(
	t *saga.Tx, query timeseries.Range, flags timeseries.RangeFlags, reads []rangeRead,
) [][]gorilla.Sample {
	// The module always aggregates the members of a group forward, and some functions depend on the direction.
	reverseLater := flags&timeseries.Reverse != 0 && len(query.Funcs) > 0
	if reverseLater {
		flags, query.Count = flags&^timeseries.Reverse, math.MaxInt64
	}
	size := readRanges(t, &query, flags|timeseries.Binary, reads)
	t.Mode().RestartIfLarge(size / timeseries.SampleBytes)
	t.Reserve(size)
	sources := make([][]gorilla.Sample, len(reads))
	for i := range reads {
		sources[i] = reads[i].samples()
		if reverseLater {
			slices.Reverse(sources[i])
		}
	}
	return sources
}

// beginGroupReply writes all that precedes the samples of a group.
func beginGroupReply(w *reply.Writer, q *timeseries.Query, value string, keys []string) {
	reducer := strings.ToLower(q.Reducer.String())
	labels := []timeseries.Label{
		{Name: q.GroupBy, Value: value},
		{Name: "__reducer__", Value: reducer},
		{Name: "__source__", Value: strings.Join(keys, ",")},
	}
	if w.Resp3() && q.WithLabels { // The other two have fields of their own.
		labels = labels[:1]
	}
	beginSeriesReply(w, []byte(q.GroupBy+"="+value), 2)
	q.WriteLabels(w, labels)
	writeResp3Field(w, "reducers", reducer)
	writeResp3Field(w, "sources", keys...)
}
