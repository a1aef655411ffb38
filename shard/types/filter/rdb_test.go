package filter_test

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/storage/rdb"
)

func value(h *enginetest.Harness, key string) []byte { return h.Engine.KS.Arena.Val(h.Record(key)) }

func apply(t *testing.T, h *enginetest.Harness, ops []byte) {
	if err := keyspace.NewImport(h.Engine.KS, makers).Apply(ops); err != nil {
		t.Fatal(err)
	}
}

// dump returns the encoded value of a key, without a footer. It encodes a large value in small pieces.
func dump(h *enginetest.Harness, key string) []byte {
	e := rdb.Encoder{NoCompression: true}
	encoded, cursor := e.Value(nil, h.Engine.KS, h.Record(key))
	for more := cursor != nil; more; {
		encoded, more = e.More(encoded, cursor, 1+len(encoded)%1000)
	}
	return encoded
}

// restore stores an encoded value. The operations of a valid one must always apply.
func restore(t *testing.T, h *enginetest.Harness, key string, encoded []byte) error {
	entry := &keyspace.Entry{Name: []byte(key)}
	return rdb.ReadPayload(rdb.AppendFooter(encoded), entry, h.Config, 1<<25, false, func(ops []byte) []byte {
		apply(t, h, ops)
		return nil
	})
}

// prefixes maps the keys of the generator to the prefixes of their commands.
var prefixes = map[string]string{"b": "BF.", "c": "CF."}

func scandump(h *enginetest.Harness, key, position string) (next, chunk string) {
	_, rest := reply.Parse([]byte(raw(h, prefixes[key]+"SCANDUMP", key, position)))
	first, rest := reply.Parse(rest)
	second, _ := reply.Parse(rest)
	return fmt.Sprint(first.Int), string(second.Bulk)
}

// TestLargeFiltersAreCopiedInPieces uses filters with a small table and one that needs two chunks.
func TestLargeFiltersAreCopiedInPieces(t *testing.T) {
	h := newHarness(t)
	raw(h, withItems("BF.INSERT b CAPACITY 400 EXPANSION 30000 ITEMS", 2000)...)
	h.Do("CF.RESERVE c 768 BUCKETSIZE 3 EXPANSION 32768")
	raw(h, withItems("CF.INSERT c ITEMS", 2000)...)
	for key, prefix := range prefixes {
		err := restore(t, h, "restored", dump(h, key))
		if err != nil || !bytes.Equal(value(h, "restored"), value(h, key)) {
			t.Errorf("the restored copy of %s differs: %v", key, err)
		}
		chunks := 0
		for position, chunk := scandump(h, key, "0"); position != "0"; position, chunk = scandump(h, key, position) {
			raw(h, prefix+"LOADCHUNK", "loaded"+key, position, chunk)
			chunks++
		}
		if chunks != 4 || !bytes.Equal(value(h, "loaded"+key), value(h, key)) {
			t.Errorf("the copy of %s from %d chunks differs", key, chunks)
		}
	}
}

// TestExtremeFiltersCanBeLoaded also covers a filter that one command has grown beyond cf-max-expansions.
func TestExtremeFiltersCanBeLoaded(t *testing.T) {
	for create, add := range map[string]string{
		"CF.RESERVE k 2 BUCKETSIZE 1 MAXITERATIONS 1":                     "CF.INSERT k ITEMS",
		"CF.RESERVE k 510 BUCKETSIZE 255 MAXITERATIONS 65535 EXPANSION 2": "CF.INSERT k ITEMS",
		"BF.RESERVE k 0.99 1 EXPANSION 1":                                 "BF.MADD k",
		"BF.RESERVE k 1e-307 1 EXPANSION 1":                               "BF.MADD k",
	} {
		h, loaded := newHarness(t), newHarness(t)
		log := keyspace.NewRecorder(h.Engine.KS)
		h.Expect(create, "+OK")
		raw(h, withItems(add, 1500)...)
		archive := keyspace.NewArchiveImport(loaded.Engine.KS, makers, 1<<30)
		err := errors.Join(archive.Apply(log.Drain()), archive.FinishArchived(), restore(t, loaded, "r", dump(h, "k")))
		if err != nil {
			t.Fatalf("%s: %v", create, err)
		}
		if want := value(h, "k"); !bytes.Equal(value(loaded, "k"), want) || !bytes.Equal(value(loaded, "r"), want) {
			t.Errorf("%s: a copy differs", create)
		}
	}
}

// exercise runs random commands, which must leave both filters valid.
func exercise(t testing.TB, h *enginetest.Harness, seed uint64) {
	limitSize(t, 1<<16)
	for _, args := range newGenerator(seed).sequence() {
		raw(h, args...)
	}
	for key := range prefixes {
		if !makers[h.Engine.KS.Kind(h.Record(key))].Bytes(value(h, key)) {
			t.Fatalf("the filter %s is invalid", key)
		}
	}
}

// FuzzPayload checks that a forged value is either refused or can be used.
func FuzzPayload(f *testing.F) {
	const idBytes = 10 // the type and the module's ID
	h, ids := newHarness(f), map[string][]byte{}
	for seed := range uint64(4) {
		h.Engine.KS.Flush(0)
		exercise(f, h, seed)
		for key := range prefixes {
			ids[key] = dump(h, key)[:idBytes]
			f.Add(dump(h, key)[idBytes:])
		}
	}
	f.Fuzz(func(t *testing.T, items []byte) {
		for key, id := range ids {
			h := newHarness(t)
			if restore(t, h, key, slices.Concat(id, items)) == nil {
				exercise(t, h, 1)
			}
		}
	})
}

// FuzzChunks does the same for a forged header and one more chunk.
func FuzzChunks(f *testing.F) {
	h := newHarness(f)
	for seed := range uint64(4) {
		h.Engine.KS.Flush(0)
		exercise(f, h, seed)
		for key := range prefixes {
			_, header := scandump(h, key, "0")
			f.Add(header, int64(4), "abc")
		}
	}
	f.Fuzz(func(t *testing.T, header string, position int64, chunk string) {
		for key, prefix := range prefixes {
			h := newHarness(t)
			limitSize(t, 1<<20)
			if h.DoArgs(prefix+"LOADCHUNK", key, "1", header) == "+OK" {
				raw(h, prefix+"LOADCHUNK", key, fmt.Sprint(position), chunk)
				raw(h, prefix+"SCANDUMP", key, fmt.Sprint(position))
				exercise(t, h, 1)
			}
		}
	})
}

func TestHeaderWithManyTablesCanBeLoaded(t *testing.T) {
	h := newHarness(t)
	h.Do("CF.RESERVE c 2 BUCKETSIZE 1 MAXITERATIONS 1")
	raw(h, withItems("CF.INSERT c ITEMS", 200)...)
	h.Expect("CF.ADD c x", "-Maximum expansions reached")
	position, header := scandump(h, "c", "0")
	if got := raw(h, "CF.LOADCHUNK", "copy", position, header); got != "+OK\r\n" {
		t.Error(got)
	}
}
