package peer

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/topology"
)

// Topic is the subject of messages between nodes.
type Topic byte

// Listener handles the messages and questions of a topic, on an event loop, without blocking. content is
// valid during the call. answer is nil for a message; for a question it must be called once, from any
// goroutine, at any time. An error tells that the content is malformed, and ends the stream.
type Listener func(from topology.MemberNumber, content []byte, response func([]byte)) error

// Listen sets the listener of a topic. It must be called before streams are opened.
func (n *Network) Listen(t Topic, f Listener) {
	if n.listeners[t] != nil {
		panic("peer: two listeners of topic " + string(rune(t)))
	}
	n.listeners[t] = f
}

// Ask sends a question. then is called once, on any goroutine, with the answer, or with false if there is
// none within askPatience.
func (n *Network) Query(to topology.MemberNumber, t Topic, content []byte, callback func(response []byte, ok bool)) {
	s := n.pickConn(to, 0)
	if s == nil {
		callback(nil, false)
		return
	}
	id := n.queries.add(s, callback)
	fail := func() {
		if q := n.queries.remove(id); q != nil {
			q.callback(nil, false)
		}
	}
	if !s.post(kindQuery, id, append([]byte{byte(t)}, content...)) {
		fail()
		return
	}
	time.AfterFunc(queryTimeout, fail)
}

var errNoResponse = errors.New("its node does not answer")

// Await is Ask for a goroutine that waits for the answer.
func QueryAndWait(ctx context.Context, n *Network, to topology.MemberNumber, t Topic, query []byte) ([]byte, error) {
	type result struct {
		answer []byte
		ok     bool
	}
	responses := make(chan result, 1)
	n.Query(to, t, query, func(response []byte, ok bool) { responses <- result{response, ok} })
	select {
	case a := <-responses:
		if !a.ok {
			return nil, errNoResponse
		}
		return a.answer, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// askPatience is how long an answer is waited for.
const queryTimeout = 5 * time.Second

// asks are the questions that have no answer yet.
type queryTable struct {
	mu      sync.Mutex
	last    uint64
	pending map[uint64]*pendingQuery
}

type pendingQuery struct {
	conn     *outboundConn
	callback func([]byte, bool)
}

func (t *queryTable) add(conn *outboundConn, callback func([]byte, bool)) uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.pending == nil {
		t.pending = map[uint64]*pendingQuery{}
	}
	t.last++
	t.pending[t.last] = &pendingQuery{conn, callback}
	return t.last
}

func (t *queryTable) remove(id uint64) *pendingQuery { return t.removeFrom(nil, id) }

// takeFrom removes a question, if it was sent over this stream; nil: over any.
func (t *queryTable) removeFrom(conn *outboundConn, id uint64) *pendingQuery {
	t.mu.Lock()
	defer t.mu.Unlock()
	q := t.pending[id]
	if q == nil || conn != nil && q.conn != conn {
		return nil
	}
	delete(t.pending, id)
	return q
}

// fail ends the questions that were sent over a stream that has broken.
func (t *queryTable) failAll(s *outboundConn) {
	t.mu.Lock()
	var failed []*pendingQuery
	for id, q := range t.pending {
		if q.conn == s {
			failed = append(failed, q)
			delete(t.pending, id)
		}
	}
	t.mu.Unlock()
	for _, q := range failed {
		go q.callback(nil, false)
	}
}

// told handles an answer. It must arrive on the stream that the question was sent over.
func (n *Network) handleQueryResponse(conn *outboundConn, id uint64, content []byte) {
	if q := n.queries.removeFrom(conn, id); q != nil {
		q.callback(append([]byte(nil), content...), true)
	}
}

// hear gives a message or a question to its listener.
func (n *Network) dispatch(from topology.MemberNumber, content []byte, respond func([]byte)) error {
	if len(content) == 0 {
		return errFrame
	}
	f := n.listeners[Topic(content[0])]
	if f == nil {
		return fmt.Errorf("unknown topic %d", content[0])
	}
	return f(from, content[1:], respond)
}

// refusals counts what was refused, and logs it once a second at most.
type refusalLog struct {
	logger *slog.Logger
	count  atomic.Uint64
	last   atomic.Int64 // Unix nanoseconds
}

func (r *refusalLog) add(remote string, reason error) {
	n := r.count.Add(1)
	now := time.Now().UnixNano()
	if last := r.last.Load(); now-last > int64(time.Second) && r.last.CompareAndSwap(last, now) {
		r.logger.Warn("refused a stream from another node", "remote", remote, "error", reason, "refused so far", n)
	}
}
