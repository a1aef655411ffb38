package session

import (
	"encoding/binary"
	"errors"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/words"
)

// Clients, scripts and counters are not in shards: each node has its own. A command that concerns those of
// the whole cluster does this node's part and asks the other nodes for theirs. The question is the command
// itself; it runs there without a session (Command.Here), and so asks no further.

// topicAsk is the topic of these questions.
const topicAsk peer.Topic = 'A'

// askPatience is how long answers are waited for. It is longer than a lease lasts (catalog.DownAfter), which FUNCTION LOAD
// relies on.
const queryTimeout = 3 * time.Second

// HereHandler runs this node's part of a command for another node, on an event loop. It must not keep args.
type HereHandler func(srv *Server, args [][]byte, w *reply.Writer)

// Told is a node's answer to a question.
type Told struct {
	From  directory.MemberNumber
	Reply []byte // nil: it has not answered, or has failed with an internal error
}

// Answers has an element for each node that was asked, in their order.
type Answers []Told

// Each calls f with each answer.
func (a Answers) Each(f func(from directory.MemberNumber, v reply.Value)) {
	for i := range a {
		if a[i].Reply != nil {
			v, _ := reply.Parse(a[i].Reply)
			f(a[i].From, v)
		}
	}
}

// Sum adds up answers that are integers.
func (a Answers) Sum() (sum int64) {
	a.Each(func(_ directory.MemberNumber, v reply.Value) { sum += v.Int })
	return sum
}

// Silent names the nodes that have not answered, "" if all have.
func (srv *Server) Silent(a Answers) string {
	var names []string
	for i := range a {
		if a[i].Reply != nil {
			continue
		}
		name := strconv.Itoa(int(a[i].From))
		if m := srv.Env.Topology.Load().Member(a[i].From); m != nil && m.Name != "" {
			name = m.Name
		}
		names = append(names, name)
	}
	return strings.Join(names, ", ")
}

// newClientID returns a number that no other client of the cluster has, and that is
// larger than those of this node's earlier ones.
func (srv *Server) newClientID() uint64 {
	return srv.nextID.Add(1)<<clientNodeBits | uint64(srv.Env.Topology.Load().Self)
}

// clientNodeBits is how many low bits of a client's number are its node's.
const clientNodeBits = 10

// NodeOfClient returns the number of the node that a client is connected to.
func NodeOfClient(id int64) directory.MemberNumber {
	return directory.MemberNumber(id & (1<<clientNodeBits - 1))
}

// Others returns the other nodes of the cluster, without those that are down.
func (srv *Server) Others() (others []directory.MemberNumber) {
	d := srv.Env.Topology.Load()
	if len(d.Members) < 2 || srv.PeerNet == nil {
		return nil
	}
	for i := range d.Members {
		if m := &d.Members[i]; m.Number != d.Self && m.State != directory.Down {
			others = append(others, m.Number)
		}
	}
	return others
}

// unknownElsewhere tells whether a command concerns all nodes, and one of them does not know it.
func (srv *Server) unknownElsewhere(cmd *command.Info) bool {
	d := srv.Env.Topology.Load()
	return d.MixedVersions && srv.commands[cmd.ID].Here != nil &&
		slices.ContainsFunc(srv.Others(), func(n directory.MemberNumber) bool { return d.LacksCommand(n, cmd.Number) })
}

// AttachStreams sets the server's streams to other nodes, before they are opened.
func (srv *Server) AttachPeerNet(n *peer.Net) {
	srv.PeerNet = n
	n.Listen(topicCalled, srv.scriptCallsListener())
	n.Listen(topicAsk, func(_ directory.MemberNumber, content []byte, answer func([]byte)) error {
		out, err := srv.hear(content)
		if err == nil && answer != nil {
			answer(out)
		}
		return err
	})
}

// hear answers a question.
func (srv *Server) hear(content []byte) (out []byte, err error) {
	defer func() {
		if p := recover(); p != nil {
			srv.Recovered(p)
			w := reply.Writer{}
			w.Error(reply.ErrInternal)
			out = w.Buf
		}
	}()
	number, args, err := parseQuestion(content)
	info := srv.Table.ByNumber(number)
	if err != nil || info == nil || srv.commands[info.ID].Here == nil {
		return nil, errQuestion
	}
	w := reply.Writer{Proto: reply.RESP2}
	srv.commands[info.ID].Here(srv, args, &w)
	return w.Buf, nil
}

// Ask asks nodes for their part of a command. then is called once, on any goroutine: when all have answered,
// when enough is true for an answer, or after askPatience.
func (srv *Server) Ask(to []directory.MemberNumber, cmd *command.Info, args [][]byte, enough func(reply.Value) bool, then func(Answers)) {
	if len(to) == 0 {
		then(nil)
		return
	}
	g := newGathering(to, enough, then)
	content := appendQuestion(nil, cmd, args)
	for i, n := range to {
		srv.PeerNet.Ask(n, topicAsk, content, func(response []byte, ok bool) { g.take(i, response, ok) })
	}
}

// gathering collects the answers to a question.
type gathering struct {
	enough func(reply.Value) bool
	then   func(Answers)

	mu      sync.Mutex
	timer   *time.Timer
	answers Answers
	left    int
	over    bool
}

func newGathering(to []directory.MemberNumber, enough func(reply.Value) bool, then func(Answers)) *gathering {
	g := &gathering{answers: make(Answers, len(to)), left: len(to), enough: enough, then: then}
	for i, n := range to {
		g.answers[i].From = n
	}
	g.mu.Lock() // the timer may fire before it is stored
	g.timer = time.AfterFunc(queryTimeout, g.end)
	g.mu.Unlock()
	return g
}

func (g *gathering) take(i int, response []byte, ok bool) {
	g.mu.Lock()
	if g.over {
		g.mu.Unlock()
		return
	}
	g.left--
	complete := g.left == 0
	if ok && len(response) > 0 && !reply.Is(response, reply.ErrInternal) {
		g.answers[i].Reply = response
		if g.enough != nil {
			v, _ := reply.Parse(response)
			complete = complete || g.enough(v)
		}
	}
	g.mu.Unlock()
	if complete {
		g.end()
	}
}

func (g *gathering) end() {
	g.mu.Lock()
	was := g.over
	g.over = true
	g.timer.Stop()
	g.mu.Unlock()
	if !was {
		g.then(g.answers)
	}
}

// A question is the command's number and its length-prefixed words.
func appendQuestion(dst []byte, cmd *command.Info, args [][]byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(cmd.Number))
	for _, a := range args {
		dst = append(binary.AppendUvarint(dst, uint64(len(a))), a...)
	}
	return dst
}

var errQuestion = errors.New("malformed question")

func parseQuestion(b []byte) (id uint64, args [][]byte, err error) {
	id, n := binary.Uvarint(b)
	if n <= 0 {
		return 0, nil, errQuestion
	}
	for b = b[n:]; len(b) > 0; {
		size, n := binary.Uvarint(b)
		if n <= 0 || size > uint64(len(b)-n) {
			return 0, nil, errQuestion
		}
		args = append(args, b[n:n+int(size)])
		b = b[n+int(size):]
	}
	return id, args, nil
}

// AskOthers asks all other nodes for their part of the command, unless it concerns this node alone. The client
// waits. When they have answered, then writes the reply.
func (r *LocalCall) AskOthers(s *Session, then func(r *LocalCall, a Answers)) {
	var others []directory.MemberNumber
	if !s.Port.OfNode(r.Cmd) {
		others = s.Server.Others()
	}
	r.AskNodes(s, others, r.Args, then)
}

// AskNodes is AskOthers for some nodes, with other words.
func (r *LocalCall) AskNodes(s *Session, to []directory.MemberNumber, args [][]byte, then func(r *LocalCall, a Answers)) {
	if len(to) == 0 || r.Tx != nil {
		then(r, nil)
		return
	}
	cmd, own := r.Cmd, words.Clone(args)
	r.Later(s, func(done func(any)) {
		s.Server.Ask(to, cmd, own, nil, func(a Answers) { done(a) })
	}, func(r *LocalCall, v any) { then(r, v.(Answers)) })
}

// AskUntil repeats AskOthers until good is true for the answers, or askPatience is over.
func (r *LocalCall) AskUntil(s *Session, args [][]byte, good func(a Answers) bool, then func(r *LocalCall, a Answers)) {
	to := s.Server.Others()
	cmd, own := r.Cmd, words.Clone(args)
	until := time.Now().Add(queryTimeout)
	r.Later(s, func(done func(any)) {
		var ask func(wait time.Duration)
		ask = func(wait time.Duration) {
			s.Server.Ask(to, cmd, own, nil, func(a Answers) {
				if good(a) || time.Now().After(until) {
					done(a)
					return
				}
				time.AfterFunc(wait, func() { ask(min(2*wait, lastRetry)) })
			})
		}
		ask(firstRetry)
	}, func(r *LocalCall, v any) { then(r, v.(Answers)) })
}

// Later pauses the client and calls start, whose work must call done once, on any goroutine. then gets the
// result, with a call that owns its memory, and writes the reply. It runs on the session's loop, even if the
// connection has ended. Calls in transactions and scripts must not use Later, see splice.
func (r *LocalCall) Later(s *Session, start func(done func(any)), then func(r *LocalCall, v any)) {
	own := &LocalCall{Cmd: r.Cmd, Args: words.Clone(r.Args), Out: &reply.Writer{Proto: r.Out.Proto}, DB: r.DB, done: r.done}
	if own.done == nil {
		own.done = s.answer
	}
	r.late = true
	s.Conn.Pause()
	start(func(v any) {
		s.posts.always(func() {
			if then(own, v); !own.late {
				own.done(own.Out)
			}
		})
	})
}

// untilEvery is how often Until looks.
const untilEvery = 20 * time.Millisecond

// Until makes the client wait until ready is true, for a timeout at most, 0: none. then writes the reply. Calls in
// transactions and scripts do not wait.
func (r *LocalCall) Until(s *Session, ready func() bool, timeout time.Duration, then func(r *LocalCall)) {
	if ready() || r.Tx != nil {
		then(r)
		return
	}
	s.Conn.EndOnHangup = true
	s.Server.Stats.Blocked.Add(1)
	began := time.Now()
	r.Later(s, func(done func(any)) {
		var look func()
		look = func() {
			if ready() || timeout > 0 && time.Since(began) >= timeout || s.posts.closed.Load() {
				done(nil)
				return
			}
			next := untilEvery
			if timeout > 0 {
				next = min(next, timeout-time.Since(began))
			}
			time.AfterFunc(next, look)
		}
		look()
	}, func(r *LocalCall, _ any) {
		s.Conn.EndOnHangup = false
		s.Server.Stats.Blocked.Add(-1)
		s.router.blockedSince(began)
		then(r)
	})
}

// Delegate answers a local command, outside of transactions and scripts, by a call that spans shards.
func (r *LocalCall) Delegate(s *Session, call *saga.Call) {
	r.late = true
	s.router.call(call, r.done)
}
