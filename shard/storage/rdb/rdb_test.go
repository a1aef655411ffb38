package rdb_test

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/storage/rdb"
	"github.com/troupedb/troupe/shard/types/set"
)

// memoryFile is a buffer that can be overwritten, like a file.
type memoryFile struct{ bytes.Buffer }

func (f *memoryFile) WriteAt(b []byte, offset int64) (int, error) {
	return copy(f.Bytes()[offset:], b), nil
}

// save encodes all keys of a keyspace as an RDB file, writing large values in chunks of the given size.
func save(t testing.TB, ks *keyspace.Keyspace, e *rdb.Encoder, chunk int) []byte {
	t.Helper()
	var file memoryFile
	w := rdb.NewWriter(&file)
	w.Aux("redis-ver", "7.0.15")
	for db := range keyspace.Databases {
		if ks.Len(db) == 0 {
			continue
		}
		w.Database(db, ks.Len(db), ks.Volatile(db))
		for pos := uint64(0); pos < keyspace.ScanEnd; {
			pos = ks.Scan(db, pos, 100, func(r data.Ref) {
				b, cursor := e.Begin(nil, ks, r)
				_, _ = w.Write(b)
				for more := cursor != nil; more; {
					b, more = e.More(b[:0], cursor, chunk)
					_, _ = w.Write(b)
				}
			})
		}
	}
	if err := w.Close(e.Version()); err != nil || int(w.Bytes()) != file.Len() {
		t.Fatal(w.Bytes(), err)
	}
	return file.Bytes()
}

const testShards = 4

func shardOf(slotNum uint16) int { return int(slotNum) * testShards / slot.Count }

// load reads an RDB file into testShards keyspaces, using the same seed as the engine tests.
func load(file []byte, now int64, cfg *engine.Config) ([]*keyspace.Keyspace, *rdb.Summary, error) {
	keyspaces, imports := make([]*keyspace.Keyspace, testShards), make([]*keyspace.Import, testShards)
	for i := range keyspaces {
		keyspaces[i] = keyspace.New(i*slot.Count/testShards, slot.Count/testShards, 1)
		keyspaces[i].Advance(now)
		imports[i] = keyspace.NewImport(keyspaces[i], shard.Makers())
	}
	s, err := rdb.Read(bytes.NewReader(file), rdb.Options{
		Config: cfg, Now: now, Shards: testShards, Shard: shardOf,
		Emit: func(i int, ops []byte) ([]byte, error) { return ops, imports[i].Apply(ops) },
	})
	for _, imp := range imports {
		imp.Finish()
	}
	return keyspaces, s, err
}

// checkSameKeys verifies that the loaded keyspaces together hold exactly the keys of ks.
func checkSameKeys(t *testing.T, ks *keyspace.Keyspace, keyspaces []*keyspace.Keyspace) {
	t.Helper()
	for db := range keyspace.Databases {
		keys := 0
		for _, other := range keyspaces {
			keys += other.Len(db)
		}
		if keys != ks.Len(db) {
			t.Errorf("database %d has %d keys, loaded %d", db, ks.Len(db), keys)
		}
		for pos := uint64(0); pos < keyspace.ScanEnd; {
			pos = ks.Scan(db, pos, 100, func(r data.Ref) {
				var k keyspace.Key
				ks.Key(&k, db, ks.Arena.Key(r))
				other := keyspaces[shardOf(k.Slot)]
				if d := ks.Difference(other, &k, 1<<30); d != "" && !isSameSmallSet(ks, other, &k) {
					t.Error(d)
				}
			})
		}
	}
}

// isSameSmallSet reports whether a key holds a small set with the same members and expiry in both keyspaces. The order
// of a listpack's members changes when they pass through a hash table of Redis 7.0.
func isSameSmallSet(a, b *keyspace.Keyspace, k *keyspace.Key) bool {
	var found [2][]string
	for i, ks := range []*keyspace.Keyspace{a, b} {
		r := ks.Peek(k)
		if r == 0 || ks.Kind(r) != keyspace.Set || !ks.IsPacked(r) {
			return false
		}
		s := set.At(ks, k, r)
		for member := range s.Each {
			found[i] = append(found[i], string(member))
		}
		slices.Sort(found[i])
		found[i] = append(found[i], fmt.Sprint(ks.Expiry(r)))
	}
	return slices.Equal(found[0], found[1])
}

type seedCommand struct {
	db   int
	args []string
}

// seedCommands returns commands that create keys of every type and encoding.
func seedCommands(now int64) (cmds []seedCommand) {
	at := func(seconds int64) string { return fmt.Sprint(now + 1000*seconds) }
	do := func(args ...string) { cmds = append(cmds, seedCommand{0, args}) }
	long := strings.Repeat("abcdefgh 0123456789 ", 20000)
	texts := []string{"", "a", "7", "-129", "40000", "-70000", "9223372036854775807", "007", "12345678901",
		"-2147483649", "0.5", "127", "4095",
		"-8388608", long[:20], long[:21], long[:63], long[:64], long[:4095], long[:4096], long[:16383], long[:16384],
		long, strings.Repeat(long, 6)}
	for i, val := range texts {
		do("SET", fmt.Sprintf("string:%d", i), val)
	}
	do("SET", strings.Repeat("name", 5000), "v", "PXAT", at(100))
	for i, n := range []int{1, 3, 100, 128, 129, 512, 513, 3000} {
		args := map[string][]string{}
		for j := range n {
			text, number := fmt.Sprintf("element %d", j), fmt.Sprint(j*j*j*997-5)
			// Push one element at a time, because a batch would convert the encoding earlier.
			do("RPUSH", fmt.Sprintf("list of %d", i), text)
			args["texts"] = append(args["texts"], text, number)
			args["HSET"] = append(args["HSET"], text, number, number, text)
			args["SADD"] = append(args["SADD"], number)
			args["ZADD"] = append(args["ZADD"], fmt.Sprint(j%7), text, fmt.Sprint(float64(j)/3), number)
		}
		for _, command := range []string{"HSET", "SADD", "ZADD"} {
			do(append([]string{command, fmt.Sprintf("%s of %d", command, i)}, args[command]...)...)
		}
		do(append([]string{"SADD", fmt.Sprintf("texts of %d", i)}, args["texts"]...)...)
	}
	for i, val := range texts {
		do("RPUSH", "texts", val)
		do("LPUSH", fmt.Sprintf("list of text %d", i), val)
		do("HSET", "fields", fmt.Sprint(i), val)
		do("HSET", fmt.Sprintf("hash of text %d", i), val, "v", "v", val)
		do("SADD", fmt.Sprintf("set of text %d", i), val)
		do("ZADD", fmt.Sprintf("zset of text %d", i), "-1.5", val)
	}
	for i := range 400 {
		id := fmt.Sprintf("%d-%d", 1+i*i*1000, i%3)
		do("XADD", "stream", id, "n", fmt.Sprint(i*i*i-7), "text", texts[i%20])
		do("XADD", "stream of others", id, fmt.Sprint(i), "", "b", "\x00")
	}
	do("XADD", "stream", "18446744073709551615-1", "big", long)
	do("XDEL", "stream", "1-0", "1001-1")
	do("XTRIM", "stream", "MAXLEN", "250")
	do("XGROUP", "CREATE", "stream", "g", "70000001-1", "ENTRIESREAD", "5")
	do("XGROUP", "CREATE", "stream", "", "0")
	do("XGROUP", "CREATE", "empty stream", "g", "$", "MKSTREAM")
	do("ZADD", "scores", "inf", "a", "-inf", "b", "1e300", "c", "-0.1", "d", "1e-5", "e", "17", "f", "0", "g")
	do("PEXPIREAT", "scores", at(1000))
	cmds = append(cmds, seedCommand{3, []string{"SET", "12", "v", "PXAT", at(50)}},
		seedCommand{15, []string{"SADD", "s", "a", "b"}})
	return cmds
}

// fill populates a shard with keys of every type and encoding.
func fill(h *enginetest.Harness) {
	for _, cmd := range seedCommands(h.Now) {
		h.DB = cmd.db
		h.DoArgs(cmd.args...)
	}
	h.DB = 0
}

// deliver creates pending entries for stream consumers.
func deliver(h *enginetest.Harness) {
	h.Do("~xreadgroup stream > 20 g alice")
	h.Do("~xreadgroup stream > 200 g bob")
	// RDB version 10 cannot say that a consumer has never been active, so carol has had an entry.
	h.Do("XCLAIM stream g carol 0 18446744073709551615-1 FORCE")
	h.Do("XCLAIM stream g bob 0 18446744073709551615-1 FORCE IDLE 7000 RETRYCOUNT 70000")
}

func TestFileRoundTrip(t *testing.T) {
	slowtest.Skip(t)
	for _, e := range []*rdb.Encoder{{}, {NoCompression: true}, {Access: true}, {Access: true, LFU: true}} {
		h := enginetest.New(t, shard.Commands())
		fill(h)
		deliver(h)
		file := save(t, h.Engine.KS, e, 10000)
		keyspaces, s, err := load(file, h.Now, h.Config)
		if err != nil {
			t.Fatal(err)
		}
		if s.Version != rdb.Version || s.Properties["redis-ver"] != "7.0.15" || s.Bytes != int64(len(file)) {
			t.Errorf("unexpected summary: %+v", s)
		}
		checkSameKeys(t, h.Engine.KS, keyspaces)
		if _, s, err := load(file, h.Now+50000, h.Config); err != nil || s.Expired != 1 {
			t.Errorf("%d keys expired, want 1 (error %v)", s.Expired, err)
		}
	}
}

func TestCorruptionIsDetected(t *testing.T) {
	h := enginetest.New(t, shard.Commands())
	h.Do("SET key value")
	file := save(t, h.Engine.KS, &rdb.Encoder{}, 1000)
	for i := range file {
		if _, _, err := load(file[:i], h.Now, h.Config); !errors.As(err, new(*rdb.Error)) {
			t.Errorf("file truncated to %d bytes was not rejected cleanly: %v", i, err)
		}
		damaged := bytes.Clone(file)
		damaged[i] ^= 4
		if _, _, err := load(damaged, h.Now, h.Config); err == nil {
			t.Errorf("corruption at byte %d was not detected", i)
		}
	}
}
