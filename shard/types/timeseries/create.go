package timeseries

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var createSpec = command.Spec{
	Name:       "ts.create",
	Number:     842,
	Group:      command.GroupModule,
	Module:     command.TimeSeriesModule,
	Since:      "1.0.0",
	Summary:    "Creates an empty time series",
	Complexity: "O(N), where N is the number of labels",
	Arity:      -2,
	Flags:      command.Write | command.DenyOOM | command.Module | command.Nondeterministic,
	ACL:        command.CatWrite | command.CatFast | command.CatTimeSeries,
	Keys:       command.Key1(command.RW | command.Insert),
	Route:      command.RouteSingle,
	Args:       CreationArgs(),
}

const errExists reply.Error = "ERR TSDB: key already exists"

func create(c *engine.Ctx) {
	d := defaultDefinition(&c.Cfg.TimeSeries)
	err := d.parse("ts.create", c.Args[2:])
	switch {
	case err != "":
		c.Out.Error(err)
	case c.Find() != 0:
		c.Out.Error(errExists)
	default:
		d.store(c)
		c.Changed(engine.NotifyModule, "ts.create")
		c.Out.OK()
	}
}

// store creates an empty series at the command's key, which must not exist.
func (d *definition) store(c *engine.Ctx) *Series {
	s := newSeries(c.KS)
	s.setSettings(d.settings)
	s.setLabels(d.labels)
	c.KS.PutObject(&c.Key, 0, s, 0)
	return s
}
