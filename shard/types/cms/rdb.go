package cms

import (
	"github.com/troupedb/troupe/shard/data/countmin"
	"github.com/troupedb/troupe/shard/storage/rdb/codec"
	"github.com/troupedb/troupe/shard/types/bytevalue"
)

func writeRDB(w *bytevalue.Writer, val []byte) {
	s := countmin.Sketch(val)
	w.Number(s.Width())
	w.Number(s.Depth())
	w.Number(s.Total())
	w.Text(val[countmin.HeaderBytes:])
}

func readRDB(d *codec.Decoder) []byte {
	width, depth, total := d.ModuleNumber(), d.ModuleNumber(), d.ModuleNumber()
	if _, ok := countmin.Size(width, depth); !ok {
		d.Fail("a count-min sketch cannot have the width %d and the depth %d", width, depth)
		return nil
	}
	return bytevalue.Append(d, countmin.Header(width, depth, total), d.ModuleText())
}
