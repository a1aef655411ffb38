package hll

import (
	"encoding/binary"
	"slices"
)

// Limits of a single run in a sparse sketch.
const (
	maxShortZeros = 64
	maxValue      = 32
	maxValueRun   = 4
)

// run is one run of a sparse sketch.
type run struct {
	value uint8
	len   int // number of registers
	size  int // encoded size in bytes
}

// runAt decodes the run at h[p]. As in Redis, if the string ends in the middle of a run, the missing byte reads as
// zero.
func runAt(h []byte, p int) run {
	switch b := h[p]; {
	case b&0x80 != 0:
		return run{b>>2&0x1f + 1, int(b&3) + 1, 1}
	case b&0x40 == 0:
		return run{0, int(b) + 1, 1}
	case p+1 < len(h):
		return run{0, int(b&0x3f)<<8 + int(h[p+1]) + 1, 2}
	default:
		return run{0, int(b&0x3f)<<8 + 1, 2}
	}
}

// appendZeros appends a run of n zero registers. It appends nothing if n is 0.
func appendZeros(h []byte, n int) []byte {
	switch {
	case n == 0:
		return h
	case n <= maxShortZeros:
		return append(h, byte(n-1))
	default:
		return append(h, 0x40|byte((n-1)>>8), byte(n-1))
	}
}

// appendValues appends a run of n ≤ maxValueRun registers with the given value. It appends nothing if n is 0.
func appendValues(h []byte, value uint8, n int) []byte {
	if n == 0 {
		return h
	}
	return append(h, valueRun(value, n))
}

func valueRun(value uint8, n int) byte { return 0x80 | (value-1)<<2 | byte(n-1) }

// sparsePos locates the run of a sparse sketch that contains a register.
type sparsePos struct {
	run
	first        int // the first register of the run
	offset, prev int // offsets of the run and of the previous run; prev is -1 if there is none
}

// runTable is indexed by the first byte of a run. Each entry holds the number of registers that the byte represents,
// and whether the run has a second byte that adds to this number.
var runTable = func() (table [256]struct{ registers, long int16 }) {
	for b := range table {
		r := runAt([]byte{byte(b)}, 0)
		// The long field is -1 (all bits set) for a two-byte run, and 0 otherwise.
		table[b].registers, table[b].long = int16(r.len), int16(1-r.size)
	}
	return table
}()

// shortRuns returns the number of registers represented by the eight one-byte runs in w, or 0 if any byte starts a
// two-byte run.
func shortRuns(w uint64) int {
	const lowBits, pairs = 0x0101010101010101, 0x00ff00ff00ff00ff
	values := w >> 7 & lowBits
	if w>>6&lowBits&^values != 0 {
		return 0
	}
	w &= 0x3f*lowBits ^ 0x3c*values // extract length-1: 6 bits for a zero run, 2 bits for a value run
	return 8 + int((w&pairs+w>>8&pairs)*0x0001000100010001>>48)
}

// skip fast-forwards to a run shortly before the one that contains register index, and returns that run's offset and
// first register. It returns the first run if nothing can be skipped. It sums blocks of bytes without branching,
// because a branch on the kind of run would be unpredictable.
func skip(h []byte, index int) (offset, first int) {
	const block = 8
	offset = headerSize
	for next, sum := offset, 0; next+block < len(h); {
		n, second := shortRuns(binary.LittleEndian.Uint64(h[next:])), 0
		if n == 0 {
			for _, b := range h[next : next+block] {
				n += int(b)&second | int(runTable[b].registers)&^second
				second = int(runTable[b].long) &^ second
			}
		}
		if n += int(h[next+block]) & second; sum+n > index {
			break
		}
		offset, first = next, sum
		next, sum = next+block-second, sum+n
	}
	return offset, first
}

// find locates the run that contains a register. ok is false if the sketch ends before it.
func find(h []byte, index int) (pos sparsePos, ok bool) {
	pos.offset, pos.first = skip(h, index)
	for pos.prev = -1; pos.offset < len(h); {
		pos.run = runAt(h, pos.offset)
		if index < pos.first+pos.len {
			return pos, pos.offset+pos.size <= len(h)
		}
		pos.prev, pos.offset, pos.first = pos.offset, pos.offset+pos.size, pos.first+pos.len
	}
	return pos, false
}

// replace raises the register to value. It follows the same steps as Redis, so that the resulting bytes are identical.
// If the sketch would grow beyond limit bytes, replace changes nothing and returns false.
func (p *sparsePos) replace(h []byte, index int, value uint8, limit int) ([]byte, bool) {
	var buf [5]byte
	runs := buf[:0]
	before, after := index-p.first, p.first+p.len-1-index
	if p.value == 0 {
		runs = appendZeros(runs, before)
		runs = append(runs, valueRun(value, 1))
		runs = appendZeros(runs, after)
	} else {
		runs = appendValues(runs, p.value, before)
		runs = append(runs, valueRun(value, 1))
		runs = appendValues(runs, p.value, after)
	}
	if growth := len(runs) - p.size; growth > 0 && len(h)+growth > limit {
		return h, false
	}
	h = slices.Replace(h, p.offset, p.offset+p.size, runs...)
	return mergeRuns(h, max(p.prev, headerSize)), true
}

// mergeRuns merges adjacent runs with equal values among the five runs starting at offset p.
func mergeRuns(h []byte, p int) []byte {
	for n := 0; n < 5 && p < len(h); n++ {
		r := runAt(h, p)
		if r.value > 0 && p+1 < len(h) {
			if next := runAt(h, p+1); next.value == r.value && r.len+next.len <= maxValueRun {
				h[p+1] = valueRun(r.value, r.len+next.len)
				h = slices.Delete(h, p, p+1)
				continue
			}
		}
		p += r.size
	}
	return h
}
