package lifecycle

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"

	"github.com/troupedb/troupe/coordinator/shardtable"
	"github.com/troupedb/troupe/shard/reply"
)

// fakeSaver counts the final saves, and delegates them to save if that is not nil.
type fakeSaver struct {
	savePoints bool
	save       func(context.Context) error
	saves      atomic.Int32
}

func (*fakeSaver) Path() string          { return "dump.rdb" }
func (f *fakeSaver) HasSavePoints() bool { return f.savePoints }

func (*fakeSaver) SaveAndWait(context.Context) error {
	return errors.New("a node without peers must seal its shards to save them")
}

func (f *fakeSaver) SealAndSave(ctx context.Context) error {
	f.saves.Add(1)
	if f.save == nil {
		return nil
	}
	return f.save(ctx)
}

type fakeClients struct{ resumed atomic.Bool }

func (*fakeClients) Disconnect() {}
func (c *fakeClients) Drain()    {}
func (c *fakeClients) Resume()   { c.resumed.Store(true) }

type noBackups struct{}

func (noBackups) ArchiveEvents(context.Context) error { return nil }

// newShutdown returns the Shutdown of a node that has no cluster and no log on disk.
func newShutdown(t *testing.T, saver Saver) (*Shutdown, *fakeClients) {
	t.Helper()
	storage, err := NewStorage(StorageOptions{Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	clients := &fakeClients{}
	notJoined := func() *Member { return nil }
	shards := shardtable.New(shardtable.Options{})
	node := ShutdownParts{
		Shards: shards, Storage: storage, Saver: saver, Backups: noBackups{}, Clients: clients, Member: notJoined,
	}
	return NewShutdown(node), clients
}

// shutDown requests a shutdown and waits for its outcome. It returns the client's error, or "" if the node stops.
func shutDown(s *Shutdown, o ShutdownOptions) reply.Error {
	cancelled := make(chan reply.Error, 1)
	s.Begin(o, func(reason reply.Error) { cancelled <- reason })
	select {
	case <-s.Done():
		return ""
	case reason := <-cancelled:
		return reason
	}
}

func TestShutdownSavesWhenRequired(t *testing.T) {
	for _, c := range []struct {
		name       string
		savePoints bool
		options    ShutdownOptions
		saves      int32
	}{
		{"no save points", false, ShutdownOptions{}, 0},
		{"save points", true, ShutdownOptions{}, 1},
		{"SAVE without save points", false, ShutdownOptions{Save: true}, 1},
		{"NOSAVE with save points", true, ShutdownOptions{NoSave: true}, 0},
		{"NOW with save points", true, ShutdownOptions{Now: true}, 1},
		{"NOW NOSAVE", true, ShutdownOptions{Now: true, NoSave: true}, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			saver := &fakeSaver{savePoints: c.savePoints}
			s, _ := newShutdown(t, saver)
			if reason := shutDown(s, c.options); reason != "" {
				t.Fatalf("the shutdown was cancelled: %s", reason)
			}
			if got := saver.saves.Load(); got != c.saves {
				t.Errorf("got %d saves, want %d", got, c.saves)
			}
		})
	}
}

func TestFailedSaveCancelsShutdownUnlessIgnored(t *testing.T) {
	saver := &fakeSaver{savePoints: true, save: func(context.Context) error { return errors.New("disk full") }}
	s, clients := newShutdown(t, saver)
	if reason := shutDown(s, ShutdownOptions{}); reason != errShutdown {
		t.Fatalf("got %q, want %q", reason, errShutdown)
	}
	if !clients.resumed.Load() {
		t.Error("clients are not served again")
	}
	if reason := shutDown(s, ShutdownOptions{IgnoreSaveError: true}); reason != "" {
		t.Errorf("the forced shutdown was cancelled: %s", reason)
	}
}

func TestAbortDuringSave(t *testing.T) {
	saving := make(chan struct{})
	s, clients := newShutdown(t, &fakeSaver{savePoints: true, save: func(ctx context.Context) error {
		close(saving)
		<-ctx.Done()
		return context.Cause(ctx)
	}})
	if s.Abort() {
		t.Error("Abort succeeded although no shutdown was in progress")
	}
	result := make(chan reply.Error)
	go func() { result <- shutDown(s, ShutdownOptions{}) }()
	<-saving
	if !s.Abort() {
		t.Error("Abort failed")
	}
	if reason := <-result; reason != errShutdown || !clients.resumed.Load() {
		t.Errorf("got %q, want %q; clients resumed: %v", reason, errShutdown, clients.resumed.Load())
	}
}

func TestSupersededNodeStopsWithoutSaving(t *testing.T) {
	saver := &fakeSaver{savePoints: true}
	s, _ := newShutdown(t, saver)
	s.StopSuperseded()
	if reason := shutDown(s, ShutdownOptions{Save: true}); reason != "" || !s.Superseded() || saver.saves.Load() != 0 {
		t.Errorf("reply %q, superseded %v, %d saves", reason, s.Superseded(), saver.saves.Load())
	}
}
