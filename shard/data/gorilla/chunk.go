// Package gorilla compresses the samples of a time series, as described by Pelkonen et al. in "Gorilla: A Fast,
// Scalable, In-Memory Time Series Database" (VLDB 2015). The layout of the bits is that of RedisTimeSeries, because RDB
// files contain it. It was determined from DUMP payloads.
//
// Bytes and numbers are both written with the least significant bit first. The first sample of a chunk is not encoded.
// Each later one is the delta-of-delta of its timestamp, followed by the XOR with the previous value:
//
//	interval   0                               unchanged
//	           n ones · 0 · change             a signed number of 5, 8, 11, 15 or 32 bits, for n from 1 to 5
//	           six ones · change               64 bits
//	value      0                               unchanged
//	           1 0 · bits                      the XOR lies within the previous window
//	           1 1 · leading · width-1 · bits  a new window: its leading zeros (5 bits) and its width (6 bits)
package gorilla

import (
	"math"
	"math/bits"
)

// Sample is a value at a point in time.
type Sample struct {
	Time  int64 // not negative; by convention in Unix milliseconds
	Value float64
}

// Chunk holds one or more samples with increasing timestamps.
type Chunk struct {
	State
	Data  []byte // exactly the bytes that State.Bits needs; the unused bits are 0
	First Sample
}

// State describes the end of a sequence of samples, which is all that is needed to encode the next one.
type State struct {
	Last     Sample
	Interval int64 // between the last two timestamps
	Count    int32 // the number of samples
	Bits     int32 // the length of their encoding
	// Leading and Trailing are the numbers of bits above and below the window.
	Leading, Trailing uint8
}

// intervalWidths holds the width of a change of the interval, by the number of ones before it.
var intervalWidths = [...]uint{0, 5, 8, 11, 15, 32, 64}

const (
	maxOnes = uint(len(intervalWidths) - 1)

	leadingBits, widthBits = 5, 6
	maxLeading             = 1<<leadingBits - 1
)

// NewChunk returns a chunk with one sample.
func NewChunk(first Sample) Chunk {
	return Chunk{First: first, State: State{Last: first, Count: 1, Leading: 32, Trailing: 32}}
}

// Add adds a sample, which must be later than the last one.
func (c *Chunk) Add(s Sample) { c.Data = c.Append(c.Data, s) }

// Bytes returns the length of the encoding in bytes.
func (st *State) Bytes() int { return (int(st.Bits) + 7) / 8 }

// Resume prepares to encode samples after a prefix of the chunk, without changing the chunk. st is the state of that
// prefix. The result of passing tail to st.Append then replaces Data[offset:]. tail uses the memory of buf.
func (c *Chunk) Resume(st *State, buf []byte) (offset int, tail []byte) {
	offset, tail = int(st.Bits/8), buf[:0]
	if used := st.Bits % 8; used != 0 {
		tail = append(tail, c.Data[offset]&(1<<used-1))
	}
	return offset, tail
}

// Truncate keeps only the prefix with the given state.
func (c *Chunk) Truncate(st State) {
	offset, tail := c.Resume(&st, nil)
	c.State, c.Data = st, append(c.Data[:offset], tail...)
}

// Append encodes a sample that is later than the last one. If the encoding so far ends within a byte, data must end
// with that byte, which Append modifies.
func (st *State) Append(data []byte, s Sample) []byte {
	interval := s.Time - st.Last.Time
	data = st.appendIntervalChange(data, interval-st.Interval)
	data = st.appendXOR(data, math.Float64bits(s.Value)^math.Float64bits(st.Last.Value))
	st.Last, st.Interval = s, interval
	st.Count++
	return data
}

func (st *State) appendIntervalChange(data []byte, change int64) []byte {
	if change == 0 {
		return st.appendBits(data, 0, 1)
	}
	ones := uint(1)
	for signExtend(uint64(change), intervalWidths[ones]) != change {
		ones++
	}
	data = st.appendBits(data, 1<<ones-1, min(ones+1, maxOnes))
	return st.appendBits(data, uint64(change), intervalWidths[ones])
}

func (st *State) appendXOR(data []byte, xor uint64) []byte {
	if xor == 0 {
		return st.appendBits(data, 0, 1)
	}
	leading, trailing := uint8(min(bits.LeadingZeros64(xor), maxLeading)), uint8(bits.TrailingZeros64(xor))
	width := uint(64 - leading - trailing)
	if leading >= st.Leading && trailing >= st.Trailing && st.width() < width+leadingBits+widthBits {
		data = st.appendBits(data, 0b01, 2)
	} else {
		st.Leading, st.Trailing = leading, trailing
		window := uint64(width-1)<<leadingBits | uint64(leading)
		data = st.appendBits(data, window<<2|0b11, 2+leadingBits+widthBits)
	}
	return st.appendBits(data, xor>>st.Trailing, st.width())
}

// width returns the number of bits in the window.
func (st *State) width() uint { return uint(64 - st.Leading - st.Trailing) }

// appendBits appends the lowest n bits of x.
func (st *State) appendBits(data []byte, x uint64, n uint) []byte {
	x &= 1<<n - 1
	free := uint(-st.Bits & 7)
	if free > 0 {
		data[len(data)-1] |= byte(x << (8 - free))
	}
	for done := free; done < n; done += 8 {
		data = append(data, byte(x>>done))
	}
	st.Bits += int32(n)
	return data
}

// signExtend returns the lowest n bits of x as a signed number, where n is from 1 to 64.
func signExtend(x uint64, n uint) int64 { return int64(x<<(-n&63)) >> (-n & 63) }
