package archive_test

import (
	"cmp"
	"fmt"
	"math"
	"testing"

	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/archive"
	"github.com/troupedb/troupe/shard/storage/objectstore/objectstoretest"
)

// rebuildWithSeed rebuilds a range with a fixed seed, so that it can be compared.
func rebuildWithSeed(t *testing.T, p *archive.Point, index int) *keyspace.Keyspace {
	rebuilt, r := must(p.Rebuild(t.Context(), index, shard.Makers())), &p.Manifest.Ranges[index]
	defer rebuilt.Close()
	ks := keyspace.New(r.First, r.Slots, 1)
	importer := keyspace.NewImport(ks, shard.Makers())
	keyspace.NewSnapshotScan(rebuilt, nil).Finish(func(ops []byte) { must(0, importer.Apply(ops)) })
	importer.Finish()
	return ks
}

// TestSalvagedRangesAreExact deletes each object of archives whose last point has transactions in progress. A range
// that is reported as neither damaged nor undecided must be unaffected.
func TestSalvagedRangesAreExact(t *testing.T) {
	exact, partial := 0, 0
	for seed := range uint64(12) {
		f := newFixture(t, seed)
		f.firstPoint()
		for range 3 {
			f.changeSome(100)
			f.round()
		}
		m := must(f.archive.Latest(t.Context()))
		download := func(tolerate bool) (*archive.Point, error) {
			opts := archive.DownloadOptions{File: &objectstoretest.File{}, TolerateDamage: tolerate}
			return f.archive.Download(t.Context(), m, opts)
		}
		whole := must(download(false))
		for _, name := range f.store.Names() {
			if name == archive.ManifestName(m.Number) {
				continue
			}
			object := must(f.store.Get(t.Context(), name))
			must(0, f.store.Delete(t.Context(), name))
			_, want := download(false)
			err := f.archive.CheckPresence(t.Context(), m, func(_, _ int64) {})
			if fmt.Sprint(err) != fmt.Sprint(want) {
				t.Errorf("seed %d: the check of presence returns %v, but a download %v", seed, err, want)
			}
			p := must(download(true))
			for i, damage := range p.Damage.Ranges {
				if damage != nil {
					if damage.Name != name {
						t.Errorf("seed %d, without %s: %v", seed, name, damage)
					}
					continue
				}
				a, b := rebuildWithSeed(t, whole, i), rebuildWithSeed(t, p, i)
				switch d := a.FirstDifference(b, math.MaxInt); {
				case d != "" && !p.Undecided(i):
					t.Errorf("seed %d, without %s, range %d: %s", seed, name, i, d)
				case d != "":
					partial++
				case !p.Undecided(i) && cmp.Or(p.Damage.Ranges...) != nil:
					exact++
				}
				a.Close()
				b.Close()
			}
			f.store.Replace(name, object)
		}
	}
	if exact == 0 || partial == 0 {
		t.Errorf("the test has covered %d exact and %d partial ranges", exact, partial)
	}
}
