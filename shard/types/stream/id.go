package stream

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"
	"strconv"
)

// ID names an entry: the Unix time in milliseconds at which it was added, and a number.
type ID struct{ Ms, Seq uint64 }

// maxID is the last possible ID.
var maxID = ID{math.MaxUint64, math.MaxUint64}

// idBytes is the length of an ID in names of parts.
const idBytes = 16

// Compare orders IDs.
func (a ID) Compare(b ID) int {
	if a.Ms != b.Ms {
		return cmp.Compare(a.Ms, b.Ms)
	}
	return cmp.Compare(a.Seq, b.Seq)
}

// Next returns the ID behind a; false: there is none.
func (a ID) Next() (ID, bool) {
	if a == maxID {
		return ID{}, false
	}
	if a.Seq++; a.Seq == 0 {
		a.Ms++
	}
	return a, true
}

// prev returns the ID before a; false: there is none.
func (a ID) prev() (ID, bool) {
	if a == (ID{}) {
		return maxID, false
	}
	if a.Seq--; a.Seq == math.MaxUint64 {
		a.Ms--
	}
	return a, true
}

// Append appends the text of the ID.
func (a ID) Append(dst []byte) []byte {
	return strconv.AppendUint(append(strconv.AppendUint(dst, a.Ms, 10), '-'), a.Seq, 10)
}

// pack appends the ID so that the bytes have the order of IDs.
func (a ID) pack(dst []byte) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(dst, a.Ms), a.Seq)
}

// byteAt returns byte i of what pack appends.
func (a ID) byteAt(i int) byte {
	if i < 8 {
		return byte(a.Ms >> (56 - 8*i))
	}
	return byte(a.Seq >> (120 - 8*i))
}

func unpackID(b []byte) ID {
	return ID{binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:])}
}

// maxIDText is the longest text of an ID, in bytes, zeros included.
const maxIDText = 127

// ParseID reads an ID. seq is for a text without a second number.
func ParseID(text []byte, seq uint64) (id ID, ok bool) {
	if len(text) > maxIDText {
		return id, false
	}
	ms, rest, both := bytes.Cut(text, []byte{'-'})
	if id.Ms, ok = parseUint(ms); !ok {
		return id, false
	}
	if id.Seq = seq; both {
		id.Seq, ok = parseUint(rest)
	}
	return id, ok
}

// parseBound is ParseID that also takes - and +, the first and the last possible ID.
func parseBound(text []byte, seq uint64) (id ID, ok bool) {
	switch string(text) {
	case "-":
		return ID{}, true
	case "+":
		return maxID, true
	}
	return ParseID(text, seq)
}

// parseUint reads a number as C's strtoull does: blanks and a sign may stand before it.
func parseUint(text []byte) (n uint64, ok bool) {
	if i := bytes.IndexByte(text, 0); i >= 0 {
		text = text[:i]
	}
	signed := len(text) > 0 && text[0] == '-'
	text = bytes.TrimLeft(text, " \t\n\v\f\r")
	negative := len(text) > 0 && text[0] == '-'
	if negative || len(text) > 0 && text[0] == '+' {
		text = text[1:]
	}
	if len(text) == 0 || text[0] < '0' || text[0] > '9' {
		return 0, false
	}
	n, err := strconv.ParseUint(string(text), 10, 64)
	if err != nil {
		return 0, false
	}
	if negative {
		if signed && text[0] != '0' && n <= 1<<63 {
			return 0, false // it is read as a signed number first
		}
		n = -n
	}
	return n, true
}
