package peer

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/topology"
)

// Topic identifies the subsystem that receives a message or query from another node.
type Topic byte

// Listener handles the messages and queries of a topic. It runs on an event loop and must not block. content is only
// valid during the call. The response callback is nil for a one-way message. For a query, the callback must be called
// exactly once, from any goroutine and at any time. Returning an error marks the content as malformed and closes the
// connection.
type Listener func(from topology.MemberNumber, content []byte, response func([]byte)) error

// Listen sets the listener for a topic. It must be called before any connections are opened, and panics if the topic
// already has a listener.
func (n *Network) Listen(t Topic, f Listener) {
	if n.listeners[t] != nil {
		panic("peer: duplicate listener for topic " + string(rune(t)))
	}
	n.listeners[t] = f
}

// ListenUngated is like Listen, but the topic's queries and responses bypass the output gate, so that they get through
// while a node's log cannot commit. They may overtake other frames, and must not acknowledge any change.
func (n *Network) ListenUngated(t Topic, f Listener) {
	n.Listen(t, f)
	n.ungated[t] = true
}

// isUngated reports whether the content of a query belongs to a topic that bypasses the output gate.
func (n *Network) isUngated(query []byte) bool { return len(query) > 0 && n.ungated[query[0]] }

// Query sends a query to a node. callback is called exactly once, on any goroutine. ok is false if the query cannot be
// sent, the connection breaks, or no response arrives within queryTimeout.
func (n *Network) Query(to topology.MemberNumber, t Topic, content []byte, callback func(response []byte, ok bool)) {
	time.AfterFunc(queryTimeout, n.StartQuery(to, t, content, nil, callback))
}

// StartQuery is like Query, but has no timeout, and sends the concatenation of head and rest. Calling cancel fails the
// query unless it has already ended.
func (n *Network) StartQuery(
	to topology.MemberNumber, t Topic, head, rest []byte, callback func(response []byte, ok bool),
) (cancel func()) {
	c := n.pickConn(to, 0)
	id := n.queries.add(c, callback)
	cancel = func() {
		if q := n.queries.remove(id); q != nil {
			q.callback(nil, false)
		}
	}
	if c == nil || !c.post(kindQuery, id, slices.Concat([]byte{byte(t)}, head, rest)) {
		cancel()
	}
	return cancel
}

var errNoResponse = errors.New("node did not respond")

// QueryAndWait sends a query to a node and blocks until the response arrives or ctx is done; see Network.Query.
func QueryAndWait(ctx context.Context, n *Network, to topology.MemberNumber, t Topic, query []byte) ([]byte, error) {
	type result struct {
		body []byte
		ok   bool
	}
	responses := make(chan result, 1)
	n.Query(to, t, query, func(response []byte, ok bool) { responses <- result{response, ok} })
	select {
	case resp := <-responses:
		if !resp.ok {
			return nil, errNoResponse
		}
		return resp.body, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// queryTimeout is how long a query waits for its response.
const queryTimeout = 5 * time.Second

// queryTable holds the queries that are waiting for a response.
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

// removeFrom removes and returns a query if it was sent over conn. A nil conn matches any connection.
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

// failAll fails the queries that were sent over a connection that has closed.
func (t *queryTable) failAll(c *outboundConn) {
	t.mu.Lock()
	var failed []*pendingQuery
	for id, q := range t.pending {
		if q.conn == c {
			failed = append(failed, q)
			delete(t.pending, id)
		}
	}
	t.mu.Unlock()
	for _, q := range failed {
		go q.callback(nil, false)
	}
}

// handleQueryResponse completes a query. The response is ignored unless it arrives on the connection that carried the
// query.
func (n *Network) handleQueryResponse(conn *outboundConn, id uint64, content []byte) {
	if q := n.queries.removeFrom(conn, id); q != nil {
		q.callback(append([]byte(nil), content...), true)
	}
}

// dispatch passes a message or query to the listener of its topic.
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

// refusalLogger counts refused connections and frames, and logs them at most once a second.
type refusalLogger struct {
	logger *slog.Logger
	count  atomic.Uint64
	last   atomic.Int64 // Unix nanoseconds
}

func (r *refusalLogger) add(remote string, reason error) {
	n := r.count.Add(1)
	now := time.Now().UnixNano()
	if last := r.last.Load(); now-last > int64(time.Second) && r.last.CompareAndSwap(last, now) {
		r.logger.Warn("refused peer connection", "remote", remote, "error", reason, "total_refused", n)
	}
}
