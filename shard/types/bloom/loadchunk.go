package bloom

import (
	"slices"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/bytevalue"
	"github.com/troupedb/troupe/shard/types/filter"
)

var loadchunkSpec = command.Spec{
	Name:       "bf.loadchunk",
	Number:     784,
	Group:      command.GroupModule,
	Module:     command.BloomModule,
	Since:      "1.0.0",
	Summary:    "Stores a chunk that BF.SCANDUMP has returned",
	Complexity: "O(N), where N is the size of the chunk, or of the filter for the first chunk",
	Arity:      4,
	Flags:      command.Write | command.DenyOOM | command.Module,
	ACL:        command.CatWrite | command.CatBloom,
	Keys:       filter.WriteKey,
	Route:      command.RouteSingle,
	Args:       []command.Arg{filter.KeyArg, filter.IteratorArg, filter.DataArg},
}

const errBadData reply.Error = "ERR received bad data"

func loadchunk(c *engine.Ctx) {
	end, ok := num.ParseInt(c.Args[2])
	if !ok {
		c.Out.Error("ERR Second argument must be numeric")
		return
	}
	switch v, ok := bytevalue.Open(c, Kind); {
	case !ok:
	case v.Exists():
		loadBits(c, &v, end, c.Args[3])
	case end == filter.HeaderPosition:
		loadHeaders(c, c.Args[3])
	default:
		c.Out.Error(filter.ErrNotFound)
	}
}

// loadHeaders creates a filter whose tables are zero.
func loadHeaders(c *engine.Ctx, headers []byte) {
	size, ok := chain(headers).validSize(false)
	if !ok {
		c.Out.Error(errBadData)
		return
	}
	v, ok := bytevalue.Create(c, Kind, size, filter.SizeLimit)
	if !ok {
		return
	}
	at := copy(v.Edit(0, chainHeaderBytes), headers)
	for header := range slices.Chunk(headers[at:], layerHeaderBytes) {
		copy(v.Edit(at, at+layerHeaderBytes), header)
		at += layer(header).size()
	}
	bytevalue.Changed(c)
	c.Out.OK()
}

func loadBits(c *engine.Ctx, v *keyspace.ByteValue, end int64, chunk []byte) {
	switch from, to := chain(v.Bytes()).locate(end - int64(len(chunk))); {
	case end < int64(max(len(chunk), 1)):
		c.Out.Error(errBadData)
	case from == to:
		c.Out.Error("ERR invalid offset - no link found")
	case len(chunk) > to-from:
		c.Out.Error("ERR invalid chunk - Too big for current filter")
	default:
		filter.StoreChunk(c, v, from, chunk)
	}
}
