package lua

import "math/bits"

// maxArrayBits is the logarithm of the largest key that a rehash moves to the array part.
const maxArrayBits = 26

// ceilLog2 returns the least b for which n <= 1<<b. n must be positive.
func ceilLog2(n int) int { return bits.Len(uint(n - 1)) }

// GrownSize returns the size that the array part or the hash part of an empty table reaches when it gets n entries.
func GrownSize(n int) int {
	if n == 0 {
		return 0
	}
	return 1 << ceilLog2(n)
}

// keyCensus counts the keys of a table.
type keyCensus struct {
	total    int
	integers int                     // the keys that could be in an array part
	byBits   [maxArrayBits + 1]int32 // those keys, by their ceilLog2
}

func (c *keyCensus) add(key Value) {
	c.total++
	if key.IsNumber() {
		c.addNumber(key.Number())
	}
}

func (c *keyCensus) addNumber(n float64) {
	if i := int(n); float64(i) == n && 1 <= i && i <= 1<<maxArrayBits {
		c.integers++
		c.byBits[ceilLog2(i)]++
	}
}

func (c *keyCensus) addArray(array []Value) {
	for b, start := 0, 0; start < len(array) && b <= maxArrayBits; b++ {
		end, n := min(1<<b, len(array)), 0
		for _, v := range array[start:end] {
			if !v.IsNil() {
				n++
			}
		}
		c.total, c.integers, c.byBits[b], start = c.total+n, c.integers+n, c.byBits[b]+int32(n), end
	}
}

// sizes returns the largest power of two for which an array part would be more than half full, or 0 if there is none,
// and the number of keys that do not fit in that array.
func (c *keyCensus) sizes() (elements, fields int) {
	fields = c.total
	for b, covered := 0, 0; b <= maxArrayBits && 1<<b/2 < c.integers; b++ {
		if covered += int(c.byBits[b]); covered > 1<<b/2 {
			elements, fields = 1<<b, c.total-covered
		}
	}
	return elements, fields
}

// rehash resizes a full table for its entries and one new key.
func (h *Heap) rehash(t *Table, newKey Value) {
	h.Work(len(t.array)/4 + len(t.nodes))
	var census keyCensus
	census.addArray(t.array)
	for i := range t.nodes {
		if n := &t.nodes[i]; !n.value.IsNil() {
			census.add(n.key)
		}
	}
	census.add(newKey)
	elements, fields := census.sizes()
	h.Resize(t, elements, fields)
}

// Resize gives t the sizes that NewTable describes. They must suffice for its entries.
func (h *Heap) Resize(t *Table, elements, fields int) {
	array, nodes := t.array, t.nodes
	fields = GrownSize(fields)
	keepsArray := len(array) <= elements && elements <= cap(array)
	if keepsArray {
		h.Allocate(fields * nodeSize)
		t.array = array[:elements]
	} else {
		h.Allocate(fields*nodeSize + elements*valueSize)
		t.array = h.spares.arrays.take(elements)
		copy(t.array, array)
	}
	t.nodes, t.unsearched = h.spares.nodes.take(fields), int32(fields)

	// The order of these insertions determines the order of later traversals.
	for i := elements; i < len(array); i++ {
		if !array[i].IsNil() {
			*h.placeInNode(t, Int(i+1)) = array[i]
		}
	}
	for i := len(nodes) - 1; i >= 0; i-- {
		if n := &nodes[i]; n.value.IsNil() {
			continue
		} else if at, ok := t.arrayIndex(n.key); ok {
			t.array[at] = n.value
		} else {
			*h.placeInNode(t, n.key) = n.value
		}
	}
	if t.embedded {
		clear(nodes)
		t.embedded, t.abandoned = false, uint8(len(nodes))
	} else {
		h.spares.nodes.put(nodes)
	}
	if !keepsArray {
		h.spares.arrays.put(array)
	}
}

// Clear returns t to the state of a new table without an identifier. It keeps a small array part for the next Resize.
func (t *Table) Clear() {
	var array []Value
	if cap(t.array) <= 1<<maxSpareBits {
		clear(t.array)
		array = t.array[:0]
	}
	*t = Table{array: array}
}

// maxSpareBits is the logarithm of the length of the longest spare.
const maxSpareBits = 6

// spares holds the parts that tables have outgrown. A table that is filled one key at a time passes through every power
// of two, and can take each of those parts from the previous table instead of allocating it.
type spares struct {
	arrays spareSlices[Value]
	nodes  spareSlices[node]
}

// spareSlices holds at most one cleared slice for each length that is a small power of two.
type spareSlices[T any] [maxSpareBits + 1][]T

func hasSpare(length int) bool {
	return 0 < length && length <= 1<<maxSpareBits && length&(length-1) == 0
}

// take returns a cleared slice of the given length.
func (s *spareSlices[T]) take(length int) (slice []T) {
	if hasSpare(length) {
		slice, s[ceilLog2(length)] = s[ceilLog2(length)], nil
	}
	if slice == nil && length > 0 {
		slice = make([]T, length)
	}
	return slice
}

// put keeps a slice that is no longer used, if it has a suitable length.
func (s *spareSlices[T]) put(slice []T) {
	if hasSpare(cap(slice)) {
		clear(slice)
		s[ceilLog2(cap(slice))] = slice[:cap(slice)]
	}
}
