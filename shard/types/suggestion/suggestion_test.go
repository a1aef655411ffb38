package suggestion_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/rdb"
	"github.com/troupedb/troupe/shard/storage/rdb/codec"
	"github.com/troupedb/troupe/shard/types/suggestion"
)

var makers = &keyspace.Makers{suggestion.Kind: suggestion.Type.Maker}

func apply(t *testing.T, h *enginetest.Harness, ops []byte) {
	t.Helper()
	imp := keyspace.NewImport(h.Engine.KS, makers)
	if err := imp.Apply(ops); err != nil {
		t.Fatal(err)
	}
	imp.Finish()
}

// dump returns the encoded value of the key "k", which it writes in small pieces.
func dump(h *enginetest.Harness) []byte {
	if h.Snapshot() == "" {
		return nil
	}
	var e rdb.Encoder
	value, cursor := e.Value(nil, h.Engine.KS, h.Record("k"))
	for more := true; more; {
		value, more = e.More(value, cursor, 50)
	}
	return value
}

// restore stores an encoded value under the key "k". The operations of a value that it accepts must always apply.
func restore(t *testing.T, h *enginetest.Harness, value []byte) error {
	var all []byte
	payload, entry := rdb.AppendFooter(slices.Clone(value)), &keyspace.Entry{Name: []byte("k")}
	err := rdb.ReadPayload(payload, entry, h.Config, 1<<24, false, func(ops []byte) []byte {
		all = append(all, ops...)
		return nil
	})
	if err == nil {
		apply(t, h, all)
	}
	return err
}

func describe(h *enginetest.Harness) string {
	return fmt.Sprintf("%q %s %s", dump(h), h.Do("FT.SUGGET k 12 FUZZY WITHSCORES WITHPAYLOADS"), h.Do("~sugdigest k"))
}

func randomWrite(r *rand.Rand, texts int) string {
	if r.IntN(3) == 0 {
		return fmt.Sprint("FT.SUGDEL k ", r.IntN(texts))
	}
	options := []string{"", "INCR", "PAYLOAD a", "PAYLOAD bb"}
	return fmt.Sprintf("FT.SUGADD k %d %d %s", r.IntN(texts), r.IntN(4)-1, options[r.IntN(len(options))])
}

// TestRollbackAndReplication checks that batches of random writes are undone exactly, and copied exactly.
func TestRollbackAndReplication(t *testing.T) {
	for _, texts := range []int{2, 130} {
		h, replica := enginetest.New(t, suggestion.Commands), enginetest.New(t, suggestion.Commands)
		r, recorder := rand.New(rand.NewPCG(1, 1)), keyspace.NewRecorder(h.Engine.KS)
		for range 300 {
			want := describe(h)
			h.Journal = &keyspace.Journal{}
			for range r.IntN(12) {
				h.Do(randomWrite(r, texts))
			}
			if r.IntN(3) > 0 {
				h.Engine.KS.Commit(h.Journal)
				want = describe(h)
			} else {
				h.Engine.KS.Rollback(h.Journal)
			}
			apply(t, replica, recorder.Drain())
			if describe(h) != want || describe(replica) != want {
				t.Fatalf("\nprimary %s\nreplica %s\n   want %s", describe(h), describe(replica), want)
			}
		}
		h.ExpectEvents()
	}
}

func TestChangesAreLoggedAndCharged(t *testing.T) {
	const entries, payloadBytes = 300, 100
	h := enginetest.New(t, suggestion.Commands)
	for i := range entries {
		h.Do(fmt.Sprint("FT.SUGADD k ", i, " 1 PAYLOAD ", strings.Repeat("p", payloadBytes)))
	}
	recorder, digest := keyspace.NewRecorder(h.Engine.KS), h.Do("~sugdigest k")
	recorder.Drain()
	h.Do("FT.SUGADD k 7 1 INCR")
	if n := len(recorder.Drain()); n > 2*payloadBytes || h.Do("~sugdigest k") == digest {
		t.Errorf("an increment was logged in %d bytes, or has not changed the digest", n)
	}
	full := h.Engine.KS.Arena.Footprint()
	for i := 1; i < entries; i++ {
		h.Do(fmt.Sprint("FT.SUGDEL k ", i))
	}
	if freed := full - h.Engine.KS.Arena.Footprint(); freed < entries*payloadBytes {
		t.Errorf("the deletions have freed %d bytes", freed)
	}
}

// TestDifferencesFromModule covers the replies that cannot be recorded from the module.
func TestDifferencesFromModule(t *testing.T) {
	h := enginetest.New(t, suggestion.Commands)
	h.Do("FT.SUGADD k a😀 inf")
	h.Expect("FT.SUGADD k a😀 -inf INCR", "-ERR invalid score")
	h.Do("FT.SUGADD k ax 1")
	h.Do("FT.SUGADD k baa 2")
	h.Expect("FT.SUGGET k ab FUZZY MAX 4294967295", "*3 $5 a😀 $3 baa $2 ax")
	h.Expect("FT.SUGGET k ax FUZZY MAX 2", "*2 $5 a😀 $2 ax")
	h.Do("FT.SUGADD k bab 20")
	h.Do("FT.SUGADD k bac 1.9")
	h.Expect("FT.SUGGET k b TRIM", "*2 $3 bab $3 baa")
}

func smallValue(t testing.TB) []byte {
	h := enginetest.New(t, suggestion.Commands)
	for _, entry := range []string{"a 1", "b inf PAYLOAD p", "aé -2", strings.Repeat("a", 255) + " 3"} {
		h.Do("FT.SUGADD k " + entry)
	}
	return dump(h)
}

// useForged checks that a value is either refused, or usable and unchanged by another DUMP and RESTORE.
func useForged(t *testing.T, h *enginetest.Harness, value []byte) {
	if len(value) == 0 || value[0] != codec.TypeModule || restore(t, h, value) != nil ||
		h.Engine.KS.Kind(h.Record("k")) != suggestion.Kind {
		return
	}
	want := describe(h)
	if err := restore(t, h, dump(h)); err != nil || describe(h) != want {
		t.Fatalf("error %v:\n got %s\nwant %s", err, describe(h), want)
	}
	for _, line := range []string{"FT.SUGADD k b 1 INCR", "FT.SUGDEL k a", "FT.SUGGET k x FUZZY TRIM"} {
		h.Do(line)
	}
}

func TestForgedPayloads(t *testing.T) {
	h, value := enginetest.New(t, suggestion.Commands), smallValue(t)
	for i := range value {
		if restore(t, h, value[:i]) == nil {
			t.Errorf("the first %d bytes were accepted", i)
		}
		for _, b := range []byte{0, 1, 'a', 0x80, 0xff, value[i] + 1} {
			useForged(t, h, slices.Concat(value[:i], []byte{b}, value[i+1:]))
		}
	}
}

func FuzzPayload(f *testing.F) {
	f.Add(smallValue(f))
	f.Fuzz(func(t *testing.T, value []byte) { useForged(t, enginetest.New(t, suggestion.Commands), value) })
}

// TestForgedParts covers what a writer of a backup archive can send.
func TestForgedParts(t *testing.T) {
	d := suggestion.Type.Maker.Table(enginetest.New(t, suggestion.Commands).Engine.KS)
	for name, val := range map[string]string{
		"": "1234", "short": "123", "nan": "\xff\xff\xff\xff", strings.Repeat("a", 256): "1234",
	} {
		d.Drop([]byte(name))
		if d.Put([]byte(name), []byte(val)) || d.Len() != 1 {
			t.Errorf("the part %q was accepted", name)
		}
	}
}
