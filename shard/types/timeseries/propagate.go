package timeseries

import (
	"math"
	"strconv"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
)

// These steps change nothing. They mark the point in a transaction at which downstream servers are told of a change to
// several keys; see package propagate.
//
//	~tsrenaming <key> <new>  precedes the renaming of a series with links
//	~tscreated <key>         follows the creation of the destinations of ts-compaction-policy
//	~tssequence <key>        follows either of them for another of those keys, to keep its later changes in order
var (
	stepRenamingSpec = step(890, "~tsrenaming", 3, command.Write|command.Nondeterministic)
	stepCreatedSpec  = step(891, "~tscreated", 2, command.Write|command.Nondeterministic)
	stepSequenceSpec = step(894, "~tssequence", 2, command.Write|command.Nondeterministic)
)

func replyOK(c *engine.Ctx) { c.Out.OK() }

// CreatesDestination reports whether the argument <change> of ~tscompact creates its key.
func CreatesDestination(change []byte) bool { return change[0] == createDestination }

// FollowsConfig reports whether ts-duplicate-policy applies to the series.
func (s *Series) FollowsConfig() bool { return s.duplicates == followConfig }

// PropagateRules emits the commands that add the rules of a series with one sample to a copy that has none. A rule sees
// only later samples, so they add the sample again. The arguments of emit follow the key.
func (s *Series) PropagateRules(emit func(name string, args ...[]byte)) {
	sample, _ := s.Last()
	time, value := num.AppendInt(nil, sample.Time), strconv.AppendFloat(nil, sample.Value, 'g', -1, 64)
	emit("TS.DEL", time, time)
	for _, r := range s.rules {
		emit("TS.CREATERULE", r.destination, []byte("AGGREGATION"), []byte(r.Func.String()),
			num.AppendInt(nil, r.Duration), num.AppendInt(nil, r.Align))
	}
	if math.IsInf(sample.Value, 0) { // TS.ADD refuses infinity.
		emit("TS.INCRBY", value, []byte("TIMESTAMP"), time)
	} else {
		emit("TS.ADD", time, value)
	}
}
