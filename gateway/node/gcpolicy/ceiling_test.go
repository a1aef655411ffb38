package gcpolicy

import "testing"

func TestGoLimit(t *testing.T) {
	const mb = 1_000_000
	for name, c := range map[string]struct {
		memory processMemory
		want   int64
	}{
		"data on the heap":  {processMemory{resident: 800 * mb, runtime: 780 * mb, needed: 720 * mb}, 860 * mb},
		"data in arenas":    {processMemory{resident: 800 * mb, runtime: 100 * mb, needed: 80 * mb}, 180 * mb},
		"untouched mapping": {processMemory{resident: 10 * mb, runtime: 50 * mb, needed: 5 * mb}, 880 * mb},
		"above the ceiling": {
			processMemory{resident: 950 * mb, runtime: 930 * mb, needed: 920 * mb, live: 900 * mb},
			947*mb + garbageBytes,
		},
	} {
		if got := c.memory.goLimit(1000 * mb); got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}
