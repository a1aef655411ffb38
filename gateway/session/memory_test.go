package session

import "testing"

func TestHeapCountsWhatLasts(t *testing.T) {
	const mb = 1 << 20
	h := heapSize{bytes: 5 * mb, cycles: 1}
	for i, c := range []struct{ least, most, at, want int64 }{
		{18, 18, 0, 5}, {18, 18, 10, 5}, {18, 18, 20, 5}, {10, 10, 30, 5}, {5, 5, 3000, 5}, // a burst
		{2, 90, 4000, 5}, {2, 90, 5000, 5}, {2, 90, 6000, 5}, // it may all be buffers
		{40, 40, 7000, 5}, {30, 30, 8000, 5}, {50, 50, 9000, 30}, // it lasts
		{0, 20, 9001, 20},
	} {
		if h.take(c.least*mb, c.most*mb, c.at); h.bytes != c.want*mb {
			t.Fatalf("collection %d: %d MB count, want %d", i, h.bytes/mb, c.want)
		}
	}
}
