package keyspace

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// recordPatch records the change of a small collection from old to new. It returns the operations and a keyspace that
// still holds old.
func recordPatch(old, new []byte) (ops []byte, copied *Keyspace, k Key) {
	ks, copied := New(0, 1<<14, 1), New(0, 1<<14, 1)
	defer ks.Close()
	ks.Key(&k, 0, []byte("key"))
	copied.PutPacked(&k, 0, Hash, old, 0)
	at := ks.PutPacked(&k, 0, Hash, old, 0)
	r := NewDetachedRecorder(ks)
	r.MinPatchBytes = 1
	defer ks.Observe(r)()
	ks.EditPacked(&k, at)
	ks.StorePacked(&k, at, new)
	return r.Drain(), copied, k
}

// TestPatch verifies that a patch turns the old value into the new value for arbitrary edits, and is never much longer
// than the new value.
func TestPatch(t *testing.T) {
	text := rapid.SliceOfN(rapid.ByteRange('a', 'c'), 1, 300)
	rapid.Check(t, func(t *rapid.T) {
		old := bytes.Repeat(text.Draw(t, "old"), rapid.IntRange(1, 40).Draw(t, "times"))
		new := slices.Clone(old)
		for range rapid.IntRange(0, 6).Draw(t, "changes") {
			from := rapid.IntRange(0, len(new)).Draw(t, "from")
			new = slices.Replace(new, from, rapid.IntRange(from, min(from+400, len(new))).Draw(t, "to"),
				text.Draw(t, "text")...)
		}
		ops, copied, k := recordPatch(old, new)
		defer copied.Close()
		if err := NewImport(copied, &Makers{}).Apply(ops); err != nil {
			t.Fatal(err)
		}
		if got := copied.Arena.Val(copied.lookup(&k)); !bytes.Equal(got, new) || len(ops) > len(new)+800 {
			t.Fatalf("%d bytes of operations produce %q, want %q", len(ops), got, new)
		}
	})
}

// TestPatchIsShort verifies that adding, removing or moving an element at any position produces a short patch, even if
// all elements have the same value.
func TestPatchIsShort(t *testing.T) {
	var elements [][]byte
	for i := range 500 {
		elements = append(elements, fmt.Appendf(nil, "field:%d|%s", i*7919, bytes.Repeat([]byte("x"), 64)))
	}
	pack := func(list [][]byte) []byte {
		body := slices.Concat(list...)
		return append(fmt.Appendf(nil, "%06d", len(body)), body...)
	}
	rapid.Check(t, func(t *rapid.T) {
		list := slices.Clone(elements)
		if rapid.Bool().Draw(t, "removes") {
			at := rapid.IntRange(0, len(list)-1).Draw(t, "removed")
			list = slices.Delete(list, at, at+1)
		}
		if rapid.Bool().Draw(t, "adds") {
			list = slices.Insert(list, rapid.IntRange(0, len(list)).Draw(t, "added"), []byte("another|value"))
		}
		ops, copied, _ := recordPatch(pack(elements), pack(list))
		copied.Close()
		if len(ops) > 1024 {
			t.Fatalf("the patch has %d bytes", len(ops))
		}
	})
}

// TestInvalidPatchIsRejected verifies that a patch is rejected, and changes nothing, if it is truncated or was made for
// a different value.
func TestInvalidPatchIsRejected(t *testing.T) {
	old := bytes.Repeat([]byte("0123456789"), 50)
	ops, copied, k := recordPatch(old, append([]byte("new"), old...))
	defer copied.Close()
	for n := 1; n < len(ops); n++ {
		if NewImport(copied, &Makers{}).Apply(ops[:n]) == nil {
			t.Errorf("a patch truncated to %d of %d bytes was accepted", n, len(ops))
		}
	}
	old[400]++
	copied.PutPacked(&k, copied.lookup(&k), Hash, old, 0)
	if NewImport(copied, &Makers{}).Apply(ops) == nil || !bytes.Equal(copied.Arena.Val(copied.lookup(&k)), old) {
		t.Error("the patch was applied to a different value")
	}
}
