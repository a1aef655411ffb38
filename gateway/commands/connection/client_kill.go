package connection

import (
	"strconv"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/reply"
)

var clientKillSpec = command.Spec{
	Name:       "kill",
	Number:     22,
	Group:      command.GroupConnection,
	Since:      "2.4.0",
	Summary:    "Closes the connections that match a filter",
	Complexity: "O(N), where N is the number of connections",
	Arity:      -3,
	Flags:      command.Admin | command.NoScript | command.Loading | command.Stale,
	ACL:        command.CatConnection,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "filter", Type: command.ArgOneOf, Args: []command.Arg{
			{Name: "old-format", Type: command.ArgString, Display: "ip:port", Deprecated: "2.8.12"},
			{Name: "new-format", Type: command.ArgOneOf, Multiple: true, Args: []command.Arg{
				{Name: "client-id", Type: command.ArgInteger, Token: "ID", Since: "2.8.12", Optional: true},
				{Name: "client-type", Type: command.ArgOneOf, Token: "TYPE", Since: "2.8.12", Optional: true,
					Args: []command.Arg{
						{Name: "normal", Type: command.ArgPureToken, Token: "NORMAL"},
						{Name: "master", Type: command.ArgPureToken, Token: "MASTER", Since: "3.2.0"},
						{Name: "slave", Type: command.ArgPureToken, Token: "SLAVE"},
						{Name: "replica", Type: command.ArgPureToken, Token: "REPLICA", Since: "5.0.0"},
						{Name: "pubsub", Type: command.ArgPureToken, Token: "PUBSUB"},
					}},
				{Name: "username", Type: command.ArgString, Token: "USER", Optional: true},
				{Name: "addr", Type: command.ArgString, Display: "ip:port", Token: "ADDR", Optional: true},
				{Name: "laddr", Type: command.ArgString, Display: "ip:port", Token: "LADDR", Since: "6.2.0",
					Optional: true},
				{Name: "skipme", Type: command.ArgOneOf, Token: "SKIPME", Optional: true, Args: []command.Arg{
					{Name: "yes", Type: command.ArgPureToken, Token: "YES"},
					{Name: "no", Type: command.ArgPureToken, Token: "NO"},
				}},
				{Name: "maxage", Type: command.ArgInteger, Token: "MAXAGE", Since: "7.4.0", Optional: true},
			}},
		}},
	},
	History: []command.Change{
		{Since: "2.8.12", Description: "Accepts named filters."},
		{Since: "2.8.12", Description: "Adds the `ID` option."},
		{Since: "3.2.0", Description: "`TYPE` accepts `master`."},
		{Since: "5.0.0", Description: "`TYPE` accepts `replica` as well as `slave`."},
		{Since: "6.2.0", Description: "Adds the `LADDR` option."},
		{Since: "7.4.0", Description: "Adds the `MAXAGE` option."},
	},
}

const (
	errClientIDPositive reply.Error = "ERR client-id should be greater than 0"
	errNoSuchClient     reply.Error = "ERR No such client"
)

func clientKill(s *session.Session, r *session.LocalCall) {
	// Sentinel follows its REPLICAOF, which is refused, with a CLIENT KILL that would disconnect every client.
	if s.IsSentinel() {
		r.Out.Error(session.ErrSentinel)
		return
	}
	f, err := parseKillFilter(r.Args)
	if err == "" {
		err = f.checkUsers(s.Server)
	}
	if err != "" {
		r.Out.Error(err)
		return
	}
	legacy := isLegacyKill(r.Args)
	respond := func(r *session.LocalCall, replies peer.Replies) {
		killed := replies.Sum() + killMatching(s.Server, f, s)
		unresponsive := s.Server.Unresponsive(replies)
		switch {
		// The legacy form names one address, so an unresponsive node does not matter once that client has been found.
		case unresponsive != "" && (killed == 0 || !legacy):
			r.Out.Error(handler.ErrUnresponsive(unresponsive, "its clients were not checked; "+
				strconv.FormatInt(killed, 10)+" connections were closed on other nodes"))
		case !legacy:
			r.Out.Int(killed)
		case killed == 0:
			r.Out.Error(errNoSuchClient)
		default:
			r.Out.OK()
		}
	}
	if len(f.ids) == 1 {
		r.QueryNodes(s, remoteNodeOfClient(s, f.ids[0]), r.Args, respond)
	} else {
		r.QueryPeers(s, respond)
	}
}

func clientKillForPeer(srv *session.Server, args [][]byte, w *reply.Writer) {
	f, err := parseKillFilter(args)
	if err != "" {
		w.Error(err)
		return
	}
	w.Int(killMatching(srv, f, nil))
}

// remoteNodeOfClient returns the peer node that hosts the client with the given ID, as a one-element slice. It returns
// nil if the client is not on a live peer.
func remoteNodeOfClient(s *session.Session, id int64) (nodes []topology.MemberNumber) {
	for _, n := range s.Server.Peers() {
		if n == session.NodeOfClient(id) {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// isLegacyKill reports whether args is the form of CLIENT KILL that consists of a single address.
func isLegacyKill(args [][]byte) bool { return len(args) == 3 }

// parseKillFilter parses the arguments of CLIENT KILL. The legacy form does not skip the caller.
func parseKillFilter(args [][]byte) (*clientFilter, reply.Error) {
	f, filters := &clientFilter{skipMe: true}, args[2:]
	if isLegacyKill(args) {
		f.skipMe, filters = false, [][]byte{[]byte("addr"), args[2]}
	}
	return f, f.parse(filters, func(arg []byte) (int64, reply.Error) {
		if id, ok := num.ParseInt(arg); ok && id > 0 {
			return id, ""
		}
		return 0, errClientIDPositive
	})
}

// killMatching closes the local clients that match the filter and returns how many it closed. sender is the client that
// issued the command, or nil if the command came from another node. If sender matches, it is closed after its reply is
// sent.
func killMatching(srv *session.Server, f *clientFilter, sender *session.Session) (killed int64) {
	if sender != nil {
		sender.UpdateInfo(0)
	}
	now := srv.Clock.Now()
	for _, c := range srv.Clients.List() {
		switch {
		case !f.matches(c, sender, now):
			continue
		case c == sender:
			c.Conn.CloseAfterReply()
		default:
			c.Kill()
		}
		killed++
	}
	return killed
}
