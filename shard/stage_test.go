package shard_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/txn"
)

// stagingShard is a shard whose log is applied to a replica.
type stagingShard struct {
	*enginetest.Harness
	t             *testing.T
	log           *changelog.Log
	replica       *keyspace.Keyspace
	largestRecord int
}

const stagedChunk, stagedChunks = 40 << 10, 8

func newStagingHarness(t *testing.T, log *changelog.Log) *enginetest.Harness {
	h := enginetest.New(t, shard.Commands(), func(o *engine.Options) {
		o.Changelog, o.Makers = log.Shard(0), shard.Makers()
	})
	h.Engine.SetCoordinators(0, enginetest.Coordinators{})
	return h
}

// newStagingShard returns a shard on which saga 7 has replaced the string "old" at k with stagedChunks chunks.
func newStagingShard(t *testing.T) *stagingShard {
	s := &stagingShard{t: t, log: changelog.New()}
	s.Harness = newStagingHarness(t, s.log)
	_, _, seed := s.Engine.KS.Params()
	s.replica = s.Engine.KS.NewReplacement(seed)
	t.Cleanup(s.replica.Close)
	in := keyspace.NewImport(s.replica, shard.Makers())
	s.log.AddReader(func(r *changelog.Reader, records []byte, end uint64) {
		err := changelog.Each(records, func(record *changelog.Record) error {
			return record.Parts(func(p *changelog.Part) error {
				s.largestRecord = max(s.largestRecord, len(p.Operations))
				return in.Apply(p.Operations)
			})
		})
		r.Commit(end)
		if err != nil {
			t.Error(err)
		}
	})
	s.Expect("SET k old", "+OK")
	for i := range stagedChunks {
		args := bytes.Fields(fmt.Appendf(nil, "~putchunk k %d 0 copy_to %d %d %s", stagedChunks*stagedChunk,
			i*stagedChunk, (i+1)*stagedChunk, strings.Repeat(fmt.Sprint(i), stagedChunk)))
		s.run(&engine.Task{
			First: i == 0,
			Work:  engine.Work{Steps: []engine.SagaStep{{Cmd: s.Table.Find("~putchunk"), Key: 1, Args: args}}},
		})
		tickFor(s.Harness, 1)
	}
	return s
}

func (s *stagingShard) run(task *engine.Task) {
	task.Saga, task.Attempt, task.Now = 7, 1, s.Now
	s.Engine.HandleTask(task)
	if task.Result != engine.Ran {
		s.t.Fatalf("task of kind %d: result = %d, want Ran", task.Kind, task.Result)
	}
}

func tickFor(h *enginetest.Harness, ticks int) {
	for range ticks {
		h.Now += txn.TickMillis
		h.Engine.Tick(h.Now)
	}
}

// expectStagedOutcome checks the value of k, and that nothing stays staged.
func expectStagedOutcome(t *testing.T, ks *keyspace.Keyspace, commits bool) {
	t.Helper()
	want := "old"
	if commits {
		want = ""
		for i := range stagedChunks {
			want += strings.Repeat(fmt.Sprint(i), stagedChunk)
		}
	}
	var k keyspace.Key
	ks.Key(&k, 0, []byte("k"))
	if got := ks.Arena.Val(ks.Peek(&k)); string(got) != want || ks.Txns.StagedBytes() != 0 {
		t.Errorf("k has %d bytes, want %d, and %d bytes are staged", len(got), len(want), ks.Txns.StagedBytes())
	}
}

// TestStagedChanges verifies that a value that is stored in chunks is also logged in chunks, and that it takes effect
// on a replica only if its transaction commits.
func TestStagedChanges(t *testing.T) {
	for _, state := range []string{"unprepared", "prepared", "in doubt"} {
		for _, commits := range []bool{true, false} {
			s := newStagingShard(t)
			switch {
			case state != "unprepared":
				s.run(&engine.Task{Txn: enginetest.RemoteTxn(7)})
				if state == "in doubt" {
					tickFor(s.Harness, 50)
				}
				s.Resolve(7, commits)
			case commits:
				s.run(&engine.Task{Kind: engine.TaskCommit})
			default:
				s.run(&engine.Task{Kind: engine.TaskAbort})
			}
			s.log.Flush()
			if s.largestRecord >= 2*stagedChunk {
				t.Errorf("%s: a record has %d bytes", state, s.largestRecord)
			}
			expectStagedOutcome(t, s.Engine.KS, commits)
			expectStagedOutcome(t, s.replica, commits)
		}
	}
}

func TestSnapshotWaitsForStagedChanges(t *testing.T) {
	ks := keyspace.New(0, 1, 1)
	defer ks.Close()
	scan, waits := keyspace.NewSnapshotScan(ks, nil), 0
	if scan.WaitsForStaged() {
		t.Error("the scan waits although nothing is staged")
	}
	for ks.Txns.Stage(txn.Attempt{Saga: 7}, make([]byte, 2<<20)); scan.WaitsForStaged(); waits++ {
		if waits > 10_000 {
			t.Fatal("the scan waits forever")
		}
	}
	if waits == 0 {
		t.Error("the scan does not wait")
	}
}

// TestStagedChangesAfterFailover verifies that a new primary keeps the staged changes of a prepared transaction, and
// drops all others.
func TestStagedChangesAfterFailover(t *testing.T) {
	for _, prepared := range []bool{true, false} {
		s, promoted := newStagingShard(t), newStagingHarness(t, changelog.New())
		if prepared {
			s.run(&engine.Task{Txn: enginetest.RemoteTxn(7)})
		}
		s.log.Flush()
		ks := promoted.Engine.KS.NewReplacement(1)
		in := keyspace.NewImport(ks, shard.Makers())
		keyspace.NewSnapshotScan(s.replica, nil).Finish(func(ops []byte) {
			if err := in.Apply(ops); err != nil {
				t.Fatal(err)
			}
		})
		in.Finish()
		promoted.Engine.Close()
		promoted.Engine.Adopt(ks, topology.Base{Log: 1}, s.Now)
		if err := promoted.Engine.RestorePrepared(); err != nil {
			t.Fatal(err)
		}
		promoted.Engine.Open(2)
		promoted.Now = s.Now
		tickFor(promoted, 50)
		if prepared {
			promoted.Resolve(7, true)
			tickFor(promoted, 1)
		}
		expectStagedOutcome(t, ks, prepared)
	}
}
