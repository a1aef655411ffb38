package drive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"time"

	"github.com/troupedb/troupe/bench/load/workload"
)

// Replay is the driver that uses the least CPU time, which matters if the server runs on the same machine. Each
// connection prepares its pipelines in advance and sends them repeatedly. Instead of parsing replies, it ends every
// pipeline with an ECHO and reads until the reply to that ECHO arrives. Replay therefore does not measure latency or
// detect errors, so the caller must check the server's error statistics. It ignores Job.Slots, Job.Threads and
// Job.Progress.
type Replay struct{}

// preparedBytes is the approximate size of the pipelines that one connection prepares.
const preparedBytes = 4 << 20

// endOfPipeline is the argument of the final ECHO. It cannot be a value of a workload, because it contains a dot.
const endOfPipeline = "end.of.pipeline"

// Open opens job.Clients connections and prepares their pipelines.
func (Replay) Open(ctx context.Context, job Job) (Session, error) {
	s := &replaySession{job: job}
	template := workload.Compile(job.Workload.Request, job.Pipeline)
	for i := range job.Clients {
		conn, err := job.Endpoints[i%len(job.Endpoints)].Dial(ctx)
		if err != nil {
			s.Close()
			return nil, fmt.Errorf("connection %d of %d: %w", i+1, job.Clients, err)
		}
		s.clients = append(s.clients, &replayClient{
			conn: conn, pipelines: preparePipelines(template, job.Shape.Sources(job.Skew, uint64(i)+1)),
			buf: make([]byte, readBuffer),
		})
	}
	return s, nil
}

func preparePipelines(t *workload.Template, sources *workload.Sources) [][]byte {
	echo := workload.Compile([][]string{{"ECHO", endOfPipeline}}, 1).Bytes
	pipelines := make([][]byte, max(1, preparedBytes/len(t.Bytes)))
	for i := range pipelines {
		pipelines[i] = append(bytes.Clone(t.Bytes), echo...)
		t.Patch(pipelines[i], sources)
	}
	return pipelines
}

type replaySession struct {
	job     Job
	clients []*replayClient
}

// Close closes all connections.
func (s *replaySession) Close() {
	for _, c := range s.clients {
		c.conn.Close()
	}
}

// Round sends pipelines on all connections until the limit is reached.
func (s *replaySession) Round(ctx context.Context, limit Limit) (Outcome, error) {
	defer context.AfterFunc(ctx, s.Close)()
	sent, errs := make([]int64, len(s.clients)), make([]error, len(s.clients))
	begin := time.Now()
	q := newQuota(limit, begin)
	var running sync.WaitGroup
	for i, c := range s.clients {
		running.Go(func() {
			for errs[i] == nil && q.reserve(s.job.Pipeline, time.Now()) {
				errs[i] = c.exchange()
				sent[i] += int64(s.job.Pipeline)
			}
		})
	}
	running.Wait()
	out := Outcome{Elapsed: time.Since(begin)}
	if ctx.Err() != nil {
		return Outcome{}, ctx.Err()
	}
	for i, err := range errs {
		if errors.Is(err, os.ErrDeadlineExceeded) {
			err = errStalled
		}
		if err != nil {
			return Outcome{}, fmt.Errorf("%s at %s: %w", s.job.Workload.Name, s.job.addresses(), err)
		}
		out.Requests += sent[i]
	}
	return out, nil
}

type replayClient struct {
	conn      net.Conn
	pipelines [][]byte
	next      int
	buf       []byte
}

// exchange sends the next pipeline and discards its replies.
func (c *replayClient) exchange() error {
	pipeline := c.pipelines[c.next]
	c.next = (c.next + 1) % len(c.pipelines)
	if err := c.conn.SetDeadline(time.Now().Add(stallTimeout)); err != nil {
		return err
	}
	if _, err := c.conn.Write(pipeline); err != nil {
		return err
	}
	const last = endOfPipeline + "\r\n"
	for kept := 0; ; {
		n, err := c.conn.Read(c.buf[kept:])
		if err != nil {
			return err
		}
		received := c.buf[:kept+n]
		if bytes.HasSuffix(received, []byte(last)) {
			return nil
		}
		kept = copy(c.buf, received[max(0, len(received)-len(last)):]) // The last reply may be split between reads.
	}
}
