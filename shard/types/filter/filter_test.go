package filter_test

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/bench/redistest"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/bloom"
	"github.com/troupedb/troupe/shard/types/cuckoo"
	"github.com/troupedb/troupe/shard/types/filter"
)

var makers = &keyspace.Makers{bloom.Kind: bloom.Type.Maker, cuckoo.Kind: cuckoo.Type.Maker}

func newHarness(t testing.TB) *enginetest.Harness {
	return enginetest.New(t, slices.Concat(bloom.Commands, cuckoo.Commands))
}

func raw(h *enginetest.Harness, args ...string) string {
	converted := make([][]byte, len(args))
	for i, arg := range args {
		converted[i] = []byte(arg)
	}
	return string(h.Raw(converted))
}

// TestRandomCommandsMatchRedis compares each reply, and the payloads after each sequence, with those of RedisBloom.
// Some Bloom filters start with the flags of the module's early versions.
func TestRandomCommandsMatchRedis(t *testing.T) {
	const footerBytes, flagsOffset = 10, 12
	conn := redistest.Dial(t, target.StartRedis8WithModules(t, "--rdbcompression", "no").Addr)
	g, h := newGenerator(1), newHarness(t)
	h.Do("BF.RESERVE b 0.01 3")
	header := bloom.InitialHeader(value(h, "b"))
	for round := range 300 {
		h.Proto = uint8(2 + round%2)
		conn.Raw("HELLO", fmt.Sprint(h.Proto))
		h.Engine.KS.Flush(0)
		conn.Raw("FLUSHALL")
		sequence := g.sequence()
		if round%5 == 0 {
			header[flagsOffset] = []byte{0, 1, 4}[g.IntN(3)]
			sequence[0] = []string{"BF.LOADCHUNK", "b", "1", string(header)}
		}
		for _, args := range sequence {
			if got, want := raw(h, args...), string(conn.Raw(args...)); got != want {
				t.Fatalf("%q after %q:\n got %q\nwant %q", args, sequence[:2], got, want)
			}
		}
		for _, key := range []string{"b", "c"} {
			payload, _ := reply.Parse(conn.Raw("DUMP", key))
			if got, want := dump(h, key), payload.Bulk[:len(payload.Bulk)-footerBytes]; !bytes.Equal(got, want) {
				t.Fatalf("DUMP %s after %q:\n got %q\nwant %q", key, sequence[:2], got, want)
			}
		}
	}
}

// TestRollbackAndReplication checks that batches of random commands are undone exactly, and copied exactly, and that a
// command that fails changes nothing.
func TestRollbackAndReplication(t *testing.T) {
	g, h, replica := newGenerator(2), newHarness(t), newHarness(t)
	ks, recorder := h.Engine.KS, keyspace.NewRecorder(h.Engine.KS)
	replicate := func() { apply(t, replica, recorder.Drain()) }
	compare := func(what string, batch [][]string) {
		if d := ks.FirstDifference(replica.Engine.KS, math.MaxInt); d != "" {
			t.Fatalf("after the %s of %q: %s", what, batch, d)
		}
	}
	for range 80 {
		ks.Flush(0)
		replicate()
		for batch := range slices.Chunk(g.sequence(), 1+g.IntN(6)) {
			h.Journal = &keyspace.Journal{}
			for _, args := range batch {
				changes := h.Journal.Len()
				if raw(h, args...)[0] == '-' && h.Journal.Len() != changes {
					t.Fatalf("%q has failed, but has changed the filter", args)
				}
			}
			if g.IntN(4) == 0 {
				ks.Rollback(h.Journal)
				compare("rollback", batch)
			}
			ks.Commit(h.Journal)
			replicate()
			compare("replication", batch)
		}
	}
	h.ExpectEvents()
}

func TestLargeFiltersLogLittle(t *testing.T) {
	h := newHarness(t)
	recorder := keyspace.NewRecorder(h.Engine.KS)
	for _, line := range []string{
		"BF.RESERVE b 0.01 77000000", "BF.ADD b x", "CF.RESERVE c 8000000", "CF.ADD c x", "CF.DEL c x",
		"BF.INSERT grown CAPACITY 1 EXPANSION 32768 ITEMS x", "BF.ADD grown y", "CF.INSERT c ITEMS x x x x x",
	} {
		h.Do(line)
		if logged := len(recorder.Drain()); logged == 0 || logged >= 200 {
			t.Errorf("%s logs %d bytes", line, logged)
		}
	}
	if size := len(value(h, "b")); size < 100<<20 {
		t.Errorf("the filter has only %d bytes", size)
	}
}

func TestManyItemsNeedFewJournalEntries(t *testing.T) {
	h := newHarness(t)
	h.Do("BF.RESERVE b 0.01 10000")
	h.Journal = &keyspace.Journal{}
	raw(h, withItems("BF.MADD b", 10_000)...)
	if n := h.Journal.Len(); n > 500 {
		t.Errorf("the journal has %d entries", n)
	}
}

func TestLongKeyIsNotJournaledForEachItem(t *testing.T) {
	h, key := newHarness(t), strings.Repeat("k", 4<<20)
	h.Journal = &keyspace.Journal{}
	raw(h, withItems("CF.INSERT "+key+" CAPACITY 4 ITEMS", 200)...)
	if n := h.Journal.Len(); n > 30 {
		t.Errorf("the journal has %d entries", n)
	}
}

func withItems(line string, n int) []string {
	args := strings.Fields(line)
	for i := range n {
		args = append(args, strconv.Itoa(i))
	}
	return args
}

func TestDefaultBloomFilterIsSmall(t *testing.T) {
	h := newHarness(t)
	h.Do("BF.ADD visitors:12345 x")
	if n := h.Engine.KS.MemBytes(h.Record("visitors:12345")); n > 320 {
		t.Errorf("the filter takes %d bytes", n)
	}
}

func TestCommandsDoNotAllocate(t *testing.T) {
	h := newHarness(t)
	h.Do("BF.RESERVE b 0.01 1000")
	recorder := keyspace.NewRecorder(h.Engine.KS)
	for _, line := range []string{
		"BF.ADD b x", "BF.MADD b xx", "BF.EXISTS b x", "CF.ADD c x", "CF.EXISTS c x", "CF.COUNT c x", "CF.DEL c x",
	} {
		args := bytes.Fields([]byte(line))
		if n := testing.AllocsPerRun(200, func() {
			args[2][0]++
			h.Raw(args)
			recorder.Drain()
		}); n > 0 {
			t.Errorf("%s makes %v allocations", line, n)
		}
	}
}

// limitSize changes the limit on the size of filters until the test ends.
func limitSize(t testing.TB, bytes uint64) {
	filter.SizeLimit.Bytes = bytes
	t.Cleanup(func() { filter.SizeLimit.Bytes = keyspace.MaxByteValue })
}

func TestSizeIsLimited(t *testing.T) {
	h := newHarness(t)
	limitSize(t, 1<<20)
	h.Do("BF.INSERT b CAPACITY 1 ERROR 1e-200 EXPANSION 32768 ITEMS x")
	h.Do("CF.RESERVE c 1024 EXPANSION 32768")
	h.Do("CF.INSERT c ITEMS x x x x")
	before := h.Snapshot()
	for _, line := range []string{
		"BF.RESERVE new 1e-300 1073741824", "CF.RESERVE new 2000000", "BF.ADD b y", "CF.ADD c x", "BF.MADD b x y",
		"BF.INSERT new CAPACITY 1 ERROR 1e-200 EXPANSION 32768 ITEMS x y", "CF.INSERT c ITEMS y z x",
	} {
		h.Expect(line, "-ERR the filter would exceed the maximum allowed size of 64 GiB"+reply.Undone)
	}
	limitSize(t, keyspace.MaxByteValue)
	h.Config.MaxMemory = 1 << 20
	for _, line := range []string{"BF.RESERVE new 0.01 100000000", "CF.RESERVE new 100000000", "CF.ADD c x"} {
		h.Expect(line, "-"+string(reply.ErrOOM))
	}
	if h.Snapshot() != before {
		t.Error("a filter has changed")
	}
}

// TestWorkIsLimited uses filters in which each item takes far more probes than usual.
func TestWorkIsLimited(t *testing.T) {
	h := newHarness(t)
	h.Do("BF.INSERT b ERROR 1e-300 ITEMS x")
	h.Do("CF.RESERVE full 4 MAXITERATIONS 65535 EXPANSION 0")
	h.Do("CF.RESERVE c 4 MAXITERATIONS 1")
	h.Do("CF.RESERVE growing 4 MAXITERATIONS 1")
	h.Do("CF.INSERT c ITEMS" + strings.Repeat(" x", 4000))
	before := h.Snapshot()
	for _, line := range []string{
		"BF.MADD b y", "BF.MEXISTS b", "CF.INSERT full ITEMS", "CF.INSERT growing ITEMS", "CF.MEXISTS c",
	} {
		item := " x"
		if line == "CF.MEXISTS c" {
			item = " absent"
		}
		got := raw(h, strings.Fields(line+strings.Repeat(item, 60_000))...)
		if h.Snapshot() != before {
			t.Errorf("%s has changed its filter", line)
		}
		if !strings.Contains(string(reply.LimitError([]byte(got))), "much work") {
			t.Errorf("%s: the reply ends with %q", line, got[max(len(got)-50, 0):])
		}
	}
	copies := h.Do("CF.COUNT c x")
	h.Expect("CF.COMPACT c", "+OK")
	h.Expect("CF.COUNT c x", copies)
}

// TestSlowCommandsLeaveTheEventLoop checks that they give up before they reply or change anything.
func TestSlowCommandsLeaveTheEventLoop(t *testing.T) {
	h := newHarness(t)
	h.Do("BF.INSERT b CAPACITY 1 EXPANSION 32768 ITEMS x")
	h.Do("CF.INSERT c CAPACITY 30000 ITEMS x x x x x x x x")
	before, many := h.Snapshot(), strings.Repeat(" x", 200)
	for _, line := range []string{
		"BF.RESERVE new 0.01 100000", "BF.ADD b y", "BF.MADD new" + many, "BF.MEXISTS b" + many,
		"CF.RESERVE new 100000", "CF.ADD c x", "CF.INSERT new ITEMS" + many, "CF.MEXISTS c" + many,
		"CF.DEL c x", "CF.COMPACT c", "CF.SCANDUMP c 1",
	} {
		r := engine.Request{Args: bytes.Fields([]byte(line)), Key: 1, Out: &reply.Writer{}, MaxElements: 100}
		r.Cmd, _ = h.Table.Resolve(r.Args)
		r.Slot = h.Engine.KS.SlotOf(r.Args[1])
		h.Engine.Step(&r, &keyspace.Journal{})
		if !h.Engine.Abandoned() || len(r.Out.Buf) > 0 || h.Snapshot() != before {
			t.Fatalf("%.30s was not abandoned cleanly; the reply is %.30q", line, r.Out.Buf)
		}
	}
}

func TestLongKeyIsNotJournaledForEachEdit(t *testing.T) {
	key := strings.Repeat("k", 20_000)
	bloom, cuckoo := newHarness(t), newHarness(t)
	raw(bloom, "BF.RESERVE", key, "1e-300", "2000")
	raw(cuckoo, "CF.INSERT", key, "CAPACITY", "65536", "ITEMS", "a", "a", "a", "a", "a")
	cuckoo.Expect("CF.LOADCHUNK "+key+" 70000 "+strings.Repeat("x", 2000), "+OK")
	for h, args := range map[*enginetest.Harness][]string{
		bloom: withItems("BF.MADD "+key, 3), cuckoo: {"CF.COMPACT", key},
	} {
		h.Journal = &keyspace.Journal{}
		raw(h, args...)
		if n := h.Journal.Len(); n == 0 || n > 30 {
			t.Errorf("%s makes %d journal entries", args[0], n)
		}
	}
}
