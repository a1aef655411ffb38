package rdb

import (
	"encoding/binary"
	"fmt"
	"io"

	"github.com/troupedb/troupe/shard/storage/rdb/codec"
)

// PayloadWriter assembles an RDB file from the DUMP payloads of one server, without decoding them. Like Writer, it does
// not buffer.
type PayloadWriter struct {
	w       Writer // Its version is that of the first payload, and 0 before that.
	db      int
	scratch []byte
}

// NewPayloadWriter returns a PayloadWriter for out, which must be empty.
func NewPayloadWriter(out io.Writer) *PayloadWriter { return &PayloadWriter{w: Writer{out: out}} }

// Add writes a key. expiry is in Unix milliseconds, or 0. Add returns ErrFooter for an invalid payload, and an error if
// the payloads have different versions, because the same type byte can then mean different things.
func (p *PayloadWriter) Add(db int, key string, expiry int64, payload []byte) error {
	end := len(payload) - footerBytes
	if end < 1 || !hasFooter(payload) {
		return ErrFooter
	}
	version := int(binary.LittleEndian.Uint16(payload[end:]))
	p.begin(version)
	if version != p.w.version {
		return fmt.Errorf("the payload has version %d, but an earlier one had %d", version, p.w.version)
	}
	b := p.scratch[:0]
	if db != p.db {
		b, p.db = codec.AppendLength(append(b, opDatabase), uint64(db)), db
	}
	if expiry != 0 {
		b = binary.LittleEndian.AppendUint64(append(b, opExpiryMillis), uint64(expiry))
	}
	p.scratch = append(codec.AppendLength(append(b, payload[0]), uint64(len(key))), key...)
	p.w.write(p.scratch)
	p.w.write(payload[1:end])
	return p.w.err
}

// begin writes the header, unless that has been done.
func (p *PayloadWriter) begin(version int) {
	if p.w.version == 0 {
		p.w.version = version
		p.w.write(header(version))
	}
}

// Close writes the end of the file and returns the first write error, if any. It does not close the underlying writer.
func (p *PayloadWriter) Close() error {
	p.begin(Version)
	return p.w.Close(p.w.version)
}
