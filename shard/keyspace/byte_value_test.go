package keyspace

import (
	"bytes"
	"errors"
	"math"
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/slot"
)

const bytesKind Kind = 9

var bytesMakers = &Makers{bytesKind: {Bytes: func(b []byte) bool { return !bytes.HasPrefix(b, []byte("bad")) }}}

func keyspaceAndKey(t *testing.T) (*Keyspace, *Key) {
	ks, k := New(0, slot.Count, 1), new(Key)
	t.Cleanup(ks.Close)
	ks.Key(k, 0, []byte("k"))
	return ks, k
}

func mustApply(t *testing.T, ks *Keyspace, ops []byte) {
	t.Helper()
	if err := NewImport(ks, bytesMakers).Apply(ops); err != nil {
		t.Fatal(err)
	}
}

func mustEqual(t *testing.T, what string, ks, other *Keyspace) {
	t.Helper()
	if d := ks.FirstDifference(other, math.MaxInt); d != "" {
		t.Fatalf("%s: %s", what, d)
	}
}

// changeByteValue makes a random change to one of two keys.
func changeByteValue(ks *Keyspace, random *rand.Rand) {
	var k, other Key
	name := byte(random.IntN(2))
	ks.Key(&k, 0, []byte{name})
	ks.Key(&other, 0, []byte{1 - name})
	size := random.IntN([]int{300, 6 * largeValueBytes}[random.IntN(2)])
	switch r, choice := ks.lookup(&k), random.IntN(24); {
	case r == 0, choice == 0:
		ks.PutByteValue(&k, r, bytesKind, size, 0)
	case choice == 1:
		ks.erase(&other)
		ks.Move(&k, r, &other)
	case choice == 2:
		ks.SetExpiry(&k, r, random.Int64N(2)<<50)
	case choice < 8:
		v := ks.ByteValue(&k, r)
		v.Resize(size)
	default:
		v := ks.ByteValue(&k, r)
		from := random.IntN(len(v.Bytes()) + 1)
		copy(v.Edit(from, min(from+100, len(v.Bytes()))), bytes.Repeat([]byte{byte(size)}, 100))
	}
}

func TestByteValuesAreCopiedAndRolledBack(t *testing.T) {
	ks, _ := keyspaceAndKey(t)
	replica, _ := keyspaceAndKey(t)
	log, random := NewRecorder(ks), rand.New(rand.NewPCG(1, 1))
	for range 100 {
		snapshot, scan := ks.NewReplacement(1), NewSnapshotScan(ks, nil)
		for range 8 {
			ops, _ := scan.Next(1, false)
			mustApply(t, snapshot, ops)
			var j Journal
			ks.SetJournal(&j)
			for range random.IntN(5) {
				changeByteValue(ks, random)
			}
			ks.SetJournal(nil)
			if random.IntN(3) == 0 {
				ks.Rollback(&j)
				mustEqual(t, "rollback", ks, replica)
			}
			ks.Commit(&j)
			mustApply(t, replica, log.Drain())
			mustEqual(t, "replica", ks, replica)
		}
		scan.Finish(func(ops []byte) { mustApply(t, snapshot, ops) })
		mustEqual(t, "snapshot", ks, snapshot)
		scan.Close()
		snapshot.Close()
	}
}

func TestByteValueLogsAndJournalsOnlyItsEdits(t *testing.T) {
	const size = 1 << 20
	ks, k := keyspaceAndKey(t)
	log := NewRecorder(ks)
	var j Journal
	check := func(what string, limit int) {
		if n := len(log.Drain()); n > limit || len(j.bytes) > limit {
			t.Errorf("%s logs %d bytes and journals %d", what, n, len(j.bytes))
		}
	}
	v := ks.PutByteValue(k, 0, bytesKind, size, 0)
	v.Edit(0, 1)[0] = 1
	check("creation", 100)
	ks.SetJournal(&j)
	v.Resize(2 * size)
	for at := 0; at < 2*size; at += size / 4 {
		v.Edit(at, at+1)[0] = 2
	}
	check("growth with eight edits", 80)
	ks.Rollback(&j)
	check("the rollback", 80)
}

func TestForgedByteValuesInArchive(t *testing.T) {
	ks, k := keyspaceAndKey(t)
	open := func(ops []byte) []byte { return (&Entry{Name: k.Name}).AppendByteValue(ops, bytesKind, true) }
	imp := NewArchiveImport(ks, bytesMakers, 8<<20)
	if err := imp.Apply(AppendBytes(open(nil), 0, []byte("bad"))); err != nil || imp.FinishArchived() == nil {
		t.Errorf("an invalid value was not detected at the end; Apply returned %v", err)
	}
	var j Journal
	ks.SetJournal(&j)
	defer ks.Rollback(&j)
	for _, size := range []int{MaxByteValue, 1 << 20} {
		var w writer
		for range 20 {
			w.ops = open(w.ops)
			w.resize(size)
		}
		if err := NewArchiveImport(ks, bytesMakers, 8<<20).Apply(w.ops); !errors.Is(err, ErrMemoryLimit) {
			t.Errorf("20 values of %d zeros: got %v", size, err)
		}
	}
}

func TestLongKeyIsNotCopiedForEachPartOfByteValue(t *testing.T) {
	const size = 1 << 20
	ks, k := keyspaceAndKey(t)
	replica, _ := keyspaceAndKey(t)
	ks.Key(k, 0, make([]byte, 10_000))
	log := NewRecorder(ks)
	v := ks.PutByteValue(k, 0, bytesKind, size, 0)
	for at := 0; at < size; at += 4 * zeroBlockBytes {
		v.Edit(at, at+1)[0] = 1
	}
	replica.SetJournal(&Journal{})
	mustApply(t, replica, log.Drain())
	mustEqual(t, "replica", ks, replica)
	if n := replica.JournaledBytes(); n > 3*size {
		t.Errorf("the journal holds %d bytes", n)
	}
}

func TestLargeEditsAreJournaledSeparately(t *testing.T) {
	ks, k := keyspaceAndKey(t)
	v := ks.PutByteValue(k, 0, bytesKind, largeUndo, 0)
	var j Journal
	ks.SetJournal(&j)
	v.Edit(0, largeUndo)[0] = 1
	v.Resize(0)
	if n := ks.JournaledBytes(); len(j.bytes) > 0 || n < 2*largeUndo {
		t.Errorf("%d of %d bytes are in the shared buffer", len(j.bytes), n)
	}
	ks.Rollback(&j)
	if !bytes.Equal(ks.Arena.Val(ks.lookup(k)), make([]byte, largeUndo)) || ks.JournaledBytes() != 0 {
		t.Error("the rollback is incomplete")
	}
}

// TestHugeValuePreventsSplit checks that a shard is not split again and again because of one value.
func TestHugeValuePreventsSplit(t *testing.T) {
	ks, k := keyspaceAndKey(t)
	for i := range 20 * maxSizeSamples {
		var other Key
		ks.Key(&other, 0, []byte(strconv.Itoa(i)))
		ks.PutByteValue(&other, 0, bytesKind, 1, 0)
	}
	v := ks.PutByteValue(k, 0, bytesKind, 1, 0)
	for _, size := range []int{data.HugeRecordBytes, 1} {
		v.Resize(size)
		if p := ks.SplitPointByBytes(rand.Uint64); p.Dominated() != (size > 1) {
			t.Errorf("with a value of %d bytes: %+v", size, p)
		}
	}
}
