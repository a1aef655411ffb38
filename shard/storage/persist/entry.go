package persist

import (
	"encoding/binary"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/storage/framing"
)

// OwnLog identifies the node's own log in the journal. That log continues across the node's incarnations, and no
// incarnation has this ID.
const OwnLog topology.IncarnationID = 0

// Kind is the type of an Entry. The values are stored on disk and must never change.
type Kind byte

const (
	// Records holds records of the log that end at the entry's position. Without records, it only states that the log
	// has reached that position.
	Records Kind = iota + 1
	// kindRollback voids all earlier entries of the log that lie beyond its position; see Options.Limits.
	kindRollback
	// kindGap stands for the entries that Repair has removed.
	kindGap
	// Snapshot holds a snapshot frame of package mirror, which arrived when the log had reached the entry's position.
	Snapshot
	// Discard states that the node has given up its replica of the log. Any later entries start a new replica.
	Discard
	// kindRelease states that a shard has left the replica; see ReleaseEntry.
	kindRelease
	// kindFree states that a released shard has been freed; see FreeEntry.
	kindFree
	// kindQueue repeats the entries that the replica has yet to apply; see QueueEntry.
	kindQueue
	// Unusable states that the replica must not be restored. Unlike after Discard, shards can still be released from
	// it.
	Unusable
	numKinds
)

// Entry is the body of a frame in the journal. Its header has the kind (1 byte), the log (2 bytes) and the two
// positions (8 bytes each), in little-endian order.
type Entry struct {
	Kind     Kind
	Log      topology.IncarnationID
	Position uint64
	// Applied is the position up to which the node had applied a replicated log when it wrote the entry. Open applies
	// the log exactly that far, and so repeats the node's steps in an order in which they are known to work.
	Applied uint64
	Payload []byte
}

const entryHeaderSize = 1 + 2 + 8 + 8

// ReleaseEntry returns the entry for a shard that has left the replica of base.Log, so that another log can open it
// from base. epoch is the epoch that ended there. The entry must be appended before any other log uses the shard.
func ReleaseEntry(shard int, epoch uint64, base topology.Base, applied uint64) Entry {
	payload := binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint16(nil, uint16(shard)), epoch)
	return Entry{kindRelease, base.Log, base.Position, max(applied, base.Position), payload}
}

// FreeEntry returns the entry for a released shard that no log will open from base.
func FreeEntry(shard int, base topology.Base) Entry {
	e := ReleaseEntry(shard, 0, base, 0)
	e.Kind = kindFree
	return e
}

func parseRelease(payload []byte) (shard int, epoch uint64, ok bool) {
	if len(payload) != 2+8 {
		return 0, 0, false
	}
	shard = int(binary.LittleEndian.Uint16(payload))
	return shard, binary.LittleEndian.Uint64(payload[2:]), shard < slot.Count
}

// QueueEntry returns an entry that makes the earlier entries of a replicated log unnecessary, once its shards have
// checkpoints. stored is the position that the replica has received, and queue holds the Records and Snapshot entries
// that it has not applied. They form a single entry so that a torn write cannot shorten the queue.
func QueueEntry(log topology.IncarnationID, stored, applied uint64, queue []Entry) Entry {
	var payload []byte
	for _, e := range queue {
		header := e.header()
		payload = binary.LittleEndian.AppendUint32(payload, uint32(len(header)+len(e.Payload)))
		payload = append(append(payload, header[:]...), e.Payload...)
	}
	return Entry{kindQueue, log, stored, applied, payload}
}

func parseQueue(payload []byte) (queue []Entry, ok bool) {
	for len(payload) >= 4 {
		end := 4 + int(binary.LittleEndian.Uint32(payload))
		if end > len(payload) {
			return nil, false
		}
		e, ok := parseEntry(payload[4:end])
		if !ok || e.Kind != Records && e.Kind != Snapshot {
			return nil, false
		}
		queue, payload = append(queue, e), payload[end:]
	}
	return queue, len(payload) == 0
}

// size returns the number of bytes that the entry's frame adds to the journal.
func (e *Entry) size() uint64 { return uint64(framing.HeaderSize + entryHeaderSize + len(e.Payload)) }

func (e *Entry) header() (b [entryHeaderSize]byte) {
	b[0] = byte(e.Kind)
	binary.LittleEndian.PutUint16(b[1:], uint16(e.Log))
	binary.LittleEndian.PutUint64(b[3:], e.Position)
	binary.LittleEndian.PutUint64(b[11:], e.Applied)
	return b
}

// appendFrame appends the entry's frame, which starts at the given offset of the journal.
func (e *Entry) appendFrame(dst []byte, offset, durable uint64) []byte {
	header := e.header()
	return framing.Append(dst, offset+e.size(), durable, header[:], e.Payload)
}

// parseEntry decodes the body of a frame. The payload refers to body.
func parseEntry(body []byte) (e Entry, ok bool) {
	if len(body) < entryHeaderSize {
		return e, false
	}
	e = Entry{
		Kind: Kind(body[0]), Log: topology.IncarnationID(binary.LittleEndian.Uint16(body[1:])),
		Position: binary.LittleEndian.Uint64(body[3:]), Applied: binary.LittleEndian.Uint64(body[11:]),
		Payload: body[entryHeaderSize:],
	}
	return e, e.Kind != 0 && e.Kind < numKinds && (e.Kind != Records || uint64(len(e.Payload)) <= e.Position)
}

// start returns the log position at which the entry's records begin.
func (e *Entry) start() uint64 {
	if e.Kind != Records {
		return e.Position
	}
	return e.Position - uint64(len(e.Payload))
}
