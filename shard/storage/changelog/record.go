package changelog

import (
	"encoding/binary"
	"errors"
	"slices"

	"github.com/troupedb/troupe/shard/data/bulk"
	"github.com/troupedb/troupe/shard/slot"
)

// A record is its length (4 bytes, little endian, without these), its kind (1 byte, see also ofOther) and its parts, one for each
// shard that it is about. A record of a prepared saga has the saga's ID and attempt before them, and a text for
// the participant. A part is
//
//	the shard's number, its epoch, its sequence number, its time, the length of
//
// (all varints) its operations, which keyspace.Import carries out. Sequence numbers count the parts of a shard
// under an epoch, from 1 on. The time is the shard's, in Unix milliseconds.
const (
	headBytes   = 5
	maxSagaHead = 4 * binary.MaxVarintLen64
	maxPartHead = 5 * binary.MaxVarintLen64
)

// Kind tells what a record says. The values must never change, as they are on disks.
type Kind byte

const (
	// Changes: of a command, an inline transaction or a saga that has committed.
	Changes Kind = iota
	// Prepared: a saga has changed this, and may still commit or abort.
	Prepared
	// Committed: a prepared saga has committed. Its changes count from here on. The parts have no operations.
	Committed
	// Aborted: a prepared saga has aborted.
	Aborted
	// Opened: the node has a shard from now on, under the part's epoch. The operations are an Opening.
	Opened
	// Closed: another node has the shard.
	Closed
	// Arriving: a shard begins to move to this node. The part's epoch is the number of the move, as of Incoming. The
	// operations are an Opening.
	MoveStarted
	// Incoming: data of a shard that moves to this node. It counts once the shard is Opened with that.
	MoveData
	// Arrived: all data of the move has come that an Arriving has begun. The part's epoch is its number.
	MoveFinished
	// Expired: nobody can ask any more for the outcomes that were recorded up to Record.Until, except for those that were
	// recorded again since. It has that position (8 bytes, little endian) and no parts.
	OutcomesExpired
	numKinds
)

// ofOther is added to the kind of a record of a saga whose Saga.Of is not 0. That comes before the saga's ID then.
const inheritedFlag Kind = 1 << 7

// ofSaga tells whether records of this kind name a saga.
func (k Kind) hasSaga() bool { return k == Prepared || k == Committed || k == Aborted }

// Record is a record of the log.
type Record struct {
	Kind     Kind
	Saga     Saga   // of a prepared saga
	Metadata []byte // of a prepared saga, see Log.Prepare
	Until    uint64 // of an Expired record
	End      int    // where it ends in the records
	parts    []byte
	part     Part // memory for Parts
}

// Part has the changes of a record on one shard.
type Part struct {
	Shard      int
	Epoch      uint64
	Seq        uint64
	Time       int64
	Operations []byte
}

func (p *Part) append(b []byte) []byte {
	b = binary.AppendUvarint(b, uint64(p.Shard))
	b = binary.AppendUvarint(b, p.Epoch)
	b = binary.AppendUvarint(b, p.Seq)
	b = binary.AppendUvarint(b, uint64(p.Time))
	b = binary.AppendUvarint(b, uint64(len(p.Operations)))
	return bulk.Append(b, p.Operations)
}

var errRecord = errors.New("changelog: malformed record")

// Opens tells whether one of the records is Opened.
func ContainsOpened(records []byte) bool {
	for at := 0; at+headBytes <= len(records); at += 4 + int(binary.LittleEndian.Uint32(records[at:])) {
		if Kind(records[at+4]) == Opened {
			return true
		}
	}
	return false
}

// Each calls f with each record. It is valid during the call.
func Each(records []byte, f func(r *Record) error) error {
	var r Record
	for at := 0; at < len(records); at = r.End {
		if len(records)-at < headBytes {
			return errRecord
		}
		kind := Kind(records[at+4])
		r = Record{Kind: kind &^ inheritedFlag, End: at + 4 + int(binary.LittleEndian.Uint32(records[at:]))}
		if r.End < at+headBytes || r.End > len(records) || r.Kind >= numKinds || kind != r.Kind && !r.Kind.hasSaga() {
			return errRecord
		}
		r.parts = records[at+headBytes : r.End]
		if r.Kind.hasSaga() && !r.parseSaga(kind != r.Kind) {
			return errRecord
		}
		if r.Kind == OutcomesExpired {
			if len(r.parts) != 8 {
				return errRecord
			}
			r.Until, r.parts = binary.LittleEndian.Uint64(r.parts), nil
		}
		if err := f(&r); err != nil {
			return err
		}
	}
	return nil
}

func (r *Record) parseSaga(inherited bool) bool {
	var n [4]uint64
	first := 1
	if inherited {
		first = 0
	}
	b := r.parts
	for i := first; i < len(n); i++ {
		v, used := binary.Uvarint(b)
		if used <= 0 {
			return false
		}
		n[i], b = v, b[used:]
	}
	if n[3] > uint64(len(b)) || (n[0] != 0) != inherited {
		return false
	}
	r.Saga, r.Metadata, r.parts = Saga{n[1], n[2], n[0]}, b[:n[3]], b[n[3]:]
	return true
}

// Parts calls f with each part of the record. It is valid during the call.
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

// Copy is what the record of a prepared saga has, in memory of its own.
type RecordCopy struct {
	Metadata []byte // see Log.Prepare
	Parts    []Part
	buf      []byte
}

// Size returns how many bytes of memory the copy has, besides its list of parts.
func (c *RecordCopy) Size() int { return cap(c.buf) }

// Set makes c a copy of the record. It uses c's memory again.
func (c *RecordCopy) Set(r *Record) error {
	n := len(r.Metadata)
	c.buf = append(append(slices.Grow(c.buf[:0], n+len(r.parts)), r.Metadata...), r.parts...)
	c.Metadata, c.Parts = c.buf[:n:n], c.Parts[:0]
	for rest := c.buf[n:]; len(rest) > 0; {
		var p Part
		var ok bool
		if rest, ok = p.parse(rest); !ok {
			return errRecord
		}
		c.Parts = append(c.Parts, p)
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
