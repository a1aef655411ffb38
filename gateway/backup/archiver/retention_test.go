package archiver

import (
	"context"
	"io"
	"math/rand/v2"
	"path"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/gateway/backup/archiver/rounds"
	"github.com/troupedb/troupe/shard/backlog"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/archive"
	"github.com/troupedb/troupe/shard/storage/objectstore/objectstoretest"
)

// weeks runs the real leader and the real archive through simulated weeks. The test plays the node, whose shards are
// only backlogs, because a node would take far too long for that much time.
type weeks struct {
	t       *testing.T
	rand    *rand.Rand
	store   *objectstoretest.Memory
	archive *archive.Archive
	leader  *rounds.Leader
	view    rounds.View
	state   archive.State
	logs    [][]byte             // by shard, all changes so far
	bases   map[int]archive.Base // by shard, those that are complete
}

const retention = 3 * 24 * time.Hour

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func newWeeks(t *testing.T, seed uint64) *weeks {
	w := &weeks{
		t: t, rand: rand.New(rand.NewPCG(seed, 5)), store: &objectstoretest.Memory{}, leader: rounds.NewLeader("/"),
		logs: make([][]byte, 2), bases: map[int]archive.Base{},
	}
	w.archive = archive.New(w.store)
	w.view = rounds.View{
		Now: time.Unix(1_800_000_000, 0), Topology: topology.SingleNode(topology.EvenSlots(2)), Retention: retention,
		Interval: time.Second, State: func() *archive.State { return new(w.state) },
	}
	return w
}

// round lets time pass, changes all shards but the first, and runs a round.
func (w *weeks) round(after time.Duration) {
	ctx := w.t.Context()
	w.view.Now, w.view.Elapsed, w.view.Random = w.view.Now.Add(after), w.view.Elapsed+after, w.rand.Uint64()
	for shard := 1; shard < len(w.logs); shard++ {
		w.logs[shard] = (&keyspace.Entry{Name: []byte("key")}).AppendInt(w.logs[shard], w.rand.Int64())
	}
	if _, m := w.leader.Owned(w.view); m != nil && w.rand.IntN(50) == 0 { // A repair renews a base backup out of turn.
		base := m.Ranges[w.rand.IntN(len(m.Ranges))].Base.Blob
		w.leader.Audited([]archive.Defect{{ObjectError: &archive.ObjectError{Name: "base"}, Blob: base}})
	}
	var probe rounds.Request
	for action := w.leader.Tick(w.view); action != nil; {
		switch a := action.(type) {
		case rounds.Open:
			action = w.leader.Opened(w.view, must(w.archive.Init(ctx)), must(w.archive.Latest(ctx)), nil)
		case rounds.Commit:
			if a.State != nil {
				a.Manifest.State = must(w.archive.WriteState(ctx, a.Manifest.Number, a.State))
			}
			err := io.ErrClosedPipe // A round that fails leaves its objects behind.
			if w.rand.IntN(10) > 0 {
				err = w.archive.CreateManifest(ctx, a.Manifest)
			}
			action = w.leader.Committed(w.view, a.Manifest, err)
		case rounds.Broadcast:
			if a.Calls[0].Step == rounds.Probe {
				probe = a.Calls[0].Request
			}
			action = w.leader.Responded(w.view, []rounds.Result{{Response: w.respond(a.Calls[0].Step, &probe)}})
		}
	}
	if e := w.leader.DueExpiry(w.view); e != nil {
		oldest, _, err := expire(ctx, w.archive, e)
		w.leader.Expired(w.view, oldest, err)
	}
}

func (w *weeks) respond(step rounds.Step, probe *rounds.Request) rounds.Response {
	ctx, manifest := w.t.Context(), probe.Announcement.Manifest
	response, pieces := rounds.Response{Changed: true}, make([][][]byte, len(probe.Shards))
	for i, plan := range probe.Shards {
		end := backlog.Position{}.After(w.logs[i])
		if probe.Round == 0 && plan.BaseFrom != 0 && w.rand.IntN(3) > 0 { // An earlier one may be abandoned.
			first, _ := w.view.Topology.Range(i)
			base := must(w.archive.WriteBase(ctx, manifest, first, func(io.Writer) error { return nil }))
			base.Position = end
			w.bases[i] = base
		}
		report := rounds.Report{End: end, Continues: plan.Archived != nil}
		if report.Continues && *plan.Archived != end {
			pieces[i] = [][]byte{w.logs[i][plan.Archived.Offset:]}
		}
		if w.rand.IntN(3) == 0 { // A base backup can take several rounds.
			report.Base = w.bases[i]
		}
		response.Shards = append(response.Shards, report)
	}
	if step == rounds.Upload {
		changes := must(w.archive.WriteChanges(ctx, manifest+1, pieces, w.rand.IntN(2)<<16, func() {}))
		for i := range response.Shards {
			response.Shards[i].Section, response.Inline = changes.Sections[i], changes.Inline
		}
	}
	return response
}

// split splits a random shard.
func (w *weeks) split() {
	topo, parent := w.view.Topology, w.rand.IntN(len(w.logs))
	first, slots := topo.Range(parent)
	firsts := append(slices.Clone(topo.Firsts()), uint32(first+slots/2))
	w.view.Topology = topology.SingleNode(must(topology.NewSlots(firsts)))
	w.logs = append(w.logs, slices.Clone(w.logs[parent]))
	delete(w.bases, parent)
}

func (w *weeks) latest() *archive.Manifest { return must(w.archive.Latest(w.t.Context())) }

// TestRetention verifies that every retained point can be read, and that old objects remain only if one needs them.
func TestRetention(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	w, ctx := newWeeks(t, 1), t.Context()
	for i := range 3 * 7 * 24 * 2 {
		switch {
		case i%200 == 100:
			w.split()
		case i%130 == 0:
			w.state.KeyPatterns = []byte{byte(i)}
		case i%70 == 0:
			w.leader = rounds.NewLeader("/")
		}
		w.round(30 * time.Minute)
	}
	latest := w.latest()
	if age := latest.Time.Sub(latest.Retention.Oldest.Time); age < retention || age > retention+5*time.Hour {
		t.Errorf("the oldest point is %v old", age)
	}
	oldest := must(w.archive.Manifest(ctx, latest.Retention.Oldest.Number))
	must(w.archive.Prune(ctx, oldest)) // The leader would do so within an hour.
	reads := &recordingStore{Memory: w.store}
	for number := oldest.Number; number <= latest.Number; number++ {
		a := archive.New(reads)
		must(a.Download(ctx, must(a.Manifest(ctx, number)), archive.DownloadOptions{File: &objectstoretest.File{}}))
	}
	for _, name := range w.store.Names() {
		// What a failed round has left stays until its manifest's number is no longer needed.
		_, read := reads.names.Load(name)
		if !read && path.Base(name) < path.Base(archive.ManifestName(oldest.FirstNeeded())) {
			t.Errorf("%s remains, although no retained point needs it", name)
		}
	}
	first := must(w.archive.Manifest(ctx, oldest.FirstNeeded()))
	if pinned := latest.Time.Sub(first.Time); pinned > retention+36*time.Hour {
		t.Errorf("the oldest point needs a manifest that is %v old", pinned)
	}
}

// TestRetentionIsCautious verifies that neither a wrong clock nor a data loss erases history.
func TestRetentionIsCautious(t *testing.T) {
	t.Parallel()
	w := newWeeks(t, 2)
	for range 4 * 24 * 2 {
		w.round(30 * time.Minute)
	}
	before := w.latest().Retention
	w.view.Topology.Losses = []topology.Loss{{ID: 1}}
	for range 24 {
		w.round(30 * time.Minute)
	}
	if after := w.latest().Retention; after.Horizon.Sub(before.Horizon) > 2*time.Hour { // One may have been under way.
		t.Errorf("with an unacknowledged loss, the horizon has moved from %v to %v", before.Horizon, after.Horizon)
	}
	before, w.view.Topology.Losses = w.latest().Retention, nil
	w.view.Now = w.view.Now.AddDate(1, 0, 0)
	for range 50 {
		w.round(time.Minute)
	}
	if advance := w.latest().Retention.Horizon.Sub(before.Horizon); advance != 2*time.Hour {
		t.Errorf("after the clock has jumped by a year, the horizon has advanced by %v", advance)
	}
}

// recordingStore notes which objects are read.
type recordingStore struct {
	*objectstoretest.Memory
	names sync.Map
}

func (s *recordingStore) Get(ctx context.Context, name string) ([]byte, error) {
	s.names.Store(name, true)
	return s.Memory.Get(ctx, name)
}

// TestRetentionAfterTakeover verifies that a new owner keeps the former owner's points for as long as that would have.
func TestRetentionAfterTakeover(t *testing.T) {
	w := newWeeks(t, 1)
	run := func(d time.Duration) {
		for range d / time.Hour {
			w.round(time.Hour)
		}
	}
	run(24 * time.Hour)
	before := w.latest()
	w.view.Owner, w.view.Retention = archive.Owner{Origin: "new", ID: "new"}, time.Hour
	must(w.archive.TakeOver(t.Context(), archive.Claim{Owner: w.view.Owner, Replaces: before.OwnerID()}, w.view.Now))
	run(36 * time.Hour)
	if oldest := w.latest().Retention.Oldest; oldest.Number != before.Retention.Oldest.Number {
		t.Errorf("the oldest point has become %v", oldest)
	}
	run(2 * retention)
	if oldest := w.latest().Retention.Oldest; oldest.Number <= before.Number {
		t.Errorf("the oldest point is still %v", oldest)
	}
}
