package drive

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/troupedb/troupe/bench/load/target"
	"github.com/troupedb/troupe/bench/load/workload"
)

// readBuffer is the size of a loop's reply buffer. It holds the replies to a pipeline of 64 MGETs, each returning ten
// 64-byte values.
const readBuffer = 64 << 10

// Builtin is the built-in load driver. The zero value is ready to use.
type Builtin struct {
	newLoop func([]net.Conn, []*pipe) (loop, error) // nil selects the best loop for the platform
}

// loop owns a set of connections and drives them through a round.
type loop interface {
	// run returns when the quota is used up and every reply has arrived, or at the first error. It adds completed
	// requests to done and records latencies in h.
	run(q *quota, stop *atomic.Bool, done *atomic.Int64, h *hdrhistogram.Histogram) error
	close()
}

// Open opens job.Clients connections and spreads them across job.Threads loops.
func (d Builtin) Open(ctx context.Context, job Job) (Session, error) {
	template := workload.Compile(job.Workload.Request, job.Pipeline)
	routes, err := newRoutes(&job, job.Workload.Key)
	if err != nil {
		return nil, err
	}
	shared := make([]*workload.Sources, job.Threads)
	for loop := range shared {
		shared[loop] = job.Shape.Sources(job.Skew, uint64(loop)+1)
	}
	return d.open(ctx, job, template, routes, func(loop, client int) *workload.Sources {
		return shared[loop].ForClient(client, job.Clients, job.Shape.Collections)
	})
}

func (d Builtin) open(
	ctx context.Context, job Job, t *workload.Template, r *routes, sources func(loop, client int) *workload.Sources,
) (*session, error) {
	newLoop := d.newLoop
	if newLoop == nil {
		newLoop = platformLoop
	}
	if r.endpoint(0).TLS != nil { // The epoll loop reads the sockets directly.
		newLoop = newGoroutineLoop
	}
	s := &session{job: job}
	threads := min(job.Threads, job.Clients)
	for l := range threads {
		var conns []net.Conn
		var pipes []*pipe
		for range share(job.Clients, threads, l) {
			client := len(s.pipes) + len(conns)
			c, err := r.endpoint(client).Dial(ctx)
			if err != nil {
				closeAll(conns)
				s.Close()
				return nil, fmt.Errorf("connection %d of %d: %w", client+1, job.Clients, err)
			}
			conns = append(conns, c)
			pipes = append(pipes, newPipe(t, r.sources(sources(l, client))[r.route(client)]))
		}
		eventLoop, err := newLoop(conns, pipes)
		if err != nil {
			s.Close()
			return nil, err
		}
		s.loops = append(s.loops, eventLoop)
		s.pipes = append(s.pipes, pipes...)
	}
	return s, nil
}

// share returns the size of the i-th part when n items are split evenly.
func share(n, parts, i int) int {
	return (n + parts - 1 - i) / parts
}

func closeAll(conns []net.Conn) {
	for _, c := range conns {
		c.Close()
	}
}

type session struct {
	job   Job
	loops []loop
	pipes []*pipe
}

// Close closes all connections.
func (s *session) Close() {
	for _, l := range s.loops {
		l.close()
	}
}

// Round runs all loops until the limit is reached.
func (s *session) Round(ctx context.Context, limit Limit) (Outcome, error) {
	var stop atomic.Bool
	defer context.AfterFunc(ctx, func() { stop.Store(true) })()

	progress := s.job.Progress
	if progress == nil {
		progress = new(atomic.Int64)
	}
	before := progress.Load()
	hists := make([]*hdrhistogram.Histogram, len(s.loops))
	errs := make([]error, len(s.loops))
	begin := time.Now()
	q := newQuota(limit, begin)
	var running sync.WaitGroup
	for i, l := range s.loops {
		hists[i] = newHistogram()
		running.Go(func() {
			if errs[i] = l.run(q, &stop, progress, hists[i]); errs[i] != nil {
				stop.Store(true) // one failed loop stops the whole round
			}
		})
	}
	running.Wait()
	elapsed := time.Since(begin)
	if ctx.Err() != nil {
		return Outcome{}, ctx.Err()
	}
	if err := errors.Join(errs...); err != nil {
		return Outcome{}, fmt.Errorf("%s at %s: %w", s.job.Workload.Name, s.job.addresses(), err)
	}
	for _, h := range hists[1:] {
		hists[0].Merge(h)
	}
	return Outcome{
		Requests: progress.Load() - before,
		Elapsed:  elapsed,
		Latency:  latencies(hists[0]),
		Nulls:    s.resetNulls(),
	}, nil
}

func (s *session) resetNulls() (n int64) {
	for _, p := range s.pipes {
		n += p.resetNulls()
	}
	return n
}

// prefillPipeline is the pipeline depth of a prefill. It is deep enough to make system call overhead negligible.
const prefillPipeline = 64

// prefillClients is the number of connections in a prefill. It is enough to keep the server busy while the loop
// prepares the next requests.
const prefillClients = 8

// Prefill writes the data that a workload needs. It sends fill.Request at least once for every number in fill.Over, in
// order, and ignores the job's Workload and Pipeline. It uses a single loop, because the numbers come from one
// sequence. Slot-aware clients fill one primary at a time.
func (d Builtin) Prefill(ctx context.Context, job Job, fill workload.Prefill) (Outcome, error) {
	job.Threads = 1
	job.Clients = prefillClients
	job.Workload.Name = "prefill"
	size := job.Shape.SpaceSize(fill.Over)
	if job.Slots == nil {
		return d.prefill(ctx, job, fill, &routes{endpoints: job.Endpoints}, size, workload.NewSequence(size))
	}
	var total Outcome
	for node, primary := range job.primaries() {
		filter, err := newSlotFilter(workload.NewSequence(size), fill.Key, job.Slots, node, unlimitedDraws)
		if err != nil {
			return Outcome{}, err
		}
		count := filter.count(size)
		if count == 0 {
			continue
		}
		out, err := d.prefill(ctx, job, fill, &routes{endpoints: []target.Endpoint{primary}}, count, filter)
		if err != nil {
			return Outcome{}, err
		}
		total.Requests += out.Requests
		total.Elapsed += out.Elapsed
		total.Latency.Max = max(total.Latency.Max, out.Latency.Max) // percentiles cannot be merged
	}
	return total, nil
}

// prefill sends count requests, filling their placeholders from numbers.
func (d Builtin) prefill(
	ctx context.Context, job Job, fill workload.Prefill, r *routes, count uint64, numbers workload.Source,
) (Outcome, error) {
	template := workload.Compile(fill.Request, int(min(prefillPipeline, count)))
	sources := job.Shape.Sources(0, 1)
	sources[fill.Over] = numbers
	s, err := d.open(ctx, job, template, r, func(_, _ int) *workload.Sources { return sources })
	if err != nil {
		return Outcome{}, err
	}
	defer s.Close()
	return s.Round(ctx, Limit{Requests: int64(count)})
}
