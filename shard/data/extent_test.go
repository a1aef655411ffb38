package data

import (
	"bytes"
	"math/rand/v2"
	"testing"
)

func TestExtentSizeClasses(t *testing.T) {
	last := 0
	for n := 1; n < 1<<30; n += 1 + n/97 {
		number, bytes := extentClassOf(n)
		if again, same := extentClassOf(bytes); bytes < n || n > MinExtentSize && bytes > n+n/7+extentPage || again != number || same != bytes {
			t.Fatalf("%d bytes: size %d of %d bytes, which is size %d of %d", n, number, bytes, again, same)
		}
		if number < last {
			t.Fatalf("size %d after %d", number, last)
		}
		last = number
	}
}

// Room is one extent's at a time, whatever is taken, given back and tidied.
func TestExtentsDoNotOverlap(t *testing.T) {
	p := extentPool{}
	r := rand.New(rand.NewPCG(1, 2))
	type allocation struct {
		buf  []byte
		mark byte
	}
	var held []allocation
	idle := 0
	for step := range 5000 {
		switch {
		case len(held) < 50 || len(held) < 300 && r.IntN(2) == 0:
			buf := p.get(MinExtentSize + r.IntN(1<<r.IntN(22)))
			mark := byte(step)
			buf[0], buf[len(buf)-1] = mark, mark
			held = append(held, allocation{buf, mark})
		default:
			i := r.IntN(len(held))
			h := held[i]
			if h.buf[0] != h.mark || h.buf[len(h.buf)-1] != h.mark {
				t.Fatal("somebody else has written to the room")
			}
			held[i] = held[len(held)-1]
			held = held[:len(held)-1]
			p.put(h.buf)
		}
		if idle = max(idle, p.idle); p.idle > maxIdleExtents || p.idle < 0 {
			t.Fatalf("%d bytes idle", p.idle)
		}
		if r.IntN(500) == 0 {
			p.reclaim()
		}
	}
	for _, h := range held {
		p.put(h.buf)
	}
	for range 64 {
		p.reclaim()
	}
	if idle == 0 || p.idle != 0 {
		t.Errorf("%d bytes idle at most, %d once nobody needs them", idle, p.idle)
	}
}

// A value that was offered is taken over, not copied, and not written to while the one who
// offered it still reads it.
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
			t.Fatal("another value counts as the one offered")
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
		t.Error("the offered value was written to")
	}
	e.Withdraw()
	if Offered(val) {
		t.Error("the value is offered still")
	}
	a.Free(r)
	if a.Used() != 0 {
		t.Errorf("%d bytes used by nothing", a.Used())
	}
}

// Several values may be parts of one extent, in one arena or in several.
func TestValuesShareAnExtent(t *testing.T) {
	e := NewExtent(4 * MinExtentSize)
	buf := e.Bytes()
	for i := range buf {
		buf[i] = byte(i / MinExtentSize)
	}
	first, second := e.Offer(buf[10:MinExtentSize+10]), e.Offer(buf[2*MinExtentSize:3*MinExtentSize])
	a, b := NewArena(), NewArena()
	want := string(first)
	r1, r2, r3 := a.AllocVal(0, []byte("1"), first, 0), a.AllocVal(0, []byte("2"), second, 5), b.AllocVal(0, []byte("3"), first, 0)
	e.Withdraw()
	a.Free(r2)
	if string(a.Val(r1)) != want || string(b.Val(r3)) != want {
		t.Error("a value changed when another was freed")
	}
	r1 = a.Resize(r1, MinExtentSize+1)
	clear(a.Val(r1))
	a.Close()
	if string(b.Val(r3)) != want || e.refs.Load() != 1 {
		t.Errorf("%d hold the extent, not only the last value", e.refs.Load())
	}
	if b.Close(); e.buf != nil {
		t.Error("nobody holds the extent, and it has its memory")
	}
}
