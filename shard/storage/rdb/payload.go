package rdb

import (
	"encoding/binary"
	"errors"

	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
)

// A payload of DUMP is a value as in a file, the version of the format and a checksum.
const footerBytes = 2 + 8

// ErrFooter means that a payload is damaged, or of a newer version.
var ErrFooter = errors.New("the version or the checksum of a payload is wrong")

// AppendFooter makes a value, which Encoder.Value has written, a payload.
func AppendFooter(value []byte) []byte {
	value = binary.LittleEndian.AppendUint16(value, Version)
	return binary.LittleEndian.AppendUint64(value, checksum(0, value))
}

// hasFooter tells whether a payload ends with a known version and its checksum.
func hasFooter(payload []byte) bool {
	end := len(payload) - footerBytes
	return end >= 0 && supportedVersion(int(binary.LittleEndian.Uint16(payload[end:]))) &&
		binary.LittleEndian.Uint64(payload[end+2:]) == checksum(0, payload[:end+2])
}

// ReadPayload reads the payload of DUMP as the value of a key, of any version that Read takes too. It gives take the
// operations for it, in parts, each of which may have an Import of its own. take returns the memory for the next one,
// or nil. What take gets is right only if there is no error in the end. Who reads a payload again, which had none, says so.
// The error wraps ErrTooLarge if the value needs more than limit bytes of memory; a limit of 0 allows any size.
func ReadPayload(
	payload []byte, key *keyspace.Entry, cfg *engine.Config, limit int64, validated bool, emit func(ops []byte) (next []byte),
) error {
	end := len(payload) - footerBytes
	if !validated && (end < 1 || !hasFooter(payload)) {
		return ErrFooter
	}
	d := decoder{source: source{buf: payload[:end]}, valueBuilder: valueBuilder{Entry: *key, cfg: cfg, strict: !validated}}
	d.budget = budget{limit: limit, atomic: true}
	d.valkey = binary.LittleEndian.Uint16(payload[end:]) >= firstValkey
	d.flush = func() {
		if len(d.ops) >= batchBytes {
			d.ops = d.AppendMore(emit(d.ops)[:0], d.kind, cfg.ListMaxSize)
		}
	}
	empty := d.value(d.byte())
	switch {
	case d.err != nil:
	case empty:
		d.fail("a %v without elements", d.kind)
	case d.at < len(d.buf):
		d.fail("the value ends before the payload")
	}
	if d.err != nil {
		return &Error{Offset: d.offset(), DB: int(key.DB), Key: string(key.Name), Err: d.err}
	}
	emit(d.ops)
	return nil
}
