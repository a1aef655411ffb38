package framing

import (
	"encoding/binary"
	"hash/crc32"
)

const (
	// HeaderSize is the size of a frame's header, in bytes.
	HeaderSize = 24
	// MaxOffsetJump bounds how far a frame's offset can plausibly be beyond that of the last valid frame.
	MaxOffsetJump = 1 << 40
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Frame is a decoded frame.
type Frame struct {
	End, Durable uint64
	Body         []byte
}

// Size returns the size of the encoded frame, in bytes.
func (f Frame) Size() int { return HeaderSize + len(f.Body) }

// Append appends a frame whose body is the concatenation of the given slices, which must total less than 4 GiB.
func Append(dst []byte, end, durable uint64, body ...[]byte) []byte {
	start, size := len(dst), 0
	for _, b := range body {
		size += len(b)
	}
	dst = binary.LittleEndian.AppendUint32(dst, uint32(size))
	dst = append(dst, 0, 0, 0, 0)
	dst = binary.LittleEndian.AppendUint64(dst, end)
	dst = binary.LittleEndian.AppendUint64(dst, durable)
	for _, b := range body {
		dst = append(dst, b...)
	}
	binary.LittleEndian.PutUint32(dst[start+4:], crc32.Checksum(dst[start+8:], castagnoli))
	return dst
}

// Header is a decoded header, whose fields cannot be trusted until Verify has accepted the body.
type Header struct {
	BodySize       int64
	End, Durable   uint64
	want, ofHeader uint32 // the stored checksum, and the checksum up to the start of the body
}

// ParseHeader decodes the first HeaderSize bytes of b.
func ParseHeader(b []byte) Header {
	return Header{
		BodySize: int64(binary.LittleEndian.Uint32(b)), want: binary.LittleEndian.Uint32(b[4:]),
		End: binary.LittleEndian.Uint64(b[8:]), Durable: binary.LittleEndian.Uint64(b[16:]),
		ofHeader: crc32.Checksum(b[8:HeaderSize], castagnoli),
	}
}

// Verify returns the frame that consists of h and body, and reports whether its checksum is correct.
func (h Header) Verify(body []byte) (Frame, bool) {
	return Frame{h.End, h.Durable, body}, crc32.Update(h.ofHeader, castagnoli, body) == h.want
}

// Parse reports whether b starts with an intact frame whose End is between minEnd and maxEnd, inclusive. It tests the
// range before the checksum, so that searching damaged data for a frame is cheap. The frame's body aliases b.
func Parse(b []byte, minEnd, maxEnd uint64) (Frame, bool) {
	if len(b) < HeaderSize {
		return Frame{}, false
	}
	if end := binary.LittleEndian.Uint64(b[8:]); end < minEnd || end > maxEnd {
		return Frame{}, false
	}
	h := ParseHeader(b)
	if h.BodySize > int64(len(b)-HeaderSize) {
		return Frame{}, false
	}
	return h.Verify(b[HeaderSize : HeaderSize+h.BodySize])
}

// IsTornWrite reports whether rest, the unreadable tail of a file, could be the result of an unfinished write. end is
// the offset of the last readable frame. The damage counts as corruption instead if rest contains an intact frame
// whose durable offset is beyond end.
func IsTornWrite(rest []byte, end uint64) bool {
	for at := range rest {
		if f, ok := Parse(rest[at:], end+1, end+MaxOffsetJump); ok && f.Durable > end {
			return false
		}
	}
	return true
}
