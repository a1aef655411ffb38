package standby

import (
	"encoding/binary"
	"errors"

	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// A frame is its kind (1 byte), its numbers (8 bytes each, little endian), and its body. The values must never change,
// as the two nodes may be of two versions.
const (
	frameRecords        = iota + 1 // the position at their end; records
	frameSnapshotBegin             // shard; an Opening: a copy of the shard begins
	frameSnapshotData              // shard; operations
	frameSnapshotEnd               // shard, epoch, time, position; operations: with them the copy is exact at the position
	frameExpireOutcomes            // position: outcomes of sagas before it are not needed any more
	frameDigest                    // shard, epoch, slot, digest: what keyspace.Digest says of the slot here
	// These are on disks only, see Standby.Save.
	frameSagas // position; records: all that is known of sagas
	frameLocal // 0; a frame of a copy that the standby has made of its own shard
)

// numbers is how many numbers a frame of a kind has.
var headerFields = [...]int{frameRecords: 1, frameSnapshotBegin: 1, frameSnapshotData: 1, frameSnapshotEnd: 4, frameExpireOutcomes: 1, frameDigest: 4, frameSagas: 1, frameLocal: 1}

const (
	numberBytes = 8
	// MaxHead is the length of the longest frame without its body.
	MaxHeaderSize = 1 + 4*numberBytes
)

var errFrame = errors.New("standby: malformed frame")

// head appends the begin of a frame.
func appendHeader(to []byte, kind byte, numbers ...uint64) []byte {
	to = append(to, kind)
	for _, n := range numbers {
		to = binary.LittleEndian.AppendUint64(to, n)
	}
	return to
}

// RecordsHead appends what a frame of records has before them. end is the position at their end.
func AppendRecordsHeader(to []byte, end uint64) []byte { return appendHeader(to, frameRecords, end) }

// frame is a frame that was parsed.
type frame struct {
	kind byte
	n    [4]uint64
	body []byte
}

func parse(b []byte) (f frame, err error) {
	if len(b) == 0 || int(b[0]) >= len(headerFields) || headerFields[b[0]] == 0 || len(b) < 1+numberBytes*headerFields[b[0]] {
		return f, errFrame
	}
	f.kind, f.body = b[0], b[1:]
	for i := range headerFields[f.kind] {
		f.n[i], f.body = binary.LittleEndian.Uint64(f.body), f.body[numberBytes:]
	}
	if f.kind != frameRecords && f.kind != frameExpireOutcomes && f.kind != frameSagas && f.n[0] >= slot.Count {
		return f, errFrame
	}
	return f, nil
}

// Records returns the records of a frame, and the position at their end; 0: it is another frame.
func ParseRecords(frame []byte) (records []byte, end uint64) {
	if f, err := parse(frame); err == nil && f.kind == frameRecords {
		return f.body, f.n[0]
	}
	return nil, 0
}

func encodeParams(first, slots int, seed uint64) []byte {
	o := changelog.OpenInfo{First: first, Slots: slots, Seed: seed}
	return o.Encode()
}
