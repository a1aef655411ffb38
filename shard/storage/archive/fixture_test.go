package archive_test

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/backlog"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/storage/archive"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/storage/objectstore/objectstoretest"
	"github.com/troupedb/troupe/shard/txn"
)

// fixture runs random commands and transactions on real engines, and archives their changes.
type fixture struct {
	t        *testing.T
	rand     *rand.Rand
	store    *objectstoretest.Memory
	archive  *archive.Archive
	shards   []*enginetest.Harness // by shard number
	patterns *topology.KeyPatterns
	pending  []pendingTxn
	lastSaga engine.SagaID
	last     *archive.Manifest
	bases    map[int]archive.Base // by shard number, those that no manifest names yet
}

// pendingTxn is a transaction that is prepared on some shards.
type pendingTxn struct {
	saga    engine.SagaID
	id      txn.ID
	shards  []int
	decided bool
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func newFixture(t *testing.T, seed uint64) *fixture {
	f := &fixture{
		t: t, rand: rand.New(rand.NewPCG(seed, 11)), store: &objectstoretest.Memory{}, lastSaga: 100,
		bases: map[int]archive.Base{},
	}
	f.archive = archive.New(f.store)
	for i := range 2 {
		e := f.addShard(i*slot.Count/2, slot.Count/2)
		e.Open(1)
		e.ChangeBacklog(backlog.StartOp(f.rand.Uint32()))
	}
	return f
}

// addShard adds a closed shard with a log of its own.
func (f *fixture) addShard(first, slots int) *engine.Engine {
	log := changelog.New()
	log.EnablePatches(64)
	h := enginetest.New(f.t, shard.Commands(), func(o *engine.Options) {
		o.FirstSlot, o.Slots, o.Closed = first, slots, true
		o.Changelog, o.Makers = log.Shard(len(f.shards)), shard.Makers()
	})
	h.Config.HashMaxEntries, h.Config.ZSetMaxEntries, h.Config.ListMaxSize, h.Config.Notify = 16, 8, 4, 0
	h.Engine.SetCoordinators(len(f.shards), enginetest.Coordinators{})
	f.shards = append(f.shards, h)
	return h.Engine
}

func (f *fixture) shardOf(key string) int {
	return slices.IndexFunc(f.shards, func(h *enginetest.Harness) bool {
		return h.Engine.KS.Covers(slot.Under(f.patterns, []byte(key)))
	})
}

// command returns a random write command on one key.
func (f *fixture) command() []string {
	k, v := f.rand.IntN(12), f.rand.IntN(40)
	prefix := ""
	if f.patterns != nil && f.rand.IntN(2) == 0 {
		prefix = fmt.Sprintf("user:%d:", v%4)
	}
	formats := []string{
		"SET %ss%d %0200d", "APPEND %ss%d %d", "SETRANGE %ss%d %d0 x", "INCRBY %sn%d %d", "EXPIRE %ss%d -%d",
		"HSET %sh%d f%d v", "HDEL %sh%d f%d", "HEXPIRE %sh%d 1000 FIELDS 1 f%d", "EXPIRE %sh%d 1%d00",
		"RPUSH %sl%d %d a b", "LSET %sl%d 1 %d", "LREM %sl%d 1 %d", "LINSERT %sl%d BEFORE a %d",
		"SADD %st%d %d", "ZADD %sz%d 1 %d", "ZREM %sz%d %d", "XADD %sx%d * f %d", "XTRIM %sx%d MAXLEN %d",
	}
	return strings.Fields(fmt.Sprintf(formats[f.rand.IntN(len(formats))], prefix, k, v+1))
}

// change makes a random change.
func (f *fixture) change() {
	args := f.command()
	h := f.shards[f.shardOf(args[1])]
	switch n := f.rand.IntN(200); {
	case n < 30, h.Engine.Locked(0, []byte(args[1])):
		f.resolve()
	case n < 40:
		f.prepare()
	case n < 48:
		f.rename(h, args[1], f.command()[1])
	case n == 48 && len(f.pending) == 0:
		h.Engine.KS.Swap(0, 1)
	default:
		h.DoArgs(args...)
	}
	h.Engine.FlushEffects()
}

func (f *fixture) changeSome(limit int) {
	for range f.rand.IntN(limit) {
		f.change()
	}
}

func (f *fixture) rename(h *enginetest.Harness, from, to string) {
	var source, target keyspace.Key
	ks := h.Engine.KS
	ks.Key(&source, 0, []byte(from))
	ks.Key(&target, 0, []byte(to))
	if ks.Covers(target.Slot) && !h.Engine.Locked(0, target.Name) && ks.Peek(&source) != 0 && ks.Peek(&target) == 0 {
		ks.Move(&source, ks.Peek(&source), &target)
	}
}

func (f *fixture) run(i int, t *engine.Task) {
	t.Attempt, t.Now = 1, f.shards[i].Now
	f.shards[i].Engine.HandleTask(t)
	f.shards[i].Engine.FlushEffects()
	if t.Result != engine.Ran {
		f.t.Fatalf("task of kind %d on shard %d: result = %d", t.Kind, i, t.Result)
	}
}

func (f *fixture) step(i int, args []string) engine.Work {
	step := engine.SagaStep{Cmd: f.shards[i].Table.Find(strings.ToLower(args[0])), Key: 1}
	step.Args = bytes.Fields([]byte(strings.Join(args, " ")))
	return engine.Work{Shard: i, Steps: []engine.SagaStep{step}}
}

// prepare prepares a transaction on up to three shards, and sometimes records its decision.
func (f *fixture) prepare() {
	f.lastSaga++
	home, begin := f.rand.IntN(len(f.shards)), &engine.Task{Kind: engine.TaskBegin}
	f.run(home, begin)
	p := pendingTxn{saga: f.lastSaga, id: begin.Txn, decided: f.rand.IntN(3) > 0}
	for range 3 {
		args := f.command()
		i := f.shardOf(args[1])
		if slices.Contains(p.shards, i) || f.shards[i].Engine.Locked(0, []byte(args[1])) {
			continue
		}
		if args[0] == "SET" { // All chunks but the last are staged.
			for from := 0; from < 60; from += 20 {
				chunk := fmt.Sprintf("~putchunk %s 60 0 copy_to %d %d %020d", args[1], from, from+20, f.rand.Uint64())
				f.run(i, &engine.Task{Saga: p.saga, First: true, Work: f.step(i, strings.Fields(chunk))})
			}
			args[0] = "APPEND"
		}
		f.run(i, &engine.Task{Saga: p.saga, First: true, Txn: p.id, Work: f.step(i, args)})
		p.shards = append(p.shards, i)
	}
	if p.decided {
		participants := []txn.ShardEpoch{{Shard: enginetest.RemoteShard, Epoch: 1}}
		f.run(home, &engine.Task{Kind: engine.TaskDecide, Saga: p.saga, Txn: p.id, Participants: participants})
	}
	f.pending = append(f.pending, p)
}

// resolve applies or undoes the oldest pending transaction on one of its shards.
func (f *fixture) resolve() {
	if len(f.pending) == 0 {
		return
	}
	p := &f.pending[0]
	if len(p.shards) == 0 {
		f.pending = f.pending[1:]
		return
	}
	t := &engine.Task{Kind: engine.TaskAbort, Saga: p.saga, Txn: p.id}
	if p.decided {
		t.Kind = engine.TaskMessage
		t.Message = &txn.Message{Kind: txn.Commit, Home: txn.ShardEpoch{Shard: p.id.Home, Epoch: p.id.Epoch}, Txn: p.id}
	}
	f.run(p.shards[0], t)
	p.shards = p.shards[1:]
}

func (f *fixture) resolveAll() {
	for len(f.pending) > 0 {
		f.resolve()
	}
}

// split splits a random shard in the middle.
func (f *fixture) split() {
	f.resolveAll()
	parent := f.shards[f.rand.IntN(len(f.shards))].Engine
	first, slots, _ := parent.KS.Params()
	child := f.addShard(0, 1)
	parent.BeginSplit(1, first+slots/2)
	child.BeginImport(1, shard.Makers())
	parent.Seal()
	for done := false; !done; {
		var chunk []byte
		chunk, done = parent.ExportChunk(1, 1000)
		must(0, child.ImportChunk(chunk))
	}
	parent.Narrow(slots / 2)
	must(0, child.EndImport(enginetest.StartTime))
	parent.Open(parent.Epoch() + 1)
	child.Open(parent.Epoch())
	clear(f.bases)
}

// addKeyPattern puts a key pattern into effect that no stored key matches.
func (f *fixture) addKeyPattern() {
	f.resolveAll()
	f.patterns = must(topology.NewKeyPatterns("user:*:"))
	for _, h := range f.shards {
		h.Engine.SetKeyPatterns(f.patterns)
	}
}

// writeBase writes a base backup of a shard that changes in the meantime.
func (f *fixture) writeBase(i int) {
	e := f.shards[i].Engine
	first, _, _ := e.KS.Params()
	scan := engine.NewSnapshotScan(e)
	defer scan.End()
	scan.OmitBacklog()
	base := must(f.archive.WriteBase(f.t.Context(), f.last.Number, first, func(w io.Writer) error {
		for !scan.CanFinish() {
			ops, _ := scan.Next(200, false)
			must(w.Write(ops))
			f.changeSome(6)
		}
		if !scan.Finish(func(ops []byte) { must(w.Write(ops)) }) {
			f.t.Fatal("the snapshot is not consistent")
		}
		return nil
	}))
	base.Position, _ = e.KS.Backlog.End()
	f.bases[i] = base
}

// round writes the next manifest.
func (f *fixture) round() *archive.Manifest {
	ctx := f.t.Context()
	m := &archive.Manifest{Stamp: archive.Stamp{Number: 1, Time: time.UnixMilli(enginetest.StartTime).UTC()}}
	if f.last == nil {
		m.State = must(f.archive.WriteState(ctx, 1, &archive.State{Functions: [][]byte{[]byte("\xffcode")}}))
	} else {
		m.Stamp = archive.Stamp{Number: f.last.Number + 1, Time: f.last.Time.Add(time.Second)}
		m.State, m.LastPoint, m.Retention = f.last.State, f.last.LastPoint, f.last.Retention
	}
	pieces := make([][][]byte, len(f.shards))
	for i := range f.shards {
		var r archive.Range
		r, pieces[i] = f.nextRange(i, m.Stamp)
		m.Ranges = append(m.Ranges, r)
	}
	changes := must(f.archive.WriteChanges(ctx, m.Number, pieces, f.rand.IntN(2)<<16, func() {}))
	for i := range m.Ranges {
		m.Ranges[i].Section, m.Inline = changes.Sections[i], changes.Inline
	}
	slices.SortFunc(m.Ranges, func(a, b archive.Range) int { return a.First - b.First })
	if m.IsPoint() {
		m.LastPoint = m.Stamp
		if m.Retention.Oldest.Number == 0 {
			m.Retention.Oldest = m.Stamp
		}
	}
	must(0, f.archive.CreateManifest(ctx, m))
	f.last = m
	return m
}

// nextRange returns the range of a shard in the next manifest, and its changes.
func (f *fixture) nextRange(i int, next archive.Stamp) (r archive.Range, pieces [][]byte) {
	e := f.shards[i].Engine
	first, slots, _ := e.KS.Params()
	end, _ := e.KS.Backlog.End()
	if previous := f.last.Covering(first, slots); previous != nil {
		var ok bool
		if pieces, ok = e.KS.Backlog.Read(previous.End, end); !ok {
			f.t.Fatalf("shard %d does not continue the archive", i)
		}
		r = *previous
	}
	r.First, r.Slots, r.End = first, slots, end
	if base, finished := f.bases[i]; finished {
		r.Base, r.FirstChanges = base, archive.Stamp{}
		delete(f.bases, i)
	}
	if r.FirstChanges.Number == 0 && r.HasBase() && r.Base.Position != end {
		r.FirstChanges = next
	}
	e.ChangeBacklog(backlog.TrimOp(end))
	return r, pieces
}

// firstPoint writes manifests until one is a restore point.
func (f *fixture) firstPoint() *archive.Manifest {
	f.changeSome(300)
	f.round()
	for i := range f.shards {
		f.writeBase(i)
	}
	return f.round()
}

// memoryFile implements archive.File.
type memoryFile struct{ bytes.Buffer }

func (m *memoryFile) ReadAt(b []byte, offset int64) (int, error) {
	return bytes.NewReader(m.Bytes()).ReadAt(b, offset)
}

// restore downloads a point, and passes each of its ranges to check.
func (f *fixture) restore(number uint64, check func(*keyspace.Keyspace)) error {
	ctx := f.t.Context()
	m, err := f.archive.Manifest(ctx, number)
	if err != nil {
		return err
	}
	point, err := f.archive.Download(ctx, m, archive.DownloadOptions{File: &memoryFile{}, MemoryLimit: 64 << 20})
	for i := 0; err == nil && i < len(m.Ranges); i++ {
		var ks *keyspace.Keyspace
		if ks, err = point.Rebuild(ctx, i, shard.Makers()); err == nil {
			check(ks)
			ks.Close()
		}
	}
	return err
}
