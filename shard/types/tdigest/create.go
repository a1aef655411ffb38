package tdigest

import (
	"fmt"
	"math"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/centroid"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/bytevalue"
	"github.com/troupedb/troupe/shard/types/sketch"
)

var createSpec = command.Spec{
	Name:       "tdigest.create",
	Number:     823,
	Group:      command.GroupModule,
	Module:     command.BloomModule,
	Since:      "2.4.0",
	Summary:    "Creates an empty t-digest",
	Complexity: "O(C), where C is the compression",
	Arity:      -2,
	Flags:      command.Write | command.DenyOOM | command.Module,
	ACL:        command.CatWrite | command.CatFast | command.CatTDigest,
	Keys:       sketch.CreateKey,
	Route:      command.RouteSingle,
	Args:       []command.Arg{sketch.KeyArg, CompressionArg},
}

// CompressionArg documents the option COMPRESSION.
var CompressionArg = command.Arg{Name: "compression_block", Type: command.ArgBlock, Optional: true, Args: []command.Arg{
	{Name: "compression_token", Type: command.ArgPureToken, Token: "COMPRESSION"},
	{Name: "compression", Type: command.ArgInteger},
}}

const defaultCompression = 100

const (
	errExists           reply.Error = "ERR T-Digest: key already exists"
	errCompression      reply.Error = "ERR T-Digest: error parsing compression parameter"
	errCompressionRange reply.Error = "ERR T-Digest: compression parameter needs to be a positive integer"
	errTooLarge         reply.Error = "ERR T-Digest: allocation failed"
)

func create(c *engine.Ctx) {
	if len(c.Args) != 2 && len(c.Args) != 4 {
		c.Out.Error(reply.WrongArity(c.Name))
		return
	}
	v, ok := bytevalue.Open(c, Kind)
	if !ok {
		return
	}
	switch compression, err := parseCreate(c); {
	case v.Exists():
		c.Out.Error(errExists)
	case err != "":
		c.Out.Error(err)
	case compression > centroid.MaxCompression:
		c.Out.Error(CompressionLimitError(errTooLarge, compression))
	default:
		h, header := centroid.Empty(compression), make([]byte, centroid.HeaderBytes)
		h.Encode(header)
		sketch.Create(c, Kind, header, h.Size(), errTooLarge)
	}
}

func parseCreate(c *engine.Ctx) (compression int, err reply.Error) {
	switch {
	case len(c.Args) == 2:
		return defaultCompression, ""
	case c.ArgIs(2, "COMPRESSION"), c.ArgIs(3, "COMPRESSION"): // RedisBloom finds the keyword in either place.
		return ParseCompression(c.Args[3])
	}
	return 0, ErrKeyword
}

// ParseCompression parses the value of the option COMPRESSION. The result may exceed centroid.MaxCompression.
func ParseCompression(arg []byte) (compression int, err reply.Error) {
	switch n, ok := num.ParseInt(arg); {
	case !ok:
		return 0, errCompression
	case n < 1:
		return 0, errCompressionRange
	default:
		return int(n), ""
	}
}

// CompressionLimitError returns the error for a compression above centroid.MaxCompression. It adds the limit to
// allocationErr, unless the digest would take hundreds of gigabytes, in which case RedisBloom fails as well.
func CompressionLimitError(allocationErr reply.Error, compression int) reply.Error {
	if compression > math.MaxInt32 {
		return allocationErr
	}
	return reply.Error(fmt.Sprintf("%s: compression must be at most %d", allocationErr, centroid.MaxCompression)) +
		reply.Undone
}
