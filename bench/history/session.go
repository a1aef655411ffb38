package history

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"net"
	"time"

	"github.com/troupedb/troupe/gateway/resp/client"
	"github.com/troupedb/troupe/shard/reply"
)

const (
	// retryDelay is the wait after a failed attempt to connect, to create the initial data or to read the final state.
	retryDelay = 100 * time.Millisecond

	// A client moves to a random node after one in so many turns, so that a restarted node gets clients again. It
	// moves sooner if its node has refused a command.
	moveOneIn             = 100
	moveAfterRefusalOneIn = 4

	// One in so many keys lacks Options.HotTag.
	untaggedOneIn = 7
)

// A session is one client. It has at most one connection, and only one goroutine uses it.
type session struct {
	run           *Run
	id            int
	rand          *rand.Rand
	workload      Workload // the workload of the current turn
	values        int      // the number of unique values generated so far
	refused       bool     // a command of the current turn got an error that means "not executed"
	ownIndex      ownIndex
	ops           []*Op
	subscriptions []*Subscription

	addr   string
	socket net.Conn // nil while disconnected
	conn   *client.Conn
}

func (r *Run) newSession(id int) *session {
	return &session{run: r, id: id, rand: rand.New(rand.NewPCG(r.options.Seed, uint64(id)))}
}

// loop takes turns at random workloads until ctx ends.
func (s *session) loop(ctx context.Context) {
	defer s.disconnect()
	o := &s.run.options
	addr := o.Addrs[s.id%len(o.Addrs)]
	for s.think(ctx) {
		if err := s.connect(ctx, addr); err != nil {
			sleep(ctx, retryDelay)
		} else {
			s.workload, s.refused = pick(s, o.Workloads), false
			if awaited := s.run.awaited.Load(); awaited != nil {
				s.workload = *awaited
			}
			workloads[s.workload].turn(ctx, s)
			s.run.progress[s.workload].turns.Add(1)
		}
		if s.socket == nil || s.oneIn(moveOneIn) || s.refused && s.oneIn(moveAfterRefusalOneIn) {
			s.disconnect()
			addr = pick(s, o.Addrs)
		}
	}
}

// think waits for Options.ThinkTime on average. It reports whether ctx is still live.
func (s *session) think(ctx context.Context) bool {
	return sleep(ctx, 1+time.Duration(s.rand.Int64N(int64(2*s.run.options.ThinkTime))))
}

func sleep(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
	case <-timer.C:
	}
	return ctx.Err() == nil
}

// connect connects to addr, unless the session is connected to it already.
func (s *session) connect(ctx context.Context, addr string) error {
	if s.socket != nil && s.addr == addr {
		return nil
	}
	s.disconnect()
	ctx, cancel := context.WithTimeout(ctx, s.run.options.Timeout)
	defer cancel()
	socket, err := s.run.options.Dial(ctx, addr)
	if err != nil {
		return err
	}
	s.addr, s.socket, s.conn = addr, socket, client.NewConn(socket)
	return nil
}

func (s *session) disconnect() {
	if s.socket != nil {
		_ = s.socket.Close() // Nothing more is expected from the connection.
		s.socket, s.conn = nil, nil
	}
}

// do sends one request and records it. The session must be connected.
func (s *session) do(r request) *Op { return s.pipeline(r)[0] }

// pipeline sends requests in one write and records an operation for each. The session must be connected, and is
// disconnected afterwards if a reply did not arrive.
func (s *session) pipeline(requests ...request) []*Op {
	ops := make([]*Op, len(requests))
	var out []byte
	for i, r := range requests {
		ops[i] = &Op{Client: s.id, Addr: s.addr, Workload: s.workload, Commands: r.commands, steps: r.steps,
			guards: r.guards, dependsOn: r.dependsOn, Start: time.Now(), Call: s.run.sequence.Add(1)}
		if i > 0 {
			ops[i].follows = ops[i-1]
		}
		out = appendCommands(out, r.commands)
	}
	err := s.send(out)
	for i, op := range ops {
		if err == nil {
			err = s.receive(op)
		}
		op.Return, op.End = s.run.sequence.Add(1), time.Now()
		switch {
		case err == nil:
			classify(op, requests[i].decode)
		case errors.Is(err, reply.ErrProtocol):
			op.Outcome, op.Error = Invalid, err.Error()
		default:
			op.Outcome, op.Error = Unknown, err.Error()
		}
		s.refused = s.refused || op.Outcome == NotExecuted && op.Error != ""
		if op.showsProgress() {
			s.run.progress[s.workload].wrote.Store(true)
		}
	}
	if err != nil {
		s.disconnect()
	}
	s.ops = append(s.ops, ops...)
	return ops
}

func appendCommands(out []byte, commands [][]string) []byte {
	for _, args := range commands {
		out = client.AppendCommand(out, args...)
	}
	return out
}

func (s *session) send(out []byte) error {
	if err := s.socket.SetWriteDeadline(time.Now().Add(s.run.options.Timeout)); err != nil {
		return err
	}
	return s.conn.SendRaw(out)
}

func (s *session) receive(op *Op) error {
	for range op.Commands {
		v, err := s.conn.Read(s.run.options.Timeout)
		if err != nil {
			return err
		}
		op.Replies = append(op.Replies, v)
	}
	return nil
}

// unique returns a value that no client has used before. It starts with the client's number.
func (s *session) unique() string {
	s.values++
	return fmt.Sprintf("%d.%d", s.id, s.values)
}

// key returns the name of one of the run's keys.
func (s *session) key(name string, id any) string {
	key := fmt.Sprintf("%s:%v:%x", name, id, s.run.options.Seed)
	if crc32.ChecksumIEEE([]byte(key))%untaggedOneIn == 0 {
		return key
	}
	return key + s.run.options.HotTag
}

func (s *session) oneIn(n int) bool { return s.rand.IntN(n) == 0 }

func pick[T any](s *session, choices []T) T { return choices[s.rand.IntN(len(choices))] }

func (s *session) scriptStyle() scriptStyle {
	return scriptStyle{computedKeys: s.oneIn(2), declareFirst: s.oneIn(2), discardWrites: s.oneIn(2)}
}

// atomically combines single commands into a MULTI/EXEC block or a script, at random.
func (s *session) atomically(parts ...request) request {
	if s.oneIn(2) {
		return multi(parts...)
	}
	return script(s.scriptStyle(), parts...)
}
