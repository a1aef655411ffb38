package dump_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/backup/snapshot/dump"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// keyspaceWith returns a keyspace that covers all slots and holds the given string keys.
func keyspaceWith(names ...string) *keyspace.Keyspace {
	ks := keyspace.New(0, 16384, 1)
	for _, name := range names {
		var k keyspace.Key
		ks.Key(&k, 0, []byte(name))
		copy(ks.PutString(&k, 0, keyspace.Raw, 1, 0), "v")
	}
	return ks
}

func encodeRDB(t *testing.T, parts ...*keyspace.Keyspace) []byte {
	t.Helper()
	var file bytes.Buffer
	w := dump.NewWriter(&file, "7.0.15", true, time.Now())
	for _, ks := range parts {
		if err := w.Add(t.Context(), ks); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

// Read rejects a file that is truncated anywhere. It also rejects a file with a duplicate key, because loading it would
// silently lose a value.
func TestReadAllOrNothing(t *testing.T) {
	complete := encodeRDB(t, keyspaceWith("a", "b"), keyspaceWith("c"))
	slots := topology.EvenSlots(16)
	c, err := dump.Read(bytes.NewReader(complete), slots, engine.DefaultConfig(), time.Now())
	if err != nil || c.Keys != 3 {
		t.Fatalf("%+v, %v", c, err)
	}
	c.Close()
	for n := range complete {
		if _, err := dump.Read(bytes.NewReader(complete[:n]), slots, engine.DefaultConfig(), time.Now()); err == nil {
			t.Errorf("the first %d of %d bytes were accepted as a file", n, len(complete))
		}
	}
	if _, err := dump.Read(bytes.NewReader(encodeRDB(t, keyspaceWith("a"), keyspaceWith("a"))), slots,
		engine.DefaultConfig(), time.Now()); err == nil || !strings.Contains(err.Error(), "twice") {
		t.Errorf("duplicate key: %v", err)
	}
}

// A failed or cancelled write leaves the old file intact and no temporary file behind.
func TestFailedWriteKeepsOldFile(t *testing.T) {
	dir := t.TempDir()
	f := dump.NewFile(vfs.OS{}, dir, "dump.rdb")
	text := func(text string, err error) func(io.Writer) error {
		return func(w io.Writer) error {
			_, _ = io.WriteString(w, text)
			return err
		}
	}
	if _, err := f.Write(t.Context(), nil, text("first", nil)); err != nil {
		t.Fatal(err)
	}
	failed := errors.New("failed")
	if _, err := f.Write(t.Context(), nil, text("second", failed)); !errors.Is(err, failed) {
		t.Errorf("failed write: %v", err)
	}
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := f.Write(cancelled, nil, text("third", nil)); !errors.Is(err, context.Canceled) {
		t.Errorf("cancelled write: %v", err)
	}
	if got, err := os.ReadFile(filepath.Join(dir, "dump.rdb")); string(got) != "first" {
		t.Errorf("the file contains %q, %v", got, err)
	}
	if files, _ := os.ReadDir(dir); len(files) != 1 {
		t.Errorf("the directory has %d files, want 1", len(files))
	}
}

// A replica would appear to have diverged if DEBUG RELOAD changed its primary's digests.
func TestRoundTripKeepsDigests(t *testing.T) {
	ks := keyspaceWith("a")
	defer ks.Close()
	reloaded, err := dump.RoundTrip(ks, 0, topology.EvenSlots(1), engine.DefaultConfig(), time.Now())
	if err != nil {
		t.Fatal(err)
	}
	defer reloaded.Close()
	if s := int(slot.Of([]byte("a"))); reloaded.Digest(s) != ks.Digest(s) {
		t.Error("the digest has changed")
	}
}
