package drive

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/troupedb/troupe/bench/load/target"
)

const (
	// slotRefreshInterval is how often the slot-aware clients of a steady load refresh the slot map. They have to poll,
	// because a server that forwards commands rarely replies with MOVED.
	slotRefreshInterval = 5 * time.Second
	// maxErrorTexts is the number of distinct errors that are kept for the report.
	maxErrorTexts = 8
)

// Steady generates a fixed-rate load that continues through server failures. It counts errors, reconnects (trying the
// other addresses if necessary), and reports results every second.
type Steady struct {
	// Jobs lists what is sent. Client i runs Jobs[i mod len(Jobs)]. Clients, Pipeline and Endpoints are taken from the
	// first job.
	Jobs []Job
	// Rate is the total number of requests scheduled per second. Latency is measured from a request's scheduled time,
	// so it includes any wait behind slow replies. If Rate is 0, each client sends as soon as it has its replies.
	Rate     int
	Duration time.Duration
}

// Second holds the results of one second of a steady load, or of the whole load.
type Second struct {
	At       time.Duration // end of the interval, relative to the start of the load
	Requests int64         // requests that got any reply
	Errors   int64         // error replies, lost requests and failed dials
	Misses   int64         // null replies for keys that had been written
	Unsent   int64         // requests left unsent because replies were late; set only in the total
	Latency  Latency
}

// Run sends the load until Duration has passed or ctx is done, and calls onSecond with each second's results. It
// returns the totals and the first few distinct errors.
func (s *Steady) Run(ctx context.Context, onSecond func(Second)) (Second, []string, error) {
	r := &steadyRun{Steady: s, secondHist: newHistogram(), totalHist: newHistogram()}
	routing, err := r.newRouting(s.Jobs[0].Slots)
	if err != nil {
		return Second{}, nil, err
	}
	r.routing.Store(routing)
	clients, err := r.connect(ctx)
	if err != nil {
		return Second{}, nil, err
	}
	reportCtx, cancel := context.WithCancel(ctx)
	clientsDone := make(chan struct{})
	r.begin = time.Now()
	go func() {
		defer close(clientsDone)
		var wg sync.WaitGroup
		for _, c := range clients {
			wg.Go(func() { c.run(ctx) })
		}
		wg.Wait()
	}()
	r.report(reportCtx, onSecond, clientsDone)
	cancel()
	r.refreshing.Wait()
	return r.sum(), r.errorTexts, ctx.Err()
}

// connect creates and connects all clients. A dial failure here aborts the run, whereas later failures are only
// counted.
func (r *steadyRun) connect(ctx context.Context) ([]*steadyClient, error) {
	var clients []*steadyClient
	for i := range r.Jobs[0].Clients {
		c := r.newClient(i)
		c.reroute(r.routing.Load())
		if err := c.dial(ctx); err != nil {
			for _, c := range clients {
				c.disconnect()
			}
			return nil, fmt.Errorf("connection %d of %d: %w", i+1, r.Jobs[0].Clients, err)
		}
		clients = append(clients, c)
	}
	return clients, nil
}

// steadyRun holds the state of a running Steady.
type steadyRun struct {
	*Steady
	begin   time.Time
	routing atomic.Pointer[routing]

	refreshMu  sync.Mutex // held during a CLUSTER SLOTS request
	refreshing sync.WaitGroup

	mu                    sync.Mutex // guards the fields below
	current, totals       Second     // counts for the current second, and for all earlier ones
	secondHist, totalHist *hdrhistogram.Histogram
	errorTexts            []string
}

// routing holds the routes of all clients, derived from one CLUSTER SLOTS reply.
type routing struct {
	slots     *target.SlotMap // nil for plain clients
	jobs      []*routes       // parallel to Steady.Jobs
	fetchedAt time.Time
}

func (r *steadyRun) newRouting(slots *target.SlotMap) (*routing, error) {
	rt := &routing{slots: slots, fetchedAt: time.Now()}
	for _, job := range r.Jobs {
		job.Slots = slots
		routes, err := newRoutes(&job, job.Workload.Key)
		if err != nil {
			return nil, err
		}
		rt.jobs = append(rt.jobs, routes)
	}
	return rt, nil
}

// refresh fetches the slot map, unless the current map is newer than since. If no server replies, the current map stays
// in use.
func (r *steadyRun) refresh(ctx context.Context, since time.Time) {
	r.refreshMu.Lock()
	defer r.refreshMu.Unlock()
	old := r.routing.Load()
	if old.slots == nil || old.fetchedAt.After(since) {
		return
	}
	job := r.Jobs[0]
	job.Slots = old.slots
	slots, err := target.FetchSlots(ctx, append(slices.Clone(job.Endpoints), job.primaries()...))
	if err == nil {
		var rt *routing
		if rt, err = r.newRouting(slots); err == nil {
			r.routing.Store(rt)
		}
	}
	if err != nil && ctx.Err() == nil {
		r.recordFailure(0, err)
	}
}

// minFinalInterval is the shortest final interval that is reported. The last replies arrive just after the last full
// second, and would otherwise produce a nearly empty line.
const minFinalInterval = 100 * time.Millisecond

// report calls onSecond with each second's results until the clients have finished.
func (r *steadyRun) report(ctx context.Context, onSecond func(Second), done <-chan struct{}) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	refreshed, reported := r.begin, time.Duration(0)
	for {
		select {
		case <-done:
			if last := r.finishSecond(); last.Errors > 0 ||
				last.Requests > 0 && (reported == 0 || last.At-reported > minFinalInterval) {
				onSecond(last)
			}
			return
		case now := <-tick.C:
			s := r.finishSecond()
			reported = s.At
			onSecond(s)
			if now.Sub(refreshed) >= slotRefreshInterval {
				refreshed = now
				// Refresh in the background, because a server may not reply.
				r.refreshing.Go(func() { r.refresh(ctx, now) })
			}
		}
	}
}

// finishSecond returns the results of the current second and starts the next one.
func (r *steadyRun) finishSecond() Second {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.current
	s.At = time.Since(r.begin)
	s.Latency = latencies(r.secondHist)
	r.totals.Requests += s.Requests
	r.totals.Errors += s.Errors
	r.totals.Misses += s.Misses
	r.totalHist.Merge(r.secondHist)
	r.secondHist.Reset()
	r.current = Second{}
	return s
}

func (r *steadyRun) sum() Second {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.totals
	s.At = time.Since(r.begin)
	s.Latency = latencies(r.totalHist)
	return s
}

// recordReplies counts the requests that one read completed.
func (r *steadyRun) recordReplies(requests, failed, misses int64, took time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.current.Requests += requests
	r.current.Errors += failed
	r.current.Misses += misses
	took = max(1, min(took, highestLatency))
	_ = r.secondHist.RecordValues(int64(took), requests) // cannot fail, because took is within the histogram's bounds
}

// recordUnsent counts requests that were scheduled but still unsent when the load ended.
func (r *steadyRun) recordUnsent(requests int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.totals.Unsent += requests
}

// recordFailure counts failed requests and keeps the error text.
func (r *steadyRun) recordFailure(requests int64, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.current.Errors += requests
	msg := err.Error()
	known := func(text string) bool { return strings.HasSuffix(text, msg) }
	if len(r.errorTexts) < maxErrorTexts && !slices.ContainsFunc(r.errorTexts, known) {
		r.errorTexts = append(r.errorTexts, fmt.Sprintf("after %.1f s: %s", time.Since(r.begin).Seconds(), msg))
	}
}
