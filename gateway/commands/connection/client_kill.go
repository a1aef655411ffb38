package connection

import (
	"strconv"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/commands/internal/handler"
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
			{Name: "ip:port", Type: command.ArgString, Deprecated: "2.8.12"},
			{Name: "new-format", Type: command.ArgOneOf, Multiple: true, Args: []command.Arg{
				{Name: "client-id", Type: command.ArgInteger, Token: "ID", Since: "2.8.12", Optional: true},
				{Name: "normal_master_slave_pubsub", Type: command.ArgOneOf, Token: "TYPE", Since: "2.8.12",
					Optional: true, Args: []command.Arg{
						{Name: "normal", Type: command.ArgPureToken, Token: "NORMAL"},
						{Name: "master", Type: command.ArgPureToken, Token: "MASTER", Since: "3.2.0"},
						{Name: "slave", Type: command.ArgPureToken, Token: "SLAVE"},
						{Name: "replica", Type: command.ArgPureToken, Token: "REPLICA", Since: "5.0.0"},
						{Name: "pubsub", Type: command.ArgPureToken, Token: "PUBSUB"},
					}},
				{Name: "username", Type: command.ArgString, Token: "USER", Optional: true},
				{Name: "ip:port", Type: command.ArgString, Token: "ADDR", Optional: true},
				{Name: "ip:port", Type: command.ArgString, Token: "LADDR", Since: "6.2.0", Optional: true},
				{Name: "yes/no", Type: command.ArgString, Token: "SKIPME", Optional: true},
			}},
		}},
	},
	History: []command.Change{
		{Since: "2.8.12", Description: "Accepts named filters."},
		{Since: "2.8.12", Description: "Adds the `ID` option."},
		{Since: "3.2.0", Description: "`TYPE` accepts `master`."},
		{Since: "5.0.0", Description: "`TYPE` accepts `replica` as well as `slave`."},
		{Since: "6.2.0", Description: "Adds the `LADDR` option."},
	},
}

const (
	errClientIDPositive reply.Error = "ERR client-id should be greater than 0"
	errNoSuchClient     reply.Error = "ERR No such client"
)

// killFilter selects the clients that CLIENT KILL closes. An empty field matches every client.
type killFilter struct {
	id                int64
	addr, laddr, kind string
	user              []byte // nil matches every user
	skipMe, legacy    bool
}

func clientKill(s *session.Session, r *session.LocalCall) {
	// Sentinel follows its REPLICAOF, which is refused, with a CLIENT KILL that would disconnect every client.
	if s.IsSentinel() {
		r.Out.Error(session.ErrSentinel)
		return
	}
	f, err := parseKillFilter(r.Args)
	if err == "" && f.user != nil && s.Server.Admission.Limits().Users.Find(string(f.user)) == nil {
		err = reply.Error("ERR No such user '" + handler.OneLine(f.user) + "'")
	}
	if err != "" {
		r.Out.Error(err)
		return
	}
	respond := func(r *session.LocalCall, replies session.PeerReplies) {
		killed := replies.Sum() + killMatching(s.Server, f, s)
		unresponsive := s.Server.Unresponsive(replies)
		switch {
		// The legacy form names one address, so an unresponsive node does not matter once that client has been found.
		case unresponsive != "" && (f.legacy && killed == 0 || !f.legacy):
			r.Out.Error(handler.ErrUnresponsive(unresponsive, "its clients were not checked; "+
				strconv.FormatInt(killed, 10)+" connections were closed on other nodes"))
		case !f.legacy:
			r.Out.Int(killed)
		case killed == 0:
			r.Out.Error(errNoSuchClient)
		default:
			r.Out.OK()
		}
	}
	if f.id > 0 {
		r.QueryNodes(s, remoteNodeOfClient(s, f.id), r.Args, respond)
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

// parseKillFilter parses the arguments of CLIENT KILL. The legacy single-address form does not skip the caller.
func parseKillFilter(args [][]byte) (*killFilter, reply.Error) {
	if len(args) == 3 {
		return &killFilter{legacy: true, addr: string(args[2])}, ""
	}
	f := &killFilter{skipMe: true}
	for i := 2; i < len(args); i += 2 {
		if i+1 == len(args) {
			return nil, reply.ErrSyntax
		}
		if err := f.parseOption(args[i], args[i+1]); err != "" {
			return nil, err
		}
	}
	return f, ""
}

func (f *killFilter) parseOption(name, value []byte) (err reply.Error) {
	switch {
	case handler.EqualFold(name, "id"):
		n, ok := num.ParseInt(value)
		if !ok || n < 1 {
			return errClientIDPositive
		}
		f.id = n
	case handler.EqualFold(name, "type"):
		f.kind, err = parseClientType(value)
	case handler.EqualFold(name, "addr"):
		f.addr = string(value)
	case handler.EqualFold(name, "laddr"):
		f.laddr = string(value)
	case handler.EqualFold(name, "user"):
		f.user = append([]byte{}, value...)
	case handler.EqualFold(name, "skipme") && handler.EqualFold(value, "yes"):
		f.skipMe = true
	case handler.EqualFold(name, "skipme") && handler.EqualFold(value, "no"):
		f.skipMe = false
	default:
		err = reply.ErrSyntax
	}
	return err
}

func (f *killFilter) matches(c *session.Session) bool {
	return (f.id == 0 || uint64(f.id) == c.ID) && (f.addr == "" || f.addr == c.Conn.Remote) &&
		(f.laddr == "" || f.laddr == c.Conn.Local) && (f.kind == "" || f.kind == clientType(c)) &&
		(f.user == nil || string(f.user) == c.Info().User.Name)
}

// killMatching closes the local clients that match the filter and returns how many it closed. sender is the client that
// issued the command, or nil if the command came from another node. If sender matches, it is closed after its reply is
// sent.
func killMatching(srv *session.Server, f *killFilter, sender *session.Session) (killed int64) {
	if sender != nil {
		sender.UpdateInfo(0)
	}
	for _, c := range srv.Clients.List() {
		switch {
		case !f.matches(c) || c == sender && f.skipMe:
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
