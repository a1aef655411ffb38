package drive

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/troupedb/troupe/bench/load/target"
	"github.com/troupedb/troupe/bench/load/workload"
)

// Job describes what a session sends, and to which servers.
type Job struct {
	Endpoints []target.Endpoint // clients are spread evenly across them
	// Slots, if not nil, makes the clients slot-aware: each connects to one primary and uses only that primary's keys.
	Slots    *target.SlotMap
	Workload workload.Workload
	Shape    workload.Shape
	Skew     float64
	Pipeline int // requests a connection sends before it reads
	Clients  int // connections
	Threads  int // event loops of the built-in driver
	// Progress counts the completed requests while a round runs.
	Progress *atomic.Int64
}

// addresses returns the job's addresses, for error messages.
func (j *Job) addresses() string {
	addrs := make([]string, len(j.Endpoints))
	for i, e := range j.Endpoints {
		addrs[i] = e.Addr
	}
	return strings.Join(addrs, ",")
}

// Limit ends a round after Requests requests, or after Duration if Requests is 0. Rounds consist of whole pipelines, so
// they may exceed the limit by up to one pipeline.
type Limit struct {
	Requests int64
	Duration time.Duration
}

// Outcome is the result of a round.
type Outcome struct {
	Requests int64
	Elapsed  time.Duration
	Latency  Latency
	Nulls    int64 // null replies, including nested ones
}

// Latency holds the latency percentiles of a round. A request's latency is measured from the write of its pipeline to
// its reply.
type Latency struct {
	P50, P99, P999, Max time.Duration
}

// Session runs rounds of one job, one at a time.
type Session interface {
	Round(ctx context.Context, limit Limit) (Outcome, error)
	Close()
}

const (
	// highestLatency is the upper bound of the histogram. A round fails with errStalled long before a reply could take
	// this long.
	highestLatency = 2 * time.Minute
	// significantDigits makes percentiles accurate to 0.1%.
	significantDigits = 3
)

func newHistogram() *hdrhistogram.Histogram {
	return hdrhistogram.New(1, int64(highestLatency), significantDigits)
}

func latencies(h *hdrhistogram.Histogram) Latency {
	at := func(percent float64) time.Duration { return time.Duration(h.ValueAtPercentile(percent)) }
	return Latency{P50: at(50), P99: at(99), P999: at(99.9), Max: time.Duration(h.Max())}
}

// quota hands out the requests of a round to the connections.
type quota struct {
	remaining atomic.Int64
	deadline  time.Time // zero when the round is limited by requests
}

func newQuota(l Limit, now time.Time) *quota {
	q := &quota{}
	if l.Requests > 0 {
		q.remaining.Store(l.Requests)
	} else {
		q.deadline = now.Add(l.Duration)
	}
	return q
}

// reserve claims n more requests and reports whether the round may continue. It grants all n even if fewer remain, so
// that pipelines are always whole.
func (q *quota) reserve(n int, now time.Time) bool {
	if q.deadline.IsZero() {
		return q.remaining.Add(-int64(n)) > -int64(n)
	}
	return now.Before(q.deadline)
}

// stallTimeout is how long a round waits for data before it fails. A healthy server under load never pauses this long.
const stallTimeout = 30 * time.Second

// errStalled reports that no data arrived for stallTimeout.
var errStalled = fmt.Errorf("no data received for %v with requests outstanding; check the server, or lower --clients "+
	"or --pipelines", stallTimeout)
