package drive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/troupedb/troupe/bench/load/target"
	"github.com/troupedb/troupe/bench/load/workload"
	"github.com/troupedb/troupe/shard/reply"
)

const (
	// steadyTimeout is how long a client waits for replies before it abandons a pipeline and reconnects.
	steadyTimeout = 10 * time.Second
	// redialDelay is how long a client waits after a failed dial.
	redialDelay = 100 * time.Millisecond
	// steadyBuffer is the size of each client's reply buffer. It is small because there may be thousands of clients.
	steadyBuffer = 16 << 10
)

// steadyClient is one client of a steady load. It reconnects as needed.
type steadyClient struct {
	load         *steadyRun
	index        int
	job          int // index into Jobs
	template     *workload.Template
	base         *workload.Sources // yields any key
	sources      *workload.Sources // yields the keys of the connected server
	routing      *routing          // the routing in use
	conn         net.Conn          // nil while disconnected
	addr         string
	failedDials  int  // consecutive failed dials
	moved        bool // the server replied with MOVED
	counter      reply.Counter
	buf, readBuf []byte
	due          time.Time     // scheduled time of the next pipeline
	interval     time.Duration // between pipelines; 0 if unthrottled
}

func (r *steadyRun) newClient(index int) *steadyClient {
	n := index % len(r.Jobs)
	job := &r.Jobs[n]
	c := &steadyClient{
		load: r, index: index, job: n,
		template: workload.Compile(job.Workload.Request, r.Jobs[0].Pipeline),
		base: job.Shape.Sources(job.Skew, uint64(index)+1).
			ForClient(index, r.Jobs[0].Clients, job.Shape.Collections),
		readBuf: make([]byte, steadyBuffer),
	}
	c.buf = bytes.Clone(c.template.Bytes)
	if r.Rate > 0 {
		c.interval = time.Duration(
			float64(r.Jobs[0].Clients*c.template.Requests) / float64(r.Rate) * float64(time.Second))
	}
	return c
}

// run sends pipelines until the load ends.
func (c *steadyClient) run(ctx context.Context) {
	end := c.load.begin.Add(c.load.Duration)
	// Stagger the clients across the interval.
	c.due = c.load.begin.Add(time.Duration(float64(c.interval) * float64(c.index) / float64(c.load.Jobs[0].Clients)))
	defer func() {
		c.disconnect()
		if c.interval > 0 && ctx.Err() == nil && c.due.Before(end) {
			c.load.recordUnsent(int64(c.template.Requests) * int64((end.Sub(c.due)+c.interval-1)/c.interval))
		}
	}()
	for c.due.Before(end) && time.Now().Before(end) {
		late := true
		if wait := time.Until(c.due); wait > 0 {
			late = false
			if !sleep(ctx, wait) {
				return
			}
		}
		if ctx.Err() != nil || !c.ensureConnected(ctx) {
			return
		}
		// If slow replies delayed this request, its latency is measured from its scheduled time. If the client slept
		// and merely woke late, the delay is not charged to the server.
		start := time.Now()
		if late && c.interval > 0 {
			start = c.due
		}
		c.sendPipeline(ctx, start)
		c.due = c.due.Add(c.interval)
		if c.interval == 0 {
			c.due = time.Now()
		}
	}
}

func sleep(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-t.C:
		return true
	}
}

// ensureConnected connects to the endpoint that the routing selects, retrying until it succeeds. It returns false if
// the load ends first.
func (c *steadyClient) ensureConnected(ctx context.Context) bool {
	for {
		if routing := c.load.routing.Load(); routing != c.routing {
			c.reroute(routing)
		}
		if c.conn != nil {
			return true
		}
		err := c.dial(ctx)
		if err == nil {
			return true
		}
		if ctx.Err() != nil {
			return false
		}
		c.failedDials++
		c.load.recordFailure(1, err)
		began := time.Now()
		if !sleep(ctx, redialDelay) || time.Since(c.load.begin) > c.load.Duration {
			return false
		}
		c.load.refresh(ctx, began)
	}
}

func (c *steadyClient) dial(ctx context.Context) error {
	e := c.endpoint()
	conn, err := e.Dial(ctx)
	if err == nil {
		c.conn, c.addr, c.failedDials, c.counter = conn, e.Addr, 0, reply.Counter{}
	}
	return err
}

// reroute applies a new slot map. The client switches to the new set of keys, and disconnects only if it has been
// assigned to a different server.
func (c *steadyClient) reroute(routing *routing) {
	c.routing = routing
	routes := routing.jobs[c.job]
	route := routes.route(c.index / len(c.load.Jobs))
	c.sources = routes.sources(c.base)[route]
	if c.conn != nil && routing.slots != nil && routes.endpoints[route].Addr != c.addr {
		c.disconnect()
	}
}

// endpoint returns the client's assigned endpoint. After a failed dial, it cycles through the other endpoints.
func (c *steadyClient) endpoint() target.Endpoint {
	routes := c.routing.jobs[c.job]
	route := routes.route(c.index / len(c.load.Jobs))
	return routes.endpoints[(route+c.failedDials)%len(routes.endpoints)]
}

func (c *steadyClient) disconnect() {
	if c.conn != nil {
		c.conn.Close()
		c.conn = nil
	}
}

// sendPipeline sends one pipeline and reads its replies. On failure it counts the lost requests and closes the
// connection, because replies may still be in flight on it.
func (c *steadyClient) sendPipeline(ctx context.Context, start time.Time) {
	began := time.Now()
	answered, err := c.roundTrip(ctx, start)
	if c.moved {
		c.moved = false
		c.disconnect()
		c.load.refresh(ctx, began)
	}
	if err == nil {
		return
	}
	lost := c.template.Requests - answered
	addr := c.addr
	c.disconnect()
	if ctx.Err() != nil {
		return // the load was cancelled, so this is not a failure
	}
	c.load.recordFailure(int64(lost), fmt.Errorf("%d requests lost at %s: %w", lost, addr, err))
	c.load.refresh(ctx, began)
}

func (c *steadyClient) roundTrip(ctx context.Context, start time.Time) (answered int, err error) {
	conn := c.conn
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if err := conn.SetDeadline(time.Now().Add(steadyTimeout)); err != nil {
		return 0, err
	}
	c.template.Patch(c.buf, c.sources)
	if _, err := conn.Write(c.buf); err != nil {
		return 0, err
	}
	repliesPerRequest := c.template.Replies / c.template.Requests
	for replies := 0; replies < c.template.Replies; {
		n, err := conn.Read(c.readBuf)
		if err != nil {
			return answered, err
		}
		got, err := c.counter.Feed(c.readBuf[:n])
		replies += got
		if err == nil && replies > c.template.Replies {
			err = errors.New("the server sent more replies than expected")
		}
		requests := min(replies, c.template.Replies)/repliesPerRequest - answered
		answered += requests
		c.recordReplies(requests, time.Since(start))
		if err != nil {
			return answered, err
		}
	}
	return answered, nil
}

// recordReplies records completed requests, along with the errors and nulls that the reply counter has seen since the
// last call. It counts at most one error per request, even for a transaction.
func (c *steadyClient) recordReplies(requests int, took time.Duration) {
	if text := c.counter.FirstError; text != "" {
		c.load.recordFailure(0,
			fmt.Errorf("%s at %s: %w", c.load.Jobs[c.job].Workload.Name, c.addr, errorWithHint(text)))
		c.moved = c.moved || strings.HasPrefix(text, "MOVED")
		c.counter.FirstError = ""
	}
	if requests == 0 {
		return
	}
	errs, misses := c.counter.Errors, c.counter.Nulls
	if !c.load.Jobs[c.job].Workload.MustHit {
		misses = 0
	}
	c.load.recordReplies(int64(requests), min(errs, int64(requests)), misses, took)
	c.counter.Errors, c.counter.Nulls = 0, 0
}
