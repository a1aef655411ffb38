package restore

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/storage/archive"
	"github.com/troupedb/troupe/shard/storage/objectstore/objectstoretest"
	"github.com/troupedb/troupe/shard/storage/rdb"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// timeOf returns the time of a manifest in the result of newStore.
func timeOf(number uint64) time.Time { return time.Unix(1e9+int64(number), 0).UTC() }

// newStore returns an archive of one range, in which point n has n keys. Points 1, 11, 21 and so on have a new base
// backup, and every fifth manifest has an event.
func newStore(t *testing.T, points uint64) *objectstoretest.Memory {
	ctx, store := t.Context(), &objectstoretest.Memory{}
	a := archive.New(store)
	m := archive.Manifest{Ranges: []archive.Range{{Slots: slot.Count, Since: 1}}}
	m.State = must(a.WriteState(ctx, 1, &archive.State{Functions: [][]byte{[]byte("#!lua name=lib\ncode")}}))
	var all []byte
	for n, r := uint64(1), &m.Ranges[0]; n <= points; n++ {
		if len(m.Events) > 0 {
			m.PreviousEvents, m.Events = m.Number, nil
		}
		m.Stamp = archive.Stamp{Number: n, Time: timeOf(n)}
		m.LastPoint, m.Retention.Oldest = m.Stamp, archive.Stamp{Number: 1, Time: timeOf(1)}
		op := (&keyspace.Entry{Name: fmt.Append(nil, "key", n)}).AppendString(nil, []byte("value"))
		all, r.End = append(all, op...), r.End.After(op)
		r.Section = must(a.WriteChanges(ctx, n, [][][]byte{{op}}, 0, func() {})).Sections[0]
		switch n % 10 {
		case 1:
			r.Base = must(a.WriteBase(ctx, n, 0, func(w io.Writer) error { return second(w.Write(all)) }))
			r.Base.Position, r.FirstChanges = r.End, archive.Stamp{}
		case 2:
			r.FirstChanges = m.Stamp
		case 0, 5:
			m.Events = []archive.Event{{Time: m.Time, Text: fmt.Sprint(n, "\x1b[2J\n\u202e"), RestoreTo: timeOf(n - 1)}}
		}
		must(0, a.CreateManifest(ctx, &m))
	}
	return store
}

func second[T any](_ T, err error) error { return err }

// objectOf returns the name of the object in a directory that belongs to a manifest.
func objectOf(store *objectstoretest.Memory, dir string, number uint64) string {
	names := store.Names()
	return names[slices.IndexFunc(names, func(name string) bool {
		return strings.HasPrefix(name, dir) && archive.NumberOf(name) == number
	})]
}

// keysAt restores the point at a time, and returns the number of keys in the file.
func keysAt(t *testing.T, h *History, at time.Time) (int, error) {
	m, err := h.Find(t.Context(), at)
	if err != nil {
		return 0, err
	}
	file := must(os.Create(filepath.Join(t.TempDir(), "dump.rdb")))
	defer file.Close()
	if _, err := h.WriteRDB(t.Context(), m, file, Options{}); err != nil {
		return 0, err
	}
	summary := must(rdb.Read(bytes.NewReader(must(os.ReadFile(file.Name()))), rdb.Options{
		Config: engine.DefaultConfig(), Shards: 1, Shard: func(uint16) int { return 0 },
		Emit: func(_ int, ops []byte) ([]byte, error) { return ops[:0], nil },
	}))
	if len(summary.Libraries) != 1 {
		t.Errorf("the file has the libraries %q", summary.Libraries)
	}
	return summary.Keys, nil
}

func TestFind(t *testing.T) {
	h := must(Open(t.Context(), newStore(t, 25)))
	for at, want := range map[time.Time]int{
		{}: 25, timeOf(1): 1, timeOf(12): 12, timeOf(12).Add(-time.Millisecond): 11, timeOf(99): 25,
	} {
		if got, err := keysAt(t, h, at); got != want {
			t.Errorf("at %v: got %d keys and %v, want %d", at, got, err, want)
		}
	}
	_, err := h.Find(t.Context(), timeOf(0))
	if !errors.Is(err, archive.ErrNoPoint) || !strings.Contains(err.Error(), FormatTime(timeOf(1))) {
		t.Errorf("before the oldest point: %v", err)
	}
}

func TestNothingRestorable(t *testing.T) {
	store := &objectstoretest.Memory{}
	if _, err := Open(t.Context(), store); !errors.Is(err, ErrNoArchive) {
		t.Errorf("an empty store: %v", err)
	}
	must(archive.New(store).Init(t.Context()))
	if _, err := Open(t.Context(), store); !errors.Is(err, archive.ErrNoPoint) {
		t.Errorf("a new archive: %v", err)
	}
}

func TestDamageNamesTheNearestPoints(t *testing.T) {
	for _, tc := range []struct {
		dir                        string
		number, at, earlier, later uint64
	}{
		{"changes", 14, 17, 13, 21},
		{"points", 14, 17, 13, 21},
		{"points", 14, 14, 13, 21},
		{"bases", 11, 17, 10, 21},
		{"bases", 1, 3, 0, 11},
		{"bases", 21, 25, 20, 0},
		{"points", 25, 30, 24, 0},
		{"state", 1, 17, 0, 0},
	} {
		store := newStore(t, 25)
		name := objectOf(store, tc.dir, tc.number)
		store.Replace(name, []byte("damaged"))
		h := must(Open(t.Context(), store))
		_, err := keysAt(t, h, timeOf(tc.at))
		e, ok := errors.AsType[*DamageError](err)
		if !ok || e.Name != name || e.Earlier.Number != tc.earlier || e.Later.Number != tc.later {
			t.Fatalf("%+v: %v", tc, err)
		}
		for _, point := range []archive.Stamp{e.Earlier, e.Later} {
			if point.Number == 0 {
				continue
			}
			if got, err := keysAt(t, h, must(ParseTime(FormatTime(point.Time), time.Now()))); got != int(point.Number) {
				t.Errorf("%+v: point %d has %d keys: %v", tc, point.Number, got, err)
			}
		}
		report := must(h.Verify(t.Context(), Options{}))
		if report.Damaged != 1 || report.Damage[0].Error() != e.Error() {
			t.Errorf("%+v: verification found %v, want %v", tc, report.Damage, e)
		}
	}
}

func TestEvents(t *testing.T) {
	store := newStore(t, 27)
	expect := func(since time.Time, limit int, more bool, want string) {
		t.Helper()
		events, got := must(must(Open(t.Context(), store)).Events(t.Context(), since, limit)), ""
		for _, e := range events.List {
			got += strings.Replace(e.Text, "\ufffd[2J\ufffd\ufffd", " ", 1)
		}
		if got != want || events.More != more {
			t.Errorf("got %q and more = %v, want %q and %v", got, events.More, want, more)
		}
	}
	expect(time.Time{}, 5, false, "5 10 15 20 25 ")
	expect(time.Time{}, 2, true, "20 25 ")
	expect(timeOf(15), 5, false, "15 20 25 ")
	store.Replace(archive.ManifestName(15), nil)
	expect(time.Time{}, 5, false, "5 10 20 25 ")
}

func TestVerifyLimitsItsReport(t *testing.T) {
	const points = 2*maxListedDamage + 1
	store := newStore(t, points)
	report := must(must(Open(t.Context(), store)).Verify(t.Context(), Options{}))
	if report.Damaged != 0 || report.Keys != points {
		t.Fatalf("an intact archive: %+v", report)
	}
	for n := range uint64(points) {
		must(0, store.Delete(t.Context(), objectOf(store, "changes", n+1)))
	}
	report = must(must(Open(t.Context(), store)).Verify(t.Context(), Options{}))
	if report.Damaged != points || len(report.Damage) != maxListedDamage || report.Keys != points {
		t.Errorf("got %d damaged objects, %d listed, and %d keys", report.Damaged, len(report.Damage), report.Keys)
	}
}

func TestParseTime(t *testing.T) {
	now := time.Date(2026, 12, 29, 14, 0, 0, 0, time.UTC)
	for text, ago := range map[string]time.Duration{
		"2026-12-29T13:59:59.5Z": time.Second / 2, "2026-12-29T14:00:00+01:00": time.Hour, "0s": 0,
		"90s": 90 * time.Second, "15m ago": 15 * time.Minute, "2d": 48 * time.Hour, "1d12h": 36 * time.Hour,
	} {
		if got, err := ParseTime(text, now); err != nil || now.Sub(got) != ago {
			t.Errorf("%s: got %v, %v", text, got, err)
		}
	}
	for _, text := range []string{"", "15", "-5m", "d", "1d-1h", "2026-12-29 14:00:00", "0001-01-01T00:00:00Z"} {
		if got, err := ParseTime(text, now); err == nil {
			t.Errorf("%q: got %v", text, got)
		}
	}
}
