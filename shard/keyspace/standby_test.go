package keyspace

import (
	"bytes"
	"testing"

	"github.com/troupedb/troupe/shard/slot"
)

// TestStandbyPositionGoesWithTheKeys verifies that records and scans carry the position, and that a rollback undoes it.
func TestStandbyPositionGoesWithTheKeys(t *testing.T) {
	ks, recorded, scanned := New(0, slot.Count, 1), New(0, slot.Count, 1), New(0, slot.Count, 1)
	defer ks.Close()
	defer recorded.Close()
	defer scanned.Close()
	ks.SetStandbyPosition("first")
	recorder, scan := NewRecorder(ks), NewSnapshotScan(ks, nil)
	scan.StartAt(100) // The child of a split needs the position too.
	expect := func(want string) {
		t.Helper()
		apply := func(target *Keyspace, ops []byte) {
			if err := NewImport(target, nil).Apply(ops); err != nil {
				t.Fatal(err)
			}
		}
		apply(recorded, recorder.Drain())
		scan.Finish(func(ops []byte) { apply(scanned, ops) })
		for _, copied := range []*Keyspace{ks, recorded, scanned} {
			if got := copied.StandbyPosition(); got != want {
				t.Fatalf("position = %q, want %q", got, want)
			}
		}
	}
	expect("first")
	var j Journal
	ks.SetJournal(&j)
	ks.SetStandbyPosition("second")
	ks.SetJournal(nil)
	expect("second")
	ks.Rollback(&j)
	expect("first")
}

func TestFlushesAndSwaps(t *testing.T) {
	parse := func(record func(*Recorder)) (op Op) {
		r := NewDetachedRecorder(nil)
		record(r)
		op.Parse(r.Drain())
		return op
	}
	flush, swap := parse(func(r *Recorder) { r.Flushed(15) }), parse(func(r *Recorder) { r.Swapped(9, 2) })
	if db, ok := flush.Flushes(); !ok || db != 15 {
		t.Errorf("Flushes = %d, %t", db, ok)
	}
	if a, b, ok := swap.Swaps(); !ok || a != 2 || b != 9 {
		t.Errorf("Swaps = %d, %d, %t", a, b, ok)
	}
	for _, mapping := range [][Databases]byte{identityMapping, {}, {emptyDB, emptyDB}, {200}, {1, 2, 0}} {
		op := parse(func(r *Recorder) { r.remapDatabases(mapping) })
		_, flushes := op.Flushes()
		if _, _, swaps := op.Swaps(); flushes || swaps {
			t.Errorf("%v counts as a flush or a swap", mapping)
		}
	}
}

// TestArchivedPatches verifies that a journal saves a value once for any number of patches, that it still restores
// values that are renamed in between, and that the result of a patch is validated.
func TestArchivedPatches(t *testing.T) {
	ks := New(0, slot.Count, 1)
	defer ks.Close()
	makers := &Makers{Set: {Packed: func(b []byte) bool { return !bytes.Contains(b, []byte("bad")) }}}
	value := func(text string) []byte { // an intset of 500 elements
		b := append([]byte{2, 0, 0, 0, 0xF4, 1, 0, 0}, make([]byte, 1000)...)
		copy(b[8:], text)
		return b
	}
	a, b := &Entry{Name: []byte("a")}, &Entry{Name: []byte("b")}
	patch := func(ops []byte, e *Entry, from, to string) []byte {
		return appendPatch(e.appendHeader(ops, opPatch, tag(Set, formPacked)), value(from), value(to))
	}
	initial := b.AppendPacked(a.AppendPacked(nil, Set, value("a")), Set, value("b"))
	if err := NewImport(ks, makers).Apply(initial); err != nil {
		t.Fatal(err)
	}
	var ops []byte
	for range 100 {
		ops = patch(patch(ops, a, "a", "x"), a, "x", "a")
		for range recentEntries {
			ops = (&Entry{Name: []byte("n")}).AppendInt(ops, 1)
		}
	}
	ops = append(patch(ops, b, "b", "y"), opDelete, 0, 2, 'b', opRename, 0, 2, 'a', 0, 2, 'b')
	var j Journal
	ks.SetJournal(&j)
	if err := NewArchiveImport(ks, makers, 1<<30).Apply(patch(ops, b, "a", "z")); err != nil || len(j.bytes) > 20_000 {
		t.Fatalf("got %v, with a journal of %d bytes", err, len(j.bytes))
	}
	ks.SetJournal(nil)
	ks.Rollback(&j)
	for _, name := range []string{"a", "b"} {
		var k Key
		ks.Key(&k, 0, []byte(name))
		if got := ks.Arena.Val(ks.Peek(&k)); !bytes.Equal(got, value(name)) {
			t.Errorf("%s = %q after the rollback", name, got[8:12])
		}
	}
	if NewArchiveImport(ks, makers, 1<<30).Apply(patch(nil, a, "a", "bad")) == nil {
		t.Error("accepted a patch with an invalid result")
	}
}

// TestArchivedOperationsCannotAmplify verifies the limit on how much short operations can make a journal copy.
func TestArchivedOperationsCannotAmplify(t *testing.T) {
	ks := New(0, slot.Count, 1)
	defer ks.Close()
	e := &Entry{Name: []byte("k")}
	ops := e.AppendString(nil, make([]byte, 8<<20))
	for i := range 100 { // Each change of the encoding reports the whole string.
		ops = append(e.appendHeader(ops, opOpen, tag(String, []byte{Edited, Raw}[i%2])), 0)
	}
	var j Journal
	ks.SetJournal(&j)
	defer ks.Rollback(&j)
	if NewArchiveImport(ks, &Makers{}, 1<<30).Apply(ops) == nil {
		t.Error("the operations were accepted")
	}
}
