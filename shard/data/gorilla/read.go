package gorilla

import (
	"encoding/binary"
	"math"
	"math/bits"
)

// Plausible checks an untrusted state against its chunk's first timestamp and data length, without decoding the data.
// If it returns true, the chunk's methods are safe to call. Corrupt data can then yield wrong or missing samples, but
// their timestamps still increase and lie between First and Last.
func (st *State) Plausible(first int64, length int) bool {
	return st.Count > 0 && st.Bits >= 0 && st.Count-1 <= st.Bits/2 && st.Bytes() == length &&
		0 <= first && first <= st.Last.Time && int(st.Leading)+int(st.Trailing) <= 64
}

// Next advances st, which is the state of a prefix of the chunk, by one sample. It returns false and leaves st
// unchanged unless there is another sample whose timestamp is at most until.
func (c *Chunk) Next(st *State, until int64) bool {
	pos, interval := uint(st.Bits), st.Interval
	control := c.peek(pos)
	if control&1 == 0 { // The interval is unchanged.
		pos, control = pos+1, control>>1
	} else {
		ones := min(uint(bits.TrailingZeros64(^control)), maxOnes)
		pos += min(ones+1, maxOnes)
		interval += signExtend(c.peek(pos), intervalWidths[ones])
		pos += intervalWidths[ones]
		control = c.peek(pos)
	}

	leading, width := uint(st.Leading), st.width()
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

// Split returns the state of the samples before the given time, which is zero if there are none, and appends the other
// samples to dst.
func (c *Chunk) Split(time int64, dst []Sample) (before State, rest []Sample) {
	switch {
	case time > c.Last.Time:
		return c.State, dst
	case time <= c.First.Time:
		return State{}, c.AppendSamples(dst, time, math.MaxInt64)
	}
	before = NewChunk(c.First).State
	for c.Next(&before, time-1) {
	}
	for st := before; c.Next(&st, math.MaxInt64); {
		dst = append(dst, st.Last)
	}
	return before, dst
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
