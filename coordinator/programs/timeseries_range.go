package programs

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/gorilla"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/timeseries"
)

const tsRangeComplexity = "O(N+B), where N is the number of samples in the range, and B that of the returned buckets"

var tsRangeSpec = command.Spec{
	Name:       "ts.range",
	Number:     870,
	Group:      command.GroupModule,
	Module:     command.TimeSeriesModule,
	Since:      "1.0.0",
	Summary:    "Returns the samples of a time series within a range, or their aggregates, earliest first",
	Complexity: tsRangeComplexity,
	Arity:      -4,
	Flags:      command.ReadOnly | command.Module,
	ACL:        command.CatRead | command.CatTimeSeries,
	Keys:       command.Key1(command.RO),
	Route:      command.RouteSaga,
	Args:       append([]command.Arg{{Name: "key", Type: command.ArgKey}}, tsRangeArgs...),
}

var tsRevRangeSpec = command.Spec{
	Name:       "ts.revrange",
	Number:     871,
	Group:      command.GroupModule,
	Module:     command.TimeSeriesModule,
	Since:      "1.4.0",
	Summary:    "Returns the samples of a time series within a range, or their aggregates, latest first",
	Complexity: tsRangeComplexity,
	Arity:      -4,
	Flags:      command.ReadOnly | command.Module,
	ACL:        command.CatRead | command.CatTimeSeries,
	Keys:       command.Key1(command.RO),
	Route:      command.RouteSaga,
	Args:       append([]command.Arg{{Name: "key", Type: command.ArgKey}}, tsRangeArgs...),
}

// tsRangeArgs documents the arguments of timeseries.ParseRange.
var tsRangeArgs = []command.Arg{
	{Name: "fromTimestamp", Type: command.ArgString},
	{Name: "toTimestamp", Type: command.ArgString},
	{Name: "latest", Type: command.ArgPureToken, Token: "LATEST", Since: "1.8.0", Optional: true},
	{Name: "timestamp", Type: command.ArgInteger, Token: "FILTER_BY_TS", Optional: true, Multiple: true},
	{Name: "values", Type: command.ArgBlock, Token: "FILTER_BY_VALUE", Optional: true, Args: []command.Arg{
		{Name: "min", Type: command.ArgDouble},
		{Name: "max", Type: command.ArgDouble},
	}},
	{Name: "count", Type: command.ArgInteger, Token: "COUNT", Optional: true},
	{Name: "aggregation", Type: command.ArgBlock, Optional: true, Args: []command.Arg{
		{Name: "align", Type: command.ArgString, Token: "ALIGN", Optional: true},
		{Name: "aggregators", Type: command.ArgString, Token: "AGGREGATION"},
		{Name: "bucketDuration", Type: command.ArgInteger},
		timeseries.ChoiceArg("position", "BUCKETTIMESTAMP", "start", "mid", "end"),
		{Name: "empty", Type: command.ArgPureToken, Token: "EMPTY", Optional: true},
	}},
}

func tsRangeCommand(spec *command.Spec, flags timeseries.RangeFlags) saga.Command {
	return saga.Command{
		Spec: spec, Run: func(t *saga.Tx) { tsRange(t, flags) },
		Dynamic: true, LoopSafe: true, SharesLocks: alwaysShared,
		DeclaresKeys: func(args [][]byte) bool {
			return !slices.ContainsFunc(args[4:], func(arg []byte) bool { return engine.IsKeyword(arg, "LATEST") })
		},
	}
}

func tsRange(t *saga.Tx, flags timeseries.RangeFlags) {
	key := t.Args[1]
	query, err := timeseries.ParseRange(t.Cmd.Name, t.Args[2:])
	if err != "" {
		t.Out.Error(cmp.Or(stepError(t.DoOne(t.Find("~tsget"), nil, key, nil)), err)) // The key is checked first.
		return
	}
	reads := []rangeRead{{key: key}}
	if query.Latest {
		reads[0].latest = latestSamples(t, key)[0]
	}
	readRanges(t, &query, flags, reads)
	reads[0].writeTo(t.Out)
}

// stepError returns the error in the reply of a step, if it is one.
func stepError(resp []byte) reply.Error {
	if resp[0] != '-' {
		return ""
	}
	v, _ := reply.Parse(resp)
	return reply.Error(v.Bulk)
}

// rangeRead is the read of a range in one series.
type rangeRead struct {
	key, latest []byte // set by the caller; see latestSamples

	cursor []byte
	parts  [][]byte // the rows of each slice
	rows   int
	err    reply.Error // set if the key holds no series
}

// A round reads one slice from each of at most maxSeriesPerRound series. Together, they have about maxValuesPerRound
// values at most, which bounds the memory that has not been reserved yet.
const maxSeriesPerRound, maxValuesPerRound = 1 << 10, 1 << 19

// Without aggregation, all of that work becomes output. Rounds are then smaller, so that their buffers are reused. Long
// series share a round with fewer others, because each slice decodes its first chunk again.
const maxLongSeriesPerRound, maxSamplesPerRound = 1 << 5, 1 << 15

// nextRound returns the first of the pending reads, and the number of values that they share.
func nextRound(query *timeseries.Range, pending []*rangeRead) (round []*rangeRead, values int) {
	series, values := maxSeriesPerRound, maxSamplesPerRound
	if len(query.Funcs) > 0 {
		values = maxValuesPerRound
	} else if len(pending[0].cursor) > 0 {
		series = maxLongSeriesPerRound
	}
	return pending[:min(len(pending), series)], values
}

// readRanges runs a query on several series. It leaves the event loop unless one short round is enough, and aborts the
// call if the results together exceed the reply limit. It returns their size.
func readRanges(t *saga.Tx, query *timeseries.Range, flags timeseries.RangeFlags, reads []rangeRead) (total int) {
	if t.Out.Resp3() {
		flags |= timeseries.RESP3
	}
	pending := make([]*rangeRead, len(reads))
	for i := range reads {
		pending[i] = &reads[i]
	}
	for len(pending) > 0 {
		round, values := nextRound(query, pending)
		mark, perSlice := t.Mark(), t.Env().Chunks.MaxInline
		if !t.Mode().Coordinated() {
			values = perSlice
		}
		size := readSlices(t, query.AppendRequest(nil, flags, min(perSlice, values/len(round))), round)
		total += size
		t.CheckReplyLimit(total)
		t.Reserve(size)

		pending = pending[len(round):]
		for _, r := range round {
			if len(r.cursor) > 0 {
				pending = append(pending, r)
			}
		}
		if len(pending) > 0 {
			t.Mode().RestartIfOnEventLoop()
			t.Mode().RestartIfInterleaved()
			for _, r := range round {
				r.detach()
			}
			t.DropReplies(mark)
		}
	}
	return total
}

// readSlices reads the next slice of each series, and returns the size of their rows.
func readSlices(t *saga.Tx, request []byte, reads []*rangeRead) (size int) {
	cmd, steps := t.Find(timeseries.RangeStep), t.Steps(len(reads))
	for i, r := range reads {
		steps[i] = saga.Step{Cmd: cmd, Args: [][]byte{nil, r.key, request, r.latest, r.cursor}, Key: 1}
		if len(r.cursor) > 0 {
			steps[i].Args[0] = engine.InternalLookup
		}
	}
	t.Do(steps)
	for i, r := range reads {
		size += r.addSlice(steps[i].Reply)
	}
	return size
}

func (r *rangeRead) addSlice(resp []byte) (size int) {
	r.err, r.cursor = stepError(resp), nil
	if r.err != "" {
		return 0
	}
	n, rows, cursor := timeseries.ParseRangeSlice(resp)
	r.parts, r.rows, r.cursor = append(r.parts, rows), r.rows+n, cursor
	return len(rows)
}

// detach copies the last slice out of the reply of its step.
func (r *rangeRead) detach() {
	if last := len(r.parts) - 1; last >= 0 {
		r.parts[last], r.cursor = bytes.Clone(r.parts[last]), bytes.Clone(r.cursor)
	}
}

// writeTo writes the array of the rows, or the error.
func (r *rangeRead) writeTo(w *reply.Writer) {
	if r.err != "" {
		w.Error(r.err)
		return
	}
	w.Array(r.rows)
	for _, part := range r.parts {
		w.Raw(part)
	}
}

// samples returns the rows of a read with the flag timeseries.Binary.
func (r *rangeRead) samples() []gorilla.Sample {
	samples := make([]gorilla.Sample, 0, r.rows)
	for _, part := range r.parts {
		for sample := range slices.Chunk(part, timeseries.SampleBytes) {
			samples = append(samples, timeseries.DecodeSample(sample))
		}
	}
	return samples
}
