package bulk

import (
	"bytes"
	"testing"
)

// emptyPool makes a test independent of the buffers that earlier tests have left.
func emptyPool(t *testing.T) {
	t.Helper()
	Trim()
	Trim()
	if n := pool.idleBytes.Load(); n != 0 {
		t.Fatalf("the pool holds %d bytes after two calls of Trim", n)
	}
}

func TestSizeClasses(t *testing.T) {
	for class := range pool.classes {
		size := classSize(class)
		if classAtMost(size) != class || class > 0 && classAtMost(size-1) != class-1 {
			t.Errorf("class %d does not start at its size of %d bytes", class, size)
		}
	}
	if first, last := classSize(0), classSize(len(pool.classes)-1); first != MinPooled || last != MaxPooled {
		t.Errorf("the classes range from %d to %d bytes", first, last)
	}
}

func TestGetReturnsEnoughCapacity(t *testing.T) {
	emptyPool(t)
	for n := 1; n < 2*MaxPooled; n += n/3 + 1 {
		Put(make([]byte, n-1))
		if b := Get(n); len(b) != 0 || cap(b) < n || cap(b) > n+n/2 {
			t.Errorf("Get(%d) returned a length of %d and a capacity of %d", n, len(b), cap(b))
		}
	}
}

func TestGrowingBufferIsRecycled(t *testing.T) {
	emptyPool(t)
	piece := bytes.Repeat([]byte("0123456789"), 1000)
	want := bytes.Repeat(piece, 200)
	allocations := testing.AllocsPerRun(5, func() {
		var b []byte
		for range 200 {
			b = AppendPooled(b, piece)
		}
		if !bytes.Equal(b, want) {
			t.Error("the contents changed while the buffer grew")
		}
		Put(b)
	})
	if allocations != 0 {
		t.Errorf("filling a buffer again made %.0f allocations", allocations)
	}
}

func TestPoolIsBounded(t *testing.T) {
	emptyPool(t)
	for range 2 * maxIdleBytes / MaxPooled {
		Put(make([]byte, MaxPooled))
	}
	if n := pool.idleBytes.Load(); n != maxIdleBytes {
		t.Errorf("the pool holds %d bytes, want %d", n, maxIdleBytes)
	}
	Trim()
	Put(Get(MaxPooled))
	Trim()
	if n := pool.idleBytes.Load(); n != MaxPooled {
		t.Errorf("the pool holds %d bytes, want only the buffer that was used", n)
	}
}
