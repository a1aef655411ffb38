package changelog

import (
	"encoding/binary"
	"errors"

	"github.com/troupedb/troupe/shard/backlog"
	"github.com/troupedb/troupe/shard/data/bulk"
	"github.com/troupedb/troupe/shard/slot"
)

// A record consists of its length (4 bytes, little endian, not counting the length itself), its kind (1 byte) and one
// Part for each affected shard.
//
// A part consists of five varints (shard number, epoch, sequence number, time and length of the operations), followed
// by the operations, which keyspace.Import applies. Sequence numbers count a shard's parts within an epoch, starting at
// 1. The time is the shard's time in Unix milliseconds.
const (
	recordHeaderSize  = 5
	maxPartHeaderSize = 5 * binary.MaxVarintLen64
)

// Kind is the type of a record. The values are stored on disk and must never change.
type Kind byte

const (
	// Changes holds the changes of a command or a transaction, or changes to the transaction tables.
	Changes Kind = iota
	// Opened records that the node has become a shard's primary, under the part's epoch. The payload is an OpenInfo.
	Opened
	// Closed records that another node has become the shard's primary. After a switchover, the payload is the shard's
	// base; see ParseBase.
	Closed
	// MoveStarted records that a shard has started moving to this node. As in MoveData, the part's epoch field holds
	// the move number. The payload is an OpenInfo.
	MoveStarted
	// MoveData holds data of a shard that is moving to this node. The data takes effect once an Opened record refers to
	// the move.
	MoveData
	// MoveFinished records that all data of a move has arrived. The part's epoch field holds the move number.
	MoveFinished
	// MoveAborted records that the latest move will never commit. The part's epoch field holds the move number.
	MoveAborted
	// ReplicaRemoved tells the replica on one member to free a shard; see Filter. The part's epoch field holds the
	// member's number. The record means nothing to the primary.
	ReplicaRemoved
	numKinds
)

// Record is a decoded log record.
type Record struct {
	Kind  Kind
	End   int // offset of the record's end in the decoded buffer
	parts []byte
	part  Part // reused by Parts
}

// Part holds the changes that a record makes to one shard.
type Part struct {
	Shard      int
	Epoch      uint64
	Seq        uint64
	Time       int64
	Operations []byte
	// tail continues Operations in a part that is being appended; see keyspace.Recorder.DrainBorrowing.
	tail []byte
	// backlog, if not nil, receives the operations of a part that is being appended.
	backlog *backlog.Backlog
}

func (p *Part) append(b []byte) []byte {
	b = binary.AppendUvarint(b, uint64(p.Shard))
	b = binary.AppendUvarint(b, p.Epoch)
	b = binary.AppendUvarint(b, p.Seq)
	b = binary.AppendUvarint(b, uint64(p.Time))
	b = binary.AppendUvarint(b, uint64(len(p.Operations)+len(p.tail)))
	return bulk.Append(bulk.Append(b, p.Operations), p.tail)
}

var errRecord = errors.New("changelog: malformed record")

// FindOpenedOrClosed returns the offsets at which the first Opened, Closed or ReplicaRemoved record in records starts
// and ends. Both are len(records) if there is none.
func FindOpenedOrClosed(records []byte) (start, end int) {
	for ; start+recordHeaderSize <= len(records); start = end {
		end = start + 4 + int(binary.LittleEndian.Uint32(records[start:]))
		if kind := Kind(records[start+4]); kind == Opened || kind == Closed || kind == ReplicaRemoved {
			return start, min(end, len(records))
		}
	}
	return len(records), len(records)
}

// EachMoveStart calls f for each MoveStarted record in records, with its shard and the offset at which it ends. It
// reads only the headers of the other records, and ignores malformed ones.
func EachMoveStart(records []byte, f func(shard, end int)) {
	for start, end := 0, 0; start+recordHeaderSize <= len(records); start = end {
		end = start + 4 + int(binary.LittleEndian.Uint32(records[start:]))
		if Kind(records[start+4]) != MoveStarted {
			continue
		}
		var p Part
		if _, ok := p.parse(records[start+recordHeaderSize:]); ok {
			f(p.Shard, end)
		}
	}
}

// Each decodes records and calls f for each one. The Record is valid only during the call.
func Each(records []byte, f func(r *Record) error) error {
	var r Record
	for at := 0; at < len(records); at = r.End {
		if len(records)-at < recordHeaderSize {
			return errRecord
		}
		r = Record{Kind: Kind(records[at+4]), End: at + 4 + int(binary.LittleEndian.Uint32(records[at:]))}
		if r.End < at+recordHeaderSize || r.End > len(records) || r.Kind >= numKinds {
			return errRecord
		}
		r.parts = records[at+recordHeaderSize : r.End]
		if err := f(&r); err != nil {
			return err
		}
	}
	return nil
}

// Parts calls f for each part of the record. The Part is valid only during the call.
func (r *Record) Parts(f func(p *Part) error) error {
	p := &r.part
	for rest := r.parts; len(rest) > 0; {
		var ok bool
		if rest, ok = p.parse(rest); !ok {
			return errRecord
		}
		if err := f(p); err != nil {
			return err
		}
	}
	return nil
}

func (p *Part) parse(b []byte) (rest []byte, ok bool) {
	var n [5]uint64
	for i := range n {
		v, used := binary.Uvarint(b)
		if used <= 0 {
			return nil, false
		}
		n[i], b = v, b[used:]
	}
	if n[4] > uint64(len(b)) || n[0] >= slot.Count {
		return nil, false
	}
	p.Shard, p.Epoch, p.Seq, p.Time = int(n[0]), n[1], n[2], int64(n[3])
	p.Operations = b[:n[4]]
	return b[n[4]:], true
}
