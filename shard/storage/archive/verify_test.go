package archive_test

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/storage/archive"
)

// verify returns the names of the damaged objects, in order.
func (f *fixture) verify() (names []string) {
	must(f.archive.Verify(f.t.Context(), f.last, archive.VerifyOptions{
		Damaged: func(d archive.Damage) {
			names = append(names, d.Name)
			for i := range d.AlsoMissing {
				names = append(names, archive.ManifestName(d.Manifest+1+i))
			}
		},
		Progress: func(_, _ int64) {},
	}))
	slices.Sort(names)
	return names
}

func TestVerifyReportsAllDamage(t *testing.T) {
	f := newFixture(t, 7)
	f.firstPoint()
	for round := range 40 {
		f.changeSome(50)
		switch round {
		case 5:
			f.split()
		case 10:
			f.resolveAll()
			value := make([]byte, 17<<20) // Its blob has two objects.
			must(rand.NewChaCha8([32]byte{}).Read(value))
			f.shards[f.shardOf("large")].DoArgs("SET", "large", string(value))
		case 7, 8:
			f.writeBase(f.rand.IntN(len(f.shards)))
		}
		f.round()
	}
	if got := f.verify(); len(got) > 0 {
		t.Fatalf("an intact archive has damage in %q", got)
	}
	var want []string
	for i, name := range f.store.Names() {
		// These manifests name no blob that no other names.
		isInline := strings.HasPrefix(name, "points/") && archive.NumberOf(name) > 15 && !slices.ContainsFunc(
			must(f.archive.Manifest(t.Context(), archive.NumberOf(name))).Ranges,
			func(r archive.Range) bool { return r.Section.Blob != archive.Blob{} })
		if strings.HasPrefix(name, "points/") && !isInline {
			continue
		}
		if want = append(want, name); i%3 == 0 {
			f.store.Replace(name, []byte("damaged"))
		} else {
			must(0, f.store.Delete(t.Context(), name))
		}
	}
	if got := f.verify(); !slices.Equal(got, want) {
		t.Errorf("got damage in\n%q, want\n%q", got, want)
	}
}

// TestVerifyChecksTheChain writes manifests that are intact by themselves, but do not continue their predecessors.
func TestVerifyChecksTheChain(t *testing.T) {
	for name, change := range map[string]func(m *archive.Manifest){
		"offset":   func(m *archive.Manifest) { m.Ranges[0].End.Offset++ },
		"checksum": func(m *archive.Manifest) { m.Ranges[0].End.Checksum++ },
		"time":     func(m *archive.Manifest) { m.Time = m.Time.AddDate(-1, 0, 0) },
	} {
		f := newFixture(t, 8)
		f.firstPoint()
		for range 50 {
			f.change()
		}
		m := f.round()
		change(m)
		must(0, f.store.Delete(t.Context(), archive.ManifestName(m.Number)))
		must(0, f.archive.CreateManifest(t.Context(), m))
		if got := f.verify(); len(got) != 1 || archive.NumberOf(got[0]) != m.Number {
			t.Errorf("%s: got damage in %q", name, got)
		}
	}
}
