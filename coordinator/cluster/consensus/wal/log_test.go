package wal

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"slices"
	"syscall"
	"testing"

	"github.com/troupedb/troupe/shard/storage/framing"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

func open(t testing.TB, fs vfs.FS) *Log {
	t.Helper()
	l, err := Open(fs)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func save(t testing.TB, l *Log, u Update) {
	t.Helper()
	if err := l.Save(u); err != nil {
		t.Fatal(err)
	}
}

func load(t testing.TB, l *Log) State {
	t.Helper()
	s, err := l.Load()
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func entries(term, first, last uint64) []Entry {
	var es []Entry
	for i := first; i <= last; i++ {
		es = append(es, Entry{i, term, uint8(i % 3), fmt.Appendf(nil, "entry %d of term %d", i, term)})
	}
	return es
}

func expectState(t testing.TB, got State, wanted State) {
	t.Helper()
	if !statesEqual(&got, &wanted) {
		t.Fatalf("got  %+v\nwant %+v", got, wanted)
	}
}

func statesEqual(a, b *State) bool {
	return a.HardState == b.HardState && a.Snapshot.Index == b.Snapshot.Index && a.Snapshot.Term == b.Snapshot.Term &&
		bytes.Equal(a.Snapshot.Conf, b.Snapshot.Conf) && bytes.Equal(a.Snapshot.Data, b.Snapshot.Data) &&
		slices.EqualFunc(a.Entries, b.Entries, func(x, y Entry) bool {
			return x.Index == y.Index && x.Term == y.Term && x.Type == y.Type && bytes.Equal(x.Data, y.Data)
		})
}

// contents returns the log's file, and checks that the directory holds no other.
func contents(t testing.TB, fs vfs.FS) []byte {
	t.Helper()
	if names, err := fs.List(); err != nil || !slices.Equal(names, []string{fileName}) {
		t.Fatalf("the files are %v: %v", names, err)
	}
	b, _ := fs.ReadFile(fileName)
	return b
}

// withFile returns a directory in which the log's file holds b.
func withFile(b []byte) *vfs.Memory {
	fs := vfs.NewMemory()
	fs.SetFile(fileName, b)
	return fs
}

func TestReopen(t *testing.T) {
	dir, err := vfs.LockDir(vfs.OS{}, t.TempDir()+"/wal")
	if err != nil {
		t.Fatal(err)
	}
	defer dir.Close()
	for name, fs := range map[string]vfs.FS{"memory": vfs.NewMemory(), "os": dir} {
		t.Run(name, func(t *testing.T) {
			l := open(t, fs)
			expectState(t, load(t, l), State{})
			snap := Snapshot{1, 1, []byte("conf"), []byte("state")}
			save(t, l, Update{Entries: entries(1, 1, 3), HardState: HardState{1, 2, 0}, Sync: true})
			save(t, l, Update{Snapshot: &snap})
			save(t, l, Update{Entries: entries(2, 3, 5), HardState: HardState{2, 1, 2}})
			if err := l.Close(); err != nil {
				t.Fatal(err)
			}
			if err := l.Save(Update{}); !errors.Is(err, ErrClosed) {
				t.Fatal(err)
			}
			l = open(t, fs)
			expectState(t, load(t, l), State{HardState{2, 1, 2}, snap, append(entries(1, 1, 2), entries(2, 3, 5)...)})
			if err := l.Close(); err != nil {
				t.Fatal(err)
			}
		})
	}
}

func TestSnapshotsAndCompaction(t *testing.T) {
	fs := vfs.NewMemory()
	l := open(t, fs)
	for i := uint64(1); i <= 100; i++ {
		save(t, l, Update{Entries: entries(1, i, i), HardState: HardState{1, 1, i - 1}, Sync: true})
	}
	before := len(contents(t, fs))
	snap := Snapshot{90, 1, []byte("conf"), []byte("state")}
	save(t, l, Update{Snapshot: &snap, First: 85, HardState: HardState{1, 1, 100}, Sync: true})
	save(t, l, Update{Entries: entries(1, 101, 101), Sync: true})
	if after := len(contents(t, fs)); after > before/5 {
		t.Fatalf("%d bytes, then %d", before, after)
	}
	fs = fs.AfterPowerLoss(1)
	l = open(t, fs)
	expectState(t, load(t, l), State{HardState{1, 1, 100}, snap, entries(1, 85, 101)})

	// A snapshot from the leader replaces the log.
	next := Snapshot{500, 7, []byte("other"), []byte("state 2")}
	save(t, l, Update{
		Snapshot: &next, Reset: true, Entries: entries(7, 501, 502), HardState: HardState{7, 0, 500}, Sync: true,
	})
	save(t, l, Update{Entries: entries(7, 503, 512), Sync: true})
	expectState(t, load(t, open(t, fs.AfterPowerLoss(2))), State{HardState{7, 0, 500}, next, entries(7, 501, 512)})

	if err := l.Clear(); err != nil || !l.Empty() || !open(t, fs.AfterPowerLoss(3)).Empty() {
		t.Fatalf("the log is not empty after Clear: %v", err)
	}
}

func TestInvalidUpdates(t *testing.T) {
	l := open(t, vfs.NewMemory())
	save(t, l, Update{Entries: entries(1, 1, 5), Sync: true})
	save(t, l, Update{First: 3, Snapshot: &Snapshot{Index: 2}, Sync: true})
	for name, c := range map[string]struct {
		u   Update
		err error
	}{
		"gap after":                {Update{Entries: entries(1, 7, 8)}, ErrGap},
		"before first":             {Update{Entries: entries(1, 2, 8)}, ErrGap},
		"gap inside":               {Update{Entries: append(entries(1, 6, 6), entries(1, 8, 8)...)}, ErrGap},
		"first beyond the end":     {Update{First: 7, Snapshot: &Snapshot{Index: 5}}, ErrGap},
		"first without a snapshot": {Update{First: 4}, ErrGap},
		"snapshot beyond the end":  {Update{Snapshot: &Snapshot{Index: 6}}, ErrGap},
		"old snapshot":             {Update{Snapshot: &Snapshot{Index: 2}}, ErrGap},
		"reset without a snapshot": {Update{Reset: true}, ErrGap},
		"reset and gap": {Update{Reset: true, Snapshot: &Snapshot{Index: 9}, Entries: entries(1, 6, 6)},
			ErrGap},
		"oversized entry":    {Update{Entries: []Entry{{6, 1, 0, make([]byte, MaxEntry+1)}}}, ErrTooLarge},
		"oversized snapshot": {Update{Snapshot: &Snapshot{Index: 3, Data: make([]byte, MaxSnapshot+1)}}, ErrTooLarge},
	} {
		if err := l.Save(c.u); !errors.Is(err, c.err) {
			t.Errorf("%s: %v", name, err)
		}
	}
	save(t, l, Update{Entries: entries(2, 4, 4), Sync: true})
}

// TestLargeUpdate verifies that a large update survives a crash completely or not at all, so that the commit index is
// never beyond the entries.
func TestLargeUpdate(t *testing.T) {
	fs := vfs.NewMemory()
	var es []Entry
	for i := range 12 {
		es = append(es, Entry{Index: uint64(i + 1), Term: 1, Data: bytes.Repeat([]byte{byte(i)}, 1<<20)})
	}
	save(t, open(t, fs), Update{Entries: es, HardState: HardState{1, 1, 12}, Sync: true})
	expectState(t, load(t, open(t, fs.AfterPowerLoss(3))), State{HardState: HardState{1, 1, 12}, Entries: es})

	data := contents(t, fs)
	for _, size := range []int{len(data) - 1, len(data) / 2, len(data)/3 + 100} {
		if !open(t, withFile(data[:size])).Empty() {
			t.Fatalf("truncated at %d of %d: a part of the update has survived", size, len(data))
		}
	}
}

// TestTornTail truncates the file at every offset, and verifies that exactly the complete records survive. No crash can
// tear the first record, so a file without it is corrupt.
func TestTornTail(t *testing.T) {
	fs := vfs.NewMemory()
	l := open(t, fs)
	ends := []int{len(contents(t, fs))}
	for i := uint64(1); i <= 8; i++ {
		save(t, l, Update{Entries: entries(i, i, i+1), HardState: HardState{i, i, i}, Sync: true})
		ends = append(ends, len(contents(t, fs)))
	}
	data := contents(t, fs)
	for cut := range len(data) + 1 {
		fs := withFile(data[:cut])
		if cut < ends[0] {
			if _, err := Open(fs); !errors.Is(err, ErrCorrupt) {
				t.Fatalf("truncated at %d: %v", cut, err)
			}
			continue
		}
		l := open(t, fs)
		complete := uint64(len(slices.DeleteFunc(slices.Clone(ends), func(e int) bool { return e > cut }))) - 1
		s := load(t, l)
		if s.Term != complete || complete > 0 && len(s.Entries) != int(complete)+1 {
			t.Fatalf("truncated at %d: %+v, want %d updates", cut, s, complete)
		}
		if l.Truncated() != int64(cut-ends[complete]) {
			t.Fatalf("truncated at %d: Open discarded %d bytes", cut, l.Truncated())
		}
		// The log must accept further updates.
		save(t, l, Update{Entries: entries(99, complete+1, complete+1), HardState: HardState{99, 0, 0}, Sync: true})
		if s := load(t, open(t, fs.AfterPowerLoss(uint64(cut)))); s.Term != 99 || s.Entries[complete].Term != 99 {
			t.Fatalf("truncated at %d: %+v after a further update", cut, s)
		}
	}
}

// TestCorruption flips a bit in every byte of a log. The corruption must be reported, unless the byte belongs to the
// last write. After Close, that write holds no update.
func TestCorruption(t *testing.T) {
	fs := vfs.NewMemory()
	l := open(t, fs)
	flipEachByte := func(lastWrite int, beforeLastWrite State) {
		t.Helper()
		good := contents(t, fs)
		for i := range good {
			bad := slices.Clone(good)
			bad[i] ^= 0x10
			l, err := Open(withFile(bad))
			if i < lastWrite && !errors.Is(err, ErrCorrupt) || i >= lastWrite && (err != nil || l.Truncated() == 0) {
				t.Fatalf("byte %d of %d, with the last write at %d: %v", i, len(good), lastWrite, err)
			}
			if err == nil {
				expectState(t, load(t, l), beforeLastWrite)
			}
		}
	}
	save(t, l, Update{Entries: entries(1, 1, 4), Sync: true})
	save(t, l, Update{Snapshot: &Snapshot{3, 1, []byte("c"), []byte("the state")}, Sync: true})
	flipEachByte(math.MaxInt, State{})
	for i := uint64(5); i <= 14; i++ {
		save(t, l, Update{Entries: entries(1, i, i), HardState: HardState{1, 0, i}, Sync: true})
	}
	size, state := len(contents(t, fs)), load(t, l)
	save(t, l, Update{HardState: HardState{2, 0, 14}, Sync: true})
	flipEachByte(size, state)
	size, state = len(contents(t, fs)), load(t, l)
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	flipEachByte(size, state)
}

// TestFullDisk verifies that the space reserved after a snapshot lets the log be updated, cleared and closed.
func TestFullDisk(t *testing.T) {
	fs := vfs.NewMemory()
	l := open(t, fs)
	save(t, l, Update{Snapshot: &Snapshot{Index: 1}, Reset: true})
	fs.SetCapacity(1)
	save(t, l, Update{Entries: entries(1, 2, 1000), Sync: true})
	if err := errors.Join(l.Clear(), l.Close()); err != nil {
		t.Fatal(err)
	}
}

// TestFailedSyncIsFinal verifies that the log rejects all writes after a failed sync.
func TestFailedSyncIsRepairedFromMemory(t *testing.T) {
	fs, broken := vfs.NewMemory(), syscall.EIO
	l := open(t, fs)
	fail := true
	fs.Fail = func(op, _ string) error {
		if op == "sync" && fail {
			return broken
		}
		return nil
	}
	u := Update{Entries: entries(1, 1, 1), Sync: true}
	if err := l.Save(u); !errors.Is(err, broken) {
		t.Fatal(err)
	}
	if err := l.Save(Update{Entries: entries(1, 2, 2)}); !errors.Is(err, ErrDisk) {
		t.Fatal(err)
	}
	fail = false
	if err := l.Save(); err != nil {
		t.Fatal(err)
	}
	for seed := range uint64(20) {
		if s := load(t, open(t, fs.AfterPowerLoss(seed))); len(s.Entries) != 2 {
			t.Errorf("seed %d: the entries are %v after a power loss", seed, s.Entries)
		}
	}
}

func TestDirectoryIsLocked(t *testing.T) {
	path := t.TempDir() + "/a/b"
	dir, err := vfs.LockDir(vfs.OS{}, path)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := vfs.LockDir(vfs.OS{}, path); !errors.Is(err, vfs.ErrInUse) {
		t.Fatal(err)
	}
	if err := dir.Close(); err != nil {
		t.Fatal(err)
	}
	if dir, err = vfs.LockDir(vfs.OS{}, path); err != nil {
		t.Fatal(err)
	}
	_ = dir.Close()
}

// TestRecordIsBoundToPosition verifies that a record is valid only in its own file and at its own offset.
func TestRecordIsBoundToPosition(t *testing.T) {
	fs := vfs.NewMemory()
	l := open(t, fs)
	var files [][]byte
	for term := range uint64(4) {
		files = append(files, contents(t, fs))
		save(t, l, Update{HardState: HardState{Term: term + 1}, Sync: true})
	}
	old := contents(t, fs)
	if _, err := Open(withFile(slices.Concat(files[1], old[len(files[2]):]))); !errors.Is(err, ErrCorrupt) {
		t.Errorf("without the second update: %v", err)
	}
	// After a crash, some file systems show the former contents of a block.
	save(t, l, Update{Snapshot: &Snapshot{Index: 1}, Reset: true, HardState: HardState{Term: 9}})
	expectState(t, load(t, open(t, withFile(slices.Concat(contents(t, fs), old[len(files[0]):])))), load(t, l))
}

func FuzzRecords(f *testing.F) {
	state := State{HardState{1, 2, 3}, Snapshot{2, 1, []byte("c"), []byte("d")}, entries(1, 2, 3)}
	f.Add(encodeRecord(kindState, &state), encodeRecord(kindUpdate, &State{Entries: entries(2, 3, 5)}))
	f.Fuzz(func(t *testing.T, first, second []byte) {
		file := []byte(magic)
		for _, record := range [][]byte{first, second} {
			file = framing.Append(file, uint64(len(file)+framing.HeaderSize+len(record)), 0, record)
		}
		if _, err := Open(withFile(file)); err != nil && !errors.Is(err, ErrCorrupt) {
			t.Fatal(err)
		}
	})
}
