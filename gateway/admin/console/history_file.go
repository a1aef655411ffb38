package console

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/gateway/admin/health"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

const (
	historyFileName = "history.jsonl"
	// saveInterval is how much of the history a crash can lose.
	saveInterval = 10 * time.Second
	// maxAppendedBytes is how much may be appended to the file before it is rewritten without the expired samples.
	maxAppendedBytes = 4 << 20
	// lastSaveTimeout is how long a node that is stopping waits for the disk.
	lastSaveTimeout = 2 * time.Second
)

// historyFile keeps a node's charts and events across restarts. Each line of the file is a historyRecord. Appends are
// not synced, because the node can do without the file, and damaged lines are skipped for the same reason.
type historyFile struct {
	dir     vfs.FS
	clock   *clock.Clock
	log     *slog.Logger
	history *stats.History
	journal *health.Journal

	// These fields describe what the file holds. Only run uses them.
	ends     [len(stats.Resolutions)]int64 // Series.End of each resolution
	events   []health.Event
	appended int // bytes since the last rewrite, or -1 if the next save must rewrite the file
}

// historyRecord is what has changed since the previous record.
type historyRecord struct {
	Series []stats.Series `json:"series,omitempty"` // the new samples
	Events []health.Event `json:"events,omitempty"` // all events, newest first, if any has changed
}

// run loads the file, and then saves periodically and once more when ctx is done.
func (f *historyFile) run(ctx context.Context) {
	if err := f.load(); err != nil {
		f.log.Warn("cannot read the console's history; the charts start empty", "error", err)
	}
	ticker := f.clock.NewSharedTicker(saveInterval)
	defer ticker.Stop()
	for failing := false; ctx.Err() == nil; {
		select {
		case <-ticker.C:
		case <-ctx.Done():
		}
		err := f.save()
		if err != nil && !failing {
			f.log.Warn("cannot save the console's history; a restart would lose it", "error", err)
		}
		failing = err != nil
	}
}

func (f *historyFile) load() error {
	f.appended = -1
	text, err := f.dir.ReadFile(historyFileName)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	var earlier stats.History
	var events []health.Event
	now := f.clock.Now().Unix() // Samples from the future, after a step of the clock, would displace the new ones.
	for line := range bytes.Lines(text) {
		var record historyRecord
		if json.Unmarshal(line, &record) != nil {
			continue
		}
		for i := range record.Series {
			earlier.Append(&record.Series[i], now)
		}
		if record.Events != nil {
			events = record.Events
		}
	}
	f.history.Prepend(&earlier)
	f.journal.Prepend(events)
	return err
}

func (f *historyFile) save() error {
	rewrite := f.appended < 0 || f.appended > maxAppendedBytes
	if rewrite {
		f.ends, f.events = [len(stats.Resolutions)]int64{}, nil
	}
	var record historyRecord
	for i, from := range f.ends {
		if series := f.history.Since(i, from); len(series.Samples) > 0 {
			record.Series, f.ends[i] = append(record.Series, series), series.End()
		}
	}
	if events := f.journal.All(); !slices.Equal(events, f.events) {
		record.Events, f.events = events, events
	}
	line, err := json.Marshal(record)
	line = append(line, '\n')
	switch {
	case err != nil:
	case rewrite:
		f.appended, err = 0, vfs.WriteAtomic(f.dir, historyFileName, historyFileName+".tmp", vfs.Contents(line))
	default:
		f.appended, err = f.appended+len(line), f.append(line)
	}
	if err != nil {
		f.appended = -1
	}
	return err
}

func (f *historyFile) append(line []byte) error {
	file, err := f.dir.Append(historyFileName)
	if err != nil {
		return err
	}
	_, err = file.Write(line)
	return cmp.Or(err, file.Close())
}
