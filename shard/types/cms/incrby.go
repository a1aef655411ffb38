package cms

import (
	"slices"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/countmin"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/bytevalue"
	"github.com/troupedb/troupe/shard/types/sketch"
)

var incrbySpec = command.Spec{
	Name:       "cms.incrby",
	Number:     812,
	Group:      command.GroupModule,
	Module:     command.BloomModule,
	Since:      "2.0.0",
	Summary:    "Adds to the counts of items in a count-min sketch",
	Complexity: "O(N*D) for N items and a depth of D",
	Arity:      -4,
	Flags:      command.Write | command.DenyOOM | command.Module,
	ACL:        command.CatWrite | command.CatCMS,
	Keys:       sketch.WriteKey,
	Route:      command.RouteSingle,
	Args: []command.Arg{
		sketch.KeyArg,
		{Name: "items", Type: command.ArgBlock, Multiple: true, Args: sketch.IncrementArgs},
	},
}

const (
	errIncrement reply.Error = "CMS: Cannot parse number"
	errNegative  reply.Error = "CMS: Number cannot be negative"
	errOverflow  reply.Error = "CMS: INCRBY overflow"
)

// incrby replies with the new counts. An error in place of a count means that the item's counters are saturated.
func incrby(c *engine.Ctx) {
	if len(c.Args)%2 != 0 {
		c.Out.Error(reply.WrongArity(c.Name))
		return
	}
	v, ok := sketch.Open(c, Kind, ErrNoKey)
	if !ok || !checkIncrements(c, v.Bytes()) {
		return
	}
	editor := sketch.NewEditor(c, v)
	defer editor.Close()
	c.Out.Array(len(c.Args)/2 - 1)
	for pair := range slices.Chunk(c.Args[2:], 2) {
		increment, _ := num.ParseInt(pair[1])
		count := countmin.Add(editor, pair[0], increment)
		if count == countmin.MaxCount {
			c.Out.Error(errOverflow)
		} else {
			c.Out.Int(int64(count))
		}
	}
	bytevalue.Changed(c)
}

// checkIncrements reports whether all increments are valid and may be applied now; see sketch.MayWork.
func checkIncrements(c *engine.Ctx, s countmin.Sketch) bool {
	work := 0
	for pair := range slices.Chunk(c.Args[2:], 2) {
		switch increment, ok := num.ParseInt(pair[1]); {
		case !ok:
			c.Out.Error(errIncrement)
			return false
		case increment < 0:
			c.Out.Error(errNegative)
			return false
		}
		work += sketch.HashWork(pair[0], int(s.Depth()))
	}
	return sketch.MayWrite(c, work)
}
