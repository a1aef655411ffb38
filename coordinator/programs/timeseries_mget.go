package programs

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/types/timeseries"
)

var tsMGetSpec = command.Spec{
	Name:       "ts.mget",
	Number:     881,
	Group:      command.GroupModule,
	Module:     command.TimeSeriesModule,
	Since:      "1.0.0",
	Summary:    "Returns the last sample of each time series whose labels match a filter",
	Complexity: "O(N log N), where N is the number of series that match the most selective expression",
	Arity:      -3,
	Flags:      command.ReadOnly | command.Module,
	ACL:        command.CatRead | command.CatTimeSeries,
	Route:      command.RouteSaga,
	Args: []command.Arg{
		{Name: "latest", Type: command.ArgPureToken, Token: "LATEST", Optional: true}, tsLabelsArg, tsFilterArg,
	},
}

func tsMGet(t *saga.Tx) {
	q, err := timeseries.ParseMGet(t.Args[1:])
	if err != "" {
		t.Out.Error(err)
		return
	}
	matches, ok := findReadableSeries(t, q)
	if !ok {
		return
	}
	timeseries.WriteMapHeader(t.Out, len(matches))
	for _, m := range matches {
		beginSeriesReply(t.Out, m.key, 0)
		q.WriteLabels(t.Out, m.Labels)
		switch {
		case len(m.latest) > 0:
			timeseries.WriteSample(t.Out, timeseries.DecodeSample(m.latest))
		case len(m.Last) > 0:
			timeseries.WriteSample(t.Out, timeseries.DecodeSample(m.Last))
		default:
			t.Out.Array(0)
		}
	}
}
