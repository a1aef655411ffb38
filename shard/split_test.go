package shard_test

import (
	"fmt"
	"log/slog"
	"math"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/troupedb/troupe/actors/system"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/storage/replay"
)

// spawn returns a handle for e. The test may also use e directly while the handle is idle.
func spawn(t *testing.T, e *engine.Engine) *shard.Handle {
	actors := system.New(slog.New(slog.DiscardHandler))
	t.Cleanup(actors.Shutdown)
	h, err := shard.Spawn(actors, 0, e)
	if err != nil {
		t.Fatal(err)
	}
	return h
}

// locked calls f with the shard's lock held, after all earlier messages.
func locked(h *shard.Handle, f func()) {
	for !h.TryLock() {
		runtime.Gosched()
	}
	defer h.Unlock()
	f()
}

// TestSplit splits a shard under random changes. Together, the two parts must equal the shard before it was narrowed,
// and replaying the parent's log must give the parent.
func TestSplit(t *testing.T) {
	for seed := range uint64(6) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { testSplit(t, seed) })
	}
}

func testSplit(t *testing.T, seed uint64) {
	log, replayed := changelog.New(), replay.New(shard.Makers(), false)
	defer replayed.Close()
	log.AddReader(func(r *changelog.Reader, records []byte, end uint64) {
		if err := replayed.Apply(slices.Clone(records), end); err != nil {
			t.Error(err)
		}
		r.Commit(end)
	})
	m := newShardFixture(t, seed, func(o *engine.Options) { o.Changelog = log.Shard(0) })
	m.source.Engine.Open(1)
	for range 100 {
		m.randomChange()
	}
	parent, at := spawn(t, m.source.Engine), 4000+m.rand.Intn(8000)
	m.move = 7
	parent.BeginSplit(1, m.move, at)
	m.target.Engine.BeginImport(m.move, shard.Makers())
	var want string
	locked(parent, func() {
		for range 300 {
			m.randomChange()
			m.transferChunk(200 << seed)
		}
		m.finish()
		want = m.reopenSource()
		m.source.Engine.Seal()
	})
	parent.Reassign(func(tr shard.Transition) {
		if !tr.WasSplit(2, at) || tr.WasSplit(3, at) || tr.WasSplit(2, slot.Count) {
			t.Error("WasSplit must require the previous epoch and fewer slots")
		}
		tr.Narrow(at)
		tr.Open(2)
	})
	locked(parent, func() {
		got := dump(m.source) + "\n" + dump(m.target)
		if !slices.Equal(sortedLines(got), sortedLines(want)) {
			t.Fatalf("only after the split:\n%s\nonly before it:\n%s", diff(got, want), diff(want, got))
		}
		for range 100 {
			m.do(m.randomCommand())
			m.source.Now += 30
			m.source.Engine.Tick(m.source.Now)
			m.source.Engine.FlushEffects()
		}
		m.shadow.Compare()
	})
	log.Flush()
	state, err := replayed.Finish()
	if err != nil {
		t.Fatal(err)
	}
	defer state.Close()
	if d := m.source.Engine.KS.FirstDifference(state.Shards[0].KS, math.MaxInt); d != "" {
		t.Errorf("the replayed log differs from the parent: %s", d)
	}
}

func sortedLines(s string) []string {
	return slices.Sorted(strings.FieldsFuncSeq(s, func(r rune) bool { return r == '\n' }))
}

func TestDroppedKeysDoNotCountTowardMaxmemory(t *testing.T) {
	var memory engine.Memory
	h := enginetest.New(t, shard.Commands(), func(o *engine.Options) { o.Memory = &memory })
	h.Config.MaxMemory = 1 << 30
	e := h.Engine
	e.SetConfig(h.Config)
	for i := range 5000 {
		h.Do(fmt.Sprintf("SET k%d %0200d", i, i))
	}
	limit := e.KS.Arena.Footprint() * 6 / 10
	e.Seal()
	e.Narrow(slot.Count / 2)
	e.Open(2)
	for hasMore := true; hasMore; {
		if hasMore = e.Tick(h.Now); memory.Used() > limit {
			t.Fatalf("%d bytes are counted, want at most %d", memory.Used(), limit)
		}
	}
	if got, want := memory.Used(), e.KS.Arena.Footprint(); got != want {
		t.Errorf("%d bytes are counted in the end, want %d", got, want)
	}
}
