package tdigest

import (
	"math"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/centroid"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/types/bytevalue"
	"github.com/troupedb/troupe/shard/types/sketch"
)

var addSpec = command.Spec{
	Name:       "tdigest.add",
	Number:     825,
	Group:      command.GroupModule,
	Module:     command.BloomModule,
	Since:      "2.4.0",
	Summary:    "Records observations in a t-digest",
	Complexity: "O(N log C) amortized, for N observations and a compression of C",
	Arity:      -3,
	Flags:      command.Write | command.DenyOOM | command.Module,
	ACL:        command.CatWrite | command.CatTDigest,
	Keys:       sketch.WriteKey,
	Route:      command.RouteSingle,
	Args:       []command.Arg{sketch.KeyArg, {Name: "value", Type: command.ArgDouble, Multiple: true}},
}

var parseObservation = floatIn(-math.MaxFloat64, math.MaxFloat64,
	"ERR T-Digest: error parsing val parameter", "ERR T-Digest: val parameter needs to be a finite number")

func add(c *engine.Ctx) {
	v, observations, ok := openWithNumbers(c, parseObservation)
	if !ok {
		return
	}
	h := centroid.DecodeHeader(v.Bytes())
	if !h.HasRoom(len(observations)) && !sketch.MayWrite(c, (h.Len+len(observations))*sortWork) {
		return
	}
	editor := sketch.NewEditor(c, v)
	defer editor.Close()
	if !centroid.Observe(editor, observations) {
		c.Out.Error(ErrOverflow)
		return
	}
	bytevalue.Changed(c)
	c.Out.OK()
}
