package propagate

import (
	"slices"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/feed"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/timeseries"
)

// A downstream server applies the rules of time series itself, so it is sent nothing about their destinations or about
// the other end of a link. A new series is sent as a RESTORE, because that server may have other defaults.

// seriesRule returns the rule for a step that needs RedisTimeSeries.
func seriesRule(emit func(*call)) rule {
	return rule{emit: inModules(command.TimeSeriesModule.AsSet(), emit)}
}

// addsSample returns the rule for a step that adds a sample. If the series existed, it calls emit with the timestamp.
func addsSample(emit func(c *call, time []byte)) rule {
	r := seriesRule(func(c *call) {
		if !c.existed {
			emitWholeKey(c)
			return
		}
		time, _ := reply.Parse(c.reply)
		emit(c, formatInt(time.Int))
	})
	r.needsPrior = true
	return r
}

func emitSample(c *call, time []byte) {
	args := append([][]byte{time}, c.args[3:]...)
	if c.series().FollowsConfig() { // The client's own option comes first, and therefore takes precedence.
		args = append(args, []byte("ON_DUPLICATE"), []byte(c.ctx.Cfg.TimeSeries.DuplicatePolicy))
	}
	c.emit("TS.ADD", args...)
}

func incrementsSample(name string) rule {
	return addsSample(func(c *call, time []byte) { c.emit(name, c.args[2], []byte("TIMESTAMP"), time) })
}

func emitNewDestination(c *call) {
	if timeseries.CreatesDestination(c.args[3]) {
		emitWholeKey(c)
	}
}

// emitRuleDeletion emits TS.DELETERULE for the step of that command on the source. A step without an event removes a
// void link.
func emitRuleDeletion(c *call) {
	if len(c.args) > 4 && slices.Equal(c.args[2], timeseries.Destination.Arg()) {
		c.emit("TS.DELETERULE", c.args[3])
	}
}

// emitStored emits a value that a step has stored with the event in its third argument. If a series with links is
// renamed, ~tsrenaming has emitted that instead, because RESTORE would drop the rules.
func emitStored(c *call) {
	if s := c.series(); s == nil || !s.HasLinks() || string(c.args[3]) != "rename_to" {
		emitWholeKey(c)
	}
}

func emitNothing(*call) {}

// requireFullSync is for a change that no command can express, such as a rule that starts with an open bucket.
func requireFullSync(c *call) { c.Break(feed.ErrUnpropagated) }

// series returns the value of the call's key, or nil if that is not a time series.
func (c *call) series() *timeseries.Series {
	if r := c.record(); r != 0 && c.ks.Kind(r) == timeseries.Kind {
		return c.ks.Object(r).(*timeseries.Series)
	}
	return nil
}
