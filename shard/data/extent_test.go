package data

import (
	"bytes"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"unsafe"
)

func TestExtentSizeClasses(t *testing.T) {
	last := 0
	for n := 1; n < 1<<30; n += 1 + n/97 {
		class, bytes := extentClassOf(n)
		if gotClass, gotBytes := extentClassOf(bytes); bytes < n || n > MinExtentSize && bytes > n+n/7+extentPage ||
			gotClass != class || gotBytes != bytes {
			t.Fatalf("%d bytes: class %d with %d bytes, which maps to class %d with %d bytes",
				n, class, bytes, gotClass, gotBytes)
		}
		if class < last {
			t.Fatalf("class %d follows class %d", class, last)
		}
		last = class
	}
}

// TestExtentsDoNotOverlap verifies that memory belongs to at most one extent at a time, under a random sequence of get,
// put and reclaim calls.
func TestExtentsDoNotOverlap(t *testing.T) {
	p := extentPool{}
	r := rand.New(rand.NewPCG(1, 2))
	var held [][]byte
	idle := 0
	for range 5000 {
		if len(held) < 50 || len(held) < 300 && r.IntN(2) == 0 {
			buf := p.get(MinExtentSize + r.IntN(1<<r.IntN(22)))
			buf[0], buf[len(buf)-1] = 1, 1
			if slices.ContainsFunc(held, func(other []byte) bool { return overlap(buf, other) }) {
				t.Fatal("a new extent overlaps one that is in use")
			}
			held = append(held, buf)
		} else {
			i := r.IntN(len(held))
			if buf := held[i]; buf[0] != 1 || buf[len(buf)-1] != 1 {
				t.Fatal("an extent was reclaimed while it was in use")
			}
			p.put(held[i])
			held = slices.Delete(held, i, i+1)
		}
		if idle = max(idle, p.idle); p.idle > maxIdleExtents || p.idle < 0 {
			t.Fatalf("idle byte count %d is out of range", p.idle)
		}
		if r.IntN(500) == 0 {
			p.reclaim()
		}
	}
	for _, buf := range held {
		p.put(buf)
	}
	for range 64 {
		p.reclaim()
	}
	if idle == 0 || p.idle != 0 {
		t.Errorf("idle bytes peaked at %d and are %d after reclaim, want a positive peak and 0", idle, p.idle)
	}
}

// TestExtentsShareNoPage verifies for each page size that discarding an extent cannot erase a neighboring extent.
func TestExtentsShareNoPage(t *testing.T) {
	if extentPage != os.Getpagesize() {
		t.Errorf("extents assume pages of %d bytes, want %d", extentPage, os.Getpagesize())
	}
	defer func(size int) { extentPage = size }(extentPage)
	for _, extentPage = range []int{4 << 10, 16 << 10, 64 << 10} {
		p := extentPool{}
		for n := MinExtentSize; n < 4<<20; n += n / 9 {
			buf := p.get(n)
			if start := int(uintptr(unsafe.Pointer(&buf[0]))); len(buf) < n || (start|len(buf))%extentPage != 0 {
				t.Fatalf("with pages of %d bytes, a request for %d got %d at %#x", extentPage, n, len(buf), start)
			}
			p.put(buf)
		}
	}
}

// overlap reports whether two slices share any memory, up to their capacities.
func overlap(a, b []byte) bool {
	startA, startB := uintptr(unsafe.Pointer(unsafe.SliceData(a))), uintptr(unsafe.Pointer(unsafe.SliceData(b)))
	return startA < startB+uintptr(cap(b)) && startB < startA+uintptr(cap(a))
}

// TestOfferedValue verifies that the arena adopts an offered value without copying it, and does not modify the value
// while the caller of Offer may still read it.
func TestOfferedValue(t *testing.T) {
	a := NewArena()
	defer a.Close()
	const n = 100_000
	e := NewExtent(n + 2)
	val := e.Offer(e.Bytes()[:n:n])
	for i := range val {
		val[i] = byte(i)
	}
	want := bytes.Clone(val)
	for _, other := range [][]byte{val[1:], bytes.Clone(val), val[:MinExtentSize-1], nil} {
		if Offered(other) {
			t.Fatal("Offered is true for a value that was not offered")
		}
	}
	r := a.SetVal(a.Alloc(0x25, []byte("key"), 3, 77), val)
	if &a.Val(r)[0] != &val[0] || !a.Shared(r) {
		t.Fatal("the value was copied")
	}
	if string(a.Key(r)) != "key" || a.Tag(r) != 0x25 || a.Expiry(r) != 77 || a.Used() < n {
		t.Errorf("key %q, tag %x, expiry %d, %d bytes used", a.Key(r), a.Tag(r), a.Expiry(r), a.Used())
	}
	r = a.Resize(r, n)
	clear(a.Val(r))
	if !bytes.Equal(val, want) || a.Shared(r) {
		t.Error("the offered value was modified")
	}
	e.Withdraw()
	if Offered(val) {
		t.Error("the value is still offered after Withdraw")
	}
	a.Free(r)
	if a.Used() != 0 {
		t.Errorf("empty arena uses %d bytes", a.Used())
	}
}

// TestValuesShareAnExtent verifies that several values, in one arena or in several, can refer to parts of the same
// extent.
func TestValuesShareAnExtent(t *testing.T) {
	e := NewExtent(4 * MinExtentSize)
	buf := e.Bytes()
	for i := range buf {
		buf[i] = byte(i / MinExtentSize)
	}
	first, second := e.Offer(buf[10:MinExtentSize+10]), e.Offer(buf[2*MinExtentSize:3*MinExtentSize])
	a, b := NewArena(), NewArena()
	want := string(first)
	r1, r2, r3 := a.AllocVal(0, []byte("1"), first, 0), a.AllocVal(0, []byte("2"), second, 5),
		b.AllocVal(0, []byte("3"), first, 0)
	e.Withdraw()
	a.Free(r2)
	if string(a.Val(r1)) != want || string(b.Val(r3)) != want {
		t.Error("a value changed when another was freed")
	}
	r1 = a.Resize(r1, MinExtentSize+1)
	clear(a.Val(r1))
	a.Close()
	if string(b.Val(r3)) != want || e.refs.Load() != 1 {
		t.Errorf("extent has %d references, want 1 with its value intact", e.refs.Load())
	}
	b.Close()
	if e.buf != nil {
		t.Error("extent still holds memory after its last reference was released")
	}
}
