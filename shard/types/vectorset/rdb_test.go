package vectorset_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/bench/redistest"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/storage/rdb"
	"github.com/troupedb/troupe/shard/storage/rdb/codec"
	"github.com/troupedb/troupe/shard/types/vectorset"
)

// dump returns the encoded value of the key "k".
func dump(h *enginetest.Harness) []byte { return dumpKey(h, "k") }

func dumpKey(h *enginetest.Harness, key string) []byte {
	var e rdb.Encoder
	value, cursor := e.Value(nil, h.Engine.KS, h.Record(key))
	for more := true; more; {
		value, more = e.More(value, cursor, 50)
	}
	return value
}

// decode returns the operations that store a payload under the key "copy".
func decode(h *enginetest.Harness, payload []byte) (all []byte, err error) {
	entry := &keyspace.Entry{Name: []byte("copy")}
	err = rdb.ReadPayload(payload, entry, h.Config, 1<<24, false, func(ops []byte) []byte {
		all = append(all, ops...)
		return nil
	})
	return all, err
}

// restore decodes and stores a payload. The operations of a valid payload must always apply.
func restore(t *testing.T, h *enginetest.Harness, payload []byte) error {
	all, err := decode(h, payload)
	if err == nil {
		imp := keyspace.NewImport(h.Engine.KS, vectorset.Makers)
		if err := imp.Apply(all); err != nil {
			t.Fatal(err)
		}
		imp.Finish()
	}
	return err
}

// TestPayloadsMatchRedis builds the same set on both servers, and gives each a copy of the other one's.
func TestPayloadsMatchRedis(t *testing.T) {
	const elements, dim = 300, 70
	conn := redistest.Dial(t, target.StartRedis8(t).Addr)
	redis := func(line string) string {
		return strings.TrimSpace(strings.ReplaceAll(string(conn.Raw(strings.Fields(line)...)), "\r\n", " "))
	}
	for _, add := range []string{"%s e%d", "%s e%d NOQUANT M 4", "%s e%d BIN SETATTR {}", "REDUCE 20 %s e%d"} {
		r, h := rand.New(rand.NewPCG(1, 1)), enginetest.New(t, vectorset.Commands)
		redis("FLUSHALL")
		write := func(key string) {
			for range elements {
				line := fmt.Sprintf("VADD "+key+" "+add, vectorset.RandomVector(r, dim), r.IntN(elements))
				if r.IntN(5) == 0 {
					line = fmt.Sprintf("VREM %s e%d", key, r.IntN(elements))
				}
				if got, want := h.Do(line), redis(line); got != want {
					t.Fatalf("%s: got %s, want %s", line, got, want)
				}
			}
		}
		write("k")
		theirs, _ := reply.Parse(conn.Raw("DUMP", "k"))
		if err := restore(t, h, theirs.Bulk); err != nil {
			t.Fatal(err)
		}
		if got := string(conn.Raw("RESTORE", "copy", "0", string(rdb.AppendFooter(dump(h))))); got != "+OK\r\n" {
			t.Fatalf("RESTORE: %s", got)
		}
		for i := range elements {
			for _, read := range []string{"VEMB %s e%d RAW", "VGETATTR %s e%d", "VLINKS %s e%d"} {
				original, copied := fmt.Sprintf(read, "k", i), fmt.Sprintf(read, "copy", i)
				expectSameWords(t, original, h.Do(copied), redis(original))
				expectSameWords(t, copied, redis(copied), h.Do(original))
			}
			if line := fmt.Sprintf("VEMB k e%d", i); !strings.HasPrefix(add, "REDUCE") { // Its rounding varies.
				expectSameWords(t, line, h.Do(line), redis(line))
			}
		}
		write("copy")
	}
}

// expectSameWords ignores the order, because each server lists neighbors in its own.
func expectSameWords(t *testing.T, line, got, want string) {
	t.Helper()
	words := func(s string) []string { return slices.Sorted(strings.SplitSeq(s, " ")) }
	if !slices.Equal(words(got), words(want)) {
		t.Fatalf("%s\n got %q\nwant %q", line, got, want)
	}
}

func smallValue(t testing.TB) []byte {
	r, h := rand.New(rand.NewPCG(1, 1)), enginetest.New(t, vectorset.Commands)
	for i := range 12 {
		h.Do(fmt.Sprintf("VADD k REDUCE 2 %s %c M 4 SETATTR {}", vectorset.RandomVector(r, 3), 'a'+i))
	}
	return dump(h)
}

// useForged checks that a value is either refused, or stored as a set on which every command works.
func useForged(t *testing.T, h *enginetest.Harness, value []byte) {
	if len(value) == 0 || value[0] != codec.TypeModule ||
		restore(t, h, rdb.AppendFooter(slices.Clone(value))) != nil {
		return
	}
	useCopy(h)
}

// useCopy runs commands on the key "copy", which may fail but must not panic.
func useCopy(h *enginetest.Harness) {
	for name := 'a'; name <= 'l'; name++ {
		for _, line := range []string{"VSIM copy ELE %c COUNT 1 EF 1", "VLINKS copy %c WITHSCORES", "VEMB copy %c",
			"VADD copy REDUCE 2 VALUES 3 1 2 3 new%c M 4", "VREM copy %c"} {
			h.Do(fmt.Sprintf(line, name))
		}
	}
}

func TestForgedPayloads(t *testing.T) {
	h, value := enginetest.New(t, vectorset.Commands), smallValue(t)
	for i := range value {
		if restore(t, h, rdb.AppendFooter(slices.Clone(value[:i]))) == nil {
			t.Fatalf("the first %d bytes were accepted", i)
		}
		for _, b := range []byte{0, 1, 2, 5, 'a', value[i] + 1, 0x3f, 0x81, 0xff} {
			useForged(t, h, slices.Replace(slices.Clone(value), i, i+1, b))
		}
	}
}

// TestReadsDuringImport stops an import after each of its operations.
func TestReadsDuringImport(t *testing.T) {
	h := enginetest.New(t, vectorset.Commands)
	ops, err := decode(h, rdb.AppendFooter(smallValue(t)))
	if err != nil {
		t.Fatal(err)
	}
	for end := range ops {
		if keyspace.NewImport(h.Engine.KS, vectorset.Makers).Apply(ops[:end]) != nil {
			continue
		}
		for _, line := range []string{"VSIM copy VALUES 3 1 2 3 COUNT 1 EF 1", "VLINKS copy a WITHSCORES",
			"VRANDMEMBER copy", "VINFO copy"} {
			if got := h.Do(line); strings.HasPrefix(got, "-") {
				t.Fatalf("%s after %d bytes: %s", line, end, got)
			}
		}
	}
}

func FuzzPayload(f *testing.F) {
	f.Add(smallValue(f))
	f.Fuzz(func(t *testing.T, value []byte) { useForged(t, enginetest.New(t, vectorset.Commands), value) })
}

// TestForgedParts changes the parts of a set at random, as an archive can. Every set that is accepted must be usable.
func TestForgedParts(t *testing.T) {
	r, h := rand.New(rand.NewPCG(2, 2)), enginetest.New(t, vectorset.Commands)
	intact, err := decode(h, rdb.AppendFooter(smallValue(t)))
	if err != nil {
		t.Fatal(err)
	}
	accepted := 0
	for range 2000 {
		imp := keyspace.NewArchiveImport(h.Engine.KS, vectorset.Makers, 1<<30)
		if err := imp.Apply(intact); err != nil {
			t.Fatal(err)
		}
		set := h.Engine.KS.Object(h.Record("copy")).(keyspace.OrderedObject)
		for range 1 + r.IntN(2) {
			forgePart(r, set)
		}
		if imp.FinishArchived() == nil {
			accepted++
			dumpKey(h, "copy")
			useCopy(h)
		}
	}
	if accepted == 0 || accepted == 2000 {
		t.Errorf("%d sets were accepted", accepted)
	}
}

// forgePart drops a random part, or sets it again with a small change to its name or its value.
func forgePart(r *rand.Rand, set keyspace.OrderedObject) {
	var name, val []byte
	skip := r.IntN(set.Len())
	set.Parts(nil, func(n, v []byte) bool {
		name, val = slices.Clone(n), slices.Clone(v)
		skip--
		return skip >= 0
	})
	changed := [][]byte{nil, name[min(3, len(name)):], val}[r.IntN(3)]
	if len(changed) == 0 {
		set.Drop(name)
		return
	}
	changed[r.IntN(len(changed))] = byte(r.IntN(16))
	set.Put(name, val)
}
