package keyspace_test

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/slot"
)

// labeled is a value that has nothing but labels.
type labeled struct{ keyspace.LabeledLink }

func (*labeled) Kind() keyspace.Kind { return keyspace.MaxKinds - 1 }
func (*labeled) Encoding() string    { return "raw" }
func (*labeled) Len() int            { return 1 }
func (*labeled) MemBytes() int64     { return 0 }
func (*labeled) Release(int) bool    { return true }

var colors = []keyspace.Label{
	{Name: "color", Value: "red"}, {Name: "color", Value: "green"}, {Name: "red", Value: "color"},
}

func findKey(ks *keyspace.Keyspace, db int, name string) (*keyspace.Key, data.Ref) {
	var k keyspace.Key
	ks.Key(&k, db, []byte(name))
	return &k, ks.Peek(&k)
}

func putLabeled(ks *keyspace.Keyspace, db int, name string, labels ...keyspace.Label) {
	o := &labeled{}
	ks.SetLabels(o, labels)
	k, r := findKey(ks, db, name)
	ks.PutObject(k, r, o, 0)
}

func listedKeys(ks *keyspace.Keyspace, db int, label keyspace.Label) []string {
	return slices.Sorted(maps.Keys(maps.Collect(ks.KeysWithLabel(db, label))))
}

func expectExactIndex(t *testing.T, ks *keyspace.Keyspace, db int) {
	t.Helper()
	for _, label := range colors {
		var want []string
		ks.Walk(db, func(r data.Ref) {
			if o, ok := ks.Object(r).(*labeled); ok && slices.Contains(o.Labels(), label) {
				want = append(want, string(ks.Arena.Key(r)))
			}
		})
		slices.Sort(want)
		if got := listedKeys(ks, db, label); !slices.Equal(got, want) {
			t.Fatalf("database %d lists %v under %v, want %v", db, got, label, want)
		}
	}
}

func changeLabeledKey(ks *keyspace.Keyspace, random *rand.Rand) {
	db, name := random.IntN(2), fmt.Sprint(random.IntN(8))
	k, r := findKey(ks, db, name)
	labels := []keyspace.Label{colors[random.IntN(3)], colors[random.IntN(3)]}[:random.IntN(3)]
	switch choice := random.IntN(20); {
	case r == 0, choice < 4:
		putLabeled(ks, db, name, labels...)
	case choice < 8:
		if o, ok := ks.Object(r).(*labeled); ok {
			if before := o.Labels(); ks.Journaling() {
				ks.AddUndo(func() { ks.SetLabels(o, before) })
			}
			ks.SetLabels(o, labels)
		}
	case choice < 13:
		if dst, existing := findKey(ks, random.IntN(2), fmt.Sprint(random.IntN(8))); existing == 0 {
			ks.Move(k, r, dst)
		}
	case choice < 16:
		ks.Remove(k, r)
	case choice < 18:
		ks.PutInt(k, r, 1, 0)
	case choice < 19:
		ks.Swap(0, 1)
	default:
		ks.Flush(db)
	}
}

func TestLabelIndexFollowsRandomChanges(t *testing.T) {
	ks, random := newKeyspace(t), rand.New(rand.NewPCG(1, 2))
	var j keyspace.Journal
	for i := range 1500 {
		if i%3 > 0 {
			ks.SetJournal(&j)
		}
		for range 1 + random.IntN(6) {
			changeLabeledKey(ks, random)
		}
		ks.SetJournal(nil)
		if i%3 == 1 {
			ks.Commit(&j)
		} else {
			ks.Rollback(&j)
		}
		expectExactIndex(t, ks, 0)
		expectExactIndex(t, ks, 1)
	}
}

func TestLabelIndexListsBothOutcomesOfATransaction(t *testing.T) {
	ks, red := newKeyspace(t), colors[0]
	expect := func(when string, want ...string) {
		t.Helper()
		if got := listedKeys(ks, 0, red); !slices.Equal(got, want) {
			t.Errorf("%s, the index lists %v, want %v", when, got, want)
		}
	}
	putLabeled(ks, 0, "a", red)
	changes := ks.LabelChanges(0, red)
	var j keyspace.Journal
	ks.SetJournal(&j)
	src, r := findKey(ks, 0, "a")
	dst, _ := findKey(ks, 0, "b")
	ks.Move(src, r, dst)
	ks.SetJournal(nil)
	if ks.LabelChanges(0, red) == changes {
		t.Error("the change count has not risen")
	}
	expect("during the transaction", "a", "b")
	ks.Suspend(&j)
	expect("while it is suspended", "a", "b")
	ks.Rollback(&j)
	expect("after its abort", "a")
}

func TestLabelIndexAfterNarrowAndFlush(t *testing.T) {
	ks := newKeyspace(t)
	empty := ks.Arena.Footprint()
	for i := range 2000 {
		putLabeled(ks, 0, fmt.Sprint(i), colors[i%3], keyspace.Label{Name: "id", Value: fmt.Sprint(i)})
	}
	ks.Narrow(slot.Count / 2)
	expectExactIndex(t, ks, 0)
	ks.Flush(0)
	expectExactIndex(t, ks, 0)
	for ks.HasGarbage() {
		ks.Collect(math.MaxInt32)
	}
	ks.Trim()
	if got := ks.Arena.Footprint(); got != empty {
		t.Errorf("the footprint is %d, want %d", got, empty)
	}
}
