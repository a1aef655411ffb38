package vectorset

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var vlinksSpec = command.Spec{
	Name:       "vlinks",
	Number:     715,
	Group:      command.GroupModule,
	Module:     command.VectorSetModule,
	Since:      "8.0.0",
	Summary:    "Returns the neighbors of an element in each layer of the index of a vector set",
	Complexity: "O(M), where M is the number of neighbors",
	Arity:      -3,
	Flags:      command.ReadOnly | command.Module | command.Fast,
	Keys:       keySpecs,
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "element", Type: command.ArgString},
		{Name: "withscores", Type: command.ArgPureToken, Token: "WITHSCORES", Optional: true},
	},
}

func vlinks(c *engine.Ctx) {
	withScores := len(c.Args) == 4 && c.ArgIs(3, "WITHSCORES")
	if len(c.Args) > 3 && !withScores {
		c.Out.Error(errArity(c))
		return
	}
	s, id, ok := findElement(c, (*reply.Writer).Null)
	if !ok {
		return
	}
	g, node := &s.graph, s.graph.Node(id)
	c.Out.Array(node.Level + 1)
	for layer := node.Level; layer >= 0; layer-- {
		neighbors := g.Neighbors(id, layer)
		if withScores {
			c.Out.Map(len(neighbors))
		} else {
			c.Out.Array(len(neighbors))
		}
		for _, other := range neighbors {
			c.Out.BulkString(g.Node(other).Name)
			if withScores {
				// Unlike in VSIM, Redis rounds the score to 32 bits.
				c.Out.Double(float64(float32(score(s.space.Distance(node.Vector, g.Node(other).Vector)))))
			}
		}
	}
}
