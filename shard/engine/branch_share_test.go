package engine_test

import (
	"testing"

	"github.com/troupedb/troupe/shard/engine"
)

// read is a task that shares its keys.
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
	p.do(p.read(8, "GET a"), "8 waits") // an older writer is before it
	if *write != "" {
		t.Error("a command has written what others read")
	}
	p.commit(5)
	p.commit(6, "4 ran +OK")
	p.commit(4, "8 ran $1 2")
	if *write != "+OK" {
		t.Errorf("the command has answered %q", *write)
	}
	p.commit(8)
	p.expectIdle()
}

// A key does not end for one reader while another, who has read it, has not ended: it
// may read elsewhere what has come after that end.
func TestReadersShareAKeyThatExpires(t *testing.T) {
	p := newTestShard(t)
	p.Engine.KS.ActiveExpiryOff = true
	p.Do("SET a 1 PX 100")
	p.Do("SET b 2")
	p.do(p.read(5, "GET a"), "5 ran $1 1")
	p.do(p.read(6, "GET b", "GET a"), "6 ran $1 2 $1 1")
	p.Now += 100
	if !p.Engine.HasSharedKeys() {
		t.Error("two share the key")
	}
	p.do(p.read(7, "GET b", "GET a"), "7 waits")
	p.do(p.read(8, "GET b"), "8 ran $1 2")
	p.commit(6)
	p.commit(5, "7 ran $1 2 $-1")
	p.commit(8)
	p.commit(7)
	if p.Engine.LockUpgradeWaits != 1 {
		t.Errorf("%d sagas have waited for others, 1 has", p.Engine.LockUpgradeWaits)
	}
	p.do(p.read(9, "GET a"), "9 ran $-1")
	p.commit(9)
	p.expectIdle()
}

// A key that has ended for a saga which shares it has ended for the others, and stays so
// if the saga that has seen it first is aborted.
func TestExpiredSharedKeyStaysExpired(t *testing.T) {
	p := newTestShard(t)
	p.Do("SET a 1 PX 10")
	p.do(p.run(2, 1, "GET a"), "2 ran $1 1")
	p.Now += 10
	p.do(p.read(3, "GET a"), "3 waits")
	p.do(p.read(4, "GET a"), "4 waits")
	p.ExpectEvents("set a", "expire a")
	p.abort(2, "3 ran $-1", "4 ran $-1")
	p.ExpectEvents("expired a") // at once: it is no change of the saga
	p.abort(3)
	p.ExpectEvents()
	if n := p.Engine.KS.Len(0); n != 0 {
		t.Errorf("%d keys are there once more", n)
	}
	p.commit(4)
	p.expectIdle()
}

// What a saga has read in one round is there in the next, though its time has come.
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

// So it is for a saga that writes: one that reads a large value in slices must not lose the second half.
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
