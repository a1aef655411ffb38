package shard_test

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// copiedData returns the data that has been sent to the target so far.
func (m *shardFixture) copiedData() *keyspace.Keyspace {
	m.t.Helper()
	ks := m.source.Engine.KS
	_, _, seed := ks.Params()
	copied := ks.NewReplacement(seed)
	copied.Advance(ks.Now())
	imp := keyspace.NewImport(copied, shard.Makers())
	var ops []byte
	for _, c := range m.chunks[1:] {
		if ops = append(ops, c[25:]...); c[0] != 1 {
			continue // the operations continue in the next chunk
		}
		if err := imp.Apply(ops); err != nil {
			m.t.Fatal(err)
		}
		ops = nil
	}
	imp.Finish()
	return copied
}

// commandWithoutExpiry returns a random command that sets no expiry.
func (m *shardFixture) commandWithoutExpiry() []string {
	m.generator = nil
	defer func() { m.generator = m.commandWithoutExpiry }()
	for {
		if line := m.randomCommand(); line[0] != "PEXPIRE" && !slices.Contains(line, "PX") {
			return line
		}
	}
}

// drain sends all available chunks, ending sagas as needed, until nothing remains.
func (m *shardFixture) drain() {
	m.t.Helper()
	for {
		for m.transferChunk(64 << 10) {
		}
		p := m.source.Engine.ExportProgress()
		if p.Remaining == 0 && p.PendingBytes == 0 {
			return
		}
		if len(m.liveSagas) == 0 {
			m.t.Fatalf("the export is stuck although no saga is running: %+v", p)
		}
		m.endSaga(m.rand.Intn(len(m.liveSagas)))
	}
}

// TestSnapshotExcludesUncommittedChanges verifies that the changes of running sagas are not copied, because a later
// rollback would never reach the copy.
func TestSnapshotExcludesUncommittedChanges(t *testing.T) {
	slowtest.BeforeMerge(t)
	running := 0
	for seed := range uint64(30) {
		m := newShardFixture(t, seed)
		m.generator = m.commandWithoutExpiry
		for range 60 {
			m.randomChange()
		}
		m.begin()
		for range 4 {
			for range 60 {
				m.randomChange()
				if m.rand.Intn(3) == 0 {
					m.transferChunk(200 << m.rand.Intn(9))
				}
			}
			m.drain()
		}
		for _, s := range m.liveSagas {
			running++
			m.end(s, engine.TaskAbort)
		}
		if d := m.source.Engine.KS.FirstDifference(m.copiedData(), math.MaxInt); d != "" {
			t.Fatalf("seed %d: %s", seed, d)
		}
	}
	if running < 15 {
		t.Errorf("too little coverage: only %d sagas were running", running)
	}
}

// TestLogContinuesFromSnapshot verifies that once a scan has nothing left to send, subsequent log records can be
// applied to the scan's copy.
func TestLogContinuesFromSnapshot(t *testing.T) {
	slowtest.BeforeMerge(t)
	running := 0
	for seed := range uint64(20) {
		log := changelog.New()
		m := newShardFixture(t, seed, func(o *engine.Options) { o.Changelog = log.Shard(0) })
		m.generator = m.commandWithoutExpiry
		m.begin()
		for range 200 {
			m.randomChange()
			m.transferChunk(1000)
		}
		m.drain()
		running += len(m.liveSagas)
		copied := m.copiedData()
		imp := keyspace.NewImport(copied, shard.Makers())
		log.AddReader(func(_ *changelog.Reader, records []byte, _ uint64) {
			err := changelog.Each(records, func(r *changelog.Record) error {
				return r.Parts(func(p *changelog.Part) error { return imp.Apply(p.Operations) })
			})
			if err != nil {
				t.Fatal(err)
			}
		})
		for range 200 {
			m.randomChange()
		}
		for len(m.liveSagas) > 0 {
			m.endSaga(0)
		}
		log.Flush()
		imp.Finish()
		if d := m.source.Engine.KS.FirstDifference(copied, math.MaxInt); d != "" {
			t.Fatalf("seed %d: %s", seed, d)
		}
	}
	if running < 10 {
		t.Errorf("too little coverage: only %d sagas were running", running)
	}
}

// TestScanFinishesUnderConstantLocks verifies that a scan finishes even if each of its keys is always locked by some
// saga.
func TestScanFinishesUnderConstantLocks(t *testing.T) {
	m := newShardFixture(t, 1)
	keys := []string{"a", "b", "big"}
	m.do(bigKeyCommand("HSET", 0, 20_000, func(i int) []string { return []string{fmt.Sprint("f", i), "value"} }))
	begin := func() {
		m.lastSagaID++
		task := &engine.Task{
			Saga: m.lastSagaID, Attempt: 1, First: true, Proto: 2, Now: m.source.Now, Done: func(*engine.Task) {},
		}
		for _, key := range keys {
			info, args, at := m.resolve([]string{"HINCRBY", key, "n", "1"})
			task.Steps = append(task.Steps, engine.SagaStep{Cmd: info, Key: at, Args: args})
		}
		m.liveSagas = append(m.liveSagas, &liveSaga{id: task.Saga})
		m.source.Engine.HandleTask(task)
	}
	begin()
	m.begin()
	for n := 0; m.remaining() > 0; n++ {
		if n > 100 {
			t.Fatalf("the scan does not finish: %+v", m.source.Engine.ExportProgress())
		}
		begin() // waits for the previous saga
		m.end(m.liveSagas[0], engine.TaskCommit)
		m.liveSagas = m.liveSagas[1:]
		m.transferChunk(64 << 10)
	}
	m.drain()
	for _, s := range m.liveSagas {
		m.end(s, engine.TaskAbort)
	}
	if d := m.source.Engine.KS.FirstDifference(m.copiedData(), math.MaxInt); d != "" {
		t.Error(d)
	}
}
