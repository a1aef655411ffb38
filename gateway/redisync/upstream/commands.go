package upstream

import (
	"context"
	"encoding/json"
	"errors"
	"math"
	"net"
	"net/url"
	"slices"
	"strings"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/gateway/redisync/upstream/phases"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// Commands returns the commands that this package implements. REPLICAOF affects all nodes, so in a transaction it runs
// after the other commands.
func Commands(im *Importer) []session.Command {
	return []session.Command{
		{Spec: &replicaofSpec, Run: im.replicaof, ForPeer: replyOK},
		{Spec: &slaveofSpec, Run: im.replicaof, ForPeer: replyOK},
		{Spec: &ImportSpec, Run: im.troupeImport},
	}
}

// replyOK is the REPLICAOF handler for the other nodes. It does nothing, because those nodes learn of the change from
// the catalog.
func replyOK(_ *session.Server, _ [][]byte, w *reply.Writer) { w.OK() }

var replicaofSpec = command.Spec{
	Name:       "replicaof",
	Number:     597,
	Group:      command.GroupServer,
	Since:      "5.0.0",
	Summary:    "Makes the whole cluster replicate a Redis server or Redis Cluster, or stops replication",
	Complexity: "O(1)",
	Arity:      3,
	Flags:      command.Admin | command.NoScript | command.Stale | command.NoAsyncLoading,
	Route:      command.RouteLocal,
	Args: []command.Arg{{Name: "args", Type: command.ArgOneOf, Args: []command.Arg{
		{Name: "host-port", Type: command.ArgBlock, Args: []command.Arg{
			{Name: "host", Type: command.ArgString},
			{Name: "port", Type: command.ArgInteger},
		}},
		{Name: "no-one", Type: command.ArgBlock, Args: []command.Arg{
			{Name: "no", Type: command.ArgPureToken, Token: "NO"},
			{Name: "one", Type: command.ArgPureToken, Token: "ONE"},
		}},
	}}},
}

var slaveofSpec = func() command.Spec {
	r := replicaofSpec
	r.Name, r.Number, r.Since, r.Deprecated, r.ReplacedBy = "slaveof", 598, "1.0.0", "5.0.0", "`REPLICAOF`"
	return r
}()

// ImportSpec describes TROUPE IMPORT. The command is excluded from SLOWLOG, because it waits for other servers. It is
// in the ACL categories of FLUSHALL, because an import replaces all keys.
var ImportSpec = command.Spec{
	Name:       "import",
	Number:     599,
	Group:      command.GroupServer,
	Since:      "0.1.0",
	Summary:    "Starts, monitors, checks and finishes an import; used by `troupe import`",
	Complexity: "O(1)",
	Arity:      -3,
	Flags:      command.Admin | command.NoScript | command.NoMulti | command.Stale | command.SkipSlowlog,
	ACL:        command.CatWrite | command.CatKeyspace,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "action", Type: command.ArgString},
		{Name: "argument", Type: command.ArgString, Optional: true, Multiple: true},
	},
}

const (
	errPort        reply.Error = "ERR Invalid master port"
	errClusterPort reply.Error = "ERR REPLICAOF not allowed in cluster mode."
)

// describeRequester describes a client for the log and for cluster events.
func describeRequester(s *session.Session) string {
	return "user " + s.User.Name + " at " + s.Conn.Remote
}

func (im *Importer) replicaof(s *session.Session, r *session.LocalCall) {
	requestedBy := describeRequester(s)
	port, ok := num.ParseInt(r.Args[2])
	u := &url.URL{Scheme: "redis", Host: net.JoinHostPort(reply.Text(r.Args[1]), string(r.Args[2]))}
	switch m := im.current(); {
	case s.Port.ClusterMode:
		r.Out.Error(errClusterPort)
	case s.IsSentinel():
		// Sentinel may still associate this address with a Redis server that previously listened on it.
		im.Log.Warn("refused REPLICAOF from Sentinel; run SENTINEL RESET or SENTINEL REMOVE on that Sentinel", "client",
			requestedBy)
		r.Out.Error(session.ErrSentinel)
	case engine.IsKeyword(r.Args[1], "NO") && engine.IsKeyword(r.Args[2], "ONE"):
		runAsync(s, r, func() error {
			_, err := im.stopImport()
			return err
		}, (*reply.Writer).OK)
	case !ok || port < 0 || port > math.MaxUint16:
		r.Out.Error(errPort)
	case isMemberAddress(s.Server.Topology.Load(), u.Hostname(), int(port)):
		r.Out.Error(reply.Error("ERR " + ownNodeError(u.Host).Error()))
	case m != nil && m.EffectiveState(s.Server.Topology.Load()) == admission.UpstreamUp &&
		m.Host == u.Hostname() && m.Port == int(port):
		r.Out.Simple("OK Already connected to specified master")
	default:
		runAsync(s, r, func() error { return im.follow(nonce(), u, requestedBy, false) }, (*reply.Writer).OK)
	}
}

// isMemberAddress reports whether a member advertises the given client address. REPLICAOF replies without contacting
// the source, so a member's other addresses are recognized only when the job inspects it.
func isMemberAddress(topo *topology.Topology, host string, port int) bool {
	return port != 0 && slices.ContainsFunc(topo.Members, func(m topology.Member) bool {
		return m.Host == host && (m.ClientPort == port || m.ClusterModePort == port)
	})
}

// runAsync runs work on its own goroutine. If work fails, runAsync replies with the error; otherwise it calls
// writeReply.
func runAsync(s *session.Session, r *session.LocalCall, work func() error, writeReply func(*reply.Writer)) {
	r.Async(s, func(done func(any)) { go func() { done(work()) }() }, func(r *session.LocalCall, result any) {
		switch err, _ := result.(error); {
		case errors.Is(err, admission.ErrFenced):
			r.Out.Error(admission.ErrFenced)
		case err != nil:
			text := strings.TrimPrefix(strings.Join(strings.Fields(err.Error()), " "), "ERR ")
			r.Out.Error(s.Server.Suggest(reply.Error("ERR " + text)))
		default:
			writeReply(r.Out)
		}
	})
}

// troupeImport implements TROUPE IMPORT, which replies with a Status as JSON.
func (im *Importer) troupeImport(s *session.Session, r *session.LocalCall) {
	action, args := strings.ToLower(string(r.Args[2])), argbuf.Clone(r.Args[3:])
	requestedBy := describeRequester(s)
	var connected context.Context
	if action == "files" {
		connected = whileConnected(s)
	}
	var text []byte
	runAsync(s, r, func() error {
		st, err := im.runAction(connected, action, args, requestedBy)
		if err == nil {
			text, err = json.Marshal(st)
		}
		return err
	}, func(w *reply.Writer) { w.Bulk(text) })
}

// whileConnected returns a context that is cancelled when the client's connection closes. It replaces any earlier one.
func whileConnected(s *session.Session) context.Context {
	link, ctx := s.LinkCopy(), context.Background()
	if link.Role == session.RoleClient {
		ctx, link.Closed = context.WithCancel(ctx)
		s.Link = &link
	}
	return ctx
}

// runAction runs an action of TROUPE IMPORT. connected is the result of whileConnected, and is only set for "files".
func (im *Importer) runAction(
	connected context.Context, action string, args [][]byte, requestedBy string,
) (Status, error) {
	switch {
	case len(args) == 1 && action == "data":
		return im.receive(args[0])
	case len(args) == 1 && (action == "inspect" || action == "start"):
		u, err := ParseURL(string(args[0]))
		if err != nil {
			return Status{}, err
		}
		source, err := newDialer(im.Network, im.Server, im.Settings, u).inspect(im.ctx)
		if err != nil {
			return Status{}, err
		}
		if action == "inspect" {
			return Status{Phase: phases.None, Source: source.Source}, nil
		}
		return Status{Phase: phases.Connecting, Source: source.Source}, im.follow(nonce(), u, requestedBy, true)
	case action == opCompare:
		ignored, err := parseIgnoredKeys(args)
		if err != nil {
			return Status{}, err
		}
		return im.callJobNode(strings.Join(append([]string{opCompare}, ignored...), opSeparator))
	case len(args) == 1 && action == "merged": // Its only effect is an entry in the audit log.
		if keys, ok := num.ParseInt(args[0]); ok && keys >= 0 {
			return Status{Phase: phases.None}, nil
		}
	case len(args) > 0:
	case action == "files":
		return Status{Phase: phases.Connecting}, im.beginUpload(connected, requestedBy)
	case action == "cancel":
		return im.cancelUpload()
	case action == opStop:
		return im.stopImport()
	case action == opStatus, action == opCheck, action == opSwitch:
		return im.callJobNode(action)
	}
	return Status{}, reply.ErrSyntax
}
