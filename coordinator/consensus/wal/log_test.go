package wal

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/troupedb/troupe/shard/storage/vfs"
)

func open(t testing.TB, fs vfs.FS, segment int64) *Log {
	t.Helper()
	l, err := Open(fs, Options{SegmentSize: segment})
	if err != nil {
		t.Fatal(err)
	}
	return l
}

func save(t testing.TB, l *Log, id uint64, u Update) {
	t.Helper()
	if err := l.Save(id, u); err != nil {
		t.Fatal(err)
	}
}

func load(t testing.TB, l *Log, id uint64) State {
	t.Helper()
	s, err := l.Load(id)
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

func segments(t testing.TB, fs vfs.FS) []string {
	t.Helper()
	names, err := fs.List()
	if err != nil {
		t.Fatal(err)
	}
	return slices.DeleteFunc(names, func(n string) bool { return !strings.HasSuffix(n, segmentSuffix) })
}

func TestGroupsAreIndependent(t *testing.T) {
	dir, err := vfs.LockDir(vfs.OS{}, t.TempDir()+"/wal")
	if err != nil {
		t.Fatal(err)
	}
	defer dir.Close()
	for name, fs := range map[string]vfs.FS{"memory": vfs.NewMemory(), "os": dir} {
		t.Run(name, func(t *testing.T) {
			l := open(t, fs, 0)
			expectState(t, load(t, l, 7), State{})
			save(t, l, 0, Update{Entries: entries(1, 1, 3), HardState: HardState{1, 2, 0}, Sync: true})
			save(t, l, 1<<60, Update{Entries: entries(4, 1, 2), HardState: HardState{4, 1, 2}, Sync: true})
			save(t, l, 0, Update{Entries: entries(2, 3, 5), HardState: HardState{2, 1, 2}})
			if err := l.Close(); err != nil {
				t.Fatal(err)
			}
			if err := l.Save(0, Update{}); !errors.Is(err, ErrClosed) {
				t.Fatal(err)
			}
			l = open(t, fs, 0)
			if got := l.Groups(); !slices.Equal(got, []uint64{0, 1 << 60}) {
				t.Fatal(got)
			}
			expectState(t, load(t, l, 0),
				State{HardState: HardState{2, 1, 2}, Entries: append(entries(1, 1, 2), entries(2, 3, 5)...)})
			expectState(t, load(t, l, 1<<60), State{HardState: HardState{4, 1, 2}, Entries: entries(4, 1, 2)})
			if _, err := l.Load(0); !errors.Is(err, ErrLoaded) {
				t.Fatal(err)
			}
			if err := l.Close(); err != nil {
				t.Fatal(err)
			}
		})
	}
}

func TestSnapshotsAndCompaction(t *testing.T) {
	fs := vfs.NewMemory()
	l := open(t, fs, 512)
	for i := uint64(1); i <= 100; i++ {
		save(t, l, 1, Update{Entries: entries(1, i, i), HardState: HardState{1, 1, i - 1}, Sync: true})
		if i == 3 {
			save(t, l, 2, Update{Entries: entries(1, 1, 1), Sync: true})
		}
	}
	before := len(segments(t, fs))
	snap := Snapshot{90, 1, []byte("conf"), []byte("state")}
	save(t, l, 1, Update{Snapshot: &snap, First: 85, HardState: HardState{1, 1, 100}, Sync: true})
	save(t, l, 1, Update{Entries: entries(1, 101, 101), Sync: true})
	// Group 2 still has an entry in the first segment, so only that segment and the last few remain.
	if after := len(segments(t, fs)); before < 10 || after > 6 || segments(t, fs)[0] != segmentName(1) {
		t.Fatalf("%d segments, then %v", before, segments(t, fs))
	}
	l = open(t, fs.AfterPowerLoss(1), 512)
	expectState(t, load(t, l, 1), State{HardState{1, 1, 100}, snap, entries(1, 85, 101)})
	expectState(t, load(t, l, 2), State{Entries: entries(1, 1, 1)})

	// A snapshot from the leader replaces the log.
	next := Snapshot{500, 7, []byte("other"), []byte("state 2")}
	save(t, l, 1, Update{
		Snapshot: &next, Reset: true, Entries: entries(7, 501, 502), HardState: HardState{7, 0, 500}, Sync: true,
	})
	if err := l.Drop(2); err != nil {
		t.Fatal(err)
	}
	save(t, l, 1, Update{Entries: entries(7, 503, 510), Sync: true})
	save(t, l, 1, Update{Entries: entries(7, 511, 512), Sync: true})
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	names, _ := l.fs.List()
	if len(names) > 4 {
		t.Fatalf("files were not removed: %v", names)
	}
	l = open(t, l.fs, 512)
	expectState(t, load(t, l, 1), State{HardState{7, 0, 500}, next, entries(7, 501, 512)})
	if got := l.Groups(); !slices.Equal(got, []uint64{1}) {
		t.Fatal(got)
	}
}

func TestInvalidUpdates(t *testing.T) {
	l := open(t, vfs.NewMemory(), 0)
	save(t, l, 1, Update{Entries: entries(1, 1, 5), Sync: true})
	save(t, l, 1, Update{First: 3, Snapshot: &Snapshot{Index: 2}, Sync: true})
	for name, c := range map[string]struct {
		u   Update
		err error
	}{
		"gap after":                {Update{Entries: entries(1, 7, 8)}, ErrGap},
		"before first":             {Update{Entries: entries(1, 2, 8)}, ErrGap},
		"gap inside":               {Update{Entries: append(entries(1, 6, 6), entries(1, 8, 8)...)}, ErrGap},
		"first beyond the end":     {Update{First: 7}, ErrGap},
		"old snapshot":             {Update{Snapshot: &Snapshot{Index: 2}}, ErrGap},
		"reset without a snapshot": {Update{Reset: true}, ErrGap},
		"reset and gap": {Update{Reset: true, Snapshot: &Snapshot{Index: 9}, Entries: entries(1, 6, 6)},
			ErrGap},
		"oversized entry":         {Update{Entries: []Entry{{6, 1, 0, make([]byte, MaxEntry+1)}}}, ErrTooLarge},
		"oversized configuration": {Update{Snapshot: &Snapshot{Index: 3, Conf: make([]byte, MaxConf+1)}}, ErrTooLarge},
	} {
		if err := l.Save(1, c.u); !errors.Is(err, c.err) {
			t.Errorf("%s: %v", name, err)
		}
	}
	save(t, l, 1, Update{Entries: entries(2, 4, 4), Sync: true})
}

// TestLargeUpdate verifies that a large update is split into several records, and that no record has a commit index
// beyond its own entries.
func TestLargeUpdate(t *testing.T) {
	const segment = 16 << 20 // All entries must fit into the segment that the test truncates.
	fs := vfs.NewMemory()
	l := open(t, fs, segment)
	var es []Entry
	for i := range 12 {
		es = append(es, Entry{Index: uint64(i + 1), Term: 1, Data: bytes.Repeat([]byte{byte(i)}, 1<<20)})
	}
	save(t, l, 1, Update{Entries: es, HardState: HardState{1, 1, 12}, Sync: true})
	expectState(t, load(t, open(t, fs.AfterPowerLoss(3), segment), 1),
		State{HardState: HardState{1, 1, 12}, Entries: es})

	data, _ := fs.ReadFile(segmentName(1))
	for _, size := range []int{len(data) - 1, len(data) / 2, len(data)/3 + 100} {
		fs.SetFile(segmentName(1), data[:size])
		s := load(t, open(t, fs, segment), 1)
		if n := len(s.Entries); n == 0 || n == 12 || s.Commit > uint64(n) {
			t.Fatalf("truncated at %d of %d: %d entries, commit %d", size, len(data), n, s.Commit)
		}
	}
}

// TestTornTail truncates a segment at every offset, and verifies that exactly the complete records survive.
func TestTornTail(t *testing.T) {
	fs := vfs.NewMemory()
	l := open(t, fs, 0)
	var ends []int
	size := func() int {
		b, _ := fs.ReadFile(segmentName(1))
		return len(b)
	}
	header := size()
	for i := uint64(1); i <= 8; i++ {
		save(t, l, 1, Update{Entries: entries(i, i, i+1), HardState: HardState{i, i, i}, Sync: true})
		ends = append(ends, size())
	}
	data, _ := fs.ReadFile(segmentName(1))
	for cut := range len(data) + 1 {
		fs := vfs.NewMemory()
		fs.SetFile(segmentName(1), data[:cut])
		l := open(t, fs, 0)
		complete := uint64(len(slices.DeleteFunc(slices.Clone(ends), func(e int) bool { return e > cut })))
		s := load(t, l, 1)
		if s.Term != complete || complete > 0 && len(s.Entries) != int(complete)+1 {
			t.Fatalf("truncated at %d: %+v, want %d updates", cut, s, complete)
		}
		if cut >= header && l.Stats().Truncated != int64(cut-max(header, lastEnd(data, cut))) {
			t.Fatalf("truncated at %d: Open discarded %d bytes", cut, l.Stats().Truncated)
		}
		// The log must accept further updates.
		save(t, l, 1, Update{Entries: entries(99, complete+1, complete+1), HardState: HardState{99, 0, 0}, Sync: true})
		if s := load(t, open(t, fs.AfterPowerLoss(uint64(cut)), 0), 1); s.Term != 99 || s.Entries[complete].Term != 99 {
			t.Fatalf("truncated at %d: %+v after a further update", cut, s)
		}
	}
}

// lastEnd returns the end of the last complete record before cut.
func lastEnd(data []byte, cut int) int {
	at := 0
	for {
		body := readRecord(data[:cut], 1, int64(at))
		if body == nil {
			return at
		}
		at += frameSize + len(body)
	}
}

// TestCorruption flips a bit in every byte of a log with two segments. The corruption must be reported, unless the byte
// belongs to the last write.
func TestCorruption(t *testing.T) {
	fs := vfs.NewMemory()
	l := open(t, fs, 600)
	for i := uint64(1); i <= 14; i++ {
		save(t, l, 1, Update{Entries: entries(1, i, i), HardState: HardState{1, 0, i}, Sync: true})
	}
	snap := Snapshot{3, 1, []byte("c"), []byte("the state")}
	save(t, l, 1, Update{Snapshot: &snap, Sync: true})
	intact := load(t, open(t, fs.AfterPowerLoss(0), 400), 1)
	names, _ := fs.List()
	newest := segments(t, fs)[1]
	if len(segments(t, fs)) != 2 {
		t.Fatal(names)
	}
	detected, truncated := 0, 0
	for _, name := range names {
		good, _ := fs.ReadFile(name)
		for i := range good {
			bad := slices.Clone(good)
			bad[i] ^= 0x10
			copied := fs.AfterPowerLoss(0)
			copied.SetFile(name, bad)
			l, err := Open(copied, Options{SegmentSize: 400})
			var s State
			if err == nil {
				s, err = l.Load(1)
			}
			switch {
			case errors.Is(err, ErrCorrupt):
				detected++
			case err == nil && name == newest && l.Stats().Truncated > 0 && s.Commit == 14 && s.Snapshot.Index == 0:
				truncated++
			default:
				t.Fatalf("byte %d of %s: %v, %+v; the intact state is %+v", i, name, err, s, intact)
			}
		}
	}
	if truncated == 0 || detected < 5*truncated {
		t.Fatalf("%d corruptions detected, %d treated as torn writes", detected, truncated)
	}
	for _, name := range names {
		copied := fs.AfterPowerLoss(0)
		if err := copied.Remove(name); err != nil {
			t.Fatal(err)
		}
		if _, err := Open(copied, Options{}); name != newest && !errors.Is(err, ErrCorrupt) {
			t.Fatalf("without %s: %v", name, err)
		}
	}
}

// TestGroupCommit verifies that updates that arrive during a sync share the next sync.
func TestGroupCommit(t *testing.T) {
	fs := vfs.NewMemory()
	l := open(t, fs, 0)
	before := fs.Syncs()
	started, resume := make(chan struct{}), make(chan struct{})
	var once sync.Once
	fs.Fail = func(op, _ string) error {
		if op == "sync" {
			once.Do(func() {
				close(started)
				<-resume
			})
		}
		return nil
	}
	var wg sync.WaitGroup
	put := func(id uint64) {
		wg.Go(func() { save(t, l, id, Update{Entries: entries(1, 1, 2), Sync: true}) })
	}
	put(1)
	<-started
	for id := range uint64(20) {
		put(id + 2)
	}
	for l.Stats().Buffered < 21 {
		runtime.Gosched()
	}
	close(resume)
	wg.Wait()
	if n := fs.Syncs() - before; n != 2 {
		t.Fatalf("%d syncs, want 2", n)
	}
	l = open(t, fs.AfterPowerLoss(9), 0)
	for id := range uint64(21) {
		expectState(t, load(t, l, id+1), State{Entries: entries(1, 1, 2)})
	}
}

// TestFailedSyncIsFinal verifies that the log rejects all writes after a failed sync.
func TestFailedSyncIsFinal(t *testing.T) {
	fs, broken := vfs.NewMemory(), errors.New("broken disk")
	l := open(t, fs, 0)
	fail := true
	fs.Fail = func(op, _ string) error {
		if op == "sync" && fail {
			return broken
		}
		return nil
	}
	u := Update{Entries: entries(1, 1, 1), Sync: true}
	if err := l.Save(1, u); !errors.Is(err, broken) {
		t.Fatal(err)
	}
	fail = false
	if err := l.Save(1, u); !errors.Is(err, broken) {
		t.Fatal(err)
	}
	if err := l.Close(); !errors.Is(err, broken) {
		t.Fatal(err)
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

// TestRecordIsBoundToPosition verifies that a record is valid only in its own segment and at its own offset.
func TestRecordIsBoundToPosition(t *testing.T) {
	b := appendRecord(make([]byte, 64), 5, 64, kindDrop, 9, nil)
	if body := readRecord(b, 5, 64); len(body) != 2 || body[0] != kindDrop {
		t.Fatal(body)
	}
	if readRecord(b, 6, 64) != nil || readRecord(b[32:], 5, 32) != nil {
		t.Fatal("the record is valid at a different position")
	}
}

func TestHeaderRoundTrip(t *testing.T) {
	groups := map[uint64]*group{
		3: {HardState{1, 2, 3}, Snapshot{Index: 4, Term: 5, Conf: []byte("x")}, 6, 9, []span{{1, 6, 7}, {4, 8, 9}}},
		0: {first: 1},
	}
	d := decoder{b: appendHeader(nil, groups)}
	if got := d.header(); d.bad || len(d.b) > 0 || !reflect.DeepEqual(got[3], groups[3]) || got[0].first != 1 {
		t.Fatalf("decoded header = %+v (malformed: %t, %d bytes left), want %+v", got, d.bad, len(d.b), groups)
	}
}

func FuzzSegment(f *testing.F) {
	fs := vfs.NewMemory()
	l := open(f, fs, 0)
	save(f, l, 1, Update{Entries: entries(1, 1, 3), HardState: HardState{1, 2, 3}, Sync: true})
	save(f, l, 1, Update{Snapshot: &Snapshot{2, 1, []byte("c"), []byte("d")}, First: 2, Sync: true})
	data, _ := fs.ReadFile(segmentName(1))
	for at := int64(0); at < int64(len(data)); {
		body := readRecord(data, 1, at)
		f.Add(body)
		at += frameSize + int64(len(body))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		c := segmentContent{entries: map[uint64]map[uint64]Entry{}, groups: map[uint64]*group{}}
		c.applyRecord(1, body)
		c.groups = nil
		c.applyRecord(1, body)
	})
}
