package data

import (
	"bytes"
	"testing"
)

func TestPinsShareValuesUntilWritten(t *testing.T) {
	const size = 4 * MinExtentSize
	a, b := NewArena(), NewArena()
	defer a.Close()
	defer b.Close()
	want := bytes.Repeat([]byte("v"), size)
	src, pin := a.AllocVal(0, []byte("k"), want, 0), NewPin()
	if _, ok := SharePinned(pin.ID()); ok {
		t.Fatal("an empty pin has a value")
	}
	a.FillPin(pin.ID(), src)
	v, _ := SharePinned(pin.ID())
	dst := b.SetShared(b.Alloc(0, []byte("k"), 0, 0), v, size/2)
	b.ExtendShared(dst, size)
	v.Release()
	pin.Release()
	if &a.Val(src)[0] != &b.Val(dst)[0] || a.Bytes(src) != b.Bytes(dst) || a.used != b.used {
		t.Error("the records do not share the value, or are not charged alike")
	}
	dst = b.Resize(dst, size)
	clear(b.Val(dst))
	if !bytes.Equal(a.Val(src), want) {
		t.Error("a write to the copy has changed the original")
	}
	a.FillPin(pin.ID(), src) // a step that runs after its saga has aborted
	if _, ok := SharePinned(pin.ID()); ok || a.Shared(src) {
		t.Error("a released pin holds a reference")
	}
}

func TestReservedValueGrowsInPlace(t *testing.T) {
	const size = 32 * MinExtentSize
	a := NewArena()
	defer a.Close()
	r := a.Alloc(0, []byte("k"), MinExtentSize, 0)
	before := a.Footprint()
	a.Reserve(r, size)
	if a.Reserved(r) < size || a.Footprint() != before {
		t.Errorf("reserved %d bytes, and the footprint grew by %d", a.Reserved(r), a.Footprint()-before)
	}
	start := &a.Val(r)[0]
	for n := MinExtentSize + 1; n <= size; n += MinExtentSize {
		if r = a.Resize(r, n); &a.Val(r)[0] != start {
			t.Fatalf("the value moved at %d bytes", n)
		}
	}
}
