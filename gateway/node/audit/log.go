package audit

import (
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

const (
	// maxQueued limits the entries that wait for the disk. Further ones are dropped and counted.
	maxQueued = 4096
	// maxRecent is the number of entries that Recent returns.
	maxRecent = 200
	// closeTimeout is how long Close waits for the disk.
	closeTimeout = 5 * time.Second
)

// Options holds the dependencies of a Log.
type Options struct {
	Disk vfs.Disk
	// Dir is the directory of the file. If it is empty, entries go to Logger instead.
	Dir    string
	Clock  *clock.Clock
	Logger *slog.Logger
}

// Log is a node's audit log. It is safe for concurrent use, and only Close blocks.
type Log struct {
	opts    Options
	wake    chan struct{} // tells the writer to look at the fields below
	stopped chan struct{} // closed when the writer has returned

	mu      sync.Mutex
	queue   []Entry
	dropped int // the number of entries that have not fit into queue
	logins  failedLogins
	closed  bool
	recent  []Entry // oldest first; only the writer changes it

	dataEvents []DataEvent // likewise
}

// Open returns a log and starts its writer. The file is created when the first entry is written.
func Open(opts Options) *Log {
	l := &Log{opts: opts, wake: make(chan struct{}, 1), stopped: make(chan struct{})}
	go l.run()
	return l
}

// Record adds an entry. It sets the entry's time and shortens long arguments. After Close, it does nothing.
func (l *Log) Record(e Entry) {
	e.Time, e.Args, e.User = l.now(), shortenArgs(e.Args), shorten(e.User)
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.closed {
		l.enqueue(e)
	}
}

// Close writes the remaining entries and stops the writer. It may be called more than once.
func (l *Log) Close() {
	l.mu.Lock()
	l.closed = true
	l.endLoginWindow()
	l.mu.Unlock()
	l.wakeWriter()
	select {
	case <-l.stopped:
	case <-time.After(closeTimeout):
		l.opts.Logger.Warn("the last entries of the audit log may be lost, because the disk is not responding")
	}
}

func (l *Log) now() Time { return Time(l.opts.Clock.UnixMilli()) }

// enqueue passes an entry to the writer. The caller must hold mu.
func (l *Log) enqueue(e Entry) {
	if len(l.queue) == maxQueued {
		l.dropped++
		return
	}
	l.queue = append(l.queue, e)
	l.wakeWriter()
}

func (l *Log) wakeWriter() {
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// run is the writer.
func (l *Log) run() {
	defer close(l.stopped)
	if l.opts.Dir != "" {
		earlier, err := readLatest(l.opts.Disk, l.opts.Dir)
		if err != nil {
			l.opts.Logger.Warn("cannot read the audit log, so the console lacks its earlier entries", "error", err)
		}
		l.remember(earlier)
	}
	for closed := false; !closed; {
		<-l.wake
		l.mu.Lock()
		entries, dropped := l.queue, l.dropped
		l.queue, l.dropped, closed = nil, 0, l.closed
		l.mu.Unlock()
		if dropped > 0 {
			entries = append(entries, Entry{Time: l.now(), Action: "entries-dropped", Count: dropped})
		}
		if len(entries) > 0 {
			l.remember(entries)
			l.write(entries)
		}
	}
}

// Recent returns the latest entries, oldest first. They include those of earlier runs that are in the current file.
func (l *Log) Recent() []Entry {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.recent)
}

func (l *Log) remember(entries []Entry) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := range entries {
		l.rememberDataEvent(&entries[i])
	}
	l.recent = append(l.recent, entries[max(0, len(entries)-maxRecent):]...)
	l.recent = slices.Delete(l.recent, 0, max(0, len(l.recent)-maxRecent))
}

// write appends entries to the file. It sends them to the node's log if there is no file, or if writing it fails.
func (l *Log) write(entries []Entry) {
	if l.opts.Dir != "" {
		err := appendEntries(l.opts.Disk, l.opts.Dir, entries)
		if err == nil {
			return
		}
		l.opts.Logger.Warn("cannot write the audit log; its entries follow in this log", "error", err)
	}
	for i := range entries {
		l.opts.Logger.Info("audit", entries[i].attrs()...)
	}
}
