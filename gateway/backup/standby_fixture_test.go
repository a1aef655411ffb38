package backup_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/cmd/server/servertest"
	"github.com/troupedb/troupe/gateway/backup/standby"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/storage/archive"
	"github.com/troupedb/troupe/shard/storage/objectstore"
	"github.com/troupedb/troupe/shard/storage/objectstore/objectstoretest"
)

// standbyFixture has a source that backs up, and a node with other shards that can become its standby.
type standbyFixture struct {
	t                    *testing.T
	objects              *objectstoretest.Memory
	archive              *archive.Archive
	store                *faultyStore // the objects as the standby sees them
	sourceNode, node     *server.Node
	source, standby      *servertest.Client
	marks, expectedLoads int
}

// faultyStore is a store that can fail, and that counts the downloads of whole points.
type faultyStore struct {
	objectstore.Store
	down      atomic.Bool
	readOnly  atomic.Bool
	basesDown atomic.Bool
	loads     atomic.Int64
}

var errUnreachable = errors.New("the store is unreachable")

func (s *faultyStore) Get(ctx context.Context, name string) ([]byte, error) {
	isBase := strings.HasPrefix(name, "bases/")
	if s.down.Load() || isBase && s.basesDown.Load() {
		return nil, errUnreachable
	}
	if isBase && strings.Contains(name, "-00000-") {
		s.loads.Add(1)
	}
	return s.Store.Get(ctx, name)
}

func (s *faultyStore) Create(ctx context.Context, name string, data []byte) error {
	if s.down.Load() || s.readOnly.Load() {
		return errUnreachable
	}
	return s.Store.Create(ctx, name, data)
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func newStandbyFixture(t *testing.T) *standbyFixture {
	t.Parallel()
	f := &standbyFixture{t: t, objects: &objectstoretest.Memory{}, expectedLoads: 1}
	f.archive, f.store = archive.New(f.objects), &faultyStore{Store: f.objects}
	f.sourceNode = servertest.Start(t, func(cfg *server.Config) {
		cfg.Shards, cfg.OpenStore = 5, func(string) (objectstore.Store, error) { return f.objects, nil }
	})
	f.node = servertest.Start(t, func(cfg *server.Config) {
		cfg.Shards, cfg.OpenStore = 3, func(string) (objectstore.Store, error) { return f.store, nil }
	})
	f.source, f.standby = servertest.Dial(t, f.sourceNode), servertest.Dial(t, f.node)
	f.source.Expect("CONFIG SET backup-url /archive backup-interval 100ms", "+OK")
	return f
}

// await polls until check returns nil.
func (f *standbyFixture) await(check func() error) {
	f.t.Helper()
	for deadline := time.Now().Add(2 * servertest.Timeout); ; time.Sleep(10 * time.Millisecond) {
		err := check()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			f.t.Fatalf("%v; the standby's status is %+v", err, f.status())
		}
	}
}

func decode[T any](t testing.TB, reply string) (v *T) {
	t.Helper()
	text, err := strconv.Unquote(reply)
	if err != nil || json.Unmarshal([]byte(text), &v) != nil {
		t.Fatalf("unexpected reply %s", reply)
	}
	return v
}

func (f *standbyFixture) status() *stats.Standby {
	f.t.Helper()
	return decode[stats.Standby](f.t, f.standby.Do("TROUPE STANDBY STATUS"))
}

// awaitProblem waits until the standby is in the given phase, and reports a problem with the given text.
func (f *standbyFixture) awaitProblem(phase stats.StandbyPhase, text string) {
	f.t.Helper()
	f.await(func() error {
		if st := f.status(); st.Phase != phase || !strings.Contains(st.Problem, text) {
			return fmt.Errorf("want the phase %s and the problem %q", phase, text)
		}
		return nil
	})
}

// start starts the standby, and waits until it has caught up.
func (f *standbyFixture) start() {
	f.t.Helper()
	decode[stats.Standby](f.t, f.standby.Do("TROUPE STANDBY START /archive"))
	f.catchUp()
}

func (f *standbyFixture) promote(option string) *standby.Promotion {
	f.t.Helper()
	return decode[standby.Promotion](f.t, f.standby.Do("TROUPE STANDBY PROMOTE "+option))
}

// mark writes a new value to the key "mark" in the source, and returns the reply to a GET of it.
func (f *standbyFixture) mark() string {
	f.marks++
	f.source.Expect("SELECT 0", "+OK")
	f.source.Expect(fmt.Sprint("SET mark ", f.marks), "+OK")
	return strconv.Quote(strconv.Itoa(f.marks))
}

// catchUp waits until the standby has exactly the source's keys. It fails if that took an unexpected reload, which
// would hide any error in applying changes.
func (f *standbyFixture) catchUp() {
	f.t.Helper()
	mark := f.mark()
	f.await(func() error {
		if got := f.standby.Do("GET mark"); got != mark {
			return fmt.Errorf("the mark is %s instead of %s", got, mark)
		}
		return compare(keysOf(f.sourceNode), keysOf(f.node))
	})
	if loads := f.store.loads.Load(); loads != int64(f.expectedLoads) {
		f.t.Fatalf("the standby has downloaded %d whole points, want %d", loads, f.expectedLoads)
	}
}

// archived waits until the archive has the source's keys, turns the source's backups off, and returns the last point.
func (f *standbyFixture) archived() *archive.Manifest {
	f.t.Helper()
	f.await(func() error {
		m := must(f.archive.Latest(f.t.Context()))
		if m == nil || !m.IsPoint() {
			return archive.ErrNoPoint
		}
		return compare(keysOf(f.sourceNode), f.restore(m))
	})
	f.sourceNode.Archiver.Stop()
	return must(f.archive.Latest(f.t.Context()))
}

// copyInto adds the keys of src to dst.
func copyInto(dst, src *keyspace.Keyspace) {
	scan := keyspace.NewSnapshotScan(src, nil)
	defer scan.Close()
	scan.OmitBacklog()
	importer := keyspace.NewImport(dst, shard.Makers())
	scan.Finish(func(ops []byte) { must(0, importer.Apply(ops)) })
	importer.Finish()
}

// keysOf returns a copy of a node's keys.
func keysOf(node *server.Node) *keyspace.Keyspace {
	all := keyspace.New(0, slot.Count, 0)
	for _, h := range node.Coordinator.Shards.All() {
		h.TestingCall(func(e *engine.Engine) { copyInto(all, e.KS) })
	}
	return all
}

// restore returns the keys of a point.
func (f *standbyFixture) restore(m *archive.Manifest) *keyspace.Keyspace {
	all, ctx := keyspace.New(0, slot.Count, 0), f.t.Context()
	point := must(f.archive.Download(ctx, m, archive.DownloadOptions{File: &objectstoretest.File{}}))
	for i := range m.Ranges {
		ks := must(point.Rebuild(ctx, i, shard.Makers()))
		copyInto(all, ks)
		ks.Close()
	}
	return all
}

// compare closes two keyspaces, and returns an error unless they were equal down to their encodings.
func compare(want, got *keyspace.Keyspace) error {
	defer want.Close()
	defer got.Close()
	if d := want.FirstDifference(got, math.MaxInt); d != "" {
		return errors.New(d)
	}
	return nil
}

// appendManifest adds a manifest without changes to an archive whose source has stopped, after passing it to edit.
func (f *standbyFixture) appendManifest(edit func(*archive.Manifest)) *archive.Manifest {
	m := must(f.archive.Latest(f.t.Context()))
	m.Stamp = archive.Stamp{Number: m.Number + 1, Time: m.Time.Add(time.Second)}
	m.LastPoint, m.Events, m.Inline = m.Stamp, nil, nil
	for i := range m.Ranges {
		m.Ranges[i].Section = archive.Section{}
	}
	edit(m)
	must(0, f.archive.CreateManifest(f.t.Context(), m))
	return m
}

// setChanges gives the first range of a manifest the given operations. Keys with the tag {f} are in that range.
func (f *standbyFixture) setChanges(m *archive.Manifest, ops []byte) {
	changes := must(f.archive.WriteChanges(f.t.Context(), m.Number, [][][]byte{{ops}}, 0, func() {}))
	r := &m.Ranges[0]
	r.Section, r.End = changes.Sections[0], r.End.After(ops)
	if r.FirstChanges.Number == 0 {
		r.FirstChanges = m.Stamp
	}
}
