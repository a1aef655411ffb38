package rdb

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/rdb/codec"
	"github.com/troupedb/troupe/shard/types"
)

// Encoder serializes keys and values in RDB format. The caller must have exclusive access to the keyspace during each
// call. An Encoder is not safe for concurrent use.
type Encoder struct {
	// NoCompression disables LZF compression of strings.
	NoCompression bool
	// If Access is set, the output includes each key's idle time or, if LFU is also set, its access frequency.
	Access, LFU bool
	// Target is the server that will read the output. If it is Valkey, the caller must check Err.
	Target codec.Target
	// File is set if the output is a whole data set. Unlike a payload, it keeps the references between keys.
	File bool

	values  codec.Encoder
	version int
	modules command.ModuleSet
	err     error
}

// ErrIncompatible is wrapped by the error for a value that the target has no format for.
var ErrIncompatible = errors.New("has no format for")

// Err returns an error for the first value that the target cannot read. The output is then useless.
func (e *Encoder) Err() error { return e.err }

// Version returns the oldest RDB version that can hold every value that the Encoder has begun.
func (e *Encoder) Version() int { return max(Version, e.version) }

// Modules returns the modules that a server needs in order to read every value that the Encoder has begun.
func (e *Encoder) Modules() command.ModuleSet { return e.modules }

// Reset makes the Encoder behave like a new one with the same options, but keeps its buffers.
func (e *Encoder) Reset() {
	e.version, e.modules, e.err = 0, 0, nil
	e.values.Reset()
}

// LargestBuffer returns the size of the Encoder's largest buffer in bytes.
func (e *Encoder) LargestBuffer() int { return e.values.LargestBuffer() }

// codec returns the encoder for strings and values.
func (e *Encoder) codec() *codec.Encoder {
	e.values.NoCompression, e.values.Target, e.values.File = e.NoCompression, e.Target, e.File
	return &e.values
}

// Cursor tracks the progress of encoding a large value. The value must not change until it is fully encoded.
type Cursor struct {
	at   codec.Cursor
	kind keyspace.Kind
}

// IsResumable reports whether large values of a kind are encoded in parts.
func IsResumable(kind keyspace.Kind) bool { return types.Of(kind).RDB.WriteMore != nil }

// Resume returns a Cursor for the large value in record r, at a position returned by Cursor.Position.
func Resume(ks *keyspace.Keyspace, r data.Ref, pos uint64) *Cursor {
	cursor := &Cursor{at: codec.Cursor{KS: ks, Pos: pos, Object: ks.Object(r)}, kind: ks.Kind(r)}
	if cursor.at.Object == nil {
		cursor.at.Text = ks.Arena.Val(r)
	}
	return cursor
}

// Position returns the progress of the encoding, for use with Resume.
func (c *Cursor) Position() uint64 { return c.at.Pos }

// Key appends the key of record r and its entire value.
func (e *Encoder) Key(dst []byte, ks *keyspace.Keyspace, r data.Ref) []byte {
	dst, cursor := e.Begin(dst, ks, r)
	for more := cursor != nil; more; {
		dst, more = e.More(dst, cursor, 1<<30)
	}
	return dst
}

// Begin appends the key of record r and its value. For a large value it appends only the start and returns a non-nil
// Cursor, which must be passed to More.
func (e *Encoder) Begin(dst []byte, ks *keyspace.Keyspace, r data.Ref) ([]byte, *Cursor) {
	if expiry := ks.Expiry(r); expiry != 0 {
		dst = binary.LittleEndian.AppendUint64(append(dst, opExpiryMillis), uint64(expiry))
	}
	switch {
	case e.Access && e.LFU:
		dst = append(dst, opFrequency, ks.Frequency(r))
	case e.Access:
		dst = codec.AppendLength(append(dst, opIdle), uint64(ks.IdleSeconds(r)))
	}
	dst = e.codec().Text(e.appendType(dst, ks, r), ks.Arena.Key(r))
	return e.value(dst, ks, r)
}

// Value appends the type and value of record r, without the key. As with Begin, a non-nil Cursor means that the value
// is large and must be completed with More.
func (e *Encoder) Value(dst []byte, ks *keyspace.Keyspace, r data.Ref) ([]byte, *Cursor) {
	return e.value(e.appendType(dst, ks, r), ks, r)
}

// appendType appends the RDB type of the value in record r.
func (e *Encoder) appendType(dst []byte, ks *keyspace.Keyspace, r data.Ref) []byte {
	t := types.Of(ks.Kind(r))
	e.modules |= t.Module.AsSet()
	rdbType := t.RDB.Type(e.Target, ks, r)
	if e.Target == codec.Redis {
		e.version = max(e.version, redisFormats.find(t, rdbType).Version)
	} else if f := valkeyFormats.find(t, rdbType); f != nil && f.Version <= e.Target.Version() {
		e.version = max(e.version, f.Version)
	} else if e.err == nil {
		e.err = fmt.Errorf("%v %w the %s at key %.100q", e.Target, ErrIncompatible, t.Name,
			ks.Arena.Key(r))
	}
	return append(dst, rdbType)
}

// value appends the value of record r, or only its start if it is large.
func (e *Encoder) value(dst []byte, ks *keyspace.Keyspace, r data.Ref) ([]byte, *Cursor) {
	dst, more := types.Of(ks.Kind(r)).RDB.Write(e.codec(), dst, ks, r)
	if !more {
		return dst, nil
	}
	return dst, Resume(ks, r, 0)
}

// More appends approximately limit more bytes of a large value. more is false once the value is complete.
func (e *Encoder) More(dst []byte, cursor *Cursor, limit int) (out []byte, more bool) {
	return types.Of(cursor.kind).RDB.WriteMore(e.codec(), dst, &cursor.at, len(dst)+limit)
}
