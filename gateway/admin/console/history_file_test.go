package console

import (
	"slices"
	"testing"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/gateway/admin/health"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

func TestHistorySurvivesRestarts(t *testing.T) {
	dir, c := vfs.Dir(vfs.OS{}, t.TempDir()), clock.System()
	now := c.Now().Unix()
	// run simulates a process that records a sample at the first time before it has loaded the file.
	run := func(message string, seconds ...int64) *historyFile {
		f := &historyFile{dir: dir, clock: c, history: &stats.History{}, journal: &health.Journal{}}
		f.journal.Record(health.Event{Message: message})
		for i, second := range seconds {
			f.history.Add(now+second, &stats.Sample{Values: stats.Values{stats.Commands: float32(second)}})
			if i == 0 {
				if err := f.load(); err != nil {
					t.Fatal(err)
				}
			}
			if err := f.save(); err != nil {
				t.Fatal(err)
			}
		}
		return f
	}
	if err := run("first", -9, -8, -7).append([]byte(`{"series":[{"step":1,"fr`)); err != nil { // a torn write
		t.Fatal(err)
	}
	run("second", -5, -4, 100) // The clock jumps ahead.
	last := run("third", -2)

	var commands []float32
	for _, s := range last.history.Since(0, 0).Samples[:8] {
		commands = append(commands, s.Values[stats.Commands])
	}
	if want := []float32{-9, -8, -7, 0, -5, -4, 0, -2}; !slices.Equal(commands, want) {
		t.Errorf("got the samples %v, want %v", commands, want)
	}
	if events := last.journal.All(); len(events) != 3 || events[0].Message != "third" || events[2].Message != "first" {
		t.Errorf("got the events %v", events)
	}
}
