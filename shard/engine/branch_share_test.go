package engine_test

import (
	"testing"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

// readTask returns a read-only task, which takes shared locks.
func (s *testShard) readTask(saga engine.SagaID, lines ...string) *engine.Task {
	task := s.runTask(saga, 1, lines...)
	task.ReadOnly = true
	return task
}

func TestReadersShareAKey(t *testing.T) {
	s := newTestShard(t)
	s.Do("SET a 1")
	s.do(s.readTask(5, "GET a"), "5 ran $1 1")
	s.do(s.readTask(6, "GET a", "GET b"), "6 ran $1 1 $-1")
	write := s.post("SET a 2")
	s.do(s.runTask(4, 1, "SET a 3"), "5 wound", "6 wound", "4 waits")
	s.do(s.readTask(8, "GET a"), "8 waits") // an older writer is ahead of it
	if *write != "" {
		t.Error("a command wrote a key that sagas were reading")
	}
	s.commit(5)
	s.commit(6, "4 ran +OK")
	s.commit(4, "8 ran $1 2")
	if *write != "+OK" {
		t.Errorf("the command returned %q", *write)
	}
	s.commit(8)
	s.expectIdle()
}

// A key must not expire for one reader while another saga that has read the key is still running. Otherwise that saga
// could go on to read another shard and see changes that were made after the expiry.
func TestReadersShareAKeyThatExpires(t *testing.T) {
	s := newTestShard(t)
	s.Engine.KS.ActiveExpiryOff = true
	s.Do("SET a 1 PX 100")
	s.Do("SET b 2")
	s.do(s.readTask(5, "GET a"), "5 ran $1 1")
	s.do(s.readTask(6, "GET b", "GET a"), "6 ran $1 2 $1 1")
	s.Now += 100
	if !s.Engine.HasSharedKeys() {
		t.Error("HasSharedKeys() = false with two readers")
	}
	s.do(s.readTask(7, "GET b", "GET a"), "7 waits")
	s.do(s.readTask(8, "GET b"), "8 ran $1 2")
	s.commit(6)
	s.commit(5, "7 ran $1 2 $-1")
	s.commit(8)
	s.commit(7)
	if s.Engine.LockUpgradeWaits != 1 {
		t.Errorf("LockUpgradeWaits = %d, want 1", s.Engine.LockUpgradeWaits)
	}
	s.do(s.readTask(9, "GET a"), "9 ran $-1")
	s.commit(9)
	s.expectIdle()
}

// If a shared key has expired for one saga, it has expired for all sagas that share it. It stays expired even if the
// saga that first noticed the expiry aborts.
func TestExpiredSharedKeyStaysExpired(t *testing.T) {
	s := newTestShard(t)
	s.Do("SET a 1 PX 10")
	s.do(s.runTask(2, 1, "GET a"), "2 ran $1 1")
	s.Now += 10
	s.do(s.readTask(3, "GET a"), "3 waits")
	s.do(s.readTask(4, "GET a"), "4 waits")
	s.ExpectEvents("set a", "expire a")
	s.abort(2, "3 ran $-1", "4 ran $-1")
	s.ExpectEvents("expired a") // published immediately, because the expiry is not part of the saga
	s.abort(3)
	s.ExpectEvents()
	if n := s.Engine.KS.Len(0); n != 0 {
		t.Errorf("%d keys reappeared", n)
	}
	s.commit(4)
	s.expectIdle()
}

// A key that a saga has read in one round is still visible to the saga in the next round, even if the key has expired
// in between.
func TestReadsAreRepeatableForReaders(t *testing.T) {
	s := newTestShard(t)
	s.Do("SET a 1 PX 10")
	s.do(s.readTask(5, "GET a"), "5 ran $1 1")
	s.Now += 10
	secondRound := s.runTask(5, 1, "GET a")
	secondRound.ReadOnly = true
	s.do(secondRound, "5 ran $1 1")
	s.do(s.readTask(6, "GET a"), "6 waits")
	s.commit(5, "6 ran $-1")
	s.commit(6)
	s.expectIdle()
}

// Reads are also repeatable for a saga that writes. For example, a saga that reads a large value in slices must not see
// the value expire halfway through.
func TestReadsAreRepeatableForWriters(t *testing.T) {
	s := newTestShard(t)
	s.Do("SET a 1 PX 10")
	s.do(s.runTask(5, 1, "GET a", "SET b 1"), "5 ran $1 1 +OK")
	s.Now += 10
	s.do(s.runTask(5, 1, "GET a", "SET b 2"), "5 ran $1 1 +OK")
	s.commit(5)
	s.do(s.runTask(6, 1, "GET a"), "6 ran $-1")
	s.commit(6)
	s.expectIdle()
}

func TestIndexReadsConflictOnlyWithTheLockOnAllKeys(t *testing.T) {
	s := newTestShard(t)
	shardTask := func(saga engine.SagaID, flags command.Flag) *engine.Task {
		task, info := s.readTask(saga), *s.Table.Find("strlen")
		info.Spec = new(*info.Spec)
		info.Flags |= flags
		task.Steps = []engine.SagaStep{{Cmd: &info, Args: splitArgs("STRLEN")}}
		return task
	}
	s.do(s.runTask(2, 1, "SET a 1"), "2 ran +OK")
	s.do(shardTask(3, command.ReadsIndex), "3 ran :0")
	s.do(shardTask(4, command.ReadsIndex), "4 ran :0")
	s.do(s.runTask(2, 1, "SET b 1"), "2 ran +OK")
	s.commit(2)
	s.commit(3)
	if s.Engine.IndexBlocked() {
		t.Error("a reader blocks the index")
	}
	s.do(shardTask(5, 0), "5 waits")
	s.commit(4, "5 ran :0")
	if !s.Engine.IndexBlocked() {
		t.Error("the lock on all keys does not block the index")
	}
	s.do(shardTask(6, command.ReadsIndex), "6 waits")
	s.commit(5, "6 ran :0")
	s.commit(6)
	s.expectIdle()
}
