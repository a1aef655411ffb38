package shard_test

import (
	"math"
	"testing"

	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/locks"
	"github.com/troupedb/troupe/shard/shadow"
)

// recoveredShard is a shard that has been restarted with the data of a shard whose process died.
type recoveredShard struct {
	*enginetest.Harness
	shadow *shadow.Shadow
}

// newRecoveredShard returns a shard with a copy of the source's data.
func (m *shardFixture) newRecoveredShard() *recoveredShard {
	m.t.Helper()
	h := &recoveredShard{shadow: shadow.New(shard.Makers(), func(diff string) { m.t.Error(diff) })}
	h.Harness = enginetest.New(m.t, shard.Commands(), func(o *engine.Options) { o.Recorder = h.shadow })
	*h.Config = *m.source.Config
	h.Now = m.source.Now
	h.Engine.SetCoordinators(0, m)
	recorder := keyspace.NewRecorder(m.source.Engine.KS)
	defer recorder.Close()
	imp := keyspace.NewImport(h.Engine.KS, shard.Makers())
	if err := imp.Apply(recorder.Drain()); err != nil {
		m.t.Fatal(err)
	}
	imp.Finish()
	h.Engine.KS.Advance(h.Now)
	h.shadow.Compare()
	return h
}

// prepare runs a random saga on the source and returns the state needed to restore it.
func (m *shardFixture) prepare(id engine.SagaID, generator func() []string) (p engine.Prepared) {
	m.t.Helper()
	t := &engine.Task{Saga: id, Attempt: 1, First: true, Proto: 2, Now: m.source.Now, Done: func(*engine.Task) {}}
	m.source.DB = m.rand.Intn(3)
	for range 1 + m.rand.Intn(5) {
		info, args, key := m.resolve(generator())
		t.Steps = append(t.Steps, engine.SagaStep{Cmd: info, DB: m.source.DB, Key: key, Args: args})
	}
	changes := keyspace.NewRecorder(m.source.Engine.KS)
	defer changes.Close()
	changes.Drain()
	if m.source.Engine.HandleTask(t); t.Result != engine.Ran {
		m.t.Fatalf("saga %d did not run: result %d", id, t.Result)
	}
	p = engine.Prepared{Saga: id, Attempt: 1, Operations: append([]byte(nil), changes.Drain()...)}
	t.EachLock(func(key locks.Key) { p.Locks = append(p.Locks, key) })
	return p
}

// TestRestorePreparedSaga restores a prepared saga on a recovered shard, lets time pass, and then commits or aborts the
// saga. The shard must end up as if its process had never died. No shard moves here: the test uses the fixture only for
// its source engine and its random commands.
func TestRestorePreparedSaga(t *testing.T) {
	slowtest.Skip(t)
	for seed := range uint64(10) {
		m := newShardFixture(t, seed)
		if seed%3 == 0 {
			m.setEncodingLimits(100_000, 64<<10)
		}
		for range 100 {
			m.randomChange()
		}
		for len(m.liveSagas) > 0 {
			m.endSaga(0)
		}
		h := m.newRecoveredShard()
		for id := engine.SagaID(1000); id < 1015 && !t.Failed(); id++ {
			h.checkRestore(m, id)
		}
		if t.Failed() {
			t.Fatalf("seed %d", seed)
		}
	}
}

// anyCommand returns a random command on one key or, rarely, on all keys.
func (m *shardFixture) anyCommand() []string {
	switch m.rand.Intn(60) {
	case 0:
		return []string{m.pick("~flushdb", "~flushall")}
	case 1, 2:
		return []string{"~swapdb", "0", m.pick("0", "1", "2")}
	}
	return m.randomCommand()
}

// checkRestore prepares a saga on the source and restores it on h. It then ends the saga on both shards and compares
// their data.
func (h *recoveredShard) checkRestore(m *shardFixture, id engine.SagaID) {
	m.t.Helper()
	p := m.prepare(id, m.anyCommand)
	if err := p.Restore(h.Engine, shard.Makers()); err != nil {
		m.t.Fatal(err)
	}
	for _, key := range p.Locks {
		if !h.Engine.Locked(int(key.DB), []byte(key.Name)) {
			m.t.Errorf("%v is not locked", key)
		}
	}
	m.source.Now += int64(m.rand.Intn(2000))
	kind := engine.TaskKind(1 + m.rand.Intn(2))
	for _, e := range []*engine.Engine{m.source.Engine, h.Engine} {
		e.HandleTask(&engine.Task{Kind: kind, Saga: id, Attempt: 1, Now: m.source.Now})
		e.Tick(m.source.Now)
		if e.SagaCount() > 0 || e.AnyLocked() {
			m.t.Error("the saga has not ended")
		}
	}
	h.shadow.Compare()
	if d := m.source.Engine.KS.FirstDifference(h.Engine.KS, math.MaxInt); d != "" {
		m.t.Errorf("after task kind %d: %s", kind, d)
	}
}
