package timeseries

import (
	"slices"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

var alterSpec = command.Spec{
	Name:       "ts.alter",
	Number:     843,
	Group:      command.GroupModule,
	Module:     command.TimeSeriesModule,
	Since:      "1.0.0",
	Summary:    "Changes the options or replaces the labels of a time series",
	Complexity: "O(N), where N is the number of labels",
	Arity:      -2,
	Flags:      command.Write | command.DenyOOM | command.Module,
	ACL:        command.CatWrite | command.CatTimeSeries,
	Keys:       command.Key1(command.RW),
	Route:      command.RouteSingle,
	Args:       alterArgs(),
}

func alter(c *engine.Ctx) {
	var d definition
	if s, _ := lookup(c); s != nil {
		d = definition{s.settings, s.Labels()}
	}
	err := d.parse("ts.alter", c.Args[2:])
	if err != "" {
		c.Out.Error(err)
		return
	}
	s, ok := find(c)
	if !ok {
		return
	}
	d.uncompressed = s.uncompressed // As in Redis, ENCODING is checked and then ignored.
	s.setSettings(d.settings)
	if !slices.Equal(d.labels, s.Labels()) {
		s.setLabels(d.labels)
	}
	c.Changed(engine.NotifyModule, "ts.alter")
	c.Out.OK()
}
