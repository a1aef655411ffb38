package sim

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"runtime/pprof"
	"slices"
	"strings"
	"sync"
	"time"
)

// journal records what happens in a run. It is safe for concurrent use. It writes through to its files, so that they
// are complete even if a node's goroutine panics and ends the process.
type journal struct {
	began time.Time

	mu       sync.Mutex
	log      io.Writer // the nodes' logs and the events, in order
	faults   io.Writer // only the events
	failures []error
}

// maxFailures limits the failures that a run reports, because one cause can repeat many times.
const maxFailures = 10

// event records a fault, a repair or a stage of the run.
func (j *journal) event(format string, args ...any) {
	j.write(io.MultiWriter(j.log, j.faults), "sim", fmt.Sprintf(format, args...)+"\n")
}

func (j *journal) write(w io.Writer, source, line string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	fmt.Fprintf(w, "%11.6f %-3s %s", time.Since(j.began).Seconds(), source, line)
}

// fail records that the run has failed. The run continues until its next stage.
func (j *journal) fail(err error) {
	j.event("FAILURE: %v", err)
	j.mu.Lock()
	defer j.mu.Unlock()
	if len(j.failures) < maxFailures {
		j.failures = append(j.failures, err)
	}
}

// dumpGoroutines logs the stacks of all goroutines, which show what a node that makes no progress is waiting for.
func (j *journal) dumpGoroutines() {
	j.mu.Lock()
	defer j.mu.Unlock()
	_ = pprof.Lookup("goroutine").WriteTo(j.log, 1) // The run has already failed.
}

// err returns the failures so far, or nil if there are none.
func (j *journal) err() error {
	j.mu.Lock()
	defer j.mu.Unlock()
	return errors.Join(j.failures...)
}

// nodeLogger returns the logger of a process. It discards what the process logs after alive is done, because a killed
// process would have logged nothing.
func (j *journal) nodeLogger(alive context.Context, name string) *slog.Logger {
	omitTime := func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == slog.TimeKey {
			return slog.Attr{}
		}
		return a
	}
	options := &slog.HandlerOptions{Level: slog.LevelDebug, ReplaceAttr: omitTime}
	return slog.New(slog.NewTextHandler(nodeLog{j, alive, name}, options))
}

// gossipDetail marks the gossip library's debug messages, which are omitted because they would make up most of the log.
const gossipDetail = "level=DEBUG msg=serf"

// nodeLog receives one log line in each call to Write.
type nodeLog struct {
	journal *journal
	alive   context.Context
	name    string
}

// forbiddenMessages lists the log messages, as substrings, that fail a run. They report a panic or a damaged replica,
// which indicates a bug, because the simulated disks and links corrupt nothing. The history rarely shows such a bug,
// because a node recovers from most panics, including failed assertions, and a full sync replaces a damaged replica.
var forbiddenMessages = []string{
	"panic", "local replica is unusable", "local replica of a failed primary is unusable",
	"cannot load replica from disk", "ignoring a replica's checkpoint", "cannot be applied to the standby's keys",
}

// Write implements io.Writer. It fails the run if the line contains one of forbiddenMessages.
func (l nodeLog) Write(b []byte) (int, error) {
	if line := string(b); l.alive.Err() == nil && !strings.Contains(line, gossipDetail) {
		l.journal.write(l.journal.log, l.name, line)
		if slices.ContainsFunc(forbiddenMessages, func(text string) bool { return strings.Contains(line, text) }) {
			l.journal.fail(fmt.Errorf("%s logged a panic or a damaged replica: %s", l.name, line))
		}
	}
	return len(b), nil
}
