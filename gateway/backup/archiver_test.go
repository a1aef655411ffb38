package backup_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/cmd/server/servertest"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/storage/archive"
	"github.com/troupedb/troupe/shard/storage/objectstore"
	"github.com/troupedb/troupe/shard/storage/objectstore/objectstoretest"
)

// These tests use an isolated node. The scenarios of bench/sim whose names begin with "backups" cover clusters.

// fixture is a node that backs up to a store in memory.
type fixture struct {
	*servertest.Client
	node    *server.Node
	store   objectstoretest.Memory
	archive *archive.Archive
	hung    atomic.Pointer[chan struct{}] // if not nil, Create blocks until the channel is closed
}

// hangingStore is the node's view of the fixture's store.
type hangingStore struct {
	objectstore.Store
	f *fixture
}

func (s hangingStore) Create(ctx context.Context, name string, data []byte) error {
	if hung := s.f.hung.Load(); hung != nil {
		select {
		case <-*hung:
		case <-ctx.Done():
		}
	}
	return s.Store.Create(ctx, name, data)
}

func start(t *testing.T) *fixture {
	t.Parallel()
	f := &fixture{}
	f.archive = archive.New(&f.store)
	f.node = servertest.Start(t, func(cfg *server.Config) {
		cfg.OpenStore = func(string) (objectstore.Store, error) { return hangingStore{&f.store, f}, nil }
	})
	f.Client = servertest.Dial(t, f.node)
	f.Expect("SET before 1", "+OK")
	f.Expect("CONFIG SET backup-interval 100ms backup-url /archive", "+OK")
	return f
}

func (f *fixture) eventually(goal string, reached func() bool) {
	f.T.Helper()
	for deadline := time.Now().Add(servertest.Timeout); !reached(); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			f.T.Fatalf("waited in vain for %s; the status is %+v", goal, f.node.Archiver.Status())
		}
	}
}

// restore returns the newest point and the names of its keys in database 0.
func (f *fixture) restore() (*archive.Point, map[string]bool) {
	ctx, keys := f.T.Context(), map[string]bool{}
	m, err := f.archive.Latest(ctx)
	if m == nil || !m.IsPoint() {
		return nil, nil
	}
	point, downloadErr := f.archive.Download(ctx, m, archive.DownloadOptions{File: &objectstoretest.File{}})
	if err := errors.Join(err, downloadErr); err != nil {
		f.T.Fatal(err)
	}
	for i := range m.Ranges {
		ks, err := point.Rebuild(ctx, i, shard.Makers())
		if err != nil {
			f.T.Fatal(err)
		}
		ks.Walk(0, func(r data.Ref) { keys[string(ks.Arena.Key(r))] = true })
		ks.Close()
	}
	return point, keys
}

// awaitKey waits for a point that has a key.
func (f *fixture) awaitKey(key string) (point *archive.Point, keys map[string]bool) {
	f.T.Helper()
	f.eventually("a point with "+key, func() bool {
		point, keys = f.restore()
		return keys[key]
	})
	return point, keys
}

// events returns the texts of all events of a kind, newest first.
func (f *fixture) events(kind archive.EventKind) (texts []string) {
	m, err := f.archive.Latest(f.T.Context())
	for ; err == nil; m, err = f.archive.Manifest(f.T.Context(), m.PreviousEvents) {
		for _, e := range m.Events {
			if e.Kind == kind {
				texts = append(texts, e.Text)
			}
		}
		if m.PreviousEvents == 0 {
			return texts
		}
	}
	f.T.Fatal(err)
	return nil
}

func TestPointsFollowTheNode(t *testing.T) {
	f := start(t)
	f.awaitKey("before")
	f.SendArgs("FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function() return 1 end)")
	f.Read()
	f.Expect("ACL SETUSER alice on >hunter2 +get", "+OK")
	f.Expect("CONFIG SET masterauth hunter2 timeout 500", "+OK")
	f.node.Archiver.AddEvent(archive.Event{Time: time.Now(), Kind: archive.FlushEvent, Text: "once"})
	f.Expect("RENAME before after", "+OK")
	point, keys := f.awaitKey("after")
	state := fmt.Sprintf("%s", *point.State)
	if len(keys) != 1 || len(point.State.Functions) != 1 || !strings.Contains(state, "user alice") ||
		!strings.Contains(state, "timeout:500") || strings.Contains(state, "hunter2") {
		t.Errorf("the point has the keys %v and the state %s", keys, state)
	}
	f.Expect("SET last 1", "+OK")
	f.awaitKey("last")
	f.eventually("empty backlogs", func() bool { return f.node.Archiver.Status().BacklogBytes == 0 })
	if flushes, gaps := f.events(archive.FlushEvent), f.events(archive.GapEvent); len(flushes) != 1 || len(gaps) > 0 {
		t.Errorf("the archive has the flushes %q and the gaps %q", flushes, gaps)
	}
}

// TestShutdownArchivesEvents verifies that a flush is listed even if its node is stopped immediately afterwards.
func TestShutdownArchivesEvents(t *testing.T) {
	f := start(t)
	f.awaitKey("before")
	f.eventually("an announced point", func() bool { return !f.node.Archiver.RestorePoint().IsZero() })
	f.Expect("CONFIG SET backup-interval 2s", "+OK")
	f.Expect("FLUSHALL", "+OK")
	f.node.Shutdown(false)
	<-f.node.Done()
	if flushes := f.events(archive.FlushEvent); len(flushes) != 1 {
		t.Errorf("the archive has the flushes %q", flushes)
	}
}

// TestHungStore verifies that a store that does not respond costs neither availability nor unlimited memory.
func TestHungStore(t *testing.T) {
	f := start(t)
	f.Expect("CONFIG SET backup-backlog-size 1mb", "+OK")
	f.awaitKey("before")
	hung := make(chan struct{})
	f.hung.Store(&hung)
	for i := range 100 {
		f.Expect(fmt.Sprintf("SET k%d %s", i, strings.Repeat("v", 50_000)), "+OK")
		if used := f.node.Archiver.Status().BacklogBytes; used > 1<<20 {
			t.Fatalf("the backlogs use %d bytes", used)
		}
	}
	close(hung)
	if _, keys := f.awaitKey("k99"); len(keys) != 101 || len(f.events(archive.GapEvent)) == 0 {
		t.Errorf("after the outage, the point has %d keys and the gaps %q", len(keys), f.events(archive.GapEvent))
	}
}

func TestTurningBackupsOffAndOn(t *testing.T) {
	f := start(t)
	f.awaitKey("before")
	f.SendArgs("CONFIG", "SET", "backup-url", "")
	f.Read()
	f.Expect("SET while-off 1", "+OK")
	f.eventually("the backlogs to stop", func() bool {
		return !f.node.Coordinator.Shards.Get(3).State().Backlog.On()
	})
	f.Expect("CONFIG SET backup-url /archive", "+OK")
	f.awaitKey("while-off")
}

func TestSettingTheURL(t *testing.T) {
	c := servertest.Dial(t, servertest.Start(t))
	used := t.TempDir()
	if err := os.WriteFile(filepath.Join(used, "notes.txt"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	c.Match("CONFIG SET backup-url relative/path", "^-ERR .*'backup-url'.* absolute")
	c.Match("CONFIG SET backup-url "+used, `^-ERR .*'backup-url'.* neither empty nor an archive: .*"notes.txt"`)
	c.Match("CONFIG SET backup-interval 2", "^-ERR .* with a unit")
	c.Match("CONFIG SET backup-retention 5m", "^-ERR .* between 1h and 3650d")
	c.Expect("CONFIG SET backup-retention 48h", "+OK")
	c.Expect("CONFIG GET backup-retention backup-url", `["backup-retention" "2d" "backup-url" ""]`)

	c.Expect("ACL SETUSER tuner on nopass +config +troupe|unset ~cache:* (~* +strlen)", "+OK")
	c.Expect("AUTH tuner any", "+OK")
	missing := filepath.Join(used, "archive")
	c.Match("CONFIG SET timeout 0 BACKUP-URL "+missing, "^-NOPERM ")
	c.Match("CONFIG SET backup-retention 1h", "^-NOPERM .* backup-retention")
	c.Match("TROUPE UNSET backup-url", "^-NOPERM .* backup-url")
	if _, err := os.Stat(missing); err == nil {
		t.Error("a refused command has created the directory")
	}
}
