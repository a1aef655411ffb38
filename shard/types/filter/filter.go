// Package filter has what the commands of Bloom filters and cuckoo filters have in common.
package filter

import (
	"github.com/troupedb/troupe/shard/data/bulk"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/storage/rdb/codec"
	"github.com/troupedb/troupe/shard/types/bytevalue"
)

// The limits on the parameters of filters, which are those of RedisBloom.
const (
	MaxErrorRate  = 0.25 // A higher rate is lowered to this one.
	MaxCapacity   = 1 << 30
	MaxExpansion  = 1 << 15
	MaxBucketSize = 255
	MaxIterations = 1<<16 - 1
)

// The error replies that both types have.
const (
	ErrNotFound      reply.Error = "ERR not found"
	ErrExists        reply.Error = "ERR item exists"
	ErrBadCapacity   reply.Error = "Bad capacity"
	ErrUnknownOption reply.Error = "Unknown argument received"
)

// SizeLimit applies to a filter however much memory is free.
var SizeLimit = bytevalue.Limit{
	Bytes: keyspace.MaxByteValue, Err: "ERR the filter would exceed the maximum allowed size of 64 GiB" + reply.Undone,
}

// Find returns the value of the command's key, which does not exist if the key is missing or holds another kind.
func Find(c *engine.Ctx, kind keyspace.Kind) (v keyspace.ByteValue) {
	if r := c.Find(); r != 0 && c.KS.Kind(r) == kind {
		return c.KS.ByteValue(&c.Key, r)
	}
	return v
}

// Require is like bytevalue.Open, but also fails if the key is missing.
func Require(c *engine.Ctx, kind keyspace.Kind) (v keyspace.ByteValue, ok bool) {
	if v, ok = bytevalue.Open(c, kind); ok && !v.Exists() {
		c.Out.Error(ErrNotFound)
	}
	return v, v.Exists()
}

// RequireMissing reports whether the command's key is missing, and writes an error if it exists.
func RequireMissing(c *engine.Ctx, kind keyspace.Kind) bool {
	v, ok := bytevalue.Open(c, kind)
	if v.Exists() {
		c.Out.Error(ErrExists)
	}
	return ok && !v.Exists()
}

// maxChunkBytes is the length of the longest chunk of SCANDUMP, as in RedisBloom.
const maxChunkBytes = 16 << 20

// WriteChunk replies to SCANDUMP with the start of rest, which is the part of a table from the given position onward.
// Positions count the bytes of all tables, starting at 1. A chunk is labeled with the position after its end.
func WriteChunk(c *engine.Ctx, position int64, rest []byte) {
	chunk := rest[:min(len(rest), maxChunkBytes)]
	if !c.ExceedsBudget(len(chunk) / bytevalue.BytesPerRead) {
		c.Out.Array(2)
		c.Out.Int(position + int64(len(chunk)))
		c.Out.Bulk(chunk)
	}
}

// HeaderPosition is the label of the first chunk, which holds the parameters of a filter.
const HeaderPosition = 1

// WriteHeader replies to SCANDUMP with the first chunk.
func WriteHeader(c *engine.Ctx, header []byte) {
	c.Out.Array(2)
	c.Out.Int(HeaderPosition)
	c.Out.Bulk(header)
}

// StoreChunk completes LOADCHUNK by copying a chunk to the given offset of v.
func StoreChunk(c *engine.Ctx, v *keyspace.ByteValue, offset int, chunk []byte) {
	if !c.ExceedsBudget(len(chunk) / bytevalue.BytesPerRead) {
		bulk.Copy(v.Edit(offset, offset+len(chunk)), chunk)
		bytevalue.Changed(c)
		c.Out.OK()
	}
}

// ReadNumber reads an item of an RDB value that must be a number within the range of T.
func ReadNumber[T uint8 | uint16 | uint32](d *codec.Decoder) T {
	n := d.ModuleNumber()
	if uint64(T(n)) != n {
		d.Fail("the parameter %d of a filter is out of range", n)
	}
	return T(n)
}
