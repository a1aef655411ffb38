package drive

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// ClosedLoop runs a round for clients whose commands depend on earlier replies. Each client is a function that performs
// one request, however many round trips that takes, and is called repeatedly from its own goroutine. Completed requests
// are added to progress. ClosedLoop returns the first error, but only after every call has returned.
func ClosedLoop(ctx context.Context, limit Limit, clients []func() error, progress *atomic.Int64) (Outcome, error) {
	var mu sync.Mutex // guards h
	h, begin := newHistogram(), time.Now()
	q := newQuota(limit, begin)
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var running sync.WaitGroup
	for _, request := range clients {
		running.Go(func() {
			for sent := time.Now(); ctx.Err() == nil && q.reserve(1, sent); sent = time.Now() {
				if err := request(); err != nil {
					fail(err)
					return
				}
				took := min(time.Since(sent), highestLatency)
				progress.Add(1)
				mu.Lock()
				_ = h.RecordValue(int64(took)) // The value is within the histogram's range.
				mu.Unlock()
			}
		})
	}
	running.Wait()
	return Outcome{Requests: h.TotalCount(), Elapsed: time.Since(begin), Latency: latencies(h)}, context.Cause(ctx)
}
