package rdb

import (
	"encoding/binary"
	"io"

	"github.com/troupedb/troupe/shard/storage/rdb/codec"
)

// Record describes a key of an RDB file, and locates its value in that file.
type Record struct {
	DB     int
	Key    []byte
	Expiry int64 // Unix milliseconds, or 0 if the key does not expire

	rdbType      byte
	version      int    // of the file
	offset, size int64  // of the encoded value
	template     []byte // precedes the value in a payload; see codec.TemplateUse
}

// PayloadSize returns the length of the result of Payload.
func (r *Record) PayloadSize() int64 { return 1 + int64(len(r.template)) + r.size + footerBytes }

// Payload returns the value as a DUMP payload. file must be the input from which Read produced the record. The payload
// has the version of the file, because Redis and Valkey give different meanings to the same type byte.
func (r *Record) Payload(file io.ReaderAt) ([]byte, error) {
	payload := make([]byte, r.PayloadSize()-footerBytes, r.PayloadSize())
	payload[0] = r.rdbType
	start := 1 + copy(payload[1:], r.template)
	if _, err := io.ReadFull(io.NewSectionReader(file, r.offset, r.size), payload[start:]); err != nil {
		return nil, err
	}
	payload = binary.LittleEndian.AppendUint16(payload, uint16(r.version))
	return binary.LittleEndian.AppendUint64(payload, codec.Checksum(0, payload)), nil
}
