package shard_test

import (
	"math"
	"testing"

	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/shadow"
	"github.com/troupedb/troupe/shard/storage/changelog"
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
	h.Harness = enginetest.New(m.t, shard.Commands(), func(o *engine.Options) {
		o.Shadow, o.Makers = h.shadow, shard.Makers()
	})
	*h.Config = *m.source.Config
	h.Now = m.source.Now
	h.Engine.SetCoordinators(0, enginetest.Coordinators{})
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

// prepare runs a random saga on the source and prepares it. It returns the saga's steps.
func (m *shardFixture) prepare(id engine.SagaID, generator func() []string) []engine.SagaStep {
	m.t.Helper()
	t := &engine.Task{Saga: id, Attempt: 1, First: true, Proto: 2, Now: m.source.Now, Txn: enginetest.RemoteTxn(id)}
	m.source.DB = m.rand.Intn(3)
	for range 1 + m.rand.Intn(5) {
		info, args, key := m.resolve(generator())
		t.Steps = append(t.Steps, engine.SagaStep{Cmd: info, DB: m.source.DB, Key: key, Args: args})
	}
	m.source.Engine.HandleTask(t)
	if t.Result != engine.Ran {
		m.t.Fatalf("saga %d did not run: result %d", id, t.Result)
	}
	return t.Steps
}

// TestRestorePreparedSaga restores a prepared saga on a recovered shard, lets time pass, and then commits or aborts the
// saga. The shard must end up as if its process had never died. No shard moves here: the test uses the fixture only for
// its source engine and its random commands.
func TestRestorePreparedSaga(t *testing.T) {
	slowtest.BeforeMerge(t)
	for seed := range uint64(10) {
		m := newShardFixture(t, seed, func(o *engine.Options) {
			o.Changelog, o.Closed = changelog.New().Shard(0), true
		})
		m.source.Engine.Open(1)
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
	steps := m.prepare(id, m.anyCommand)
	if err := h.Engine.KS.Txns.Apply(m.source.Engine.KS.Txns.AppendSnapshot(nil), nil); err != nil {
		m.t.Fatal(err)
	}
	if err := h.Engine.RestorePrepared(); err != nil {
		m.t.Fatal(err)
	}
	for _, s := range steps {
		key := []byte("any key")
		if s.Key > 0 {
			key = s.Args[s.Key]
		}
		if !h.Engine.Locked(s.DB, key) {
			m.t.Errorf("%q is not locked in database %d", key, s.DB)
		}
	}
	m.source.Now += int64(m.rand.Intn(2000))
	h.Now = m.source.Now
	commit := m.rand.Intn(2) == 0
	for _, c := range []*enginetest.Harness{m.source, h.Harness} {
		c.Resolve(id, commit)
		e := c.Engine
		e.Tick(m.source.Now)
		if e.SagaCount() > 0 || e.AnyLocked() {
			m.t.Error("the saga has not ended")
		}
	}
	h.shadow.Compare()
	if d := m.source.Engine.KS.FirstDifference(h.Engine.KS, math.MaxInt); d != "" {
		m.t.Errorf("commit = %v: %s", commit, d)
	}
}
