package archive_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"flag"
	"hash/crc32"
	"io"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/gateway/backup/snapshot/dump"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/archive"
	"github.com/troupedb/troupe/shard/storage/objectstore"
	"github.com/troupedb/troupe/shard/storage/objectstore/objectstoretest"
)

var seeds = flag.Uint64("seeds", 10, "how many histories TestPointsReproduceTheShards tries")

// expectLive verifies that the last manifest restores the shards as they are once their transactions have ended.
func (f *fixture) expectLive() {
	f.t.Helper()
	f.resolveAll()
	err := f.restore(f.last.Number, func(restored *keyspace.Keyspace) {
		first, _, _ := restored.Params()
		live := f.shards[slices.IndexFunc(f.shards, func(h *enginetest.Harness) bool {
			return h.Engine.KS.Covers(uint16(first))
		})].Engine.KS
		sameSeed := keyspace.New(live.Params()) // Keyspaces can be compared only if they have the same seed.
		defer sameSeed.Close()
		importer := keyspace.NewImport(sameSeed, shard.Makers())
		keyspace.NewSnapshotScan(restored, nil).Finish(func(ops []byte) { must(0, importer.Apply(ops)) })
		importer.Finish()
		if d := live.FirstDifference(sameSeed, math.MaxInt); d != "" {
			f.t.Fatalf("manifest %d, slot %d: %s", f.last.Number, first, d)
		}
	})
	if err != nil {
		f.t.Fatalf("manifest %d: %v", f.last.Number, err)
	}
}

// TestPointsReproduceTheShards restores points of shards that split and change their key patterns, and that have
// transactions in every state when a point or a base backup is taken.
func TestPointsReproduceTheShards(t *testing.T) {
	for seed := range *seeds {
		f := newFixture(t, seed)
		f.firstPoint()
		for round := range 20 {
			f.changeSome(200)
			switch {
			case round == 8:
				f.addKeyPattern()
			case f.rand.IntN(6) == 0:
				f.split()
			case f.rand.IntN(4) == 0:
				f.writeBase(f.rand.IntN(len(f.shards)))
			}
			f.changeSome(200)
			f.round()
			if f.rand.IntN(2) == 0 {
				f.expectLive()
			}
		}
	}
}

// TestLargeValue covers an operation that is longer than the reader's buffer and blobs that have several objects.
func TestLargeValue(t *testing.T) {
	f := newFixture(t, 1)
	f.firstPoint()
	f.resolveAll()
	value := make([]byte, 17<<20)
	must(rand.NewChaCha8([32]byte{}).Read(value))
	f.shards[f.shardOf("large")].DoArgs("SET", "large", string(value))
	f.round()
	f.expectLive()
	f.writeBase(f.shardOf("large"))
	f.round()
	f.expectLive()
}

// TestDamageIsNamed damages each object that a point needs, in several ways.
func TestDamageIsNamed(t *testing.T) {
	f := newFixture(t, 2)
	f.firstPoint()
	for range 5 {
		f.changeSome(100)
		f.round()
	}
	names := slices.DeleteFunc(f.store.Names(), func(name string) bool { return name == archive.ManifestName(1) })
	for i, name := range names {
		intact, other := must(f.store.Get(t.Context(), name)), must(f.store.Get(t.Context(), names[(i+1)%len(names)]))
		flipped := slices.Clone(intact)
		flipped[f.rand.IntN(len(flipped))] ^= 1
		for _, damaged := range [][]byte{nil, {}, intact[:len(intact)-1], flipped, other} {
			f.store.Replace(name, damaged)
			if damaged == nil {
				must(0, f.store.Delete(t.Context(), name))
			}
			err := f.restore(f.last.Number, func(*keyspace.Keyspace) {})
			if e, ok := errors.AsType[*archive.ObjectError](err); !ok || e.Name != name {
				t.Errorf("with %d bytes in %s: %v", len(damaged), name, err)
			}
		}
		f.store.Replace(name, intact)
	}
}

// forge replaces an object with contents whose checksum is valid.
func forge(store *objectstoretest.Memory, name string, contents []byte) {
	table := crc32.MakeTable(crc32.Castagnoli)
	sum := crc32.Checksum(slices.Concat([]byte(name), contents), table)
	store.Replace(name, binary.LittleEndian.AppendUint32(contents, sum))
}

func TestNewerFormatIsRefused(t *testing.T) {
	f := newFixture(t, 3)
	name := archive.ManifestName(f.firstPoint().Number)
	forge(f.store, name, []byte("TROUPE\x02"))
	if _, err := f.archive.Latest(t.Context()); err == nil || !strings.Contains(err.Error(), "format version 2") {
		t.Errorf("got %v", err)
	}
}

// withBase returns a copy of a manifest, under the next number, in which the first range has only the given base.
func (f *fixture) withBase(write func(io.Writer) error) uint64 {
	m := f.round()
	m.Number++
	m.LastPoint = m.Stamp
	r := &m.Ranges[0]
	r.Base, r.FirstChanges = must(f.archive.WriteBase(f.t.Context(), m.Number, 0, write)), archive.Stamp{}
	r.Base.Position = r.End
	must(0, f.archive.CreateManifest(f.t.Context(), m))
	return m.Number
}

// TestForgedOperations verifies that the reader survives base backups whose checksums are valid but whose operations
// have been changed at random.
func TestForgedOperations(t *testing.T) {
	f := newFixture(t, 4)
	f.firstPoint()
	start := f.last.Ranges[0].End
	for range 300 {
		f.change()
	}
	e := f.shards[0].Engine
	end, _ := e.KS.Backlog.End()
	pieces, _ := e.KS.Backlog.Read(start, end)
	var ops []byte
	f.resolveAll()
	scan := keyspace.NewSnapshotScan(e.KS, nil)
	scan.OmitBacklog()
	scan.Finish(func(b []byte) { ops = append(ops, b...) })
	scan.Close()
	ops = append(ops, slices.Concat(pieces...)...)
	for range 200 {
		forged := slices.Clone(ops)
		forged[f.rand.IntN(len(forged))] = byte(f.rand.Uint32())
		err := f.restore(f.withBase(func(w io.Writer) error {
			_, err := w.Write(forged)
			return err
		}), func(ks *keyspace.Keyspace) {
			_ = dump.NewWriter(io.Discard, "", true, time.Time{}).Add(t.Context(), ks)
		})
		if _, named := errors.AsType[*archive.ObjectError](err); err != nil && !named {
			t.Fatal(err)
		}
	}
}

// TestDecompressionBombs verifies that small objects cannot make the reader exceed its memory limit.
func TestDecompressionBombs(t *testing.T) {
	f := newFixture(t, 5)
	f.firstPoint()
	megabyte := make([]byte, 1<<20)
	for name, next := range map[string]func(i int) []byte{
		"one endless operation": func(i int) []byte {
			if i == 0 {
				return keyspace.AppendTxnHeader(nil, 1<<40)
			}
			return megabyte
		},
		"many empty staged chunks": func(int) []byte {
			const opStage = 10
			ops := bytes.Repeat([]byte{opStage, 1, 1, 0}, 1<<18)
			return append(keyspace.AppendTxnHeader(nil, len(ops)), ops...)
		},
		"a stream entry with many fields": func(int) []byte {
			ops := (&keyspace.Entry{Name: []byte("{b}")}).AppendLarge(nil, keyspace.Stream, 0)
			return keyspace.AppendElement(ops, append([]byte{1}, megabyte[:16]...), make([]byte, 4<<20))
		},
		"many large keys": func(i int) []byte {
			return (&keyspace.Entry{Name: []byte{'{', 'b', '}', byte(i)}}).AppendString(nil, megabyte)
		},
	} {
		err := f.restore(f.withBase(func(w io.Writer) error {
			for i := range 80 {
				must(w.Write(next(i)))
			}
			return nil
		}), func(*keyspace.Keyspace) {})
		if !errors.Is(err, archive.ErrMemoryLimit) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestPointAt(t *testing.T) {
	f := newFixture(t, 6)
	first := f.firstPoint()
	times := map[uint64]time.Time{first.Number: first.Time}
	for range 20 {
		m := f.round()
		times[m.Number] = m.Time
	}
	const missing = 12
	must(0, f.store.Delete(t.Context(), archive.ManifestName(missing)))
	latest := must(f.archive.Latest(t.Context()))
	for number, at := range times {
		for _, later := range []time.Duration{0, time.Second - time.Millisecond} {
			m, err := f.archive.PointAt(t.Context(), latest, at.Add(later))
			// After the previous manifest's time, the missing manifest may be the right one.
			if number == missing || number == missing-1 && later > 0 {
				if _, named := errors.AsType[*archive.ObjectError](err); !named {
					t.Errorf("%v after manifest %d: %v", later, number, err)
				}
			} else if err != nil || m.Number != number {
				t.Errorf("%v after manifest %d: got %v, %v", later, number, m, err)
			}
		}
	}
	if _, err := f.archive.PointAt(t.Context(), latest, first.Time.Add(-1)); !errors.Is(err, archive.ErrNoPoint) {
		t.Errorf("before the first point: %v", err)
	}
}

// overwritingStore ignores the condition on Create, as some S3-compatible stores do.
type overwritingStore struct{ objectstore.Store }

func (s overwritingStore) Create(ctx context.Context, name string, data []byte) error {
	return errors.Join(s.Delete(ctx, name), s.Store.Create(ctx, name, data))
}

func TestInit(t *testing.T) {
	ctx, store := t.Context(), &objectstoretest.Memory{}
	if id := must(archive.New(store).Init(ctx)); must(archive.New(store).Init(ctx)) != id {
		t.Error("the ID has changed")
	}
	if _, err := archive.New(overwritingStore{store}).Init(ctx); err == nil {
		t.Error("accepted a store that overwrites objects")
	}
	used := &objectstoretest.Memory{}
	must(0, used.Create(ctx, "photos/cat.jpg", bytes.Repeat([]byte{1}, 10)))
	if _, err := archive.New(used).Init(ctx); err == nil || len(used.Names()) != 1 {
		t.Errorf("a store with other objects: %v, and it now has %q", err, used.Names())
	}
}
