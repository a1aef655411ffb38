package engine_test

import (
	"testing"

	"github.com/troupedb/troupe/shard/engine"
)

// read returns a read-only task, which takes shared locks.
func (s *testShard) read(saga engine.SagaID, lines ...string) *engine.Task {
	task := s.run(saga, 1, lines...)
	task.ReadOnly = true
	return task
}

func TestReadersShareAKey(t *testing.T) {
	s := newTestShard(t)
	s.Do("SET a 1")
	s.do(s.read(5, "GET a"), "5 ran $1 1")
	s.do(s.read(6, "GET a", "GET b"), "6 ran $1 1 $-1")
	write := s.post("SET a 2")
	s.do(s.run(4, 1, "SET a 3"), "5 wound", "6 wound", "4 waits")
	s.do(s.read(8, "GET a"), "8 waits") // an older writer is ahead of it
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

// A key must not expire for one reader while another saga that has read it is still running, because that saga could go
// on to read, on another shard, changes that were made after the expiry.
func TestReadersShareAKeyThatExpires(t *testing.T) {
	s := newTestShard(t)
	s.Engine.KS.ActiveExpiryOff = true
	s.Do("SET a 1 PX 100")
	s.Do("SET b 2")
	s.do(s.read(5, "GET a"), "5 ran $1 1")
	s.do(s.read(6, "GET b", "GET a"), "6 ran $1 2 $1 1")
	s.Now += 100
	if !s.Engine.HasSharedKeys() {
		t.Error("HasSharedKeys() = false with two readers")
	}
	s.do(s.read(7, "GET b", "GET a"), "7 waits")
	s.do(s.read(8, "GET b"), "8 ran $1 2")
	s.commit(6)
	s.commit(5, "7 ran $1 2 $-1")
	s.commit(8)
	s.commit(7)
	if s.Engine.LockUpgradeWaits != 1 {
		t.Errorf("LockUpgradeWaits = %d, want 1", s.Engine.LockUpgradeWaits)
	}
	s.do(s.read(9, "GET a"), "9 ran $-1")
	s.commit(9)
	s.expectIdle()
}

// A key that has expired for one saga that shares it has expired for all of them, and stays expired if the saga that
// noticed it first aborts.
func TestExpiredSharedKeyStaysExpired(t *testing.T) {
	s := newTestShard(t)
	s.Do("SET a 1 PX 10")
	s.do(s.run(2, 1, "GET a"), "2 ran $1 1")
	s.Now += 10
	s.do(s.read(3, "GET a"), "3 waits")
	s.do(s.read(4, "GET a"), "4 waits")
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

// A key that a saga has read in one round still exists for it in the next, even if the key has expired in between.
func TestReadsAreRepeatableForReaders(t *testing.T) {
	s := newTestShard(t)
	s.Do("SET a 1 PX 10")
	s.do(s.read(5, "GET a"), "5 ran $1 1")
	s.Now += 10
	secondRound := s.run(5, 1, "GET a")
	secondRound.ReadOnly = true
	s.do(secondRound, "5 ran $1 1")
	s.do(s.read(6, "GET a"), "6 waits")
	s.commit(5, "6 ran $-1")
	s.commit(6)
	s.expectIdle()
}

// Reads are also repeatable for a saga that writes. For example, a saga that reads a large value in slices must not see
// the value expire halfway through.
func TestReadsAreRepeatableForWriters(t *testing.T) {
	s := newTestShard(t)
	s.Do("SET a 1 PX 10")
	s.do(s.run(5, 1, "GET a", "SET b 1"), "5 ran $1 1 +OK")
	s.Now += 10
	s.do(s.run(5, 1, "GET a", "SET b 2"), "5 ran $1 1 +OK")
	s.commit(5)
	s.do(s.run(6, 1, "GET a"), "6 ran $-1")
	s.commit(6)
	s.expectIdle()
}
