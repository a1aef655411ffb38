package keyspace

import (
	"encoding/binary"

	"github.com/troupedb/troupe/shard/data"
)

// This file builds operations for values that come from outside Troupe, such as from an RDB file.

// Entry is a key whose value comes from an external source. Its methods append operations that an Import applies to the
// key's shard.
type Entry struct {
	Name   []byte
	Expiry int64  // Unix milliseconds, or 0 for none
	Clock  uint32 // see IdleClock and FrequencyClock
	DB     uint8
}

func (e *Entry) put(ops []byte, form byte) []byte { return e.appendHeader(ops, opPut, form) }

func (e *Entry) appendHeader(ops []byte, op, form byte) []byte {
	ops = append(appendText(append(ops, op, e.DB), e.Name), form)
	return binary.AppendUvarint(binary.AppendUvarint(ops, uint64(e.Expiry)), uint64(e.Clock))
}

// AppendInt appends an operation that sets the key to an integer-encoded string.
func (e *Entry) AppendInt(ops []byte, n int64) []byte {
	return binary.LittleEndian.AppendUint64(append(e.put(ops, tag(String, Int)), intBytes+1), uint64(n))
}

// AppendString appends an operation that sets the key to val, which must not be an integer.
func (e *Entry) AppendString(ops, val []byte) []byte {
	return appendText(e.put(ops, tag(String, Raw)), val)
}

// AppendPacked appends an operation that sets the key to a small collection: a listpack or an intset.
func (e *Entry) AppendPacked(ops []byte, kind Kind, content []byte) []byte {
	return appendText(e.put(ops, tag(kind, formPacked)), content)
}

// AppendLarge appends an operation that sets the key to an empty large value or an empty string, and opens that value.
// AppendBytes, AppendElement and AppendItem then add to the open value. fill is a list's list-max-listpack-size, and is
// ignored for other kinds.
func (e *Entry) AppendLarge(ops []byte, kind Kind, fill int) []byte {
	return e.open(ops, kind, fill, 1)
}

// AppendMore appends an operation that reopens a value started by AppendLarge, so that another Import can continue it.
func (e *Entry) AppendMore(ops []byte, kind Kind, fill int) []byte { return e.open(ops, kind, fill, 0) }

func (e *Entry) open(ops []byte, kind Kind, fill int, fresh byte) []byte {
	form := tag(kind, formElements)
	if kind == String {
		form = tag(kind, Raw)
	}
	ops = append(e.appendHeader(ops, opOpen, form), fresh)
	if kind == List {
		ops = binary.AppendUvarint(ops, uint64(uint32(fill)))
	}
	return ops
}

// AppendByteValue is like AppendLarge for an empty byte value if fresh is set, and otherwise like AppendMore.
func (e *Entry) AppendByteValue(ops []byte, kind Kind, fresh bool) []byte {
	ops = e.appendHeader(ops, opOpen, tag(kind, formBytes))
	if fresh {
		return append(ops, 1)
	}
	return append(ops, 0)
}

// AppendBytes appends an operation that writes part into the open string or byte value. offset must not exceed its
// length.
func AppendBytes(ops []byte, offset int, part []byte) []byte {
	return appendText(binary.AppendUvarint(append(ops, opBytes), uint64(offset)), part)
}

// AppendElement appends an operation that sets an element of the open table.
func AppendElement(ops, name, val []byte) []byte {
	return appendText(appendText(append(ops, opElement), name), val)
}

// AppendField is like AppendElement for a field of a hash with an expiry in Unix milliseconds, or 0 for none.
func AppendField(ops, name, val []byte, expiry int64) []byte {
	if expiry == 0 {
		return AppendElement(ops, name, val)
	}
	return binary.AppendUvarint(appendText(appendText(append(ops, opField), name), val), uint64(expiry))
}

// AppendItem appends an operation that adds an element to the end of the open list.
func AppendItem(ops, text []byte) []byte { return appendText(append(ops, opItem), text) }

// AppendCount appends an operation that makes the Import fail unless the open table has exactly n elements. This
// detects duplicate elements in the input.
func AppendCount(ops []byte, n int) []byte {
	return binary.AppendUvarint(append(ops, opCount), uint64(n))
}

// IdleClock returns the access clock of a key that has been idle for the given number of seconds. now is in Unix
// milliseconds.
func IdleClock(now, idle int64) uint32 { return uint32(now/msPerSecond-idle) & data.ClockMask }

// FrequencyClock returns the access clock of a key with the given frequency; see Keyspace.Frequency and
// InitialFrequency.
func FrequencyClock(now int64, frequency uint8) uint32 {
	return uint32(now/msPerMinute)&lfuMinuteMask<<lfuCounterBits | uint32(frequency)
}

// InitialFrequency is the frequency of a new key.
const InitialFrequency = lfuInitial
