package session

import (
	"slices"
	"strconv"
	"strings"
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

// PeerHandler runs this node's part of a command on behalf of a peer. It runs on an event loop and must not retain
// args.
type PeerHandler func(srv *Server, args [][]byte, w *reply.Writer)

// Unresponsive returns a comma-separated list of the nodes that did not respond, or "" if all did.
func (srv *Server) Unresponsive(replies peer.Replies) string {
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
func (srv *Server) Peers() []topology.MemberNumber { return srv.PeerNet.Peers() }

// unsupportedByPeer reports whether cmd must run on all nodes but is not supported by one of them.
func (srv *Server) unsupportedByPeer(cmd *command.Info) bool {
	topo := srv.Topology.Load()
	return topo.MixedVersions && srv.commands[cmd.ID].ForPeer != nil &&
		slices.ContainsFunc(srv.Peers(), func(n topology.MemberNumber) bool { return topo.LacksCommand(n, cmd.Number) })
}

// serveQuery runs a peer's query and returns the response; see peer.Network.ListenForCommands.
func (srv *Server) serveQuery(number uint64, args [][]byte) (out []byte, ok bool) {
	defer func() {
		if p := recover(); p != nil {
			srv.Stats.RecordPanic(p)
			w := reply.Writer{}
			w.Error(reply.ErrInternal)
			out, ok = w.Buf, true
		}
	}()
	info := srv.Table.ByNumber(number)
	if info == nil || srv.commands[info.ID].ForPeer == nil {
		return nil, false
	}
	w := reply.Writer{Proto: reply.RESP2}
	srv.commands[info.ID].ForPeer(srv, args, &w)
	return w.Buf, true
}

// Query asks the given nodes for their part of a command; see peer.Network.QueryCommand. isSufficient may be nil.
func (srv *Server) Query(
	nodes []topology.MemberNumber, cmd *command.Info, args [][]byte, isSufficient func(reply.Value) bool,
	done func(peer.Replies),
) {
	srv.PeerNet.QueryCommand(nodes, peer.CommandQuery{
		Cmd: cmd, Args: args, Diagnostic: srv.commands[cmd.ID].Diagnostic, IsSufficient: isSufficient,
	}, done)
}

// QueryPeers asks all other nodes for their part of the command, unless the command is scoped to this node. The client
// is paused until they have responded, and respond then writes the reply. Inside a transaction or script, no node is
// queried.
func (r *LocalCall) QueryPeers(s *Session, respond func(r *LocalCall, replies peer.Replies)) {
	var peers []topology.MemberNumber
	if !s.Port.NodeScoped(r.Cmd) {
		peers = s.Server.Peers()
	}
	r.QueryNodes(s, peers, r.Args, respond)
}

// QueryNodes is like QueryPeers, but queries the given nodes with the given arguments.
func (r *LocalCall) QueryNodes(
	s *Session, nodes []topology.MemberNumber, args [][]byte, respond func(r *LocalCall, replies peer.Replies),
) {
	if len(nodes) == 0 || r.Tx != nil {
		respond(r, nil)
		return
	}
	cmd, owned := r.Cmd, argbuf.Clone(args)
	r.Async(s, func(done func(any)) {
		s.Server.Query(nodes, cmd, owned, nil, func(replies peer.Replies) { done(replies) })
	}, func(r *LocalCall, v any) { respond(r, v.(peer.Replies)) })
}

// The delay between the queries of QueryUntil doubles from minRequeryDelay up to maxRequeryDelay.
const (
	minRequeryDelay = time.Millisecond
	maxRequeryDelay = 50 * time.Millisecond
)

// QueryUntil queries all other nodes repeatedly, until satisfied returns true for their responses or
// peer.CommandTimeout has elapsed. It also waits until the nodes that are down have lost their leases.
func (r *LocalCall) QueryUntil(
	s *Session, args [][]byte, satisfied func(replies peer.Replies) bool,
	respond func(r *LocalCall, replies peer.Replies),
) {
	peers := s.Server.Peers()
	cmd, owned := r.Cmd, argbuf.Clone(args)
	deadline := time.Now().Add(peer.CommandTimeout)
	r.Async(s, func(done func(any)) {
		var query func(wait time.Duration)
		query = func(wait time.Duration) {
			s.Server.Query(peers, cmd, owned, nil, func(replies peer.Replies) {
				if satisfied(replies) || time.Now().After(deadline) {
					time.AfterFunc(s.Server.DownPeersFencedIn(), func() { done(replies) })
					return
				}
				time.AfterFunc(wait, func() { query(min(2*wait, maxRequeryDelay)) })
			})
		}
		query(minRequeryDelay)
	}, func(r *LocalCall, v any) { respond(r, v.(peer.Replies)) })
}
