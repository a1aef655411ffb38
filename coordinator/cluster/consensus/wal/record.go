package wal

import (
	"bytes"
	"encoding/binary"
)

// A record is its kind followed by an encoded State.
const (
	// kindState replaces the whole state.
	kindState = 1 + iota
	// kindUpdate holds the entries and the hard state of an Update without a snapshot.
	kindUpdate
)

func encodeRecord(kind byte, s *State) []byte {
	b := appendUvarints([]byte{kind}, s.Term, s.Vote, s.Commit, s.Snapshot.Index, s.Snapshot.Term)
	b = appendBytes(appendBytes(b, s.Snapshot.Conf), s.Snapshot.Data)
	for _, e := range s.Entries {
		b = appendBytes(appendUvarints(b, e.Index, e.Term, uint64(e.Type)), e.Data)
	}
	return b
}

func appendUvarints(dst []byte, values ...uint64) []byte {
	for _, v := range values {
		dst = binary.AppendUvarint(dst, v)
	}
	return dst
}

func appendBytes(dst, b []byte) []byte { return append(appendUvarints(dst, uint64(len(b))), b...) }

// replay applies an encoded record to s, and reports whether it was valid.
func (s *State) replay(record []byte) bool {
	d := decoder{b: record}
	kind := d.uvarint()
	r := State{
		HardState: HardState{d.uvarint(), d.uvarint(), d.uvarint()},
		Snapshot:  Snapshot{d.uvarint(), d.uvarint(), d.bytes(), d.bytes()},
	}
	for len(d.b) > 0 {
		e := Entry{d.uvarint(), d.uvarint(), uint8(d.uvarint()), d.bytes()}
		if n := len(r.Entries); n > 0 && e.Index != r.Entries[n-1].Index+1 {
			return false
		}
		r.Entries = append(r.Entries, e)
	}
	switch u := (&Update{Entries: r.Entries, HardState: r.HardState}); {
	case d.bad:
		return false
	case kind == kindState:
		*s = r
	case kind == kindUpdate && s.check(u) == nil:
		s.apply(u)
	default:
		return false
	}
	return true
}

// decoder reads a record. It sets bad if the record is truncated or malformed.
type decoder struct {
	b   []byte
	bad bool
}

func (d *decoder) uvarint() uint64 {
	v, n := binary.Uvarint(d.b)
	if n <= 0 {
		d.bad, d.b = true, nil
		return 0
	}
	d.b = d.b[n:]
	return v
}

// bytes returns a copy of a length-prefixed slice, so that an entry does not keep the whole file in memory.
func (d *decoder) bytes() []byte {
	n := d.uvarint()
	if n > uint64(len(d.b)) {
		d.bad, d.b = true, nil
		return nil
	}
	v := bytes.Clone(d.b[:n])
	d.b = d.b[n:]
	return v
}
