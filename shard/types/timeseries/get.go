package timeseries

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// ~tsget <key> <latest> has the reply of TS.GET. latest is empty, or the encoded sample for the open bucket of the
// series' source.
var stepGetSpec = step(859, "~tsget", 3, command.ReadOnly)

func stepGet(c *engine.Ctx) {
	if s, ok := find(c); ok {
		s.writeLast(c.Out, c.Args[2])
	}
}

// writeLast writes the encoded sample latest, or else the last sample, or else an empty array.
func (s *Series) writeLast(w *reply.Writer, latest []byte) {
	switch last, ok := s.Last(); {
	case len(latest) > 0:
		WriteSample(w, DecodeSample(latest))
	case ok:
		WriteSample(w, last)
	default:
		w.Array(0)
	}
}
