package timeseries

import (
	"math"

	"github.com/troupedb/troupe/shard/data/gorilla"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// ~tsincrby and ~tsdecrby have the arguments and the replies of TS.INCRBY and TS.DECRBY.
var (
	stepIncrBySpec = step(856, "~tsincrby", -3, addFlags)
	stepDecrBySpec = step(857, "~tsdecrby", -3, addFlags)
)

const (
	errIncrement    reply.Error = "ERR TSDB: invalid increase/decrease value"
	errIncrementNaN reply.Error = "ERR TSDB: cannot increment/decrement NaN value"
	errNotLatest    reply.Error = "TSDB: timestamp must be equal to or higher than the maximum existing timestamp"
)

func stepIncrBy(c *engine.Ctx) { writeIfError(c, increment(c, "ts.incrby", 1)) }
func stepDecrBy(c *engine.Ctx) { writeIfError(c, increment(c, "ts.decrby", -1)) }

func increment(c *engine.Ctx, name string, sign float64) (err reply.Error) {
	s, exists := lookup(c)
	if exists && s == nil {
		return errWrongType
	}
	amount, ok := num.ParseFloat(c.Args[2])
	if !ok {
		return errIncrement
	}
	// Unlike the other events of the module, these two are in the generic class.
	a := addition{policy: keepLast, name: name, class: engine.NotifyGeneric}
	var last gorilla.Sample
	if exists {
		last, _ = s.Last()
	}
	a.Time, a.Value = c.KS.CallTime(), last.Value+float64(sign*amount)
	if args, found := options(c.Args[3:]).after("TIMESTAMP"); found {
		a.Time, err = parseTimestamp(c, args.at(0))
	}
	switch {
	case err != "":
		return err
	case !exists:
		return a.create(c, c.Args[3:])
	case a.Time < last.Time:
		return errNotLatest
	case math.IsNaN(last.Value):
		return errIncrementNaN
	}
	return a.apply(c, s)
}
