package mirror_test

import (
	"bytes"
	"flag"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/backlog"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/nodetest"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/storage/mirror"
)

// For a longer run, use: go test ./shard/storage/mirror -seeds 1000
var seeds = flag.Uint64("seeds", 12, "how many histories TestMirror tries")

// directLink delivers frames to a mirror synchronously.
type directLink struct {
	t       *testing.T
	replica *mirror.Mirror
}

func (l *directLink) Send(frame []byte) error {
	if records, ok := mirror.ParseRecords(frame); ok {
		if done, err := l.replica.TryApplyInline(records.Data, records.End); done || err != nil {
			return err
		}
	}
	return l.replica.Apply(slices.Clone(frame))
}

func (l *directLink) Enqueue(frame []byte) {
	if err := l.Send(frame); err != nil {
		l.t.Error(err)
	}
}

// moveAwayAndBack moves a shard to another node and back, while the other shards keep changing.
func moveAwayAndBack(t *testing.T, n *nodetest.Harness, i int, number, epoch uint64) {
	t.Helper()
	remote := enginetest.New(t, shard.Commands(), func(o *engine.Options) {
		o.Closed, o.Changelog = true, changelog.New().Shard(i)
	})
	localEngine := n.Clients[i].Engine
	for k, pair := range [][2]*engine.Engine{{localEngine, remote.Engine}, {remote.Engine, localEngine}} {
		from, to, number := pair[0], pair[1], number+uint64(k)
		n.ResolveAll(true)
		before, _ := from.KS.Backlog.End()
		from.BeginExport(number)
		to.BeginImport(number, shard.Makers())
		from.Seal()
		for done := false; !done; {
			var chunk []byte
			if chunk, done = from.ExportChunk(number, 1000); chunk != nil {
				if err := to.ImportChunk(chunk); err != nil {
					t.Fatal(err)
				}
			}
			for range 3 {
				n.Change((i + 1) % len(n.Shards))
			}
		}
		from.Close()
		from.EndExport(false)
		if err := to.EndImport(remote.Now); err != nil {
			t.Fatal(err)
		}
		to.Open(epoch + uint64(k))
		if after, _ := to.KS.Backlog.End(); after != before {
			t.Errorf("the move has changed the end of the backlog from %v to %v", before, after)
		}
	}
}

// TestMirror starts a replica at a random point and compares it with its primary later. The two must hold the same
// data, transaction tables and backlogs, even after shards have moved.
func TestMirror(t *testing.T) {
	slowtest.Skip(t)
	for seed := range *seeds {
		r := rand.New(rand.NewPCG(seed, 7))
		log := changelog.New()
		n := nodetest.New(t, r, log, 3, func(_ int, c *enginetest.Harness) { c.Engine.Open(1) })
		archived := make([]backlog.Position, len(n.Shards))
		work := func(limit int) {
			for range r.IntN(limit) {
				n.RandomOp()
			}
			switch i := r.IntN(len(n.Shards)); r.IntN(8) {
			case 0:
				n.Shards[i].StopBacklog()
			case 1, 2, 3:
				n.Shards[i].StartBacklog(r.Uint32())
				archived[i], _ = n.Shards[i].State().Backlog.End()
				n.RandomOp()
			case 4:
				archived[i], _ = n.Shards[i].State().Backlog.End()
				n.Shards[i].TrimBacklog(archived[i])
			}
			log.Flush()
		}
		for _, h := range n.Shards {
			h.StartBacklog(r.Uint32())
		}
		work(2000)
		s := mirror.New(shard.Makers())
		l := &directLink{t, s}
		reader := log.AddReader(func(r *changelog.Reader, records []byte, end uint64) {
			l.Enqueue(append(mirror.AppendRecordsHeader(nil, end, end), records...))
			r.Commit(end)
		})
		load := func() uint64 {
			work(20)
			return 0
		}
		for _, h := range n.Shards {
			work(100)
			if err := mirror.FullSync(t.Context(), h, l, load, false); err != nil {
				t.Fatal(err)
			}
		}
		work(1000)
		if r.IntN(2) == 0 {
			for k := range uint64(1 + r.IntN(2)) {
				moveAwayAndBack(t, n, r.IntN(3), 10+2*k, 10+2*k)
				work(300)
			}
		}
		work(50)
		n.ResolveAll(false)
		for at := range topology.SlotCount / 16 {
			mirror.SendDigest(n.Shards[at%3], 16*at+int(seed%16), log, l)
		}
		work(50)
		reader.Close()
		state, err := s.Finish()
		if err != nil || s.Diverged.Load() {
			t.Fatalf("seed %d: error %v, diverged = %v", seed, err, s.Diverged.Load())
		}
		for i, want := range n.Tables() {
			if got := state.Shards[i].KS.Txns.AppendSnapshot(nil); !bytes.Equal(got, want) {
				t.Errorf("seed %d, shard %d: transaction tables = %x, want %x", seed, i, got, want)
			}
		}
		for i, c := range n.Clients {
			end, _ := c.Engine.KS.Backlog.End()
			want, wantOK := c.Engine.KS.Backlog.Read(archived[i], end)
			got, ok := state.Shards[i].KS.Backlog.Read(archived[i], end)
			copyEnd, _ := state.Shards[i].KS.Backlog.End()
			if copyEnd != end || wantOK && (!ok || !bytes.Equal(slices.Concat(got...), slices.Concat(want...))) {
				t.Errorf("seed %d, shard %d: the backlogs differ, and end at %v and %v", seed, i, end, copyEnd)
			}
		}
		n.ResolveAll(false)
		for i, c := range n.Clients {
			if d := c.Engine.KS.FirstDifference(state.Shards[i].KS, math.MaxInt); d != "" ||
				state.Shards[i].Epoch != c.Engine.Epoch() {
				t.Fatalf("seed %d, shard %d, epoch %d: %s", seed, i, state.Shards[i].Epoch, d)
			}
		}
		state.Close()
	}
}

// TestDigest verifies that every change to a value changes its slot's digest, and that a command that changes nothing
// does not.
func TestDigest(t *testing.T) {
	h := enginetest.New(t, shard.Commands())
	h.Config.HashMaxEntries, h.Config.SetMaxIntset, h.Config.ZSetMaxEntries, h.Config.ListMaxSize = 2, 2, 2, 9
	digest := func() uint64 { return h.Engine.KS.Digest(int(slot.Of([]byte("{k}")))) }
	seen := map[uint64]string{digest(): "nothing"}
	for _, line := range []string{
		"SET {k}s 1", "SET {k}s a", "APPEND {k}s b", "EXPIRE {k}s 100", "HSET {k}h a 1", "HSET {k}h b 2 c 3 d 4",
		"HSET {k}h b 3", "RPUSH {k}l a b c d e f",
		"LSET {k}l 3 x", "LREM {k}l 1 x", "SADD {k}t a b c d", "SREM {k}t a", "ZADD {k}z 1 a 2 b 3 c",
		"ZINCRBY {k}z 1 a", "XADD {k}x 1-1 a b", "XADD {k}x 1-2 a c",
		"XGROUP CREATE {k}x g 0", "SELECT 1",
	} {
		h.Do(line)
		if before, known := seen[digest()]; known != (line == "SELECT 1") {
			t.Errorf("the digest after %s equals the digest after %s", line, before)
		}
		seen[digest()] = line
	}
}
