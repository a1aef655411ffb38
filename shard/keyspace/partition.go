package keyspace

import (
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/slot"
)

// Partition divides operations that were built with an Entry among the shards of their keys, and keeps their order
// within each shard. The result is indexed by shard and does not refer to ops. Any other operation is an error.
func Partition(ops []byte, slots *topology.Slots) ([][]byte, error) {
	parts, shard := make([][]byte, slots.Shards()), -1
	for in := (opReader{rest: ops}); len(in.rest) > 0; {
		start := in.rest
		switch op := in.byte(); op {
		case opPut, opOpen:
			shard = slot.ShardIn(slots, in.skipEntry(op))
		case opBytes:
			in.number()
			in.byteString()
		case opElement:
			in.byteString()
			in.byteString()
		case opField:
			in.byteString()
			in.byteString()
			in.number()
		case opItem:
			in.byteString()
		case opCount:
			in.number()
		default:
			in.fail()
		}
		if in.failed || shard < 0 {
			return nil, errMalformed
		}
		parts[shard] = append(parts[shard], start[:len(start)-len(in.rest)]...)
	}
	return parts, nil
}

// skipEntry reads the arguments of an opPut or opOpen that an Entry has written, and returns the name of the key.
func (r *opReader) skipEntry(op byte) (name []byte) {
	r.number() // database
	name = r.byteString()
	a, ok := formOf(r.byte())
	r.number() // expiry
	r.number() // access clock
	switch {
	case ok && op == opOpen:
		r.byte()
		if a.kind == List {
			r.number() // fill
		}
	case ok && (a.kind == String || a.form == formPacked):
		r.byteString()
	default:
		r.fail()
	}
	return name
}
