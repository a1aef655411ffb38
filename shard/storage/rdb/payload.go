package rdb

import (
	"encoding/binary"
	"errors"

	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/rdb/codec"
)

// A DUMP payload is an RDB-encoded value followed by a footer, which holds the format version and a checksum.
const footerBytes = 2 + 8

// ErrFooter means that a payload is corrupt or has an unsupported version.
var ErrFooter = errors.New("invalid payload version or checksum")

// AppendFooter turns a value written by Encoder.Value into a DUMP payload, with the oldest version that can hold it.
func AppendFooter(value []byte) []byte {
	version := Version
	if len(value) > 0 { // A payload of function libraries can be empty.
		version = versionOf(value)
	}
	value = binary.LittleEndian.AppendUint16(value, uint16(version))
	return binary.LittleEndian.AppendUint64(value, codec.Checksum(0, value))
}

// hasFooter reports whether a payload ends with a supported version and a correct checksum. As in Redis 8.8, a checksum
// of 0 disables the check.
func hasFooter(payload []byte) bool {
	end := len(payload) - footerBytes
	if end < 0 || !supportedVersion(int(binary.LittleEndian.Uint16(payload[end:]))) {
		return false
	}
	stored := binary.LittleEndian.Uint64(payload[end+2:])
	return stored == 0 || stored == codec.Checksum(0, payload[:end+2])
}

// ReadPayload decodes a DUMP payload as the value of key. It supports the same versions as Read.
//
// It passes the resulting operations to emit in chunks, each of which can be applied by a separate keyspace.Import.
// emit returns a buffer to reuse for the next chunk, or nil. The chunks are valid only if ReadPayload returns no error.
// Set validated if the payload has already been read successfully, to skip the checksum and duplicate checks.
//
// The error wraps ErrTooLarge if the value needs more than limit bytes of memory. A limit of 0 allows any size.
func ReadPayload(
	payload []byte, key *keyspace.Entry, cfg *engine.Config, limit int64, validated bool,
	emit func(ops []byte) (next []byte),
) error {
	end := len(payload) - footerBytes
	if !validated && (end < 1 || !hasFooter(payload)) {
		return ErrFooter
	}
	d := codec.NewPayloadDecoder(payload[:end], limit, true)
	d.Entry, d.Config, d.Strict = *key, cfg, !validated
	d.Flush = func() {
		if d.BatchIsFull() {
			d.Reopen(emit(d.Ops)[:0])
		}
	}
	formats, rdbType := formatsOf(int(binary.LittleEndian.Uint16(payload[end:]))), d.Byte()
	empty := formats.read(d, rdbType)
	switch {
	case d.Err() != nil:
	case empty:
		d.Fail("empty %s", formats.byType[rdbType].dataType.Name)
	case len(d.Rest()) > 0:
		d.Fail("unexpected bytes after the value")
	}
	if d.Err() != nil {
		return &Error{Offset: d.Offset(), DB: int(key.DB), Key: string(key.Name), Err: d.Err()}
	}
	emit(d.Ops)
	return nil
}
