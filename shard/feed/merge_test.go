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

// commandNames returns the names of the commands in a replication stream, omitting SELECT.
func commandNames(stream []byte) (all []string) {
	for len(stream) > 0 {
		name, count, rest := splitCommand(stream)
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
	predecessors map[string][]string // for each saga, the sagas that must precede it in the stream
	parts        map[string]int      // number of parts of each committed saga
	now          int64
	skew         int64    // clock offset between consecutive nodes
	acknowledged []string // sagas whose clients may have received their replies
}

// sagaSteps returns the steps of a saga that runs on the given nodes.
func (sim *mergeSim) sagaSteps(number int, nodes []int, commits bool) (steps []func()) {
	id, name := Saga{ID: uint64(number)}, strconv.Itoa(number)
	for _, n := range nodes {
		steps = append(steps, func() {
			sim.predecessors[name] = append(sim.predecessors[name], sim.committed[n]...)
			sim.shards[n].BeginSagaTask()
			sim.shards[n].Add(Plain, 0, name)
			sim.shards[n].EndSagaTask(id, false)
			if sim.skew == 0 && n == nodes[len(nodes)-1] {
				sim.predecessors[name], sim.acknowledged =
					append(sim.predecessors[name], sim.acknowledged...), append(sim.acknowledged, name)
			}
		})
	}
	for _, n := range nodes {
		steps = append(steps, func() {
			sim.shards[n].EndSaga(id, commits)
			if commits {
				sim.committed[n], sim.parts[name] = append(sim.committed[n], name), len(nodes)
			}
		})
	}
	return steps
}

func newMergeSim(t *testing.T, nodes int) *mergeSim {
	sim := &mergeSim{committed: make([][]string, nodes), predecessors: map[string][]string{}, parts: map[string]int{}}
	for i := range nodes {
		f, ks := &Feed{Now: func() int64 {
			sim.now++
			return sim.now + int64(i)*sim.skew
		}}, keyspace.New(0, slot.Count, 1)
		t.Cleanup(ks.Close)
		sim.readers, sim.shards = append(sim.readers, f.NewReader()), append(sim.shards, f.Shard(i, ks))
	}
	return sim
}

// TestMerge verifies that each committed saga appears in the stream exactly once and in full, after every saga whose
// changes it may have seen. If the clocks agree, it must also follow every saga that was acknowledged earlier. Nothing
// may be left pending.
func TestMerge(t *testing.T) {
	slowtest.Skip(t)
	const nodes = 3
	for seed := range uint64(500) {
		r, sim, m := rand.New(rand.NewPCG(seed, 0)), newMergeSim(t, nodes), NewMerger(nodes, nodes)
		sim.skew = int64(seed%3) * 20
		var running [][]func()
		for i := range 20 {
			running = append(running, sim.sagaSteps(i+1, r.Perm(nodes)[:1+r.IntN(nodes)], r.IntN(4) > 0))
		}
		var stream []string
		for idleRounds := 0; idleRounds < 3; {
			feeds := make([][]byte, nodes)
			for _, n := range r.Perm(nodes) {
				for len(running) > 0 && r.IntN(4) > 0 {
					i := r.IntN(min(len(running), 5))
					running[i][0]()
					if running[i] = running[i][1:]; len(running[i]) == 0 {
						running = slices.Delete(running, i, i+1)
					}
				}
				feeds[n], _ = sim.readers[n].Drain()
			}
			output, err := m.Round(feeds)
			if err != nil {
				t.Fatal(err)
			}
			if stream = append(stream, commandNames(output)...); len(running) == 0 {
				idleRounds++
			}
		}
		for rest := stream; len(rest) > 0; {
			name, n := rest[0], 1
			if rest = rest[1:]; name == "MULTI" {
				n = slices.Index(rest, "EXEC")
				name, rest = rest[0], rest[n+1:]
			}
			if sim.parts[name] != n ||
				slices.ContainsFunc(sim.predecessors[name], func(s string) bool { return sim.parts[s] > 0 }) {
				t.Fatalf("seed %d: saga %s should have %d parts and follow %v, but the stream is %v",
					seed, name, sim.parts[name], sim.predecessors[name], stream)
			}
			delete(sim.parts, name)
		}
		if len(sim.parts)+len(m.sagas) > 0 || m.CompletedRounds() != m.round {
			t.Fatalf("seed %d: %v are missing, %v are pending", seed, sim.parts, m.sagas)
		}
	}
}

func TestUnpropagatedChangeBreaksTheStream(t *testing.T) {
	sim := newMergeSim(t, 1)
	s := sim.shards[0]
	s.Add(AllShards, 0, "FLUSHALL")
	s.Flush()
	entries, _ := sim.readers[0].Drain()
	m := NewMerger(1, 2)
	_, _ = m.Round([][]byte{entries})
	if _, err := m.Round(nil); err != errPartialFlush {
		t.Errorf("FLUSHALL on one shard of two: %v", err)
	}
	var k keyspace.Key
	s.ks.Key(&k, 0, []byte("k"))
	s.ks.PutString(&k, 0, keyspace.Raw, 1, 0)
	s.Flush()
	if _, err := sim.readers[0].Drain(); err != ErrUnpropagated {
		t.Errorf("a change without a command: %v", err)
	}
}

func TestSequencesOrderCommandsAcrossNodes(t *testing.T) {
	sim, id := newMergeSim(t, 2), Saga{ID: 1}
	var want []string
	for i, step := range []struct {
		node      int
		sequenced bool
	}{{1, false}, {0, true}, {1, true}, {1, false}, {0, true}, {0, false}} {
		s := sim.shards[step.node]
		s.BeginSagaTask()
		if step.sequenced {
			s.SetSequence(uint64(i))
		}
		want = append(want, strconv.Itoa(i))
		s.Add(Plain, 0, want[i])
		s.EndSagaTask(id, false)
	}
	feeds := make([][]byte, len(sim.shards))
	for node, s := range sim.shards {
		s.EndSaga(id, true)
		feeds[node], _ = sim.readers[node].Drain()
	}
	m := NewMerger(2, 2)
	if _, err := m.Round(feeds); err != nil {
		t.Fatal(err)
	}
	stream, err := m.Round(nil)
	if got := commandNames(stream); !slices.Equal(got, slices.Concat([]string{"MULTI"}, want, []string{"EXEC"})) {
		t.Errorf("the stream has %v, error %v", got, err)
	}
}
