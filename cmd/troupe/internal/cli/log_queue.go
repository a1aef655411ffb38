package cli

import (
	"context"
	"log/slog"
	"sync"
	"time"
)

const (
	// maxLogWait is how long a caller waits for its log record to be written. It normally does wait, so that the record
	// survives a crash or an exit that follows it.
	maxLogWait = 100 * time.Millisecond
	// maxQueuedRecords limits the records that wait for a blocked log. Further ones are dropped and counted.
	maxQueuedRecords = 4096
)

// queuedHandler is a slog.Handler whose callers do not hang with the disk or the pipe that the log is written to. One
// such caller renews the leases of all nodes.
type queuedHandler struct {
	slog.Handler
	queue *logQueue
}

// NewQueuedHandler returns a handler that passes records to h, but whose callers wait only briefly if h blocks.
func NewQueuedHandler(h slog.Handler) slog.Handler { return queuedHandler{h, &logQueue{root: h}} }

// WithAttrs implements slog.Handler.
func (h queuedHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return queuedHandler{h.Handler.WithAttrs(attrs), h.queue}
}

// WithGroup implements slog.Handler.
func (h queuedHandler) WithGroup(name string) slog.Handler {
	return queuedHandler{h.Handler.WithGroup(name), h.queue}
}

// Handle implements slog.Handler.
func (h queuedHandler) Handle(_ context.Context, r slog.Record) error {
	written := make(chan error, 1)
	patience := h.queue.add(queuedRecord{h.Handler, r.Clone(), time.Now(), written})
	select {
	case err := <-written:
		return err
	case <-time.After(patience):
		return nil
	}
}

type queuedRecord struct {
	handler  slog.Handler
	record   slog.Record
	queuedAt time.Time
	written  chan<- error
}

// logQueue writes records in order. It has a goroutine exactly while it has records, the first of which is being
// written.
type logQueue struct {
	root slog.Handler

	mu      sync.Mutex
	records []queuedRecord
	dropped int
}

// add queues a record, and returns how long to wait for it. Nobody waits once the oldest record is overdue.
func (q *logQueue) add(r queuedRecord) time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.records) >= maxQueuedRecords {
		q.dropped++
		return 0
	}
	q.records = append(q.records, r)
	if len(q.records) == 1 {
		go q.write(r)
	}
	return maxLogWait - time.Since(q.records[0].queuedAt)
}

func (q *logQueue) write(first queuedRecord) {
	for r, ok := first, true; ok; r, ok = q.next() {
		r.written <- r.handler.Handle(context.Background(), r.record)
	}
}

// next removes the first record, and returns the following one.
func (q *logQueue) next() (r queuedRecord, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.records = q.records[1:]
	if q.dropped > 0 {
		notice := slog.NewRecord(time.Now(), slog.LevelWarn, "log records dropped because the log was blocked", 0)
		notice.Add("count", q.dropped)
		q.records, q.dropped = append(q.records, queuedRecord{q.root, notice, notice.Time, make(chan error, 1)}), 0
	}
	if len(q.records) == 0 {
		q.records = nil
		return r, false
	}
	return q.records[0], true
}
