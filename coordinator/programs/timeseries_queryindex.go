package programs

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/types/timeseries"
)

var tsQueryIndexSpec = command.Spec{
	Name:       "ts.queryindex",
	Number:     880,
	Group:      command.GroupModule,
	Module:     command.TimeSeriesModule,
	Since:      "1.0.0",
	Summary:    "Returns the keys of the time series whose labels match a filter",
	Complexity: "O(N log N), where N is the number of series that match the most selective expression",
	Arity:      -2,
	Flags:      command.ReadOnly | command.Module,
	ACL:        command.CatRead | command.CatTimeSeries,
	Route:      command.RouteSaga,
	Args:       []command.Arg{{Name: "filterExpr", Type: command.ArgString, Multiple: true}},
}

// tsQueryIndex also lists the keys that the user may not read, as the module and KEYS do.
func tsQueryIndex(t *saga.Tx) {
	q, err := timeseries.ParseQueryIndex(t.Args[1:])
	if err != "" {
		t.Out.Error(err)
		return
	}
	matches := findSeries(t, q)
	t.Out.Set(len(matches))
	for _, m := range matches {
		t.Out.Bulk(m.key)
	}
}
