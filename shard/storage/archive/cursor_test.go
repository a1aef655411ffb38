package archive_test

import (
	"errors"
	"math"
	"strings"
	"testing"

	"github.com/troupedb/troupe/actors/clusterversion"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/archive"
)

// copyRange returns a copy of the slots [first, first+slots) of ks, whose seed is 0.
func copyRange(ks *keyspace.Keyspace, first, slots int) *keyspace.Keyspace {
	copied := keyspace.New(first, slots, 0)
	importer, reader := keyspace.NewImport(copied, shard.Makers()), archive.NewRangeReader(first, slots, math.MaxInt64)
	var ops memoryFile
	scan := keyspace.NewSnapshotScan(ks, nil)
	defer scan.Close()
	scan.Finish(func(b []byte) { ops.Write(b) })
	must(reader.Read(&ops, nil, importer.Apply))
	importer.Finish()
	return copied
}

// TestCursorMatchesRestore follows histories with splits, key patterns and transactions in every state. The cursor is
// encoded after each manifest, and the keys must always equal those of a restore.
func TestCursorMatchesRestore(t *testing.T) {
	for seed := range *seeds / 2 {
		f, ctx := newFixture(t, seed), t.Context()
		f.firstPoint()
		f.changeSome(200)
		f.shards[0].Engine.KS.SetStandbyPosition("A promoted standby can be backed up.")
		point := must(f.archive.Download(ctx, f.round(), archive.DownloadOptions{File: &memoryFile{}}))
		cursor := must(point.Cursor(ctx))
		var followed []*keyspace.Keyspace
		for i := range point.Manifest.Ranges {
			followed = append(followed, must(point.Rebuild(ctx, i, shard.Makers())))
		}
		for round := range 15 {
			f.changeSome(200)
			if round == 8 {
				f.addKeyPattern()
			} else if f.rand.IntN(5) == 0 {
				f.split()
			}
			f.changeSome(200)
			m, previous := f.round(), followed
			decoded := must(archive.DecodeCursor(cursor.Manifest, cursor.Encode()))
			after, changes, err := f.archive.Advance(ctx, decoded, m, 1<<20)
			if err != nil {
				t.Fatalf("seed %d, manifest %d: %v", seed, m.Number, err)
			}
			cursor, followed = after, nil
			must(0, f.restore(m.Number, func(restored *keyspace.Keyspace) {
				first, slots, _ := restored.Params()
				want := copyRange(restored, first, slots)
				defer want.Close()
				for _, parent := range previous {
					if parent.Covers(uint16(first)) {
						ks := copyRange(parent, first, slots)
						must(0, keyspace.NewArchiveImport(ks, shard.Makers(), 1<<30).Apply(changes[len(followed)]))
						followed = append(followed, ks)
					}
				}
				if d := want.FirstDifference(followed[len(followed)-1], math.MaxInt); d != "" {
					t.Fatalf("seed %d, manifest %d, slot %d: %s", seed, m.Number, first, d)
				}
			}))
			closeAll(previous)
		}
		closeAll(followed)
		if !cursor.HasKeyPatterns(f.patterns) || cursor.HasKeyPatterns(nil) {
			t.Errorf("seed %d: the cursor has other key patterns", seed)
		}
	}
}

func closeAll(keyspaces []*keyspace.Keyspace) {
	for _, ks := range keyspaces {
		ks.Close()
	}
}

func TestAdvanceRefuses(t *testing.T) {
	f, ctx := newFixture(t, 1), t.Context()
	point := must(f.archive.Download(ctx, f.firstPoint(), archive.DownloadOptions{File: &memoryFile{}}))
	cursor := must(point.Cursor(ctx))
	f.resolveAll()
	f.shards[f.shardOf("k")].DoArgs("SET", "k", strings.Repeat("x", 100_000))
	next := f.round()
	if _, _, err := f.archive.Advance(ctx, cursor, next, 50_000); !errors.Is(err, archive.ErrMemoryLimit) {
		t.Errorf("above the limit: %v", err)
	}
	if _, _, err := f.archive.Advance(ctx, cursor, f.round(), 1<<20); !errors.As(err, new(*archive.ObjectError)) {
		t.Errorf("after skipping a manifest: %v", err)
	}
	next.Ranges[0].Since = next.Number
	if _, _, err := f.archive.Advance(ctx, cursor, next, 1<<20); !errors.Is(err, archive.ErrGap) {
		t.Errorf("after a gap: %v", err)
	}
}

// TestLaterClusterVersionIsNotDamage matters because a standby reloads after damage, and a salvage skips it.
func TestLaterClusterVersionIsNotDamage(t *testing.T) {
	f, ctx := newFixture(t, 1), t.Context()
	point := must(f.archive.Download(ctx, f.firstPoint(), archive.DownloadOptions{File: &memoryFile{}}))
	next := f.round()
	next.ClusterVersion = clusterversion.Current + 1
	_, _, advanceErr := f.archive.Advance(ctx, must(point.Cursor(ctx)), next, 1<<20)
	_, downloadErr := f.archive.Download(ctx, next, archive.DownloadOptions{File: &memoryFile{}, TolerateDamage: true})
	_, verifyErr := f.archive.Verify(ctx, next.Repeated(), archive.VerifyOptions{})
	for i, err := range []error{advanceErr, downloadErr, verifyErr} {
		if err == nil || !strings.Contains(err.Error(), "later release") || errors.As(err, new(*archive.ObjectError)) {
			t.Errorf("reader %d: %v", i, err)
		}
	}
}
