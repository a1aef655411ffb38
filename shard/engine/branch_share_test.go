package engine_test

import (
	"testing"

	"github.com/troupedb/troupe/shard/engine"
)

// read returns a read-only task, which takes shared locks.
func (p *testShard) read(saga engine.SagaID, lines ...string) *engine.Task {
	o := p.run(saga, 1, lines...)
	o.ReadOnly = true
	return o
}

func TestReadersShareAKey(t *testing.T) {
	p := newTestShard(t)
	p.Do("SET a 1")
	p.do(p.read(5, "GET a"), "5 ran $1 1")
	p.do(p.read(6, "GET a", "GET b"), "6 ran $1 1 $-1")
	write := p.post("SET a 2")
	p.do(p.run(4, 1, "SET a 3"), "5 wound", "6 wound", "4 waits")
	p.do(p.read(8, "GET a"), "8 waits") // an older writer is ahead of it
	if *write != "" {
		t.Error("a command wrote a key that sagas were reading")
	}
	p.commit(5)
	p.commit(6, "4 ran +OK")
	p.commit(4, "8 ran $1 2")
	if *write != "+OK" {
		t.Errorf("the command returned %q", *write)
	}
	p.commit(8)
	p.expectIdle()
}

// A key must not expire for one reader while another saga that has read it is still running, because that saga could go
// on to read, on another shard, changes that were made after the expiry.
func TestReadersShareAKeyThatExpires(t *testing.T) {
	p := newTestShard(t)
	p.Engine.KS.ActiveExpiryOff = true
	p.Do("SET a 1 PX 100")
	p.Do("SET b 2")
	p.do(p.read(5, "GET a"), "5 ran $1 1")
	p.do(p.read(6, "GET b", "GET a"), "6 ran $1 2 $1 1")
	p.Now += 100
	if !p.Engine.HasSharedKeys() {
		t.Error("HasSharedKeys() = false with two readers")
	}
	p.do(p.read(7, "GET b", "GET a"), "7 waits")
	p.do(p.read(8, "GET b"), "8 ran $1 2")
	p.commit(6)
	p.commit(5, "7 ran $1 2 $-1")
	p.commit(8)
	p.commit(7)
	if p.Engine.LockUpgradeWaits != 1 {
		t.Errorf("LockUpgradeWaits = %d, want 1", p.Engine.LockUpgradeWaits)
	}
	p.do(p.read(9, "GET a"), "9 ran $-1")
	p.commit(9)
	p.expectIdle()
}

// A key that has expired for one saga that shares it has expired for all of them, and stays expired if the saga that
// noticed it first aborts.
func TestExpiredSharedKeyStaysExpired(t *testing.T) {
	p := newTestShard(t)
	p.Do("SET a 1 PX 10")
	p.do(p.run(2, 1, "GET a"), "2 ran $1 1")
	p.Now += 10
	p.do(p.read(3, "GET a"), "3 waits")
	p.do(p.read(4, "GET a"), "4 waits")
	p.ExpectEvents("set a", "expire a")
	p.abort(2, "3 ran $-1", "4 ran $-1")
	p.ExpectEvents("expired a") // published immediately, because the expiry is not part of the saga
	p.abort(3)
	p.ExpectEvents()
	if n := p.Engine.KS.Len(0); n != 0 {
		t.Errorf("%d keys reappeared", n)
	}
	p.commit(4)
	p.expectIdle()
}

// A key that a saga has read in one round still exists for it in the next, even if the key has expired in between.
func TestReadsAreRepeatableForReaders(t *testing.T) {
	p := newTestShard(t)
	p.Do("SET a 1 PX 10")
	p.do(p.read(5, "GET a"), "5 ran $1 1")
	p.Now += 10
	again := p.run(5, 1, "GET a")
	again.ReadOnly = true
	p.do(again, "5 ran $1 1")
	p.do(p.read(6, "GET a"), "6 waits")
	p.commit(5, "6 ran $-1")
	p.commit(6)
	p.expectIdle()
}

// Reads are also repeatable for a saga that writes. For example, a saga that reads a large value in slices must not see
// the value expire halfway through.
func TestReadsAreRepeatableForWriters(t *testing.T) {
	p := newTestShard(t)
	p.Do("SET a 1 PX 10")
	p.do(p.run(5, 1, "GET a", "SET b 1"), "5 ran $1 1 +OK")
	p.Now += 10
	p.do(p.run(5, 1, "GET a", "SET b 2"), "5 ran $1 1 +OK")
	p.commit(5)
	p.do(p.run(6, 1, "GET a"), "6 ran $-1")
	p.commit(6)
	p.expectIdle()
}
