// Package hotkey has the workloads in which all clients compete for a few keys, as they do in a job queue.
//
// Unlike those of package workload, these clients read their replies, retry and block. A request is one unit of the
// application's work, such as a committed transfer or a delivered job. Each workload records what the server has
// acknowledged, and compares that with the server's state at the end.
package hotkey

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/bench/load/drive"
	"github.com/troupedb/troupe/bench/load/target"
	"github.com/troupedb/troupe/gateway/resp/client"
)

// stallTimeout is how long a client waits for a reply, or for the delivery of a job.
const stallTimeout = 30 * time.Second

// Workload is one hot-key workload.
type Workload struct {
	// Name is the workload's name for --workloads and the report.
	Name string
	// start connects the clients, and sets the session's clients, keys and check.
	start func(*Session) error
}

// All returns the built-in workloads, in the order in which they run.
func All() []Workload {
	return []Workload{
		{"HOT-INCR", startIncr},
		{"HOT-MULTI", startMulti},
		{"HOT-WATCH", startWatch},
		{"HOT-DECLARED", startDeclared},
		{"HOT-COMPUTED", startComputed},
		{"HOT-LOOP", startLoop},
		{"HOT-BLMOVE", startBLMove},
	}
}

// Options describes the clients of a workload.
type Options struct {
	Endpoints []target.Endpoint // clients are spread evenly across them
	Clients   int
	HashTag   bool // all keys have the same hash tag
	Seed      uint64
	Progress  *atomic.Int64 // counts the completed requests; must not be nil
}

// Session is a drive.Session that runs a hot-key workload. It is not safe for concurrent use.
type Session struct {
	options Options
	prefix  string // begins the name of every key
	clients []func() error
	keys    []string
	check   func() error

	// ctx ends at the first failure or at Close, which closes all connections.
	ctx     context.Context
	fail    context.CancelCauseFunc
	workers sync.WaitGroup
}

// Open connects the workload's clients. Its keys must not exist yet. The session fails once ctx is cancelled, and the
// caller must close it.
func (w Workload) Open(ctx context.Context, o Options) (*Session, error) {
	s := &Session{options: o, prefix: strings.ToLower(w.Name)}
	if o.HashTag {
		s.prefix = "{" + s.prefix + "}"
	}
	s.ctx, s.fail = context.WithCancelCause(ctx)
	if err := w.start(s); err != nil {
		s.fail(err) // If a worker has failed first, its error is the cause.
		s.Close()
		return nil, context.Cause(s.ctx)
	}
	return s, nil
}

// Keys returns the keys that a built-in workload can write.
func (s *Session) Keys() []string { return s.keys }

// Round runs the clients until the limit is reached and their last requests have completed.
func (s *Session) Round(ctx context.Context, limit drive.Limit) (drive.Outcome, error) {
	out, err := drive.ClosedLoop(ctx, limit, s.clients, s.options.Progress)
	return out, cmp.Or(context.Cause(s.ctx), err)
}

// Check returns an error unless every acknowledged request has taken effect exactly once. No round may follow it.
func (s *Session) Check() error {
	err := s.check()
	return cmp.Or(context.Cause(s.ctx), err)
}

// Close closes the connections and waits for the workers to end.
func (s *Session) Close() {
	s.fail(nil)
	s.workers.Wait()
}

// startWorker runs work in the background, also between rounds. Its error fails the session.
func (s *Session) startWorker(work func() error) {
	s.workers.Go(func() {
		if err := work(); err != nil {
			s.fail(err)
		}
	})
}

// dial opens n connections that are spread across the endpoints.
func (s *Session) dial(n int) ([]*conn, error) {
	conns := make([]*conn, n)
	for i := range conns {
		c, err := s.options.Endpoints[i%len(s.options.Endpoints)].Dial(s.ctx)
		if err != nil {
			return nil, err
		}
		context.AfterFunc(s.ctx, func() { c.Close() })
		conns[i] = &conn{Conn: client.NewConn(c)}
	}
	return conns, nil
}

type command = []string

type conn struct {
	*client.Conn
	buf []byte
}

// do sends the commands in one write and returns the last reply. It returns an error reply as an error.
func (c *conn) do(commands ...command) (last client.Value, err error) {
	c.buf = c.buf[:0]
	for _, args := range commands {
		c.buf = client.AppendCommand(c.buf, args...)
	}
	if err := c.SendRaw(c.buf); err != nil {
		return last, err
	}
	for _, args := range commands {
		if last, err = c.Read(stallTimeout); err != nil {
			return last, fmt.Errorf("%s: %w", args[0], err)
		}
		if last.Kind == client.Error {
			return last, fmt.Errorf("%s: the server replied %q", args[0], last.Text)
		}
	}
	return last, nil
}

// expect runs a command, and returns an error unless it replies with the number want.
func (c *conn) expect(want int64, args ...string) error {
	v, err := c.do(args)
	if err != nil {
		return err
	}
	return expectNumber(v, want, args)
}
