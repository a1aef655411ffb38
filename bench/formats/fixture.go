package formats

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/gateway/backup/restore"
	"github.com/troupedb/troupe/gateway/resp/client"
	"github.com/troupedb/troupe/shard/storage/objectstore"
	"github.com/troupedb/troupe/shard/storage/objectstore/s3"
	"github.com/troupedb/troupe/shard/storage/objectstore/s3test"
)

// The parts of a fixture.
const (
	directoryName = "directory"
	archiveName   = "archive"
	repliesName   = "replies.txt"
)

// Binary is the path of a build of troupe. Its methods change the environment, so their test must not be parallel.
type Binary string

// Write saves a new fixture in a directory that is empty or does not exist.
func (b Binary) Write(t testing.TB, fixture string) {
	t.Helper()
	// The catalog and the archive record the archive's URL, and that of a directory would be a path of this machine.
	s3test.Serve(t, s3test.Handler(t))
	store, dir := s3.New(s3test.Bucket, ""), t.TempDir()
	node, s := b.start(t, "writer", "--dir", dir, "--shards", "2", "--appendfsync", "always")

	// The values "base" are only in checkpoints and base backups, "log" only in later changes, and "both" in both.
	s.run("before snapshots")
	s.run("create", "base", "both")
	s.run("edit", "base")
	s.do("CONFIG SET backup-interval 200ms backup-url s3://" + s3test.Bucket)
	s.awaitPoint(store)
	s.do("BGREWRITEAOF")
	s.await("checkpoints", func() bool {
		return bytes.Contains(s.do("INFO persistence").Text, []byte("aof_rewrite_in_progress:0"))
	})
	s.run("create", "log")
	s.run("edit", "both", "log")
	s.run("after snapshots")
	s.awaitIndexes()
	replies := s.run("read once") + s.run("read", "base", "both", "log") + s.describeKeys("*")
	s.awaitPoint(store)
	s.do("TROUPE UNSET backup-url")
	node.Kill()

	must(t, os.CopyFS(filepath.Join(fixture, directoryName), os.DirFS(dir)))
	download(t, store, "", filepath.Join(fixture, archiveName))
	must(t, os.WriteFile(filepath.Join(fixture, repliesName), []byte(replies), 0o644))
}

// CheckDirectory starts a node on a copy of a fixture's directory, and expects the fixture's replies.
func (b Binary) CheckDirectory(t testing.TB, fixture string) {
	t.Helper()
	s3test.Serve(t, s3test.Handler(t)) // A build that misreads the catalog must not contact a real store.
	dir := t.TempDir()
	must(t, os.CopyFS(dir, os.DirFS(filepath.Join(fixture, directoryName))))
	node, s := b.start(t, "reader", "--dir", dir)
	s.expect(readReplies(t, fixture))
	if strings.Contains(node.Log(), "level=ERROR") {
		t.Error("the node logged an error")
	}
}

// CheckArchive verifies a fixture's archive, restores it into a new node, and expects the fixture's replies.
func (b Binary) CheckArchive(t testing.TB, fixture string) {
	t.Helper()
	archive := filepath.Join(fixture, archiveName)
	b.run(t, "backup", "verify", archive)
	node, s := b.start(t, "reader", "--shards", "3")
	host, port, _ := strings.Cut(node.Addr, ":")
	b.run(t, "restore", archive, "--users", "--settings", "--yes", "--host", host, "--port", port)
	s.expect(readReplies(t, fixture))
}

// start starts a node and waits until it serves. A build with the testhooks tag uses bootID instead of the machine's.
func (b Binary) start(t testing.TB, bootID string, args ...string) (*target.Server, session) {
	t.Helper()
	node := target.Start(t, target.Options{
		Binary: string(b), Env: []string{"TROUPE_TEST_BOOT=" + bootID},
		Args: append(args, "--name", "n1", "--auto-split", "no", "--enable-debug-command", "yes"),
	})
	s := dial(t, node.Addr)
	s.await("the node to serve", func() bool { return s.try("DBSIZE").Kind == client.Int })
	return node, s
}

func (b Binary) run(t testing.TB, args ...string) {
	t.Helper()
	if out, err := exec.Command(string(b), args...).CombinedOutput(); err != nil {
		t.Fatalf("troupe %s: %v\n%s", strings.Join(args, " "), err, out)
	}
}

// awaitPoint waits for a restore point that has all earlier writes.
func (s session) awaitPoint(store objectstore.Store) {
	began := time.Now()
	s.await("a restore point", func() bool {
		s.do("SET cart:1:owner alice") // An idle node rarely takes a point.
		history, err := restore.Open(s.t.Context(), store)
		return err == nil && history.Newest().Time.After(began)
	})
}

// download copies a directory of a store to the same place below root.
func download(t testing.TB, store objectstore.Store, dir, root string) {
	t.Helper()
	must(t, os.MkdirAll(filepath.Join(root, dir), 0o755))
	names, err := store.List(t.Context(), dir)
	must(t, err)
	for _, name := range names {
		if strings.HasSuffix(name, "/") {
			download(t, store, dir+name, root)
			continue
		}
		object, err := store.Get(t.Context(), dir+name)
		must(t, err)
		must(t, os.WriteFile(filepath.Join(root, dir, name), object, 0o644))
	}
}

func readReplies(t testing.TB, fixture string) string {
	t.Helper()
	replies, err := os.ReadFile(filepath.Join(fixture, repliesName))
	must(t, err)
	return string(replies)
}
