package keyspace

import (
	"bytes"
	"errors"
	"maps"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/slot"
)

// TestDefinitionsGoWithTheKeys makes random changes and rollbacks, and compares the table with a map, and with the
// copies that a Recorder and a SnapshotScan produce.
func TestDefinitionsGoWithTheKeys(t *testing.T) {
	ks, recorded, scanned := New(0, slot.Count, 1), New(0, slot.Count, 1), New(0, slot.Count, 1)
	defer ks.Close()
	defer recorded.Close()
	defer scanned.Close()
	ks.SetDefinitions(ks.Definitions().With(IndexDefinition, "first", "value"))
	recorder, scan := NewRecorder(ks), NewSnapshotScan(ks, nil)
	scan.StartAt(100) // The child of a split needs the table too.
	apply := func(target *Keyspace, ops []byte) {
		if err := NewImport(target, nil).Apply(ops); err != nil {
			t.Fatal(err)
		}
	}
	random, want := rand.New(rand.NewPCG(1, 2)), map[string]string{"first": "value"}
	for range 500 {
		var j Journal
		before := maps.Clone(want)
		ks.SetJournal(&j)
		for range random.IntN(5) {
			changeDefinition(ks, want, random)
		}
		ks.SetJournal(nil)
		if random.IntN(3) == 0 {
			ks.Rollback(&j)
			want = before
		}
		apply(recorded, recorder.Drain())
		scan.Finish(func(ops []byte) { apply(scanned, ops) })
		decoded, _ := DecodeDefinitions(ks.Definitions().Encode())
		for _, d := range []*Definitions{ks.Definitions(), recorded.Definitions(), scanned.Definitions()} {
			got := maps.Collect(d.All(IndexDefinition))
			if value, _ := d.Get(IndexDefinition, "3"); !maps.Equal(got, want) || value != want["3"] {
				t.Fatalf("definitions = %v, want %v", got, want)
			}
			if d.Generation() != decoded.Generation() || d.Digest() != decoded.Digest() || d.Size() != decoded.Size() {
				t.Fatalf("table = %+v, want %+v", d, decoded)
			}
		}
	}
}

func changeDefinition(ks *Keyspace, model map[string]string, random *rand.Rand) {
	name, choice := strconv.Itoa(random.IntN(8)), random.IntN(20)
	switch {
	case choice == 0:
		ks.ClearDefinitions()
		clear(model)
	case choice < 8:
		ks.SetDefinitions(ks.Definitions().Without(IndexDefinition, name))
		delete(model, name)
	default:
		model[name] = strconv.Itoa(choice)
		ks.SetDefinitions(ks.Definitions().With(IndexDefinition, name, model[name]))
	}
}

func TestPatchRefusesBadDefinitions(t *testing.T) {
	var empty *Definitions
	valid := empty.With(IndexDefinition, "a", "x").Encode()
	for _, patch := range [][]byte{nil, valid[:len(valid)-1], append(bytes.Clone(valid), valid[1:]...)} {
		if _, err := empty.Patch(patch); err == nil {
			t.Errorf("accepted %q", patch)
		}
	}
	half := strings.Repeat("x", MaxDefinitionBytes/2)
	_, err := empty.With(IndexDefinition, "a", half).Patch(empty.With(IndexDefinition, "b", half).Encode())
	if !errors.Is(err, ErrDefinitionsTooLarge) {
		t.Errorf("got %v for a table beyond the limit", err)
	}
}
