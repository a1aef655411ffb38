package shard_test

import (
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// loggedShard is a shard whose log commits only when the test calls reader.Commit.
type loggedShard struct {
	*enginetest.Harness
	log    *changelog.Log
	reader *changelog.Reader
	copy   *keyspace.Keyspace // built from the log's records
	in     *keyspace.Import
	seq    uint64
}

func newLoggedShard(t *testing.T) *loggedShard {
	f := &loggedShard{log: changelog.New()}
	f.reader = f.log.AddReader(func(_ *changelog.Reader, records []byte, _ uint64) {
		if err := changelog.Each(records, func(rec *changelog.Record) error {
			return rec.Parts(func(p *changelog.Part) error {
				if f.seq++; p.Shard != 3 || p.Epoch != 1 || p.Seq != f.seq || p.Time != f.Now {
					t.Errorf("unexpected record %d: %+v", f.seq, p)
				}
				return f.in.Apply(p.Operations)
			})
		}); err != nil {
			t.Fatal(err)
		}
		f.in.Finish()
	})
	f.Harness = enginetest.New(t, shard.Commands(), func(o *engine.Options) { o.Changelog = f.log.Shard(3) })
	f.copy = f.Engine.KS.NewReplacement(1)
	t.Cleanup(f.copy.Close)
	f.copy.Advance(f.Now)
	f.in = keyspace.NewImport(f.copy, shard.Makers())
	return f
}

// replyPosition runs a command and returns the position on which its reply depends.
func (f *loggedShard) replyPosition(args ...string) uint64 {
	out := reply.Writer{Proto: reply.RESP2}
	req := engine.Request{Cmd: f.Table.Lookup([]byte(args[0])), Out: &out, Now: f.Now}
	if req.Cmd == nil {
		req.Cmd = f.Table.Internal(args[0])
	}
	for _, a := range args {
		req.Args = append(req.Args, []byte(a))
	}
	if len(args) > 1 {
		req.Key, req.Slot = 1, slot.Of(req.Args[1])
	}
	f.Engine.Handle(&req)
	return out.WaitForPosition
}

// TestReplyDependencies verifies that the reply to a write depends on the write's log record, as does any reply that
// reveals the write. Other replies must not depend on that record.
func TestReplyDependencies(t *testing.T) {
	f := newLoggedShard(t)
	expect := func(got, want uint64) {
		t.Helper()
		if got != want {
			t.Errorf("reply depends on position %d, want %d", got, want)
		}
	}
	set := f.replyPosition("SET", "a", "1")
	expect(set, f.log.Last())
	expect(f.replyPosition("GET", "a"), set)
	expect(f.replyPosition("GET", "x"), 0)
	expect(f.replyPosition("~keycount"), set)
	expect(f.replyPosition("SET", "a", "2", "NX"), set)
	other := f.replyPosition("RPUSH", "x", "1")
	expect(f.replyPosition("GET", "a"), set)
	expect(f.replyPosition("LLEN", "x"), other)
	f.log.Flush()
	f.reader.Commit(set)
	expect(f.replyPosition("GET", "a"), 0)
	expect(f.replyPosition("LLEN", "x"), other)
	flush := f.replyPosition("~flushall")
	expect(f.replyPosition("GET", "c"), flush)
}

// TestRecordsReproduceShard verifies that applying the log's records reproduces the shard's data.
func TestRecordsReproduceShard(t *testing.T) {
	f := newLoggedShard(t)
	for _, line := range []string{
		"SET s 1", "INCR s", "APPEND s abc", "EXPIRE s 100", "HSET h f v", "HDEL h f", "RPUSH l a b c",
		"LINSERT l BEFORE b x", "SADD set 1 2 3", "SADD set x", "ZADD z 1 a 2 b", "ZINCRBY z 5 a", "~del set", "GET s",
	} {
		f.Do(line)
	}
	var j keyspace.Journal
	f.Journal = &j
	f.Do("SET s other")
	f.Engine.KS.Rollback(&j)
	f.Journal = nil
	f.Do("~del l")
	f.log.Flush()
	if diff := f.Engine.KS.FirstDifference(f.copy, 1000); diff != "" {
		t.Error(diff)
	}
}

// TestReloadLogsReencodedValues covers a large collection that has shrunk, which DEBUG RELOAD re-encodes as a small
// collection. The re-encoding must be logged, or the next patch would not apply.
func TestReloadLogsReencodedValues(t *testing.T) {
	f := newLoggedShard(t)
	f.log.EnablePatches(1)
	f.replyPosition("HSET", "h", "long", strings.Repeat("x", 100), "a", "1")
	f.replyPosition("HDEL", "h", "long")
	other := newLoggedShard(t)
	other.replyPosition("HSET", "h", "a", "1")
	reloaded := f.Engine.KS.NewReplacement(1)
	if err := keyspace.NewImport(reloaded,
		shard.Makers()).Apply(keyspace.NewRecorder(other.Engine.KS).Drain()); err != nil {
		t.Fatal(err)
	}
	if !f.Engine.Reload(reloaded) {
		t.Fatal("the shard was not reloaded")
	}
	f.Engine.FlushEffects()
	f.replyPosition("HSET", "h", "b", "2")
	f.log.Flush() // the reader fails the test if a record does not apply
}
