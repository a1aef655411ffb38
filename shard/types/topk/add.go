package topk

import (
	"slices"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/heavykeeper"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/bytevalue"
	"github.com/troupedb/troupe/shard/types/sketch"
)

var addSpec = command.Spec{
	Name:       "topk.add",
	Number:     817,
	Group:      command.GroupModule,
	Module:     command.BloomModule,
	Since:      "2.0.0",
	Summary:    "Counts one occurrence of each item in a top-k list",
	Complexity: "O(N*(D+K)) for N items, a depth of D and a list of K",
	Arity:      -3,
	Flags:      command.Write | command.DenyOOM | command.Module | command.Nondeterministic,
	ACL:        command.CatWrite | command.CatTopK,
	Keys:       sketch.WriteKey,
	Route:      command.RouteSingle,
	Args:       []command.Arg{sketch.KeyArg, sketch.ItemsArg},
}

var incrbySpec = command.Spec{
	Name:       "topk.incrby",
	Number:     818,
	Group:      command.GroupModule,
	Module:     command.BloomModule,
	Since:      "2.0.0",
	Summary:    "Counts several occurrences of each item in a top-k list",
	Complexity: "O(N*(D+K)) for N items, a depth of D and a list of K",
	Arity:      -4,
	Flags:      command.Write | command.DenyOOM | command.Module | command.Nondeterministic,
	ACL:        command.CatWrite | command.CatTopK,
	Keys:       sketch.WriteKey,
	Route:      command.RouteSingle,
	Args: []command.Arg{
		sketch.KeyArg,
		{Name: "item_increment", Type: command.ArgBlock, Multiple: true, Args: sketch.IncrementArgs},
	},
}

const maxIncrement = 100_000

const (
	// errIncrement has the same run of spaces in RedisBloom.
	errIncrement reply.Error = "TopK: increment must be an integer greater or equal to 0" +
		"                            and smaller or equal to 100,000"
	errFull reply.Error = "ERR the top-k list would exceed the maximum allowed size (proto-max-bulk-len)" + reply.Undone
)

// decayWork is the work of lowering a bucket's count once.
const decayWork = 4

// Any item can extend the list, for which the journal and the log copy the key. Each byte of the key beyond
// freeKeyBytes therefore counts as work for each item.
const freeKeyBytes = 256

func add(c *engine.Ctx) { addItems(c, 1) }

func incrby(c *engine.Ctx) {
	if len(c.Args)%2 != 0 {
		c.Out.Error(reply.WrongArity(c.Name))
		return
	}
	addItems(c, 2)
}

// incrementOf returns the increment in the arguments of one item, which is 1 if there is only a name.
func incrementOf(item [][]byte) (increment uint32, ok bool) {
	if len(item) == 1 {
		return 1, true
	}
	n, ok := num.ParseInt(item[1])
	return uint32(n), ok && 0 <= n && n <= maxIncrement
}

// addItems replies, for each item, with the name of the item that it has evicted or with null.
func addItems(c *engine.Ctx, argsPerItem int) {
	v, ok := sketch.Open(c, Kind, errNoKey)
	if !ok || !checkItems(c, v.Bytes(), argsPerItem) {
		return
	}
	s, editor := heavykeeper.Open(v.Bytes()), sketch.NewEditor(c, v)
	defer editor.Close()
	c.Out.Array(len(c.Args[2:]) / argsPerItem)
	for item := range slices.Chunk(c.Args[2:], argsPerItem) {
		increment, _ := incrementOf(item)
		evicted := s.Add(editor, c.Rand, item[0], increment, c.Out.Bulk)
		if !evicted {
			c.Out.Null()
		}
	}
	bytevalue.Changed(c)
}

// checkItems reports whether all items are valid and may be added now; see sketch.MayWork.
func checkItems(c *engine.Ctx, val []byte, argsPerItem int) bool {
	p, work, size := heavykeeper.Open(val).Params, 0, len(val)
	for item := range slices.Chunk(c.Args[2:], argsPerItem) {
		increment, ok := incrementOf(item)
		if !ok {
			refuseItems(c, len(c.Args[2:])/argsPerItem)
			return false
		}
		decays := int(p.Depth) * (p.MaxDecays(increment) - 1) // The first decay is part of the lookup.
		work += lookupWork(p, item[0]) + min(max(decays, 0)*decayWork, sketch.MaxWork)
		work += max(len(c.Key.Name)-freeKeyBytes, 0)
		size += heavykeeper.MaxGrowth(item[0])
	}
	return bytevalue.Check(c, len(val), uint64(size), bytevalue.BulkLimit(c, errFull)) && sketch.MayWrite(c, work)
}

// refuseItems replies with an error for each of n items. RedisBloom adds the items before the invalid one, and then
// leaves its array incomplete.
func refuseItems(c *engine.Ctx, n int) {
	c.Out.Array(n)
	for range n {
		c.Out.Error(errIncrement)
	}
}
