package changelog_test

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

// fixture is a shard whose log commits only when the test says so.
type fixture struct {
	*enginetest.Harness
	log    *changelog.Log
	reader *changelog.Reader
	copy   *keyspace.Keyspace // built from the log's records
	in     *keyspace.Import
	seq    uint64
}

func newFixture(t *testing.T) *fixture {
	r := &fixture{log: changelog.New()}
	r.reader = r.log.AddReader(func(_ *changelog.Reader, records []byte, _ uint64) {
		if err := changelog.Each(records, func(rec *changelog.Record) error {
			return rec.Parts(func(p *changelog.Part) error {
				if r.seq++; p.Shard != 3 || p.Epoch != 1 || p.Seq != r.seq || p.Time != r.Now {
					t.Errorf("unexpected record %d: %+v", r.seq, p)
				}
				return r.in.Apply(p.Operations)
			})
		}); err != nil {
			t.Fatal(err)
		}
		r.in.Finish()
	})
	r.Harness = enginetest.New(t, shard.Commands(), func(o *engine.Options) { o.Changes = r.log.Shard(3) })
	r.copy = r.Engine.KS.NewReplacement(1)
	t.Cleanup(r.copy.Close)
	r.copy.Advance(r.Now)
	r.in = keyspace.NewImport(r.copy, shard.Makers())
	return r
}

// replyPosition runs a command and returns the position on which its reply depends.
func (r *fixture) after(args ...string) uint64 {
	out := reply.Writer{Proto: reply.RESP2}
	q := engine.Request{Cmd: r.Table.Lookup([]byte(args[0])), Out: &out, Now: r.Now}
	if q.Cmd == nil {
		q.Cmd = r.Table.Internal(args[0])
	}
	for _, a := range args {
		q.Args = append(q.Args, []byte(a))
	}
	if len(args) > 1 {
		q.Key, q.Slot = 1, slot.Of(q.Args[1])
	}
	r.Engine.Handle(&q)
	return out.After
}

// TestReplyDependencies verifies that the reply to a write, and any reply that reveals the write, depends on its
// record, and that other replies do not.
func TestReplyDependencies(t *testing.T) {
	r := newFixture(t)
	expect := func(got, want uint64) {
		t.Helper()
		if got != want {
			t.Errorf("reply depends on position %d, want %d", got, want)
		}
	}
	set := r.after("SET", "a", "1")
	expect(set, r.log.Last())
	expect(r.after("GET", "a"), set)
	expect(r.after("GET", "x"), 0)
	expect(r.after("~census"), set)
	expect(r.after("SET", "a", "2", "NX"), set)
	other := r.after("RPUSH", "x", "1")
	expect(r.after("GET", "a"), set)
	expect(r.after("LLEN", "x"), other)
	r.log.Flush()
	r.reader.Commit(set)
	expect(r.after("GET", "a"), 0)
	expect(r.after("LLEN", "x"), other)
	flush := r.after("~flushall")
	expect(r.after("GET", "c"), flush)
}

// TestRecordsReproduceShard verifies that applying the log's records reproduces the shard's data.
func TestRecordsReproduceShard(t *testing.T) {
	r := newFixture(t)
	for _, line := range []string{
		"SET s 1", "INCR s", "APPEND s abc", "EXPIRE s 100", "HSET h f v", "HDEL h f", "RPUSH l a b c",
		"LINSERT l BEFORE b x", "SADD set 1 2 3", "SADD set x", "ZADD z 1 a 2 b", "ZINCRBY z 5 a", "DEL set", "GET s",
	} {
		r.Do(line)
	}
	var j keyspace.Journal
	r.Journal = &j
	r.Do("SET s other")
	r.Engine.KS.Rollback(&j)
	r.Journal = nil
	r.Do("DEL l")
	r.log.Flush()
	if how := r.Engine.KS.Differences(r.copy, 1000); how != "" {
		t.Error(how)
	}
}

// TestReloadLogsReencodedValues covers DEBUG RELOAD turning a large collection that has shrunk into a small one. That
// must be logged, or the next patch would not apply.
func TestReloadLogsReencodedValues(t *testing.T) {
	r := newFixture(t)
	r.log.EnablePatches(1)
	r.after("HSET", "h", "long", strings.Repeat("x", 100), "a", "1")
	r.after("HDEL", "h", "long")
	other := newFixture(t)
	other.after("HSET", "h", "a", "1")
	reloaded := r.Engine.KS.NewReplacement(1)
	if err := keyspace.NewImport(reloaded,
		shard.Makers()).Apply(keyspace.NewRecorder(other.Engine.KS).Drain()); err != nil {
		t.Fatal(err)
	}
	if !r.Engine.Reload(reloaded) {
		t.Fatal("the shard was not reloaded")
	}
	r.Engine.Flush()
	r.after("HSET", "h", "b", "2")
	r.log.Flush() // the reader fails the test if a record does not apply
}
