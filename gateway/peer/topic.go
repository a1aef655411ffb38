package peer

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/directory"
)

// Topic is the subject of messages between nodes.
type Topic byte

// Listener handles the messages and questions of a topic, on an event loop, without blocking. content is
// valid during the call. answer is nil for a message; for a question it must be called once, from any
// goroutine, at any time. An error tells that the content is malformed, and ends the stream.
type Listener func(from directory.MemberNumber, content []byte, response func([]byte)) error

// Listen sets the listener of a topic. It must be called before streams are opened.
func (n *Net) Listen(t Topic, f Listener) {
	if n.topics[t] != nil {
		panic("peer: two listeners of topic " + string(rune(t)))
	}
	n.topics[t] = f
}

// Ask sends a question. then is called once, on any goroutine, with the answer, or with false if there is
// none within askPatience.
func (n *Net) Ask(to directory.MemberNumber, t Topic, content []byte, then func(response []byte, ok bool)) {
	s := n.any(to, 0)
	if s == nil {
		then(nil, false)
		return
	}
	id := n.asks.add(s, then)
	giveUp := func() {
		if q := n.asks.take(id); q != nil {
			q.then(nil, false)
		}
	}
	if !s.post(kindAsk, id, append([]byte{byte(t)}, content...)) {
		giveUp()
		return
	}
	time.AfterFunc(queryTimeout, giveUp)
}

var errSilent = errors.New("its node does not answer")

// Await is Ask for a goroutine that waits for the answer.
func Await(ctx context.Context, n *Net, to directory.MemberNumber, t Topic, question []byte) ([]byte, error) {
	type told struct {
		answer []byte
		ok     bool
	}
	responses := make(chan told, 1)
	n.Ask(to, t, question, func(response []byte, ok bool) { responses <- told{response, ok} })
	select {
	case a := <-responses:
		if !a.ok {
			return nil, errSilent
		}
		return a.answer, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// askPatience is how long an answer is waited for.
const queryTimeout = 5 * time.Second

// asks are the questions that have no answer yet.
type asks struct {
	mu   sync.Mutex
	last uint64
	open map[uint64]*ask
}

type ask struct {
	over *outboundConn
	then func([]byte, bool)
}

func (a *asks) add(over *outboundConn, then func([]byte, bool)) uint64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.open == nil {
		a.open = map[uint64]*ask{}
	}
	a.last++
	a.open[a.last] = &ask{over, then}
	return a.last
}

func (a *asks) take(id uint64) *ask { return a.takeFrom(nil, id) }

// takeFrom removes a question, if it was sent over this stream; nil: over any.
func (a *asks) takeFrom(over *outboundConn, id uint64) *ask {
	a.mu.Lock()
	defer a.mu.Unlock()
	q := a.open[id]
	if q == nil || over != nil && q.over != over {
		return nil
	}
	delete(a.open, id)
	return q
}

// fail ends the questions that were sent over a stream that has broken.
func (a *asks) fail(s *outboundConn) {
	a.mu.Lock()
	var failed []*ask
	for id, q := range a.open {
		if q.over == s {
			failed = append(failed, q)
			delete(a.open, id)
		}
	}
	a.mu.Unlock()
	for _, q := range failed {
		go q.then(nil, false)
	}
}

// told handles an answer. It must arrive on the stream that the question was sent over.
func (n *Net) told(by *outboundConn, id uint64, content []byte) {
	if q := n.asks.takeFrom(by, id); q != nil {
		q.then(append([]byte(nil), content...), true)
	}
}

// hear gives a message or a question to its listener.
func (n *Net) hear(from directory.MemberNumber, content []byte, answer func([]byte)) error {
	if len(content) == 0 {
		return errFrame
	}
	f := n.topics[Topic(content[0])]
	if f == nil {
		return fmt.Errorf("unknown topic %d", content[0])
	}
	return f(from, content[1:], answer)
}

// refusals counts what was refused, and logs it once a second at most.
type refusals struct {
	logger *slog.Logger
	count  atomic.Uint64
	last   atomic.Int64 // Unix nanoseconds
}

func (r *refusals) add(remote string, why error) {
	n := r.count.Add(1)
	now := time.Now().UnixNano()
	if last := r.last.Load(); now-last > int64(time.Second) && r.last.CompareAndSwap(last, now) {
		r.logger.Warn("refused a stream from another node", "remote", remote, "error", why, "refused so far", n)
	}
}
