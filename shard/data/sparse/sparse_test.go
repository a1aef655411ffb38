package sparse

import (
	"bytes"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// drawIndex returns indexes that cluster around the boundaries between nodes of every level.
func drawIndex(t *rapid.T) uint64 {
	center := uint64(rapid.IntRange(0, 3).Draw(t, "multiple")) << rapid.IntRange(0, 63).Draw(t, "shift")
	if rapid.Bool().Draw(t, "low") {
		center = 100
	}
	return center + uint64(rapid.IntRange(-70, 70).Draw(t, "offset"))
}

func drawValue(t *rapid.T) []byte {
	n := rapid.SampledFrom([]int{0, 1, 2, 9, maxInline, maxInline + 1, 100, 1000}).Draw(t, "length")
	return bytes.Repeat([]byte{rapid.Byte().Draw(t, "byte")}, n)
}

// model is the obvious implementation of an Array.
type model map[uint64][]byte

// between returns the indexes from first to last, in the order of Array.Each.
func (m model) between(first, last uint64) []uint64 {
	indexes := slices.DeleteFunc(slices.Sorted(maps.Keys(m)), func(i uint64) bool {
		return i < min(first, last) || i > max(first, last)
	})
	if first > last {
		slices.Reverse(indexes)
	}
	return indexes
}

func (m model) compare(t *rapid.T, a *Array, first, last uint64) {
	want := m.between(first, last)
	if got := a.CountRange(min(first, last), max(first, last)); got != len(want) {
		t.Fatalf("CountRange = %d, want %d", got, len(want))
	}
	var got []uint64
	a.Each(first, last, func(i uint64, val []byte) bool {
		if stored, ok := a.Get(i); !ok || !bytes.Equal(val, m[i]) || !bytes.Equal(stored, m[i]) {
			t.Fatalf("index %d: Each gives %q and Get gives %q, want %q", i, val, stored, m[i])
		}
		got = append(got, i)
		return true
	})
	if !slices.Equal(got, want) {
		t.Fatalf("Each(%d, %d) = %v, want %v", first, last, got, want)
	}
}

// audit checks the invariants below n, and adds the nodes and their memory to totals.
func audit(t *rapid.T, n *node, totals *Array) {
	count := 0
	totals.bytes += n.memBytes()
	for _, l := range n.leaves {
		if l.occupied == 0 || len(l.buf) != l.occupied.len()*offsetBytes+l.start(l.occupied.len()) {
			t.Fatalf("inconsistent leaf %+v", l)
		}
		count += l.occupied.len()
		totals.bytes += l.memBytes()
		if l.long != nil {
			totals.bytes -= l.long.bytes
			for _, val := range l.long.values {
				totals.bytes += cap(val)
			}
		}
	}
	for _, child := range n.children {
		audit(t, child, totals)
		count += child.count
	}
	if n.isSlice() {
		totals.slices++
	} else {
		totals.directories++
	}
	if count == 0 || count != n.count || len(n.children) == 1 || len(n.children)+len(n.leaves) != n.occupied.len() {
		t.Fatalf("inconsistent node %+v with %d elements", n, count)
	}
}

func TestMatchesModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		a, m := &Array{}, model{}
		t.Repeat(map[string]func(*rapid.T){
			"set": func(t *rapid.T) {
				first, step := drawIndex(t), rapid.SampledFrom([]uint64{1, 1, 3, 64, 4096}).Draw(t, "step")
				for n := range uint64(rapid.IntRange(1, 70).Draw(t, "count")) {
					i, val := first+n*step, drawValue(t)
					if _, existed := m[i]; a.Set(i, val) == existed {
						t.Fatalf("Set(%d) = %v", i, existed)
					}
					m[i] = val
				}
			},
			"delete": func(t *rapid.T) {
				x, y := drawIndex(t), drawIndex(t)
				doomed := m.between(x, y)
				if got := a.Delete(min(x, y), max(x, y)); got != len(doomed) {
					t.Fatalf("Delete = %d, want %d", got, len(doomed))
				}
				for _, i := range doomed {
					delete(m, i)
				}
			},
			"read": func(t *rapid.T) {
				i := drawIndex(t)
				_, want := m[i]
				if _, got := a.Get(i); got != want {
					t.Fatalf("Get(%d) reports %v", i, got)
				}
				m.compare(t, a, i, drawIndex(t))
				if rest := m.between(i, math.MaxUint64); len(rest) > 0 && a.Nth(len(m)-len(rest)) != rest[0] {
					t.Fatalf("Nth(%d) is not %d", len(m)-len(rest), rest[0])
				}
			},
			"": func(t *rapid.T) {
				m.compare(t, a, 0, math.MaxUint64)
				totals := Array{root: a.root}
				if last, ok := a.Last(); ok != (len(m) > 0) || ok && last != m.between(math.MaxUint64, 0)[0] {
					t.Fatalf("Last = %d, %v", last, ok)
				} else if ok {
					audit(t, a.root, &totals)
				}
				if totals != *a || a.Count() != len(m) {
					t.Fatalf("the array reports %+v, but has %+v", *a, totals)
				}
			},
		})
	})
}

func TestEachStops(t *testing.T) {
	var a Array
	for shift := range 64 {
		a.Set(1<<shift, nil)
	}
	for want := 1; want <= 64; want++ {
		calls := 0
		a.Each(0, math.MaxUint64, func(uint64, []byte) bool { calls++; return calls < want })
		if calls != want {
			t.Fatalf("got %d calls, want %d", calls, want)
		}
	}
}

// TestMemory bounds the bytes per element, for values of 8 bytes.
func TestMemory(t *testing.T) {
	const n = 1 << 15
	random := rand.New(rand.NewPCG(1, 1))
	for _, c := range []struct {
		name  string
		index func(i uint64) uint64
		limit int
	}{
		{"ascending", func(i uint64) uint64 { return i }, 12},
		{"descending", func(i uint64) uint64 { return n - i }, 12},
		{"every tenth", func(i uint64) uint64 { return 10 * i }, 32},
		{"isolated", func(uint64) uint64 { return random.Uint64() }, 220},
	} {
		var a Array
		for i := range uint64(n) {
			a.Set(c.index(i), []byte("12345678"))
		}
		if got := a.MemBytes() / n; got > c.limit {
			t.Errorf("%s: %d bytes per element, want at most %d", c.name, got, c.limit)
		}
	}
}

func BenchmarkArray(b *testing.B) {
	const n = 1 << 20
	var a Array
	val := []byte("0123456789abcdef")
	b.Run("append", func(b *testing.B) {
		for i := uint64(0); b.Loop(); i++ {
			if i%n == 0 {
				a = Array{}
			}
			a.Set(i%n, val)
		}
	})
	for i := range uint64(n) {
		a.Set(i, val)
	}
	b.Run("overwrite", func(b *testing.B) {
		for i := 0; b.Loop(); i++ {
			a.Set(rand.Uint64N(n), val[i%3:])
		}
	})
	b.Run("get", func(b *testing.B) {
		for b.Loop() {
			a.Get(rand.Uint64N(n))
		}
	})
}
