package search

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/index"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/storage/replay"
	"github.com/troupedb/troupe/shard/txn"
)

func TestSearchWaitsForOpenWriter(t *testing.T) {
	f := newFixture(t)
	b := f.newBranch()
	b.run("hset", "doc:1", "n", "1")
	q := f.newQuery("hash", false)
	q.onDetach = func() { b.end(engine.TaskCommit) }
	if err := q.Begin(); err != nil {
		t.Fatal(err)
	}
	f.expect(q, "doc:1 1")
}

func TestOtherKeysDoNotDelaySearch(t *testing.T) {
	f := newFixture(t)
	f.newBranch().run("hset", "other", "n", "1")
	q := f.newQuery("hash", false)
	q.onDetach = func() { t.Fatal("the search waits") }
	if err := q.Begin(); err != nil {
		t.Fatal(err)
	}
}

// A transaction commits at the version that its home reports, which another node's vote may have raised.
func TestTransactionCommitsAtItsVersion(t *testing.T) {
	version := txn.Version{Era: 1, Count: 7}
	for _, kind := range []txn.Kind{txn.Commit, txn.Status} {
		f := newFixture(t)
		before, at, b := f.begin("hash"), f.begin("hash"), f.newBranch()
		id := enginetest.RemoteTxn(b.saga)
		b.runInTxn(id, "hset", "doc:1", "n", "1")
		f.Engine.HandleTask(&engine.Task{Kind: engine.TaskMessage, Now: f.Now, Message: &txn.Message{
			Kind: kind, Txn: id, Version: version,
			Progress: txn.Progress{Next: id, Committed: []txn.ID{id}}, Versions: []txn.Version{version},
		}})
		f.Do("hset doc:1 n 2") // A write that follows the transaction must not get an earlier version.
		if got, err := before.finish(txn.Version{Era: 1, Count: 6}); err != nil || len(got) > 0 {
			t.Errorf("%v: an earlier snapshot has %q, error %v", kind, got, err)
		}
		if got, err := at.finish(version); err != nil || !slices.Equal(got, []string{"doc:1 2"}) {
			t.Errorf("%v: the transaction's snapshot has %q, error %v", kind, got, err)
		}
	}
}

func TestWriterInDoubtFailsSearch(t *testing.T) {
	f := newFixture(t)
	b := f.newBranch()
	b.runInTxn(enginetest.RemoteTxn(b.saga), "hset", "doc:1", "n", "1")
	q := f.newQuery("hash", false)
	q.onDetach = func() {
		for ; !f.Engine.HasInDoubt(); f.Now += txn.TickMillis {
			f.Engine.Tick(f.Now)
		}
	}
	if err := q.Begin(); !errors.Is(err, ErrInDoubt) {
		t.Fatalf("got %v", err)
	}
}

func TestSearchIsRefusedWhileShardsChange(t *testing.T) {
	for name, change := range map[string]func(*fixture){
		"sealed":    func(f *fixture) { f.Engine.Seal() },
		"closed":    func(f *fixture) { f.Engine.Close() },
		"later era": func(f *fixture) { f.node.Versions.Raise(txn.Version{Era: 2}) },
		"standby":   func(f *fixture) { f.Engine.SetConfig(&engine.Config{Standby: true}) },
	} {
		f := newFixture(t)
		running := f.begin("hash")
		change(f)
		if _, err := running.finish(running.Version()); err == nil {
			t.Errorf("%s: a running search has completed", name)
		}
		if err := f.newQuery("hash", false).Begin(); !errors.Is(err, ErrNotReady) {
			t.Errorf("%s: a new search got %v", name, err)
		}
	}
}

func TestLargeValueIsNotSaved(t *testing.T) {
	f := newFixture(t)
	f.DoArgs("hset", "doc:1", "n", "1", "pad", strings.Repeat("p", maxSavedValueBytes))
	q := f.begin("hash")
	f.Do("hset doc:1 x 2")
	if _, err := q.finish(q.Version()); !errors.Is(err, ErrOutdated) {
		t.Fatalf("got %v", err)
	}
	f.expect(f.begin("hash"), "doc:1 1 2")
}

func TestWritesAreNotCopiedWithoutSearches(t *testing.T) {
	f := newFixture(t)
	f.Do("hset doc:1 n 1")
	b := f.newBranch()
	b.run("hset", "doc:1", "n", "2")
	q := f.newQuery("hash", false)
	q.onDetach = func() {
		b.run("hset", "doc:1", "n", "3") // This gives it a version after the search's.
		b.end(engine.TaskCommit)
	}
	if err := q.Begin(); err != nil {
		t.Fatal(err)
	}
	if got, err := q.finish(q.Version()); !errors.Is(err, ErrOutdated) {
		t.Fatalf("the search found %q with error %v", got, err)
	}
}

// fill stores more documents than one step of a backfill indexes, and returns their rows.
func (f *fixture) fill() (rows []string) {
	for i := 100; i < 999; i++ {
		f.DoArgs("hset", fmt.Sprint("doc:", i), "n", "1")
		rows = append(rows, fmt.Sprint("doc:", i, " 1"))
	}
	return rows
}

// The backfill cannot index the committed value of a key that a branch has changed, and does not even meet one that it
// has deleted.
func TestBackfillMeetsUncommittedChange(t *testing.T) {
	for _, change := range []string{"hset doc:100 y 1", "~del doc:100", "hdel doc:100 n", "pexpire doc:100 1"} {
		for _, kind := range []engine.TaskKind{engine.TaskCommit, engine.TaskAbort} {
			f := newFixture(t)
			rows := f.fill()
			f.DoArgs(f.defineCommand()...)
			b := f.newBranch()
			b.run(strings.Fields(change)...)
			f.Now += 2
			for f.Engine.Tick(f.Now) {
			}
			q := f.newQuery("hash", false)
			q.onDetach = func() {
				b.run("~del", "doc:100")
				b.run("hset", "doc:100", "n", "1")
				b.end(kind)
			}
			if err := q.Begin(); !errors.Is(err, ErrOutdated) {
				t.Errorf("%s: got %v", change, err)
			}
			f.expect(f.begin("hash"), rows...)
		}
	}
}

func TestBackfillNeedsMemory(t *testing.T) {
	f := newFixture(t)
	rows := f.fill()
	f.memory.SetMachineMemory(1)
	f.DoArgs(f.defineCommand()...)
	if err := f.newQuery("hash", false).Begin(); !strings.Contains(fmt.Sprint(err), "needs more memory") {
		t.Fatalf("got %v", err)
	}
	f.memory.SetMachineMemory(0)
	f.expect(f.begin("hash"), rows...)
}

func TestIndexCountsAsData(t *testing.T) {
	f := newFixture(t)
	f.fill()
	indexed, bytes := f.Engine.KS.Arena.Footprint(), f.node.Indexes()[0].Bytes
	f.Engine.KS.ClearDefinitions()
	f.Engine.FlushEffects()
	if freed := indexed - f.Engine.KS.Arena.Footprint(); freed != bytes || bytes == 0 || f.Engine.KS.Observed() {
		t.Errorf("dropping an index of %d bytes has freed %d", bytes, freed)
	}
}

// expectAtOnce is like expect for an index that must need no backfill.
func (f *fixture) expectAtOnce(rows ...string) {
	f.t.Helper()
	if f.node.Indexes()[0].Backfills > 0 {
		f.t.Fatal("the index is being rebuilt")
	}
	f.expect(f.begin("hash"), rows...)
}

func TestAbortRebuildsNothing(t *testing.T) {
	for _, commands := range []string{
		"~flushdb", "~flushdb;~exposechanges", "~swapdb 0 1;hset doc:1 n 1;~exposechanges;~swapdb 0 2;~exposechanges",
		"hset doc:100 n 2;~exposechanges;hdel doc:101 n;~flushdb;~exposechanges;hset doc:102 n 3",
	} {
		f := newFixture(t)
		rows, b := f.fill(), f.newBranch()
		for command := range strings.SplitSeq(commands, ";") {
			b.run(strings.Fields(command)...)
		}
		b.end(engine.TaskAbort)
		f.expectAtOnce(rows...)
	}
}

func TestPromotionRebuildsNothing(t *testing.T) {
	primary, f := newFixture(t), newFixture(t)
	first, count, seed := primary.Engine.KS.Params()
	replica, recorder := replay.NewData(shard.Makers(), first, count, seed), keyspace.NewRecorder(primary.Engine.KS)
	primary.Engine.KS.Observe(recorder)
	recorder.DefinitionsChange(nil, primary.Engine.KS.Definitions())
	rows := primary.fill()
	f.node.Attach(replica.KS)
	if err := replica.Apply(recorder.Drain()); err != nil {
		t.Fatal(err)
	}
	f.expectAtOnce()
	f.Engine.Close()
	f.Engine.Adopt(replica.KS, topology.Base{}, f.Now)
	f.open()
	f.expectAtOnce(rows...)
}

func TestSplitRebuildsNothing(t *testing.T) {
	const at = slot.Count / 2
	parent, child := newFixture(t), newFixture(t)
	var rows [2][]string
	for _, row := range parent.fill() {
		half := slot.Of([]byte(strings.Fields(row)[0])) / at
		rows[half] = append(rows[half], row)
	}
	child.Engine.Close()
	child.Engine.BeginImport(1, shard.Makers())
	parent.Engine.BeginSplit(1, at)
	parent.Engine.Seal()
	for !child.Engine.ImportComplete() {
		if chunk, _ := parent.Engine.ExportChunk(1, 2048); len(chunk) > 0 {
			if err := child.Engine.ImportChunk(chunk); err != nil {
				t.Fatal(err)
			}
		}
	}
	if err := child.Engine.EndImport(child.Now); err != nil {
		t.Fatal(err)
	}
	parent.Engine.Narrow(at)
	for half, f := range []*fixture{parent, child} {
		f.open()
		f.expectAtOnce(rows[half]...)
	}
}

func TestWritesDoNotWaitForReaders(t *testing.T) {
	f := newFixture(t)
	var rows []string
	q := f.begin("hash")
	if err := q.Inspect(func(*index.Index) error { rows = f.fill(); return nil }); err != nil {
		t.Fatal(err)
	}
	f.expect(f.begin("hash"), rows...)
	f.expect(q)
}

func TestLargeDocumentsLeaveTheEventLoop(t *testing.T) {
	f, large := newFixture(t), strings.Repeat("word ", 200_000)
	f.DoArgs("hset", "doc:large", "t", large)
	f.DoArgs("rpush", "doc:list", large)
	for command, want := range map[string]bool{
		"hset|doc:large|n|1": true, "hset|doc:new|t|" + large: true,
		"hset|doc:small|n|1": false, "hset|other|t|" + large: false,
		"hget|doc:large|n": false, "rpush|doc:list|a": false, "~dropdocuments|hash|0|1": true,
	} {
		args := bytes.Split([]byte(command), []byte("|"))
		abandoned := f.Engine.Handle(&engine.Request{
			Cmd: f.Table.Find(string(args[0])), Args: args, Key: 1, Slot: slot.Of(args[1]), Now: f.Now,
			Out: &reply.Writer{Proto: reply.RESP2}, MaxElements: engine.InlineElements,
		})
		if abandoned != want {
			t.Errorf("%.30s: abandoned is %t", command, abandoned)
		}
	}
	b := f.newBranch()
	b.run("hset", "doc:large", "n", "1")
	if work := f.Engine.IndexingWork(b.saga); work <= engine.InlineElements {
		t.Errorf("the work of the commit is %d", work)
	}
}

func TestTransactionWaitsOnlyForItsOwnBackfill(t *testing.T) {
	f := newFixture(t)
	rows, b := f.fill(), f.newBranch()
	b.run(f.defineCommand()...)
	b.run("~exposechanges")
	q := f.newQuery("hash", true)
	if err := q.Begin(); err != nil {
		t.Fatal(err)
	}
	f.expect(q, rows...)
	b.end(engine.TaskCommit)
	if err := f.newQuery("json", true).Begin(); !strings.HasPrefix(fmt.Sprint(err), BackfillPrefix) {
		t.Fatalf("got %v", err)
	}
}

func TestEverySearchHasATimeout(t *testing.T) {
	for locked, limit := range map[bool]time.Duration{false: maxTimeout, true: maxLockedTimeout} {
		for requested, want := range map[time.Duration]time.Duration{0: limit, time.Hour: limit, 1: 1} {
			if got := (Target{Locked: locked}).Timeout(requested); got != want {
				t.Errorf("locked %t, requested %v: got %v, want %v", locked, requested, got, want)
			}
		}
	}
}
