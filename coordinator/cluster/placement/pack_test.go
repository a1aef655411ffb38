package placement

import (
	"math/rand/v2"
	"testing"
)

// TestPackFitsDataOfFullCluster restores the shards of a cache whose members were exactly full, under another layout.
func TestPackFitsDataOfFullCluster(t *testing.T) {
	m, random := newModel(t, 16, 2, limited(100, 100, 100)...).balance(), rand.New(rand.NewPCG(1, 2))
	for range 100 {
		for i, n := range random.Perm(16) {
			m.Shards[n].Load = 50 * mb / 5
			if i < 6 {
				m.Shards[n].Load = 50 * mb / 6
			}
		}
		moves, short := m.Pack()
		packed := m.after(moves)
		for n, u := range packed.Usage() {
			if short != nil || u.Bytes() > 100*mb {
				t.Fatalf("member %d gets %d bytes, and the shortage is %+v", n, u.Bytes(), short)
			}
		}
		if again, _ := packed.Pack(); again != nil {
			t.Fatalf("a packed cluster needs the moves %+v", again)
		}
	}
}

func TestPackRefusesWhatCannotFit(t *testing.T) {
	m := newModel(t, 16, 2, limited(1000, 1000, 1000)...).gather().store(1400 * mb)
	if _, short := m.Pack(); short == nil || short.Needed != 1400*mb {
		t.Errorf("the shortage of a dense cluster is %+v", short)
	}
	m.Dense = false
	if _, short := m.Pack(); short != nil {
		t.Errorf("the shortage of a sparse cluster is %+v", short)
	}
	if _, short := m.store(1800 * mb).Pack(); short == nil {
		t.Error("1,800 MiB fit twice in 3,000 MiB")
	}
}
