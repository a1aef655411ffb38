package topk

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/heavykeeper"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/types/sketch"
)

var querySpec = command.Spec{
	Name:       "topk.query",
	Number:     819,
	Group:      command.GroupModule,
	Module:     command.BloomModule,
	Since:      "2.0.0",
	Summary:    "Reports whether items are in a top-k list",
	Complexity: "O(N*(D+K)) for N items, a depth of D and a list of K",
	Arity:      -3,
	Flags:      command.ReadOnly | command.Module,
	ACL:        command.CatRead | command.CatTopK,
	Keys:       sketch.ReadKey,
	Route:      command.RouteSingle,
	Args:       []command.Arg{sketch.KeyArg, sketch.ItemsArg},
}

var countSpec = command.Spec{
	Name:       "topk.count",
	Number:     820,
	Group:      command.GroupModule,
	Module:     command.BloomModule,
	Since:      "2.0.0",
	Summary:    "Estimates the counts of items from the buckets of a top-k list",
	Complexity: "O(N*(D+K)) for N items, a depth of D and a list of K",
	Arity:      -3,
	Flags:      command.ReadOnly | command.Module,
	ACL:        command.CatRead | command.CatTopK,
	Keys:       sketch.ReadKey,
	Route:      command.RouteSingle,
	Args:       []command.Arg{sketch.KeyArg, sketch.ItemsArg},
}

func query(c *engine.Ctx) {
	lookUp(c, func(s heavykeeper.Sketch, name []byte) { c.Out.Bool(s.Contains(name)) })
}

func count(c *engine.Ctx) {
	lookUp(c, func(s heavykeeper.Sketch, name []byte) { c.Out.Int(int64(s.Count(name))) })
}

// lookUp replies with an array, for which write supplies one element for each item.
func lookUp(c *engine.Ctx, write func(s heavykeeper.Sketch, name []byte)) {
	v, ok := sketch.Open(c, Kind, errNoKey)
	if !ok {
		return
	}
	s, names, work := heavykeeper.Open(v.Bytes()), c.Args[2:], 0
	for _, name := range names {
		work += lookupWork(s.Params, name)
	}
	if !sketch.MayWork(c, work) {
		return
	}
	c.Out.Array(len(names))
	for _, name := range names {
		write(s, name)
	}
}

// entriesPerRow is the number of heap entries that can be searched in the time it takes to visit one row.
const entriesPerRow = 16

// lookupWork returns the work of finding an item in the table and in the heap. The length of the name matters for both,
// because a client can choose names that have the same fingerprint.
func lookupWork(p heavykeeper.Params, name []byte) int {
	return sketch.HashWork(name, int(p.Depth+p.K/entriesPerRow))
}
