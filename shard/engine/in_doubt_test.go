package engine_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/txn"
)

// TestInDoubt verifies that nothing waits for the keys of a saga in doubt, and that other keys are unaffected.
func TestInDoubt(t *testing.T) {
	for _, commits := range []bool{true, false} {
		s := newTestShard(t)
		prepare := s.runTask(7, 1, "SET a 1")
		prepare.Txn = enginetest.RemoteTxn(7)
		s.do(prepare, "7 ran +OK")
		s.do(s.runTask(8, 1, "SET b 1"), "8 ran +OK")
		s.do(s.runTask(9, 1, "GET a"), "9 waits")
		s.do(s.runTask(10, 1, "GET b"), "10 waits")
		blocked := s.send(0, "GET a")
		for range 50 { // The home stays silent for five seconds.
			s.Now += txn.TickMillis
			s.Engine.Tick(s.Now)
		}
		s.got = slices.DeleteFunc(s.got, func(response string) bool { return strings.HasSuffix(response, " waits") })
		s.expect("9 in-doubt")
		if *blocked != "refused" {
			t.Errorf("the waiting command returned %q", *blocked)
		}
		s.expectReply(0, "GET a", "refused")
		s.expectReply(0, "GET c", "$-1")
		s.do(s.runTask(11, 1, "GET a"), "11 in-doubt")
		s.commit(8, "10 ran $1 1")
		s.commit(10)
		want := "$-1"
		if commits {
			want = "$1 1"
		}
		s.Resolve(7, commits)
		s.expect()
		s.abort(9)
		s.abort(11)
		s.expectReply(0, "GET a", want)
		s.expectIdle()
	}
}

// newShardInDoubt returns a shard on which saga 7 has changed a from 0 to 1 and has deleted b, and is in doubt.
func newShardInDoubt(t *testing.T) *testShard {
	t.Helper()
	s := newTestShard(t, func(o *engine.Options) { o.Changelog = changelog.New().Shard(0) })
	s.expectReply(0, "SET a 0", "+OK")
	s.expectReply(0, "SET b 0", "+OK")
	s.do(s.runTask(7, 1, "GETDEL b"), "7 ran $1 0")
	prepare := s.runTask(7, 1, "SET a 1")
	prepare.Txn = enginetest.RemoteTxn(7)
	s.do(prepare, "7 ran +OK")
	for range 50 {
		s.Now += txn.TickMillis
		s.Engine.Tick(s.Now)
	}
	return s
}

// expectOutcome resolves the saga of newShardInDoubt on h, and checks its keys.
func expectOutcome(h *enginetest.Harness, commits bool) {
	a, b := "$1 0", "$1 0"
	if commits {
		a, b = "$1 1", "$-1"
	}
	h.Resolve(7, commits)
	h.Expect("GET a", a)
	h.Expect("GET b", b)
}

// A saga in doubt must not hold up a snapshot, because the shard could then get no new replica or checkpoint.
func TestSnapshotWhileInDoubt(t *testing.T) {
	for _, commits := range []bool{true, false} {
		s, replica := newShardInDoubt(t), newTestShard(t)
		replica.Engine.Close()
		ks := replica.Engine.KS.NewReplacement(1)
		scan, in := engine.NewSnapshotScan(s.Engine), keyspace.NewImport(ks, &keyspace.Makers{})
		consistent := scan.Finish(func(ops []byte) {
			if err := in.Apply(ops); err != nil {
				t.Fatal(err)
			}
		})
		in.Finish()
		if !consistent || !scan.CanFinish() {
			t.Fatal("the snapshot waits for the saga")
		}
		scan.End()
		replica.Engine.Adopt(ks, topology.Base{Log: 1}, s.Now)
		if err := replica.Engine.RestorePrepared(); err != nil {
			t.Fatal(err)
		}
		replica.Engine.Open(2)
		expectOutcome(s.Harness, commits)
		expectOutcome(replica.Harness, commits)
	}
}

// A saga in doubt must not hold up a seal, because its node could then not stop. It moves with the shard instead.
func TestMoveWhileInDoubt(t *testing.T) {
	for _, commits := range []bool{true, false} {
		s := newShardInDoubt(t)
		s.Engine.BeginExport(9)
		target := s.finishMove(s.availableChunks())
		expectOutcome(target, commits)

		abort := &engine.Task{Kind: engine.TaskAbort, Saga: 7, Attempt: 1, Txn: enginetest.RemoteTxn(7), Now: s.Now}
		s.Engine.HandleTask(abort)
		if abort.Result != engine.InDoubt {
			t.Errorf("an abort on the sealed shard returned %d", abort.Result)
		}
		s.Engine.EndExport(true)
		s.Engine.Unseal()
		expectOutcome(s.Harness, commits)
	}
}

// A saga in doubt cannot be divided between two shards, so it holds up a split.
func TestSplitWhileInDoubt(t *testing.T) {
	s := newShardInDoubt(t)
	s.Engine.BeginSplit(9, 8000)
	finishes := func() bool {
		s.Engine.Seal()
		defer s.Engine.Unseal()
		for {
			if chunk, done := s.Engine.ExportChunk(9, 1000); done || chunk == nil {
				return done
			}
		}
	}
	if finishes() {
		t.Fatal("the split finished with a prepared transaction")
	}
	s.Resolve(7, true)
	if !finishes() {
		t.Error("the split did not finish after the transaction")
	}
}
