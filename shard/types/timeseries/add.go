package timeseries

import (
	"math"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/gorilla"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// addFlags are the flags of the steps that add a sample. They may read the time and the node's settings.
const addFlags = command.Write | command.DenyOOM | command.Nondeterministic

// ~tsadd has the arguments and the reply of TS.ADD. ~tsmadd is like it for one sample of a TS.MADD.
var (
	stepAddSpec  = step(854, "~tsadd", -4, addFlags)
	stepMAddSpec = step(855, "~tsmadd", 4, addFlags)
)

const (
	errNotSeries reply.Error = "ERR TSDB: the key is not a TSDB key"
	errTooOld    reply.Error = "ERR TSDB: Timestamp is older than retention"
	errDuplicate reply.Error = "ERR TSDB: Error at upsert, update is not supported when DUPLICATE_POLICY is set to " +
		"BLOCK mode, or either current or new value is NaN and DUPLICATE_POLICY is MAX/MIN/SUM"
)

func stepAdd(c *engine.Ctx)  { writeIfError(c, add(c, true)) }
func stepMAdd(c *engine.Ctx) { writeIfError(c, add(c, false)) }

func writeIfError(c *engine.Ctx, err reply.Error) {
	if err != "" {
		c.Out.Error(err)
	}
}

func add(c *engine.Ctx, mayCreate bool) reply.Error {
	value, ok := parseValue(c.Args[3])
	if !ok {
		return errValue
	}
	time, err := parseTimestamp(c, c.Args[2])
	if err != "" {
		return err
	}
	a := addition{Sample: gorilla.Sample{Time: time, Value: value}, name: "ts.add", class: engine.NotifyModule}
	s, exists := lookup(c)
	switch {
	case !exists && mayCreate:
		return a.create(c, c.Args[4:])
	case s == nil:
		return errNotSeries
	}
	a.policy = s.duplicates
	err = a.policy.parse(c.Args[4:], "ON_DUPLICATE")
	if err != "" {
		return err
	}
	return a.apply(c, s)
}

// addition is a sample that a client adds. Its methods write the reply, unless they return an error.
type addition struct {
	gorilla.Sample
	policy  duplicatePolicy
	name    string // of the command and of its keyspace event
	class   engine.Class
	isFirst bool // The command has created the series.
}

// create creates a series with the given options, and adds the sample.
func (a *addition) create(c *engine.Ctx, o options) reply.Error {
	d := defaultDefinition(&c.Cfg.TimeSeries)
	err := d.parse(a.name, o)
	if err != "" {
		return err
	}
	if err := d.checkPolicy(c.Key.Name, &c.Cfg.TimeSeries); err != "" {
		return err
	}
	a.isFirst = true
	return a.apply(c, d.store(c))
}

// apply adds the sample to a series.
func (a *addition) apply(c *engine.Ctx, s *Series) reply.Error {
	if a.policy == followConfig {
		a.policy = duplicatePolicyNamed(c.Cfg.TimeSeries.DuplicatePolicy)
	}
	appends := s.isAfterLast(a.Time)
	switch {
	case a.Time < s.retainedFrom():
		return errTooOld
	case a.policy == keepLast && s.ignores(a.Sample):
		c.Notify(a.class, a.name)
		c.Out.Int(s.last.Last.Time)
		return ""
	case !appends && !s.mayRecompute(c, a.Time):
		return ""
	}
	rules := compactor{s, c.Out, buffersOf(c)}
	stored := s.put(a.Sample, a.policy, rules.buffers)
	if !stored {
		return errDuplicate
	}
	c.Changed(a.class, a.name)
	c.Out.Int(a.Time)
	if a.isFirst {
		rules.applyPolicy(c.Key.Name, &c.Cfg.TimeSeries)
	}
	for _, r := range s.rules {
		if appends {
			rules.appended(r, a.Sample)
		} else {
			rules.changed(r, a.Time)
		}
	}
	return ""
}

// ignores reports whether a sample is so close to the last one that the option IGNORE applies.
func (s *Series) ignores(sample gorilla.Sample) bool {
	last, ok := s.Last()
	return ok && sample.Time >= last.Time && sample.Time-last.Time <= s.ignoreTime &&
		math.Abs(sample.Value-last.Value) <= s.ignoreValue
}
