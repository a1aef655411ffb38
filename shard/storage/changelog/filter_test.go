package changelog

import (
	"slices"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
)

// TestFilter verifies which records a replica receives while it gains and loses a shard.
func TestFilter(t *testing.T) {
	log, f := New(), Filter{Member: 2}
	var batch []byte
	log.AddReader(func(_ *Reader, records []byte, _ uint64) { batch = append(batch, records...) })
	change := func(shards ...int) {
		var parts []Part
		for _, n := range shards {
			parts = append(parts, Part{Shard: n, Operations: []byte("operations")})
		}
		log.write(Changes, parts)
	}
	// expect lists the first shard of each record that passes, and -1 for the end of each run.
	expect := func(want ...int) {
		t.Helper()
		log.Flush()
		var got []int
		for start, end := range f.Runs(batch) {
			if err := Each(batch[start:end], func(r *Record) error {
				var p Part
				p.parse(r.parts)
				got = append(got, p.Shard)
				return nil
			}); err != nil {
				t.Fatal(err)
			}
			got = append(got, -1)
		}
		if batch = nil; !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
	var selected topology.ShardSet
	selected.Add(300)
	f.Select(&selected)
	change(300)
	change(1, 300)
	change(1)
	change(1, 2)
	change(300)
	change(2)
	expect(300, 1, -1, 300, -1)

	f.Select(&topology.ShardSet{})
	log.LogReplicaRemoved(300, 3) // for another replica
	change(300)
	log.LogReplicaRemoved(300, 2)
	change(300)
	expect(300, 300, -1)
	if left := f.Unselected(); left != nil {
		t.Errorf("shards %v are still carried", left)
	}

	log.LogReplicaRemoved(300, 2)
	f.Select(&selected) // The shard is selected again before the record is sent.
	change(300)
	expect(300, 300, -1)
}
