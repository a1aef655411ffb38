package gorilla

import (
	"encoding/binary"
	"math"
	"math/bits"
)

// Plausible reports in constant time whether the methods of a chunk from an untrusted source are safe to call. If the
// data of a plausible chunk is corrupt, it appears to have other or fewer samples. Their timestamps still increase, and
// lie between First and Last.
func (c *Chunk) Plausible() bool {
	return c.Count > 0 && c.Bits >= 0 && c.Count-1 <= c.Bits/2 && len(c.Data) == c.Bytes() &&
		0 <= c.First.Time && c.First.Time <= c.Last.Time && int(c.Leading)+int(c.Trailing) <= 64
}

// Next advances st, which is the state of a prefix of the chunk, by one sample. It returns false and leaves st
// unchanged unless there is another sample whose timestamp is at most until.
func (c *Chunk) Next(st *State, until int64) bool {
	pos, interval := uint(st.Bits), st.Interval
	ones := min(uint(bits.TrailingZeros64(^c.peek(pos))), maxOnes)
	pos += min(ones+1, maxOnes)
	if width := intervalWidths[ones]; width > 0 {
		interval += signExtend(c.peek(pos), width)
		pos += width
	}

	control, leading, width := c.peek(pos), uint(st.Leading), st.width()
	var xor uint64
	if control&1 == 0 {
		pos++
	} else {
		pos += 2
		if control&2 != 0 {
			leading, width = uint(control>>2&maxLeading), uint(control>>(2+leadingBits)&(1<<widthBits-1))+1
			pos += leadingBits + widthBits
		}
		xor = c.peek(pos) << (64 - width) >> leading
		pos += width
	}

	time := st.Last.Time + interval
	if pos > uint(c.Bits) || leading+width > 64 || time <= st.Last.Time || time > min(until, c.Last.Time) {
		return false
	}
	st.Last = Sample{time, math.Float64frombits(math.Float64bits(st.Last.Value) ^ xor)}
	st.Interval, st.Bits, st.Leading, st.Trailing = interval, int32(pos), uint8(leading), uint8(64-leading-width)
	st.Count++
	return true
}

// peek returns the 64 bits from a position on. Those beyond the data are 0.
func (c *Chunk) peek(pos uint) uint64 {
	b := c.Data[min(int(pos/8), len(c.Data)):]
	if len(b) < 9 {
		var padded [9]byte
		copy(padded[:], b)
		b = padded[:]
	}
	return binary.LittleEndian.Uint64(b)>>(pos%8) | uint64(b[8])<<1<<(63-pos%8)
}

// Before returns the state of the samples that are earlier than the given time, which must be after the first one.
func (c *Chunk) Before(time int64) State {
	if time > c.Last.Time {
		return c.State
	}
	st := NewChunk(c.First).State
	for c.Next(&st, time-1) {
	}
	return st
}

// AppendSamples appends the samples whose timestamps are in [from, to], in order.
func (c *Chunk) AppendSamples(dst []Sample, from, to int64) []Sample {
	st := NewChunk(c.First).State
	for more := c.First.Time <= to && from <= c.Last.Time; more; more = c.Next(&st, to) {
		if st.Last.Time >= from {
			dst = append(dst, st.Last)
		}
	}
	return dst
}
