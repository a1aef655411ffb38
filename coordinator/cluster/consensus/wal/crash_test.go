package wal

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

var seeds = flag.Int("seeds", 400, "number of seeds to run")

// model tracks what the log should hold. It keeps the state after each update since the last sync, because the log may
// hold any of those states after a crash.
type model struct {
	rnd    *rand.Rand
	states []State // states[0] is durable
}

func (m *model) latest() State { return m.states[len(m.states)-1] }

// update returns a random update, and the resulting state.
func (m *model) update() (Update, State) {
	s, rnd := m.latest(), m.rnd
	first, last := s.Snapshot.Index+1, s.Snapshot.Index
	if n := len(s.Entries); n > 0 {
		first, last = s.Entries[0].Index, s.Entries[n-1].Index
	}
	term := s.Term + uint64(rnd.IntN(2))
	u := Update{
		HardState: HardState{term, uint64(rnd.IntN(3) + 1), s.Commit + uint64(rnd.IntN(2))}, Sync: rnd.IntN(3) > 0,
	}
	switch k := rnd.IntN(10); {
	case k == 0: // a snapshot received from the leader
		index := last + uint64(rnd.IntN(5)) + 1
		u.Snapshot, u.Reset = &Snapshot{index, term, []byte{1}, fmt.Appendf(nil, "leader snapshot at %d", index)}, true
		s.Snapshot, s.Entries, first, last = *u.Snapshot, nil, index+1, index
	case k <= 2 && len(s.Entries) > 2: // a local snapshot
		i := rnd.IntN(len(s.Entries))
		e := s.Entries[i]
		if e.Index <= s.Snapshot.Index {
			break
		}
		u.Snapshot = &Snapshot{e.Index, e.Term, []byte{2}, fmt.Appendf(nil, "local snapshot at %d", e.Index)}
		u.First = max(first, e.Index-uint64(rnd.IntN(i+1)))
		s.Snapshot = *u.Snapshot
		s.Entries = s.Entries[u.First-first:]
		first = u.First
	}
	if rnd.IntN(5) > 0 {
		from := last + 1
		if len(s.Entries) > 0 && rnd.IntN(4) == 0 {
			from = max(s.Snapshot.Index+1, first+uint64(rnd.IntN(len(s.Entries))))
		}
		u.Entries = entries(term, from, from+uint64(rnd.IntN(4)))
		s.Entries = append(slices.Clone(s.Entries[:from-first]), u.Entries...)
	}
	s.HardState = u.HardState
	return u, s
}

// step performs one random operation on the log, which may fail at any point.
func (m *model) step(l *Log) error {
	sync := true
	var err error
	if m.rnd.IntN(25) == 0 {
		m.states = append(m.states, State{})
		err = l.Clear()
	} else {
		u, next := m.update()
		sync = u.Sync
		m.states = append(m.states, next)
		err = l.Save(u)
	}
	if err == nil && sync {
		m.states = m.states[len(m.states)-1:]
	}
	return err
}

// match returns the index in m.states of the state that the log holds, and fails the test if there is none.
func (m *model) match(t *testing.T, l *Log) int {
	t.Helper()
	got := load(t, l)
	for i := len(m.states) - 1; i >= 0; i-- {
		if statesEqual(&got, &m.states[i]) {
			return i
		}
	}
	t.Fatalf("state after a crash: %.2000v\nmatches none of %d possible states; the durable one is %.2000v",
		got, len(m.states), m.states[0])
	return 0
}

// TestCrashes applies random updates, fails at a random file operation and discards unsynced data. The log must then
// hold exactly one of the states since the last sync.
func TestCrashes(t *testing.T) {
	slowtest.Skip(t)
	stopped := errors.New("stopped")
	unsyncedRecovered, truncated, failedRenames := 0, int64(0), 0
	for seed := range uint64(*seeds) {
		m := &model{rand.New(rand.NewPCG(seed, 1)), []State{{}}}
		fs := vfs.NewMemory()
		for range 6 {
			steps := m.rnd.IntN(150)
			fs.Fail = func(op, _ string) error {
				if steps--; steps < 0 {
					if op == "rename" {
						failedRenames++
					}
					return stopped
				}
				return nil
			}
			l, err := Open(fs)
			if err == nil {
				i := m.match(t, l)
				m.states = m.states[i : i+1]
				unsyncedRecovered += min(i, 1)
				truncated += l.Truncated()
			}
			for err == nil {
				err = m.step(l)
			}
			if !errors.Is(err, stopped) {
				t.Fatalf("seed %d: %v", seed, err)
			}
			if fs.Fail = nil; m.rnd.IntN(3) > 0 { // Otherwise only the process crashes, and unsynced data survives.
				fs = fs.AfterPowerLoss(m.rnd.Uint64())
			}
		}
		if t.Failed() {
			t.Fatalf("seed %d", seed)
		}
	}
	t.Logf("recovered unsynced updates %d times, truncated %d bytes, failed %d renames",
		unsyncedRecovered, truncated, failedRenames)
	if unsyncedRecovered == 0 || truncated == 0 || failedRenames == 0 {
		t.Error("the seeds did not cover all scenarios")
	}
}
