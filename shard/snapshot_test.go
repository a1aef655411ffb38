package shard_test

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/troupedb/troupe/actors/system"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// TestSnapshotDuringWrites takes a snapshot during writes and applies the subsequent log records to it. The result must
// equal the shard.
func TestSnapshotDuringWrites(t *testing.T) {
	log := changelog.New()
	h := enginetest.New(t, shard.Commands(), func(o *engine.Options) { o.Changelog = log.Shard(0) })
	actors := system.New(slog.New(slog.DiscardHandler))
	defer actors.Shutdown()
	s, err := shard.Spawn(actors, 0, h.Engine)
	if err != nil {
		t.Fatal(err)
	}
	r := rand.New(rand.NewPCG(1, 2))
	write := func(times int) {
		s.TestingCall(func(*engine.Engine) {
			for range times {
				h.Do(fmt.Sprintf("SET key%d %d", r.IntN(20000), r.IntN(100)))
				h.Do(fmt.Sprintf("HSET hash%d field%d %d", r.IntN(3), r.IntN(5000), r.IntN(100)))
				h.Do(fmt.Sprintf("RPUSH list%d %d", r.IntN(10), r.IntN(1000)))
				h.Do(fmt.Sprintf("~del key%d", r.IntN(20000)))
			}
		})
	}
	write(20000)
	copied := h.Engine.KS.NewReplacement(1)
	defer copied.Close()
	copied.Advance(h.Now)
	imp := keyspace.NewImport(copied, shard.Makers())
	chunks := 0
	apply := func(ops []byte) error {
		if chunks++; chunks%2 == 0 {
			write(20)
		}
		return imp.Apply(ops)
	}
	err = s.Snapshot(t.Context(),
		shard.SnapshotOptions{Write: apply, OnConsistent: func(rest []byte, at shard.SnapshotPoint) {
			if err := imp.Apply(rest); err != nil || at.Position != log.Last() {
				t.Error(err, at)
			}
			log.AddReader(func(_ *changelog.Reader, records []byte, _ uint64) {
				if err := changelog.Each(records, func(r *changelog.Record) error {
					return r.Parts(func(p *changelog.Part) error { return imp.Apply(p.Operations) })
				}); err != nil {
					t.Error(err)
				}
			})
		}})
	if err != nil || chunks < 5 {
		t.Fatalf("%v after %d chunks", err, chunks)
	}
	write(1000)
	log.Flush()
	imp.Finish()
	if d := h.Engine.KS.FirstDifference(copied, math.MaxInt); d != "" {
		t.Error(d)
	}
	errDiskFull := errors.New("disk full")
	if err := s.Snapshot(t.Context(),
		shard.SnapshotOptions{Write: func([]byte) error { return errDiskFull }}); err != errDiskFull {
		t.Error(err)
	}
}
