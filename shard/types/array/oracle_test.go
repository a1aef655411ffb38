package array_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/bench/redistest"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/storage/rdb"
	"github.com/troupedb/troupe/shard/types/array"
	"pgregory.net/rapid"
)

const maxIndex = "18446744073709551614"

// pair is a Troupe engine and a connection to Redis.
type pair struct {
	*enginetest.Harness
	redis *redistest.Conn
}

// compare runs a command on both servers.
func (p pair) compare(t rapid.TB, args ...string) {
	t.Helper()
	want := strings.TrimSuffix(strings.ReplaceAll(string(p.redis.Raw(args...)), "\r\n", " "), " ")
	if got := p.DoArgs(args...); got != want {
		t.Fatalf("%.300q\n got %.300q\nwant %.300q", args, got, want)
	}
}

// exchange copies a key with DUMP from each server to the key "copy" on the other one, and compares the copies.
func (p pair) exchange(t rapid.TB, key string) {
	t.Helper()
	theirs, _ := reply.Parse(p.redis.Raw("DUMP", key))
	if theirs.Null() {
		return
	}
	ks := p.Engine.KS
	entry := &keyspace.Entry{Name: []byte("copy")}
	err := rdb.ReadPayload(theirs.Bulk, entry, p.Config, 0, false, func(ops []byte) []byte {
		imp := keyspace.NewImport(ks, &keyspace.Makers{array.Kind: array.Type.Maker})
		if err := imp.Apply(ops); err != nil {
			t.Fatal(err)
		}
		imp.Finish()
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	var e rdb.Encoder
	ours, cursor := e.Value(nil, ks, p.Record(key))
	for more := true; more; {
		ours, more = e.More(ours, cursor, 50)
	}
	if got := string(p.redis.Raw("RESTORE", "copy", "0", string(rdb.AppendFooter(ours)), "REPLACE")); got != "+OK\r\n" {
		t.Fatalf("RESTORE: %s", got)
	}
	p.compare(t, "ARSCAN", "copy", "0", maxIndex)
	p.compare(t, "ARNEXT", "copy")
}

// TestRepliesMatchRedis runs random commands, including invalid ones, and then exchanges the resulting value.
func TestRepliesMatchRedis(t *testing.T) {
	conn, outer := redistest.Dial(t, target.StartRedis8(t).Addr), t
	rapid.Check(t, func(t *rapid.T) {
		p := pair{enginetest.New(outer, array.Commands), conn}
		p.Proto = rapid.SampledFrom([]uint8{2, 3}).Draw(t, "protocol")
		conn.Raw("HELLO", strconv.Itoa(int(p.Proto)))
		conn.Raw("FLUSHALL")
		for range rapid.IntRange(20, 80).Draw(t, "commands") {
			args := array.DrawCommand(t)
			if rapid.IntRange(0, 20).Draw(t, "corrupt") == 20 {
				word := rapid.SampledFrom([]string{"", "1", "LIMIT", "MATCH", "(", "REV"}).Draw(t, "word")
				args = slices.Insert(args, rapid.IntRange(2, len(args)).Draw(t, "at"), word)
			}
			p.compare(t, args...)
		}
		p.compare(t, "ARSCAN", "a", "0", maxIndex)
		p.exchange(t, "a")
	})
}

// TestNumbersMatchRedis covers the elements that Redis stores as integers or doubles, and those that just fail to be.
func TestNumbersMatchRedis(t *testing.T) {
	p := pair{enginetest.New(t, array.Commands), redistest.Dial(t, target.StartRedis8(t).Addr)}
	random := rand.New(rand.NewPCG(1, 1))
	for i := range 3000 {
		f := random.NormFloat64() * math.Pow10(random.IntN(32)-9)
		text := []string{
			strconv.FormatFloat(f, 'f', -1, 64), strconv.FormatFloat(f, 'f', 1+random.IntN(8), 64),
			strconv.FormatFloat(f, 'g', -1, 64), fmt.Sprint(int64(random.Uint64()) >> random.IntN(64)),
		}[i%4]
		index, from := fmt.Sprint(i), fmt.Sprint(max(i-3, 0))
		p.compare(t, "ARSET", "k", index, text)
		p.compare(t, "AROP", "k", index, index, "SUM")
		p.compare(t, "AROP", "k", from, index, []string{"SUM", "MIN", "MAX", "XOR", "SUM"}[i%5])
	}
	p.exchange(t, "k")
}
