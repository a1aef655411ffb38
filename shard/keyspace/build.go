package keyspace

import (
	"encoding/binary"

	"github.com/troupedb/troupe/shard/data"
)

// Operations for values that come from elsewhere, as from a file.

// Entry is a key whose value comes from elsewhere. Its methods append operations, which an Import into
// the key's shard carries out.
type Entry struct {
	Name   []byte
	Expiry int64  // Unix milliseconds, 0: none
	Clock  uint32 // see IdleClock and FrequencyClock
	DB     uint8
}

func (e *Entry) put(ops []byte, form byte) []byte { return e.appendHeader(ops, opPut, form) }

func (e *Entry) appendHeader(ops []byte, op, form byte) []byte {
	ops = append(appendText(append(ops, op, e.DB), e.Name), form)
	return binary.AppendUvarint(binary.AppendUvarint(ops, uint64(e.Expiry)), uint64(e.Clock))
}

// AppendInt makes the value a string that is kept as an integer.
func (e *Entry) AppendInt(ops []byte, n int64) []byte {
	return binary.LittleEndian.AppendUint64(append(e.put(ops, tag(String, Int)), intBytes+1), uint64(n))
}

// AppendString makes val the value, which is no integer.
func (e *Entry) AppendString(ops, val []byte) []byte {
	return appendText(e.put(ops, tag(String, Raw)), val)
}

// AppendPacked makes the value a small collection: a listpack or an intset.
func (e *Entry) AppendPacked(ops []byte, kind Kind, content []byte) []byte {
	return appendText(e.put(ops, tag(kind, formPacked)), content)
}

// AppendLarge makes the value a large one without elements, or an empty string. AppendPart, AppendElement
// and AppendItem then add to it. fill is of a list.
func (e *Entry) AppendLarge(ops []byte, kind Kind, fill int) []byte {
	return e.open(ops, kind, fill, 1)
}

// AppendMore goes on with a value that AppendLarge has begun, in operations for another Import.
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

// AppendPart adds bytes to a string, which has that many.
func AppendBytes(ops []byte, offset int, part []byte) []byte {
	return appendText(binary.AppendUvarint(append(ops, opBytes), uint64(offset)), part)
}

// AppendElement adds an element to a table, or changes it.
func AppendElement(ops, name, val []byte) []byte {
	return appendText(appendText(append(ops, opElement), name), val)
}

// AppendItem adds an element at the end of a list.
func AppendItem(ops, text []byte) []byte { return appendText(append(ops, opItem), text) }

// AppendCount makes the Import fail unless the table has n elements: with fewer, one came twice.
func AppendCount(ops []byte, n int) []byte {
	return binary.AppendUvarint(append(ops, opCount), uint64(n))
}

// IdleClock returns the clock of a key that was last accessed so many seconds before now, which is in Unix
// milliseconds.
func IdleClock(now, idle int64) uint32 { return uint32(now/msPerSecond-idle) & data.ClockMask }

// FrequencyClock returns the clock of a key with this frequency, see Frequency. NewFrequency is a new key's.
func FrequencyClock(now int64, frequency uint8) uint32 {
	return uint32(now/msPerMinute)&lfuMinuteMask<<lfuCounterBits | uint32(frequency)
}

// NewFrequency is the frequency of a new key.
const NewFrequency = lfuInitial
