package sketch_test

import (
	"bytes"
	"encoding/hex"
	"slices"
	"testing"

	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/rdb"
)

// dump returns the encoded value of the key "k", without a footer.
func dump(h *enginetest.Harness) []byte {
	e := rdb.Encoder{NoCompression: true}
	value, rest := e.Value(nil, h.Engine.KS, h.Record("k"))
	for more := rest != nil; more; {
		value, more = e.More(value, rest, 1<<18)
	}
	return slices.Clip(value)
}

// restore stores a payload under the key "k". The operations of a valid payload must always apply.
func restore(t *testing.T, h *enginetest.Harness, payload []byte) error {
	imp := keyspace.NewImport(h.Engine.KS, makers)
	defer imp.Finish()
	entry := &keyspace.Entry{Name: []byte("k")}
	return rdb.ReadPayload(payload, entry, h.Config, 1<<24, true, func(ops []byte) []byte {
		if err := imp.Apply(ops); err != nil {
			t.Fatal(err)
		}
		return nil
	})
}

func mustRestore(t *testing.T, h *enginetest.Harness, payload []byte) {
	t.Helper()
	if err := restore(t, h, payload); err != nil {
		t.Fatal(err)
	}
}

// TestRecordedPayloads uses the replies of Redis 8.8.0 to DUMP, without compression and without their footers.
func TestRecordedPayloads(t *testing.T) {
	for _, c := range []struct {
		create, add string
		identical   bool // Otherwise Redis's payload contains pointers, or lacks the only observation.
		hex         string
	}{
		{"CMS.INITBYDIM k 3 2", "CMS.INCRBY k a 1 b 300", true,
			"078108c4a4f9360f10000203020202412d051800000000010000002c01000000000000000000002d01000000"},
		{"TOPK.RESERVE k 2 2 1 0.5", "TOPK.ADD k ab ab", false,
			"07814e8a4af9360f100002020202020104000000000000e03f051000000000000000006b8afba2020000000530000000" +
				"0000000000000000000000000000000000000000006b8afba202000000e03f0cdcae7f00000200000000000000050100" +
				"050361620000"},
		{"TDIGEST.CREATE k", "TDIGEST.ADD k 2 1", true,
			"07814c3212f9360f100004000000000000594004000000000000f03f0400000000000000400242620202020002010400" +
				"0000000000004004000000000000000004000000000000f03f04000000000000004004000000000000f03f0400000000" +
				"0000f03f00"},
		{"TDIGEST.CREATE k", "TDIGEST.ADD k 7", false,
			"07814c3212f9360f1000040000000000005940040000000000001c40040000000000001c400242620200020102000400" +
				"0000000000000004000000000000f03f00"},
	} {
		h := newHarness(t)
		h.Do(c.create)
		h.Do(c.add)
		ours := dump(h)
		theirs, _ := hex.DecodeString(c.hex)
		mustRestore(t, h, rdb.AppendFooter(theirs))
		if !bytes.Equal(dump(h), ours) || c.identical && !bytes.Equal(ours, theirs) {
			t.Errorf("%s: Troupe dumps %x, and restores Redis's value as %x", c.add, ours, dump(h))
		}
	}
}

func TestUnusualValuesSurviveRestore(t *testing.T) {
	for _, c := range []struct{ create, add, read, want string }{
		{"CMS.INITBYDIM k 300000 2", "CMS.INCRBY k a 5", "CMS.QUERY k a", "*1 :5"},
		{"TOPK.RESERVE k 60000 90000 2 1", `TOPK.ADD k "" "" "a\x00b"`, "TOPK.LIST k", "*2 $0  $3 a\x00b"},
		{"TDIGEST.CREATE k COMPRESSION 80000", "TDIGEST.ADD k 7", "TDIGEST.QUANTILE k 0.5", "*1 $1 7"},
		{"TDIGEST.CREATE k COMPRESSION 1", "TDIGEST.ADD k -1e308 -1e308 1e308 1e308", "TDIGEST.CDF k 0", "*1 $3 0.5"},
	} {
		h, other := newHarness(t), newHarness(t)
		h.Do(c.create)
		h.Do(c.add)
		h.Expect(c.read, c.want)
		mustRestore(t, other, rdb.AppendFooter(dump(h)))
		other.Expect(c.read, c.want)
	}
}

// TestReloadIsReplicated covers DEBUG RELOAD, which changes the layout on which a replica's later edits depend.
func TestReloadIsReplicated(t *testing.T) {
	forEachType(t, func(t *testing.T, g generator) {
		old, reloaded := g.filled(t), newHarness(t)
		mustRestore(t, reloaded, rdb.AppendFooter(dump(old)))
		recorder := keyspace.NewRecorder(reloaded.Engine.KS)
		keyspace.ReportRepacked(old.Engine.KS, reloaded.Engine.KS)
		err := keyspace.NewImport(old.Engine.KS, makers).Apply(recorder.Drain())
		if err != nil || !bytes.Equal(stored(old), stored(reloaded)) {
			t.Errorf("the replica differs (error: %v)", err)
		}
	})
}

// exercise runs every command on the key "k", which must stay valid and restorable.
func exercise(t *testing.T, h *enginetest.Harness) {
	for _, w := range workloads {
		g := newGenerator(w)
		for _, template := range slices.Concat(w.reads, w.writes, w.reads) {
			h.DoArgs(g.command(template)...)
		}
	}
	if !isValid(h) {
		t.Fatal("the value has become invalid")
	}
	mustRestore(t, h, rdb.AppendFooter(dump(h)))
}

// FuzzPayload checks that a forged RDB value is either refused or can be used.
func FuzzPayload(f *testing.F) {
	const prefixBytes = 10 // the type and the module's ID
	prefixes := map[string]bool{}
	for _, w := range workloads {
		value := dump(newGenerator(w).filled(f))
		prefixes[string(value[:prefixBytes])] = true
		f.Add(value)
	}
	f.Fuzz(func(t *testing.T, value []byte) {
		h, isSketch := newHarness(t), prefixes[string(value[:min(len(value), prefixBytes)])]
		if isSketch && restore(t, h, rdb.AppendFooter(slices.Clip(value))) == nil {
			exercise(t, h)
		}
	})
}

// FuzzStoredValue checks the same for the stored form, which a backup archive contains.
func FuzzStoredValue(f *testing.F) {
	for _, w := range workloads {
		f.Add(bytes.Clone(stored(newGenerator(w).filled(f))))
	}
	f.Fuzz(func(t *testing.T, value []byte) {
		for kind, maker := range makers {
			if maker.Bytes == nil || !maker.Bytes(value) {
				continue
			}
			h, key := newHarness(t), &keyspace.Key{}
			h.Engine.KS.Key(key, 0, []byte("k"))
			v := h.Engine.KS.PutByteValue(key, 0, keyspace.Kind(kind), len(value), 0)
			copy(v.Edit(0, len(value)), value)
			exercise(t, h)
		}
	})
}
