package vectorset

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/data/vector"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var vembSpec = command.Spec{
	Name:       "vemb",
	Number:     711,
	Group:      command.GroupModule,
	Module:     command.VectorSetModule,
	Since:      "8.0.0",
	Summary:    "Returns the vector of an element of a vector set",
	Complexity: "O(D), where D is the dimension",
	Arity:      -3,
	Flags:      command.ReadOnly | command.Module | command.Fast,
	Keys:       keySpecs,
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "element", Type: command.ArgString},
		{Name: "raw", Type: command.ArgPureToken, Token: "RAW", Optional: true},
	},
}

const errEmbOption reply.Error = "ERR invalid option"

// quantizationNames is indexed by vector.Quantization.
var quantizationNames = [...]string{"f32", "int8", "bin"}

func vemb(c *engine.Ctx) {
	for i := 3; i < len(c.Args); i++ {
		if !c.ArgIs(i, "RAW") {
			c.Out.Error(errEmbOption)
			return
		}
	}
	s, id, ok := findElement(c, (*reply.Writer).Null)
	if !ok {
		return
	}
	space, v := s.space, s.graph.Node(id).Vector
	if len(c.Args) > 3 {
		writeRaw(c.Out, space.Quantization, v)
		return
	}
	values := space.Decode(nil, v)
	c.Out.Array(len(values))
	if space.Quantization == vector.Int8 {
		writeQuantized(c.Out, values, v.Components())
		return
	}
	for _, value := range values {
		c.Out.Double(float64(value))
	}
}

// writeQuantized writes the values of an Int8 vector. It formats each distinct component only once, because formatting
// takes most of the command's time.
func writeQuantized(w *reply.Writer, values []float32, components []byte) {
	var texts [256][num.MaxDoubleLen]byte
	var lengths [256]uint8
	for i, b := range components {
		if lengths[b] == 0 {
			lengths[b] = uint8(len(num.AppendDouble(texts[b][:0], float64(values[i]))))
		}
		w.DoubleText(texts[b][:lengths[b]])
	}
}

func writeRaw(w *reply.Writer, quantization vector.Quantization, v vector.Vector) {
	numbers := []float32{v.Norm(), v.Range()}
	if quantization != vector.Int8 {
		numbers = numbers[:1]
	}
	w.Array(2 + len(numbers))
	w.Simple(quantizationNames[quantization])
	w.Bulk(v.Components())
	for _, n := range numbers {
		w.Double(float64(n))
	}
}
