package vfs_test

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/troupedb/troupe/shard/storage/vfs"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func expectError(t *testing.T, what string, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Errorf("%s: got error %v, want %v", what, err, want)
	}
}

// create creates or truncates a file and writes text to it, without syncing. The file stays open until the test ends.
func create(t *testing.T, disk vfs.Disk, path, text string) vfs.Handle {
	t.Helper()
	f, err := disk.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o600)
	must(t, err)
	t.Cleanup(func() { f.Close() })
	write(t, f, text)
	return f
}

func write(t *testing.T, w io.Writer, text string) {
	t.Helper()
	_, err := io.WriteString(w, text)
	must(t, err)
}

func expectFile(t *testing.T, disk vfs.Disk, path, want string) {
	t.Helper()
	if got, err := vfs.ReadFile(disk, path); err != nil || string(got) != want {
		t.Errorf("%s contains %q (error %v), want %q", path, got, err, want)
	}
}

func expectEntries(t *testing.T, disk vfs.Disk, dir string, want ...string) {
	t.Helper()
	entries, err := disk.ReadDir(dir)
	var got []string
	for _, e := range entries {
		got = append(got, e.Name())
	}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("%s contains %q (error %v), want %q", dir, got, err, want)
	}
}

// TestDiskContract verifies that both implementations of Disk behave alike. Each case gets an empty directory.
func TestDiskContract(t *testing.T) {
	for name, test := range map[string]func(*testing.T, vfs.Disk, string){
		"reads and writes": testReadsAndWrites, "missing files": testMissingFiles, "attributes": testAttributes,
		"directories": testDirectories, "renames": testRenames, "temporary files": testTemporaryFiles,
		"locks": testLocks, "atomic writes": testWriteAtomic,
	} {
		t.Run(name+"/os", func(t *testing.T) { test(t, vfs.OS{}, t.TempDir()) })
		t.Run(name+"/memory", func(t *testing.T) {
			disk := vfs.NewMemory().Disk()
			must(t, disk.MkdirAll("/var/test", 0o700))
			test(t, disk, "/var/test")
		})
	}
}

func testReadsAndWrites(t *testing.T, disk vfs.Disk, dir string) {
	path := filepath.Join(dir, "f")
	f := create(t, disk, path, "hello")
	must(t, f.Reserve(1<<16))
	write(t, f, " world")
	expectFile(t, disk, path, "hello world")
	b := make([]byte, 8)
	if n, err := f.ReadAt(b, 6); err != io.EOF || string(b[:n]) != "world" {
		t.Errorf("ReadAt across the end = %q, %v", b[:n], err)
	}
	must(t, errors.Join(f.Sync(), f.Close()))
	_, err := f.Write(b)
	expectError(t, "write to a closed file", err, fs.ErrClosed)

	files := vfs.Dir(disk, dir)
	must(t, files.Truncate("f", 4))
	appended, err := files.Append("f")
	must(t, err)
	write(t, appended, "!")
	must(t, appended.Close())
	expectFile(t, disk, path, "hell!")

	reader, err := vfs.Open(disk, path)
	must(t, err)
	defer reader.Close()
	if _, err := reader.Write(b); err == nil {
		t.Error("a read-only handle accepted a write")
	}
	create(t, disk, path, "new")
	if got, err := io.ReadAll(reader); err != nil || string(got) != "new" {
		t.Errorf("an open handle reads %q, %v after the file was rewritten", got, err)
	}
}

func testMissingFiles(t *testing.T, disk vfs.Disk, dir string) {
	path := filepath.Join(dir, "missing")
	_, openErr := vfs.Open(disk, path)
	_, createErr := vfs.Dir(disk, path).Create("f")
	_, statErr := disk.Stat(path)
	_, readDirErr := disk.ReadDir(path)
	_, emptyErr := disk.ReadDir("")
	for what, err := range map[string]error{
		"Open": openErr, "Create": createErr, "Stat": statErr, "ReadDir": readDirErr, "empty path": emptyErr,
		"Rename": disk.Rename(path, path+"2"), "Remove": disk.Remove(path), "SyncDir": disk.SyncDir(path),
	} {
		expectError(t, what, err, fs.ErrNotExist)
	}
	must(t, disk.RemoveAll(filepath.Join(path, "below")))
}

func testAttributes(t *testing.T, disk vfs.Disk, dir string) {
	f := create(t, disk, filepath.Join(dir, "f"), "12345")
	must(t, f.Chmod(0o644))
	byHandle, err := f.Stat()
	must(t, err)
	info, err := disk.Stat(f.Name())
	must(t, err)
	if info.Name() != "f" || info.Size() != 5 || info.Mode() != 0o644 || !info.ModTime().Equal(byHandle.ModTime()) {
		t.Errorf("got %s, and %s from the handle", fs.FormatFileInfo(info), fs.FormatFileInfo(byHandle))
	}
	if usage := disk.Usage(dir); usage < 0 || usage > 1 {
		t.Errorf("Usage = %v", usage)
	}
}

func testDirectories(t *testing.T, disk vfs.Disk, dir string) {
	sub := filepath.Join(dir, "b")
	for range 2 {
		must(t, disk.MkdirAll(filepath.Join(sub, "c"), 0o700))
	}
	create(t, disk, filepath.Join(sub, "c", "f"), "")
	create(t, disk, filepath.Join(dir, "a"), "")
	expectEntries(t, disk, dir, "a", "b")
	if names, err := vfs.Dir(disk, dir).List(); err != nil || !slices.Equal(names, []string{"a"}) {
		t.Errorf("List = %q, %v, want only the regular file", names, err)
	}
	if disk.MkdirAll(filepath.Join(dir, "a", "d"), 0o700) == nil {
		t.Error("a directory was created below a file")
	}
	expectError(t, "removal of a directory with entries", disk.Remove(sub), fs.ErrExist)
	must(t, disk.RemoveAll(sub))
	must(t, disk.SyncDir(dir))
	expectEntries(t, disk, dir, "a")
}

func testRenames(t *testing.T, disk vfs.Disk, dir string) {
	from, to := filepath.Join(dir, "from"), filepath.Join(dir, "to")
	must(t, disk.MkdirAll(from, 0o700))
	f := create(t, disk, filepath.Join(from, "a"), "1")
	create(t, disk, filepath.Join(from, "b"), "replaced")
	must(t, vfs.Dir(disk, from).Rename("a", "b"))
	must(t, disk.Rename(from, to))
	write(t, f, "2")
	expectEntries(t, disk, to, "b")
	expectFile(t, disk, filepath.Join(to, "b"), "12")
	must(t, disk.MkdirAll(from, 0o700))
	expectError(t, "rename onto a directory", disk.Rename(from, to), fs.ErrExist)
}

func testTemporaryFiles(t *testing.T, disk vfs.Disk, dir string) {
	var files []vfs.Handle
	for range 2 {
		f, err := disk.CreateTemp(dir, "temp-*.rdb")
		must(t, err)
		defer f.Close()
		if ok, _ := filepath.Match(filepath.Join(dir, "temp-*.rdb"), f.Name()); !ok {
			t.Errorf("the file is named %s", f.Name())
		}
		files = append(files, f)
	}
	for _, f := range files {
		must(t, disk.Remove(f.Name()))
		write(t, f, "unlinked")
		if got, err := io.ReadAll(io.NewSectionReader(f, 0, 100)); err != nil || string(got) != "unlinked" {
			t.Errorf("a removed file contains %q, %v", got, err)
		}
	}
	expectEntries(t, disk, dir)
}

func testLocks(t *testing.T, disk vfs.Disk, dir string) {
	path := filepath.Join(dir, "new", "data")
	for range 2 {
		locked, err := vfs.LockDir(disk, path)
		must(t, err)
		_, err = vfs.LockDir(disk, path)
		expectError(t, "second lock", err, vfs.ErrInUse)
		must(t, locked.Close())
	}
}

func testWriteAtomic(t *testing.T, disk vfs.Disk, dir string) {
	files, failed := vfs.Dir(disk, dir), errors.New("failed")
	must(t, vfs.WriteAtomic(files, "f", "f.new", vfs.Contents([]byte("a"), []byte("b"))))
	err := vfs.WriteAtomic(files, "f", "f.new", func(io.Writer) error { return failed })
	expectError(t, "failed write", err, failed)
	expectFile(t, disk, filepath.Join(dir, "f"), "ab")
	expectEntries(t, disk, dir, "f")
}
