package replay

import (
	"runtime"
	"slices"
	"testing"

	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/txn"
	"github.com/troupedb/troupe/shard/types/str"
)

// The commit of a large transaction is a short record that causes a lot of work, so it must not be applied on an event
// loop.
func TestLargeCommitIsNotAppliedInline(t *testing.T) {
	const overhead = 100 // more than the encoding adds to a value
	for _, size := range []int{maxInlineCommitBytes - overhead, maxInlineCommitBytes + 1} {
		r, log := New(nil, false), changelog.New()
		var records []byte
		log.AddReader(func(_ *changelog.Reader, b []byte, _ uint64) { records = append(records, b...) })
		h := prepareSet(t, log, size)
		log.Flush()
		if err := r.Apply(records, log.Last()); err != nil {
			t.Fatal(err)
		}
		if err := r.Flush(); err != nil {
			t.Fatal(err)
		}
		for !r.workers.idle() {
			runtime.Gosched()
		}
		records = nil
		h.Resolve(1, true)
		log.Flush()
		if done, err := r.TryApplyInline(records, log.Last()); err != nil || done != (size < maxInlineCommitBytes) {
			t.Errorf("%d bytes: TryApplyInline = %v, %v", size, done, err)
		}
		r.Close()
	}
}

// prepareSet opens a shard and prepares saga 1 on it, which writes a value of the given size.
func prepareSet(t *testing.T, log *changelog.Log, size int) *enginetest.Harness {
	t.Helper()
	h := enginetest.New(t, str.Commands, func(o *engine.Options) { o.Changelog, o.Closed = log.Shard(0), true })
	h.Engine.SetCoordinators(0, enginetest.Coordinators{})
	h.Engine.Open(1)
	args := [][]byte{[]byte("set"), []byte("k"), make([]byte, size)}
	task := &engine.Task{
		Saga: 1, Attempt: 1, First: true, Txn: enginetest.RemoteTxn(1), Now: h.Now,
		Work: engine.Work{Steps: []engine.SagaStep{{Cmd: h.Table.Lookup(args[0]), Key: 1, Args: args}}},
	}
	h.Engine.HandleTask(task)
	if task.Result != engine.Ran {
		t.Fatalf("task result = %d, want Ran", task.Result)
	}
	return h
}

func TestSlowCommitIsForeseen(t *testing.T) {
	r, log := New(nil, false), changelog.New()
	defer r.Close()
	log.AddReader(func(_ *changelog.Reader, records []byte, end uint64) {
		if err := r.Apply(slices.Clone(records), end); err != nil {
			t.Error(err)
		}
	})
	shardLog, attempt := log.Shard(0), txn.Attempt{Saga: 1, Number: 1}
	h := enginetest.New(t, str.Commands, func(o *engine.Options) { o.Changelog, o.Closed = shardLog, true })
	h.Engine.Open(1)
	expect := func(op []byte, want bool) {
		t.Helper()
		shardLog.LogTableChanges(op)
		log.Flush()
		r.AwaitCommit()
		if got := r.MayCommitSlowly(); got != want {
			t.Errorf("MayCommitSlowly = %v, want %v", got, want)
		}
	}
	tables := h.Engine.KS.Txns
	expect(tables.Stage(attempt, make([]byte, slowCommitBytes)), false)
	expect(tables.Stage(attempt, make([]byte, minChunkBytes)), true)
	expect(tables.Unstage(attempt), false)
}
