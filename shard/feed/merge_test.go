package feed

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
)

// names returns the names of the commands in a stream, without SELECT.
func names(stream []byte) (all []string) {
	for len(stream) > 0 {
		name, count, rest := split(stream)
		for range count {
			_, rest = reply.Parse(rest)
		}
		if stream = rest; string(name) != "SELECT" {
			all = append(all, string(name))
		}
	}
	return all
}

// mergeSim simulates nodes with one shard each. Sagas run on them in any order, while their feeds are fetched at
// arbitrary times.
type mergeSim struct {
	shards       []*Shard
	readers      []*Reader
	committed    [][]string          // the sagas that have committed, by node
	after        map[string][]string // for each saga, the sagas that must precede it in the stream
	parts        map[string]int      // number of parts of each committed saga
	now          int64
	skew         int64    // clock offset between consecutive nodes
	acknowledged []string // sagas whose clients may have received their replies
}

// saga returns the steps of a saga on the given nodes.
func (w *mergeSim) saga(number int, nodes []int, commits bool) (steps []func()) {
	id, name := Saga{ID: uint64(number)}, strconv.Itoa(number)
	for _, n := range nodes {
		steps = append(steps, func() {
			w.after[name] = append(w.after[name], w.committed[n]...)
			w.shards[n].BeginSagaTask()
			w.shards[n].Add(Plain, 0, name)
			if w.shards[n].EndSagaTask(id, false); w.skew == 0 && n == nodes[len(nodes)-1] {
				w.after[name], w.acknowledged = append(w.after[name], w.acknowledged...), append(w.acknowledged, name)
			}
		})
	}
	for _, n := range nodes {
		steps = append(steps, func() {
			if w.shards[n].EndSaga(id, commits); commits {
				w.committed[n], w.parts[name] = append(w.committed[n], name), len(nodes)
			}
		})
	}
	return steps
}

func newMergeSim(t *testing.T, nodes int) *mergeSim {
	w := &mergeSim{committed: make([][]string, nodes), after: map[string][]string{}, parts: map[string]int{}}
	for i := range nodes {
		f, ks := &Feed{Now: func() int64 { w.now++; return w.now + int64(i)*w.skew }}, keyspace.New(0, slot.Count, 1)
		t.Cleanup(ks.Close)
		w.readers, w.shards = append(w.readers, f.NewReader()), append(w.shards, f.Shard(i, ks))
	}
	return w
}

// TestMerge verifies that each committed saga appears in the stream exactly once, complete, and after every saga whose
// changes it may have seen. If the clocks agree, it also follows every saga that was acknowledged before it. Nothing
// may be left pending.
func TestMerge(t *testing.T) {
	slowtest.Skip(t)
	const nodes = 3
	for seed := range uint64(500) {
		r, w, m := rand.New(rand.NewPCG(seed, 0)), newMergeSim(t, nodes), NewMerger(nodes, nodes)
		w.skew = int64(seed%3) * 20
		var running [][]func()
		for i := range 20 {
			running = append(running, w.saga(i+1, r.Perm(nodes)[:1+r.IntN(nodes)], r.IntN(4) > 0))
		}
		var stream []string
		for quiet := 0; quiet < 3; {
			feeds := make([][]byte, nodes)
			for _, n := range r.Perm(nodes) {
				for len(running) > 0 && r.IntN(4) > 0 {
					i := r.IntN(min(len(running), 5))
					running[i][0]()
					if running[i] = running[i][1:]; len(running[i]) == 0 {
						running = slices.Delete(running, i, i+1)
					}
				}
				feeds[n], _ = w.readers[n].Drain()
			}
			more, err := m.Round(feeds)
			if err != nil {
				t.Fatal(err)
			}
			if stream = append(stream, names(more)...); len(running) == 0 {
				quiet++
			}
		}
		for rest := stream; len(rest) > 0; {
			name, n := rest[0], 1
			if rest = rest[1:]; name == "MULTI" {
				n = slices.Index(rest, "EXEC")
				name, rest = rest[0], rest[n+1:]
			}
			if w.parts[name] != n || slices.ContainsFunc(w.after[name], func(s string) bool { return w.parts[s] > 0 }) {
				t.Fatalf("seed %d: saga %s should have %d parts and follow %v, but the stream is %v",
					seed, name, w.parts[name], w.after[name], stream)
			}
			delete(w.parts, name)
		}
		if len(w.parts)+len(m.sagas) > 0 || m.CompletedRounds() != m.round {
			t.Fatalf("seed %d: %v are missing, %v are pending", seed, w.parts, m.sagas)
		}
	}
}

func TestUnpropagatedChangeBreaksTheStream(t *testing.T) {
	w := newMergeSim(t, 1)
	s := w.shards[0]
	s.Add(AllShards, 0, "FLUSHALL")
	s.Flush()
	entries, _ := w.readers[0].Drain()
	m := NewMerger(1, 2)
	_, _ = m.Round([][]byte{entries})
	if _, err := m.Round(nil); err != errSomeShards {
		t.Errorf("FLUSHALL on one shard of two: %v", err)
	}
	var k keyspace.Key
	s.ks.Key(&k, 0, []byte("k"))
	s.ks.PutString(&k, 0, keyspace.Raw, 1, 0)
	s.Flush()
	if _, err := w.readers[0].Drain(); err != ErrUnpropagated {
		t.Errorf("a change without a command: %v", err)
	}
}
