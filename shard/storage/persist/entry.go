package persist

import (
	"encoding/binary"

	"github.com/troupedb/troupe/actors/topology"
)

// OwnLog identifies the node's own log in the journal. That log continues across the node's incarnations, and no
// incarnation has this ID.
const OwnLog topology.IncarnationID = 0

// entryKind is the type of a journal entry. The values are stored on disk and must never change.
type entryKind byte

const (
	// kindRecords holds records of the log that end at the entry's position. Without records, it only states that the
	// log has reached that position.
	kindRecords entryKind = iota + 1
	// kindRollback voids all earlier entries of the log that lie beyond its position; see Options.Limits.
	kindRollback
	// kindGap stands for the entries that Repair has removed.
	kindGap
	numKinds
)

// entry is the body of a frame in the journal. Its header has the kind (1 byte), the log (2 bytes) and the position
// (8 bytes), in little-endian order.
type entry struct {
	kind     entryKind
	log      topology.IncarnationID
	position uint64 // a position in that log
	payload  []byte
}

const entryHeaderSize = 1 + 2 + 8

// size returns the number of bytes that the entry's frame adds to the journal.
func (e *entry) size() uint64 { return uint64(frameHeaderSize + entryHeaderSize + len(e.payload)) }

// appendFrame appends the entry's frame, which starts at the given offset of the journal.
func (e *entry) appendFrame(dst []byte, offset, durable uint64) []byte {
	header := [entryHeaderSize]byte{byte(e.kind)}
	binary.LittleEndian.PutUint16(header[1:], uint16(e.log))
	binary.LittleEndian.PutUint64(header[3:], e.position)
	return appendFrame(dst, offset+e.size(), durable, header[:], e.payload)
}

// parseEntry decodes the body of a frame. The payload refers to body.
func parseEntry(body []byte) (e entry, ok bool) {
	if len(body) < entryHeaderSize {
		return e, false
	}
	e = entry{
		kind: entryKind(body[0]), log: topology.IncarnationID(binary.LittleEndian.Uint16(body[1:])),
		position: binary.LittleEndian.Uint64(body[3:]), payload: body[entryHeaderSize:],
	}
	return e, e.kind != 0 && e.kind < numKinds && (e.kind != kindRecords || uint64(len(e.payload)) <= e.position)
}

// start returns the log position at which the entry's records begin.
func (e *entry) start() uint64 {
	if e.kind != kindRecords {
		return e.position
	}
	return e.position - uint64(len(e.payload))
}
