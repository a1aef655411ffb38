package timeseries

import (
	"bytes"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/aggregate"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// These steps create the two links of a rule, and reply with OK. The program has checked the arguments and both series.
//
//	~tsaddrule      has the arguments of TS.CREATERULE
//	~tssetsource    <destination> <source>
var (
	stepAddRuleSpec   = step(867, "~tsaddrule", -6, command.Write)
	stepSetSourceSpec = step(868, "~tssetsource", 3, command.Write)
)

const (
	errSeveralFuncs reply.Error = "ERR TSDB: CREATERULE requires exactly one aggregation type"
	errRuleAlign    reply.Error = "ERR TSDB: Couldn't parse alignTimestamp"
	errSameKeys     reply.Error = "ERR TSDB: the source key and destination key should be different"
)

// CheckRule checks the arguments of TS.CREATERULE.
func CheckRule(args [][]byte) reply.Error {
	_, err := parseRule(args)
	return err
}

func parseRule(args [][]byte) (r rule, err reply.Error) {
	if len(args) != 6 && len(args) != 7 || !engine.IsKeyword(args[3], "AGGREGATION") {
		return r, reply.WrongArity("ts.createrule")
	}
	funcs, duration, err := parseFuncs(args[4:])
	align, isInt := int64(0), true
	if len(args) == 7 {
		align, isInt = num.ParseInt(args[6])
	}
	switch {
	case err != "":
		return r, err
	case !isInt, align < 0:
		return r, errRuleAlign
	case len(funcs) > 1:
		return r, errSeveralFuncs
	case max(len(args[1]), len(args[2])) > MaxLinkBytes:
		return r, ErrLongLink
	case bytes.Equal(args[1], args[2]):
		return r, errSameKeys
	}
	return newRule(copyKey(args[2]), funcs[0], aggregate.Buckets{Duration: duration, Align: align}), ""
}

func stepAddRule(c *engine.Ctx) {
	if s, ok := find(c); ok {
		r, _ := parseRule(c.Args) // The program has called CheckRule.
		s.addRule(r)
		c.Changed(engine.NotifyModule, "ts.createrule:src")
		c.Out.OK()
	}
}

func stepSetSource(c *engine.Ctx) {
	if s, ok := find(c); ok {
		s.setSource(copyKey(c.Args[2]))
		c.Changed(engine.NotifyModule, "ts.createrule:dest")
		c.Out.OK()
	}
}
