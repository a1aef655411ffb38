package txn

import (
	"encoding/binary"
	"errors"

	"github.com/troupedb/troupe/shard/slot"
)

// ErrMalformed is returned for input that this package cannot have written.
var ErrMalformed = errors.New("txn: malformed input")

// All numbers are encoded as uvarints. A list or a byte string is prefixed with its length.

func appendUint(dst []byte, n uint64) []byte { return binary.AppendUvarint(dst, n) }

func appendBytes(dst, b []byte) []byte { return append(appendUint(dst, uint64(len(b))), b...) }

func appendBool(dst []byte, v bool) []byte {
	if v {
		return append(dst, 1)
	}
	return append(dst, 0)
}

func appendID(dst []byte, id ID) []byte {
	return appendUint(appendUint(appendUint(dst, uint64(id.Home)), id.Epoch), id.Seq)
}

func appendShardEpoch(dst []byte, s ShardEpoch) []byte {
	return appendUint(appendUint(dst, uint64(s.Shard)), s.Epoch)
}

func appendList[T any](dst []byte, list []T, appendItem func([]byte, T) []byte) []byte {
	dst = appendUint(dst, uint64(len(list)))
	for _, item := range list {
		dst = appendItem(dst, item)
	}
	return dst
}

// reader decodes values from the front of rest. After malformed input it sets failed and returns zero values.
type reader struct {
	rest   []byte
	shards int // shard numbers must be below this limit
	// skipLists makes the reader discard the elements of lists, which need far more memory than their encoding.
	skipLists bool
	failed    bool
}

// newReader returns a reader that accepts every possible shard number.
func newReader(b []byte) reader { return reader{rest: b, shards: slot.Count} }

func (r *reader) fail() { r.rest, r.failed = nil, true }

func (r *reader) uint() uint64 {
	n, size := binary.Uvarint(r.rest)
	if size <= 0 {
		r.fail()
		return 0
	}
	r.rest = r.rest[size:]
	return n
}

// below reads a number that must be less than limit.
func (r *reader) below(limit int) int {
	n := r.uint()
	if n >= uint64(limit) {
		r.fail()
		return 0
	}
	return int(n)
}

func (r *reader) bool() bool { return r.below(2) == 1 }

// length reads the length of a list or a byte string, which cannot exceed the size of the remaining input.
func (r *reader) length() int {
	n := r.uint()
	if n > uint64(len(r.rest)) {
		r.fail()
		return 0
	}
	return int(n)
}

// bytes reads a byte string without copying it.
func (r *reader) bytes() []byte {
	n := r.length()
	b := r.rest[:n:n]
	r.rest = r.rest[n:]
	return b
}

func (r *reader) id() ID { return ID{Home: r.below(r.shards), Epoch: r.uint(), Seq: r.uint()} }

func (r *reader) shardEpoch() ShardEpoch {
	return ShardEpoch{Shard: r.below(r.shards), Epoch: r.uint()}
}

// shardEpochs appends a list of shards to dst.
func (r *reader) shardEpochs(dst []ShardEpoch) []ShardEpoch {
	for n := r.length(); n > 0 && !r.failed; n-- {
		if s := r.shardEpoch(); !r.skipLists {
			dst = append(dst, s)
		}
	}
	return dst
}

func (r *reader) ids() (list []ID) {
	for n := r.length(); n > 0 && !r.failed; n-- {
		if id := r.id(); !r.skipLists {
			list = append(list, id)
		}
	}
	return list
}

// end returns ErrMalformed if any read has failed or any input remains.
func (r *reader) end() error {
	if r.failed || len(r.rest) > 0 {
		return ErrMalformed
	}
	return nil
}
