package drive

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/troupedb/troupe/bench/load/workload"
	"github.com/troupedb/troupe/shard/reply"
)

// pipe is the protocol state of one connection, without any I/O. It produces the bytes to send and interprets the bytes
// received.
type pipe struct {
	template *workload.Template
	sources  *workload.Sources // the pipes of one loop share the random sources
	buf      []byte            // this connection's copy of the template
	unsent   []byte            // the part of buf that has not been written yet
	counter  reply.Counter
	pending  int // replies outstanding
	sentAt   time.Time
}

func newPipe(t *workload.Template, s *workload.Sources) *pipe {
	return &pipe{template: t, sources: s, buf: bytes.Clone(t.Bytes)}
}

// begin prepares the next pipeline of requests in unsent.
func (p *pipe) begin(now time.Time) {
	p.template.Patch(p.buf, p.sources)
	p.unsent = p.buf
	p.pending = p.template.Replies
	p.sentAt = now
}

// received consumes bytes from the server and returns the number of requests that they complete. It records the
// latencies of those requests in h. done reports whether the whole pipeline has completed. An error reply is returned
// as an error.
func (p *pipe) received(b []byte, now time.Time, h *hdrhistogram.Histogram) (requests int, done bool, err error) {
	replies, err := p.counter.Feed(b)
	if err != nil {
		return 0, false, err
	}
	if p.counter.Errors > 0 {
		return 0, false, errorWithHint(p.counter.FirstError)
	}
	if replies > p.pending {
		return 0, false, fmt.Errorf("the server sent %d replies, but only %d were expected", replies, p.pending)
	}
	repliesPerRequest := p.template.Replies / p.template.Requests
	requests = (p.template.Replies-p.pending+replies)/repliesPerRequest -
		(p.template.Replies-p.pending)/repliesPerRequest
	p.pending -= replies
	if requests > 0 {
		took := min(now.Sub(p.sentAt), highestLatency)
		if err := h.RecordValues(max(int64(took), 1), int64(requests)); err != nil {
			return 0, false, fmt.Errorf("recording a latency of %v: %w", took, err)
		}
	}
	done = p.pending == 0
	if done && p.counter.Partial() {
		return 0, false, errors.New("the server sent unexpected data after the last reply")
	}
	return requests, done, nil
}

// errorWithHint converts an error reply to an error, and adds advice for known error codes.
func errorWithHint(text string) error {
	word, _, _ := strings.Cut(text, " ")
	hint := map[string]string{
		"MOVED":     "; this server requires --slot-aware, and slots that do not move",
		"CROSSSLOT": "; this server requires --hash-tags for multi-key commands",
	}[word]
	return fmt.Errorf("the server replied %q%s", text, hint)
}

// resetNulls returns the number of null replies since the last call and resets the count.
func (p *pipe) resetNulls() int64 {
	n := p.counter.Nulls
	p.counter.Nulls = 0
	return n
}
