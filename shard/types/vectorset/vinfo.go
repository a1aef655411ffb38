package vectorset

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

var vinfoSpec = command.Spec{
	Name:       "vinfo",
	Number:     713,
	Group:      command.GroupModule,
	Module:     command.VectorSetModule,
	Since:      "8.0.0",
	Summary:    "Describes the settings and the size of a vector set",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.ReadOnly | command.Module | command.Fast,
	Keys:       keySpecs,
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
	},
}

func vinfo(c *engine.Ctx) {
	s, ok := find(c)
	if !ok {
		return
	}
	if s == missing {
		c.Out.NullArray()
		return
	}
	g := &s.graph
	numbers := [...]struct {
		name  string
		value int
	}{
		{"hnsw-m", g.M},
		{"vector-dim", s.space.Dim},
		{"projection-input-dim", s.inputDim},
		{"size", g.Len()},
		{"max-level", g.Node(g.Entry()).Level},
		{"attributes-count", s.withAttributes},
		{"vset-uid", 0},                // Redis numbers the sets of a process, which means nothing in a cluster.
		{"hnsw-max-node-uid", g.Len()}, // the highest ID in a DUMP payload
	}
	c.Out.Map(1 + len(numbers))
	c.Out.Simple("quant-type")
	c.Out.Simple(quantizationNames[s.space.Quantization])
	for _, field := range numbers {
		c.Out.Simple(field.name)
		c.Out.Int(int64(field.value))
	}
}
