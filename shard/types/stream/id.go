package stream

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"
	"strconv"

	"github.com/troupedb/troupe/shard/data/num"
)

// ID identifies an entry. It consists of a Unix time in milliseconds and a sequence number.
type ID struct{ Ms, Seq uint64 }

// maxID is the greatest possible ID.
var maxID = ID{math.MaxUint64, math.MaxUint64}

// idBytes is the size of an ID in binary form.
const idBytes = 16

// Compare returns -1, 0 or +1 if a is less than, equal to or greater than b.
func (a ID) Compare(b ID) int {
	if a.Ms != b.Ms {
		return cmp.Compare(a.Ms, b.Ms)
	}
	return cmp.Compare(a.Seq, b.Seq)
}

// Next returns the successor of a, or false if a is the greatest ID.
func (a ID) Next() (ID, bool) {
	if a == maxID {
		return ID{}, false
	}
	if a.Seq++; a.Seq == 0 {
		a.Ms++
	}
	return a, true
}

// prev returns the predecessor of a, or false if a is the smallest ID.
func (a ID) prev() (ID, bool) {
	if a == (ID{}) {
		return maxID, false
	}
	if a.Seq--; a.Seq == math.MaxUint64 {
		a.Ms--
	}
	return a, true
}

// Append appends the ID in its text form.
func (a ID) Append(dst []byte) []byte {
	return strconv.AppendUint(append(strconv.AppendUint(dst, a.Ms, 10), '-'), a.Seq, 10)
}

// pack appends the ID in big-endian binary form, so that encoded IDs sort in ID order.
func (a ID) pack(dst []byte) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(dst, a.Ms), a.Seq)
}

// byteAt returns byte i of the ID's binary form; see pack.
func (a ID) byteAt(i int) byte {
	if i < 8 {
		return byte(a.Ms >> (56 - 8*i))
	}
	return byte(a.Seq >> (120 - 8*i))
}

func unpackID(b []byte) ID {
	return ID{binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:])}
}

// maxIDText is the maximum length in bytes of an ID in text form, including leading zeros.
const maxIDText = 127

// ParseID parses an ID. seq is the sequence number to use if the text has none.
func ParseID(text []byte, seq uint64) (id ID, ok bool) {
	if len(text) > maxIDText {
		return id, false
	}
	ms, rest, hasSeq := bytes.Cut(text, []byte{'-'})
	if id.Ms, ok = num.ParseUint(ms); !ok {
		return id, false
	}
	id.Seq = seq
	if hasSeq {
		id.Seq, ok = num.ParseUint(rest)
	}
	return id, ok
}

// parseBound parses a range bound, which is an ID, "-" for the smallest ID, or "+" for the greatest ID.
func parseBound(text []byte, seq uint64) (id ID, ok bool) {
	switch string(text) {
	case "-":
		return ID{}, true
	case "+":
		return maxID, true
	}
	return ParseID(text, seq)
}
