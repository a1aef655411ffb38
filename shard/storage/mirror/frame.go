package mirror

import (
	"encoding/binary"
	"errors"

	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// A frame consists of its kind (1 byte), its header fields (8 bytes each, little endian) and its body. The comment on
// each kind lists the header fields and, after a semicolon, the body. The values must never change, because the two
// nodes may run different versions.
const (
	frameRecords       = iota + 1 // end position, commit position; log records
	frameSnapshotBegin            // shard; a changelog.OpenInfo
	frameSnapshotData             // shard; operations
	// shard, epoch, time, position; the last operations, which make the snapshot consistent at position
	frameSnapshotEnd
	frameDigest // shard, epoch, slot, and the slot's digest on the primary
)

// headerFields is the number of header fields for each kind of frame.
var headerFields = [...]int{frameRecords: 2, frameSnapshotBegin: 1, frameSnapshotData: 1, frameSnapshotEnd: 4,
	frameDigest: 4}

const (
	fieldBytes = 8
	// MaxHeaderSize is the size in bytes of the longest frame header.
	MaxHeaderSize = 1 + 4*fieldBytes
)

var errFrame = errors.New("mirror: malformed frame")

// appendHeader appends the kind and header fields of a frame.
func appendHeader(dst []byte, kind byte, numbers ...uint64) []byte {
	dst = append(dst, kind)
	for _, n := range numbers {
		dst = binary.LittleEndian.AppendUint64(dst, n)
	}
	return dst
}

// AppendRecordsHeader appends the header of a frame of log records that end at position end. committed is the log's
// commit position, as far as the replica has been sent the log.
func AppendRecordsHeader(dst []byte, end, committed uint64) []byte {
	return appendHeader(dst, frameRecords, end, committed)
}

// frame is a parsed frame.
type frame struct {
	kind   byte
	fields [4]uint64
	body   []byte
}

func parse(b []byte) (f frame, err error) {
	if len(b) == 0 || int(b[0]) >= len(headerFields) || headerFields[b[0]] == 0 ||
		len(b) < 1+fieldBytes*headerFields[b[0]] {
		return f, errFrame
	}
	f.kind, f.body = b[0], b[1:]
	for i := range headerFields[f.kind] {
		f.fields[i], f.body = binary.LittleEndian.Uint64(f.body), f.body[fieldBytes:]
	}
	if f.kind != frameRecords && f.fields[0] >= slot.Count {
		return f, errFrame
	}
	return f, nil
}

// Records is the content of a frame of log records; see AppendRecordsHeader.
type Records struct {
	Data           []byte // part of the frame's memory
	End, Committed uint64
}

// ParseRecords decodes a frame of log records. It returns false for any other frame.
func ParseRecords(frame []byte) (Records, bool) {
	f, err := parse(frame)
	if err != nil || f.kind != frameRecords {
		return Records{}, false
	}
	return Records{Data: f.body, End: f.fields[0], Committed: f.fields[1]}, true
}

func encodeParams(first, slots int, seed uint64) []byte {
	o := changelog.OpenInfo{First: first, Slots: slots, Seed: seed}
	return o.Encode()
}
