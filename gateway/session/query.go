package session

import (
	"encoding/binary"
	"errors"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

// Clients, scripts and counters are not in shards: each node has its own. A command that concerns those of
// the whole cluster does this node's part and asks the other nodes for theirs. The question is the command
// itself; it runs there without a session (Command.Here), and so asks no further.

// topicAsk is the topic of these questions.
const topicQuery peer.Topic = 'A'

// askPatience is how long answers are waited for. It is longer than a lease lasts (catalog.DownAfter), which FUNCTION LOAD
// relies on.
const queryTimeout = 3 * time.Second

// HereHandler runs this node's part of a command for another node, on an event loop. It must not keep args.
type PeerHandler func(srv *Server, args [][]byte, w *reply.Writer)

// Told is a node's answer to a question.
type PeerReply struct {
	From  topology.MemberNumber
	Reply []byte // nil: it has not answered, or has failed with an internal error
}

// Answers has an element for each node that was asked, in their order.
type PeerReplies []PeerReply

// Each calls f with each answer.
func (a PeerReplies) Each(f func(from topology.MemberNumber, v reply.Value)) {
	for i := range a {
		if a[i].Reply != nil {
			v, _ := reply.Parse(a[i].Reply)
			f(a[i].From, v)
		}
	}
}

// Sum adds up answers that are integers.
func (a PeerReplies) Sum() (sum int64) {
	a.Each(func(_ topology.MemberNumber, v reply.Value) { sum += v.Int })
	return sum
}

// Silent names the nodes that have not answered, "" if all have.
func (srv *Server) Unresponsive(a PeerReplies) string {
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
func NodeOfClient(id int64) topology.MemberNumber {
	return topology.MemberNumber(id & (1<<clientNodeBits - 1))
}

// Others returns the other nodes of the cluster, without those that are down.
func (srv *Server) Peers() (peers []topology.MemberNumber) {
	d := srv.Env.Topology.Load()
	if len(d.Members) < 2 || srv.PeerNet == nil {
		return nil
	}
	for i := range d.Members {
		if m := &d.Members[i]; m.Number != d.Self && m.State != topology.Down {
			peers = append(peers, m.Number)
		}
	}
	return peers
}

// unknownElsewhere tells whether a command concerns all nodes, and one of them does not know it.
func (srv *Server) unknownElsewhere(cmd *command.Info) bool {
	d := srv.Env.Topology.Load()
	return d.MixedVersions && srv.commands[cmd.ID].ForPeer != nil &&
		slices.ContainsFunc(srv.Peers(), func(n topology.MemberNumber) bool { return d.LacksCommand(n, cmd.Number) })
}

// AttachStreams sets the server's streams to other nodes, before they are opened.
func (srv *Server) AttachPeerNet(n *peer.Network) {
	srv.PeerNet = n
	n.Listen(topicScriptCalls, srv.scriptCallsListener())
	n.Listen(topicQuery, func(_ topology.MemberNumber, content []byte, respond func([]byte)) error {
		out, err := srv.serveQuery(content)
		if err == nil && respond != nil {
			respond(out)
		}
		return err
	})
}

// hear answers a question.
func (srv *Server) serveQuery(content []byte) (out []byte, err error) {
	defer func() {
		if p := recover(); p != nil {
			srv.RecordPanic(p)
			w := reply.Writer{}
			w.Error(reply.ErrInternal)
			out = w.Buf
		}
	}()
	number, args, err := parseQuery(content)
	info := srv.Table.ByNumber(number)
	if err != nil || info == nil || srv.commands[info.ID].ForPeer == nil {
		return nil, errMalformedQuery
	}
	w := reply.Writer{Proto: reply.RESP2}
	srv.commands[info.ID].ForPeer(srv, args, &w)
	return w.Buf, nil
}

// Ask asks nodes for their part of a command. then is called once, on any goroutine: when all have answered,
// when enough is true for an answer, or after askPatience.
func (srv *Server) Query(to []topology.MemberNumber, cmd *command.Info, args [][]byte, enough func(reply.Value) bool, then func(PeerReplies)) {
	if len(to) == 0 {
		then(nil)
		return
	}
	g := newPendingQuery(to, enough, then)
	content := appendQuery(nil, cmd, args)
	for i, n := range to {
		srv.PeerNet.Query(n, topicQuery, content, func(response []byte, ok bool) { g.addReply(i, response, ok) })
	}
}

// gathering collects the answers to a question.
type pendingQuery struct {
	enough func(reply.Value) bool
	then   func(PeerReplies)

	mu        sync.Mutex
	timer     *time.Timer
	replies   PeerReplies
	remaining int
	finished  bool
}

func newPendingQuery(to []topology.MemberNumber, enough func(reply.Value) bool, then func(PeerReplies)) *pendingQuery {
	g := &pendingQuery{replies: make(PeerReplies, len(to)), remaining: len(to), enough: enough, then: then}
	for i, n := range to {
		g.replies[i].From = n
	}
	g.mu.Lock() // the timer may fire before it is stored
	g.timer = time.AfterFunc(queryTimeout, g.finish)
	g.mu.Unlock()
	return g
}

func (g *pendingQuery) addReply(i int, response []byte, ok bool) {
	g.mu.Lock()
	if g.finished {
		g.mu.Unlock()
		return
	}
	g.remaining--
	complete := g.remaining == 0
	if ok && len(response) > 0 && !reply.Is(response, reply.ErrInternal) {
		g.replies[i].Reply = response
		if g.enough != nil {
			v, _ := reply.Parse(response)
			complete = complete || g.enough(v)
		}
	}
	g.mu.Unlock()
	if complete {
		g.finish()
	}
}

func (g *pendingQuery) finish() {
	g.mu.Lock()
	alreadyFinished := g.finished
	g.finished = true
	g.timer.Stop()
	g.mu.Unlock()
	if !alreadyFinished {
		g.then(g.replies)
	}
}

// A question is the command's number and its length-prefixed words.
func appendQuery(dst []byte, cmd *command.Info, args [][]byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(cmd.Number))
	for _, a := range args {
		dst = append(binary.AppendUvarint(dst, uint64(len(a))), a...)
	}
	return dst
}

var errMalformedQuery = errors.New("malformed question")

func parseQuery(b []byte) (id uint64, args [][]byte, err error) {
	id, n := binary.Uvarint(b)
	if n <= 0 {
		return 0, nil, errMalformedQuery
	}
	for b = b[n:]; len(b) > 0; {
		size, n := binary.Uvarint(b)
		if n <= 0 || size > uint64(len(b)-n) {
			return 0, nil, errMalformedQuery
		}
		args = append(args, b[n:n+int(size)])
		b = b[n+int(size):]
	}
	return id, args, nil
}

// AskOthers asks all other nodes for their part of the command, unless it concerns this node alone. The client
// waits. When they have answered, then writes the reply.
func (r *LocalCall) QueryPeers(s *Session, then func(r *LocalCall, a PeerReplies)) {
	var peers []topology.MemberNumber
	if !s.Port.NodeScoped(r.Cmd) {
		peers = s.Server.Peers()
	}
	r.QueryNodes(s, peers, r.Args, then)
}

// AskNodes is AskOthers for some nodes, with other words.
func (r *LocalCall) QueryNodes(s *Session, to []topology.MemberNumber, args [][]byte, then func(r *LocalCall, a PeerReplies)) {
	if len(to) == 0 || r.Tx != nil {
		then(r, nil)
		return
	}
	cmd, owned := r.Cmd, argbuf.Clone(args)
	r.Async(s, func(done func(any)) {
		s.Server.Query(to, cmd, owned, nil, func(a PeerReplies) { done(a) })
	}, func(r *LocalCall, v any) { then(r, v.(PeerReplies)) })
}

// AskUntil repeats AskOthers until good is true for the answers, or askPatience is over.
func (r *LocalCall) QueryUntil(s *Session, args [][]byte, satisfied func(a PeerReplies) bool, then func(r *LocalCall, a PeerReplies)) {
	to := s.Server.Peers()
	cmd, owned := r.Cmd, argbuf.Clone(args)
	deadline := time.Now().Add(queryTimeout)
	r.Async(s, func(done func(any)) {
		var query func(wait time.Duration)
		query = func(wait time.Duration) {
			s.Server.Query(to, cmd, owned, nil, func(a PeerReplies) {
				if satisfied(a) || time.Now().After(deadline) {
					done(a)
					return
				}
				time.AfterFunc(wait, func() { query(min(2*wait, maxRetryDelay)) })
			})
		}
		query(minRetryDelay)
	}, func(r *LocalCall, v any) { then(r, v.(PeerReplies)) })
}

// Later pauses the client and calls start, whose work must call done once, on any goroutine. then gets the
// result, with a call that owns its memory, and writes the reply. It runs on the session's loop, even if the
// connection has ended. Calls in transactions and scripts must not use Later, see splice.
func (r *LocalCall) Async(s *Session, start func(done func(any)), then func(r *LocalCall, v any)) {
	owned := &LocalCall{Cmd: r.Cmd, Args: argbuf.Clone(r.Args), Out: &reply.Writer{Proto: r.Out.Proto}, DB: r.DB, done: r.done}
	if owned.done == nil {
		owned.done = s.replyAndResume
	}
	r.async = true
	s.Conn.Pause()
	start(func(v any) {
		s.poster.postAlways(func() {
			if then(owned, v); !owned.async {
				owned.done(owned.Out)
			}
		})
	})
}

// untilEvery is how often Until looks.
const waitPollInterval = 20 * time.Millisecond

// Until makes the client wait until ready is true, for a timeout at most, 0: none. then writes the reply. Calls in
// transactions and scripts do not wait.
func (r *LocalCall) WaitUntil(s *Session, ready func() bool, timeout time.Duration, then func(r *LocalCall)) {
	if ready() || r.Tx != nil {
		then(r)
		return
	}
	s.Conn.CloseOnHangup = true
	s.Server.Stats.Blocked.Add(1)
	began := time.Now()
	r.Async(s, func(done func(any)) {
		var poll func()
		poll = func() {
			if ready() || timeout > 0 && time.Since(began) >= timeout || s.poster.closed.Load() {
				done(nil)
				return
			}
			next := waitPollInterval
			if timeout > 0 {
				next = min(next, timeout-time.Since(began))
			}
			time.AfterFunc(next, poll)
		}
		poll()
	}, func(r *LocalCall, _ any) {
		s.Conn.CloseOnHangup = false
		s.Server.Stats.Blocked.Add(-1)
		s.router.excludeBlockedTime(began)
		then(r)
	})
}

// Delegate answers a local command, outside of transactions and scripts, by a call that spans shards.
func (r *LocalCall) Delegate(s *Session, call *saga.Call) {
	r.async = true
	s.router.runCall(call, r.done)
}
