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
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

// Clients, scripts and counters are not stored in shards; each node has its own. A cluster-wide command such as CLIENT
// LIST does this node's part and queries the other nodes for theirs. The query consists of the command itself. The peer
// runs it without a session (see Command.ForPeer), so a query never triggers further queries.

// The peer message topics for queries.
const (
	topicQuery           peer.Topic = 'A'
	topicDiagnosticQuery peer.Topic = 'D' // see Command.Diagnostic
)

// queryTimeout is how long a query waits for responses. It must be longer than a lease (catalog.DownAfter), because
// FUNCTION LOAD relies on an unresponsive node having lost its lease by then.
const queryTimeout = 3 * time.Second

// PeerHandler runs this node's part of a command on behalf of a peer. It runs on an event loop and must not retain
// args.
type PeerHandler func(srv *Server, args [][]byte, w *reply.Writer)

// PeerReply is one node's response to a query.
type PeerReply struct {
	From  topology.MemberNumber
	Reply []byte // nil if the node did not respond or failed with an internal error
}

// PeerReplies holds one element for each node that was queried, in the order in which the nodes were given.
type PeerReplies []PeerReply

// Each calls f with each response, skipping the nodes that did not respond.
func (rs PeerReplies) Each(f func(from topology.MemberNumber, v reply.Value)) {
	for i := range rs {
		if rs[i].Reply != nil {
			v, _ := reply.Parse(rs[i].Reply)
			f(rs[i].From, v)
		}
	}
}

// Sum returns the sum of the integer responses.
func (rs PeerReplies) Sum() (sum int64) {
	rs.Each(func(_ topology.MemberNumber, v reply.Value) { sum += v.Int })
	return sum
}

// Unresponsive returns a comma-separated list of the nodes that did not respond, or "" if all did.
func (srv *Server) Unresponsive(replies PeerReplies) string {
	var names []string
	for i := range replies {
		if replies[i].Reply != nil {
			continue
		}
		name := strconv.Itoa(int(replies[i].From))
		if m := srv.Topology.Load().Member(replies[i].From); m != nil && m.Name != "" {
			name = m.Name
		}
		names = append(names, name)
	}
	return strings.Join(names, ", ")
}

// Peers returns the other nodes of the cluster, excluding those that are down.
func (srv *Server) Peers() (peers []topology.MemberNumber) {
	topo := srv.Topology.Load()
	if len(topo.Members) < 2 || srv.PeerNet == nil {
		return nil
	}
	for i := range topo.Members {
		if m := &topo.Members[i]; m.Number != topo.Self && m.State != topology.Down {
			peers = append(peers, m.Number)
		}
	}
	return peers
}

// unsupportedByPeer reports whether cmd must run on all nodes but is not supported by one of them.
func (srv *Server) unsupportedByPeer(cmd *command.Info) bool {
	topo := srv.Topology.Load()
	return topo.MixedVersions && srv.commands[cmd.ID].ForPeer != nil &&
		slices.ContainsFunc(srv.Peers(), func(n topology.MemberNumber) bool { return topo.LacksCommand(n, cmd.Number) })
}

// handleQuery is the listener for topicQuery and topicDiagnosticQuery.
func (srv *Server) handleQuery(_ topology.MemberNumber, content []byte, respond func([]byte)) error {
	out, err := srv.serveQuery(content)
	if err == nil && respond != nil {
		respond(out)
	}
	return err
}

// serveQuery runs a peer's query and returns the response.
func (srv *Server) serveQuery(content []byte) (out []byte, err error) {
	defer func() {
		if p := recover(); p != nil {
			srv.Stats.RecordPanic(p)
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

// Query asks the given nodes for their part of a command. It calls done exactly once, on any goroutine, as soon as all
// nodes have responded, isSufficient returns true for a response, or queryTimeout has elapsed. isSufficient may be nil.
func (srv *Server) Query(
	nodes []topology.MemberNumber, cmd *command.Info, args [][]byte, isSufficient func(reply.Value) bool,
	done func(PeerReplies),
) {
	if len(nodes) == 0 {
		done(nil)
		return
	}
	q := newPendingQuery(nodes, isSufficient, done)
	topic, content := topicQuery, appendQuery(nil, cmd, args)
	if srv.commands[cmd.ID].Diagnostic {
		topic = topicDiagnosticQuery
	}
	for i, n := range nodes {
		srv.PeerNet.Query(n, topic, content, func(response []byte, ok bool) { q.addReply(i, response, ok) })
	}
}

// pendingQuery collects the responses to a query.
type pendingQuery struct {
	isSufficient func(reply.Value) bool
	done         func(PeerReplies)

	mu        sync.Mutex
	timer     *time.Timer
	replies   PeerReplies
	remaining int
	finished  bool
}

func newPendingQuery(
	nodes []topology.MemberNumber, isSufficient func(reply.Value) bool, done func(PeerReplies),
) *pendingQuery {
	q := &pendingQuery{
		replies: make(PeerReplies, len(nodes)), remaining: len(nodes), isSufficient: isSufficient, done: done,
	}
	for i, n := range nodes {
		q.replies[i].From = n
	}
	q.mu.Lock() // the timer may fire before it is stored
	q.timer = time.AfterFunc(queryTimeout, q.finish)
	q.mu.Unlock()
	return q
}

func (q *pendingQuery) addReply(i int, response []byte, ok bool) {
	q.mu.Lock()
	if q.finished {
		q.mu.Unlock()
		return
	}
	q.remaining--
	complete := q.remaining == 0
	if ok && len(response) > 0 && !reply.Is(response, reply.ErrInternal) {
		q.replies[i].Reply = response
		if q.isSufficient != nil {
			v, _ := reply.Parse(response)
			complete = complete || q.isSufficient(v)
		}
	}
	q.mu.Unlock()
	if complete {
		q.finish()
	}
}

func (q *pendingQuery) finish() {
	q.mu.Lock()
	alreadyFinished := q.finished
	q.finished = true
	q.timer.Stop()
	q.mu.Unlock()
	if !alreadyFinished {
		q.done(q.replies)
	}
}

// appendQuery encodes a query as the command's number followed by its length-prefixed arguments.
func appendQuery(dst []byte, cmd *command.Info, args [][]byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(cmd.Number))
	for _, a := range args {
		dst = append(binary.AppendUvarint(dst, uint64(len(a))), a...)
	}
	return dst
}

var errMalformedQuery = errors.New("malformed peer query")

func parseQuery(b []byte) (number uint64, args [][]byte, err error) {
	number, n := binary.Uvarint(b)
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
	return number, args, nil
}

// QueryPeers asks all other nodes for their part of the command, unless the command is scoped to this node. The client
// is paused until they have responded, and respond then writes the reply. Inside a transaction or script, no node is
// queried.
func (r *LocalCall) QueryPeers(s *Session, respond func(r *LocalCall, replies PeerReplies)) {
	var peers []topology.MemberNumber
	if !s.Port.NodeScoped(r.Cmd) {
		peers = s.Server.Peers()
	}
	r.QueryNodes(s, peers, r.Args, respond)
}

// QueryNodes is like QueryPeers, but queries the given nodes with the given arguments.
func (r *LocalCall) QueryNodes(
	s *Session, nodes []topology.MemberNumber, args [][]byte, respond func(r *LocalCall, replies PeerReplies),
) {
	if len(nodes) == 0 || r.Tx != nil {
		respond(r, nil)
		return
	}
	cmd, owned := r.Cmd, argbuf.Clone(args)
	r.Async(s, func(done func(any)) {
		s.Server.Query(nodes, cmd, owned, nil, func(replies PeerReplies) { done(replies) })
	}, func(r *LocalCall, v any) { respond(r, v.(PeerReplies)) })
}

// The delay between the queries of QueryUntil doubles from minRequeryDelay up to maxRequeryDelay.
const (
	minRequeryDelay = time.Millisecond
	maxRequeryDelay = 50 * time.Millisecond
)

// QueryUntil queries all other nodes repeatedly, until satisfied returns true for their responses or queryTimeout has
// elapsed. It also waits until the nodes that are down have lost their leases.
func (r *LocalCall) QueryUntil(
	s *Session, args [][]byte, satisfied func(replies PeerReplies) bool,
	respond func(r *LocalCall, replies PeerReplies),
) {
	peers := s.Server.Peers()
	cmd, owned := r.Cmd, argbuf.Clone(args)
	deadline := time.Now().Add(queryTimeout)
	r.Async(s, func(done func(any)) {
		var query func(wait time.Duration)
		query = func(wait time.Duration) {
			s.Server.Query(peers, cmd, owned, nil, func(replies PeerReplies) {
				if satisfied(replies) || time.Now().After(deadline) {
					time.AfterFunc(s.Server.DownPeersFencedIn(), func() { done(replies) })
					return
				}
				time.AfterFunc(wait, func() { query(min(2*wait, maxRequeryDelay)) })
			})
		}
		query(minRequeryDelay)
	}, func(r *LocalCall, v any) { respond(r, v.(PeerReplies)) })
}
