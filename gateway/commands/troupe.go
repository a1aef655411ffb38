package commands

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/redisync/upstream"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/admin"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/reply"
)

// troupeCommands are what `troupe cluster` says to a node.
var troupeCommands = []session.Command{
	{Spec: &troupeSpec},
	{Spec: &troupeAcknowledgeLossSpec, Run: troupeAcknowledgeLoss},
	{Spec: &troupeDrainSpec, Run: troupeDrain},
	{Spec: &troupeStatsSpec, Run: troupeStats, ForPeer: troupeStatsForPeer},
	{Spec: &troupeForgetSpec, Run: troupeForget},
	{Spec: &troupeHelpSpec, Run: troupeHelp},
	{Spec: &troupeMoveSpec, Run: troupeMove},
	{Spec: &troupeRebalanceSpec, Run: troupeRebalance},
	{Spec: &troupeRecoverSpec, Run: troupeRecover},
	{Spec: &troupeStatusSpec, Run: troupeStatus},
}

var troupePrograms = []saga.Command{{Spec: &isolatedStatusSpec, Run: isolatedStatus}}

var troupeSpec = command.Spec{
	Name:       "troupe",
	Number:     220,
	Group:      command.GroupServer,
	Since:      troupeVersion,
	Summary:    "Shows and steers the cluster: what `troupe cluster` says to a node",
	Complexity: "Depends on the subcommand",
	Arity:      -2,
	Route:      command.RouteLocal,
	Subs: []*command.Spec{
		&troupeAcknowledgeLossSpec,
		&troupeDrainSpec,
		&troupeStatsSpec,
		&troupeForgetSpec,
		&troupeHelpSpec,
		&upstream.ImportSpec,
		&troupeMoveSpec,
		&troupeRebalanceSpec,
		&troupeRecoverSpec,
		&troupeStatusSpec,
	},
}

// troupeFlags are those of subcommands that wait for the catalog, which is no part
// of a transaction.
const troupeFlags = command.Admin | command.NoScript | command.NoMulti | command.Stale

var troupeDrainSpec = command.Spec{
	Name:       "drain",
	Number:     221,
	Group:      command.GroupServer,
	Since:      troupeVersion,
	Summary:    "Makes a node hand its shards over to the others",
	Complexity: "O(1), and O(N) in the background, N the keys of the node",
	Arity:      3,
	Flags:      troupeFlags,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "node", Type: command.ArgString},
	},
}

var troupeForgetSpec = command.Spec{
	Name:       "remove",
	Number:     222,
	Group:      command.GroupServer,
	Since:      troupeVersion,
	Summary:    "Removes a node that is down, and gives up the data that only it had",
	Complexity: "O(1)",
	Arity:      -3,
	Flags:      troupeFlags,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "node", Type: command.ArgString},
		{Name: "yes", Type: command.ArgPureToken, Token: "YES", Optional: true},
	},
}

var troupeHelpSpec = command.Spec{
	Name:       "help",
	Number:     223,
	Group:      command.GroupServer,
	Since:      troupeVersion,
	Summary:    "What TROUPE can do",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.Loading | command.Stale,
	Route:      command.RouteLocal,
}

var troupeMoveSpec = command.Spec{
	Name:       "move",
	Number:     224,
	Group:      command.GroupServer,
	Since:      troupeVersion,
	Summary:    "Moves a shard to a node, while it serves",
	Complexity: "O(1), and O(N) in the background, N the keys of the shard",
	Arity:      4,
	Flags:      troupeFlags,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "shard", Type: command.ArgInteger},
		{Name: "node", Type: command.ArgString},
	},
}

var troupeRebalanceSpec = command.Spec{
	Name:       "rebalance",
	Number:     225,
	Group:      command.GroupServer,
	Since:      troupeVersion,
	Summary:    "Spreads the shards evenly over the nodes",
	Complexity: "O(N), N the shards",
	Arity:      2,
	Flags:      troupeFlags,
	Route:      command.RouteLocal,
}

var troupeRecoverSpec = command.Spec{
	Name:       "recover",
	Number:     226,
	Group:      command.GroupServer,
	Since:      troupeVersion,
	Summary:    "Makes a cluster that has lost most of its nodes for good go on with the others",
	Complexity: "O(N), N the shards",
	Arity:      -2,
	Flags:      troupeFlags | command.Loading,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "yes", Type: command.ArgPureToken, Token: "YES", Optional: true},
	},
}

var troupeStatusSpec = command.Spec{
	Name:       "status",
	Number:     227,
	Group:      command.GroupServer,
	Since:      troupeVersion,
	Summary:    "What is known of nodes, shards and moves, as JSON",
	Complexity: "O(N), N the shards",
	Arity:      2,
	Flags:      troupeFlags | command.Loading,
	Tips:       []string{"nondeterministic_output"},
	Route:      command.RouteLocal,
}

var troupeHelpLines = []string{
	"ACKNOWLEDGE-LOSS <id>",
	"    Ends the reporting of the loss of data with this ID, and of all earlier ones. STATUS lists them.",
	"DRAIN <node>",
	"    Makes a node hand its shards over to the others. It can be stopped then.",
	"STATS 1|10|60 <unix-time> [COMMANDS] [LOG] [NAMES] [UNTIL <unix-time>]",
	"    What each node has done since then, for each second, 10 or 60 seconds, as JSON; how often each",
	"    command was called since the node started; the lines of its log since then; which names take the memory.",
	"    Hot keys are those since then, or up to UNTIL; they are kept for 10 minutes.",
	"REMOVE <node> [YES]",
	"    Removes a node that is down. If keys are lost with it, YES says that this is meant.",
	"IMPORT INSPECT <url> | START <url> | STATUS | CHECK | SWITCH | STOP | FILES | DATA <bytes>",
	"    The steps of `troupe import`; each answers how the import stands, as JSON. START and FILES remove all",
	"    keys. After FILES, DATA brings the bytes of RDB files and AOFs, and none at their end.",
	"MOVE <shard> <node>",
	"    Moves a shard to a node, while it serves.",
	"REBALANCE",
	"    Spreads the shards evenly over the nodes. Answers how many will move.",
	"RECOVER [YES]",
	"    Makes a cluster that has lost most of its nodes for good go on with the others.",
	"STATUS",
	"    What is known of nodes, shards and moves, as JSON.",
	"A node is named by its name, its identity or the beginning of that, or host:port.",
}

func troupeHelp(_ *session.Session, r *session.LocalCall) { writeHelp(r, troupeHelpLines) }

const (
	errIsolated reply.Error = "ERR this node is on its own: there is no other node that shards could move to. " +
		"Restart it without --isolated, so that other nodes can join it"
	errInTransaction reply.Error = "ERR this waits for the cluster's catalog, so it cannot be part of a transaction or script"
)

// catalogWait is how long a client waits for the catalog: longer than the election
// of a leader takes.
const catalogTimeout = 15 * time.Second

// await answers with what ask returns, and lets the client wait until then. The reply is about the cluster, and does not wait
// for the node's log: when the partners are gone that is never safe, and an operator must be answered just then.
func replyAsync(s *session.Session, r *session.LocalCall, request func(context.Context) (func(*reply.Writer), error)) {
	if r.Tx != nil {
		r.Out.Error(errInTransaction)
		return
	}
	respond := s.Postpone()
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), catalogTimeout)
		defer cancel()
		write, err := request(ctx)
		if err != nil {
			write = func(w *reply.Writer) { w.Error(clientError(s.Server, err)) }
		}
		respond(func(w *reply.Writer) {
			s.Conn.SkipCommitWait()
			write(w)
		})
	}()
}

// plain is an error as a client is to read it.
func clientError(srv *session.Server, err error) reply.Error {
	var known reply.Error
	switch {
	case errors.As(err, &known):
		return srv.Suggest(known)
	case errors.Is(err, context.DeadlineExceeded):
		return srv.Suggest("TRYAGAIN the cluster's catalog has not answered in time: more than half of its voters may be unreachable, " +
			"see `troupe cluster status`. What was asked for may still be done.")
	}
	return srv.Suggest(reply.Error("ERR " + oneLine([]byte(err.Error()))))
}

// change asks the cluster for something that it answers with OK.
func runClusterChange(s *session.Session, r *session.LocalCall, do func(context.Context, session.Cluster) error) {
	c := s.Server.Cluster
	if c == nil {
		r.Out.Error(errIsolated)
		return
	}
	replyAsync(s, r, func(ctx context.Context) (func(*reply.Writer), error) {
		return (*reply.Writer).OK, do(ctx, c)
	})
}

// named finds the member that argument i names, or writes the error.
func (v *clusterView) memberFromArg(r *session.LocalCall, i int) *topology.Member {
	m := v.resolve(r.Args[i])
	if m == nil {
		var known []string
		for j := range v.members {
			known = append(known, displayName(&v.members[j]))
		}
		const shown = 10 // nodes that fit into an error
		if len(known) > shown {
			known = append(known[:shown], "...")
		}
		r.Out.Error(reply.Error("ERR no node, or more than one, is called '" + oneLine(r.Args[i]) + "': there are " + strings.Join(known, ", ")))
	}
	return m
}

func troupeDrain(s *session.Session, r *session.LocalCall) {
	v := newClusterView(s)
	m := v.memberFromArg(r, 2)
	switch {
	case m == nil:
	case m.State == topology.Down:
		r.Out.Error(s.Server.Suggest(reply.Error(fmt.Sprintf("ERR node %s is down and cannot hand anything over: start it again, or give up its "+
			"data with `troupe cluster remove %[1]s`", displayName(m)))))
	default:
		runClusterChange(s, r, func(ctx context.Context, c session.Cluster) error { return c.Drain(ctx, m.Number) })
	}
}

func troupeForget(s *session.Session, r *session.LocalCall) {
	confirmed := len(r.Args) == 4 && argIs(r, 3, "yes")
	if len(r.Args) > 3 && !confirmed {
		r.Out.Error(reply.ErrSyntax)
		return
	}
	v := newClusterView(s)
	if m := v.memberFromArg(r, 2); m != nil {
		removeNode(s, r, m, confirmed)
	}
}

// forgetNode never takes anything from a node that serves, and gives up keys only if
// the client has said yes to that.
func removeNode(s *session.Session, r *session.LocalCall, m *topology.Member, confirmed bool) {
	if m.State != topology.Down {
		r.Out.Error(s.Server.Suggest(reply.Error(fmt.Sprintf("ERR node %s is %s and can be forgotten only when it is down: "+
			"say `troupe cluster drain %[1]s`, then stop it", displayName(m), m.State))))
		return
	}
	runClusterChange(s, r, func(ctx context.Context, c session.Cluster) error {
		if !confirmed {
			if st, err := c.Status(ctx); err != nil {
				return err
			} else if n := st.Node(m.Number); n != nil && n.Shards > 0 && n.Keys != 0 && n.StoredAt == 0 {
				return errUnconfirmedLoss(n)
			}
		}
		return c.Remove(ctx, m.Number)
	})
}

// unconfirmed says what is lost with a node, to a client that may not know.
func errUnconfirmedLoss(n *session.NodeStatus) reply.Error {
	if n.StaleAt != 0 {
		return reply.Error(fmt.Sprintf("ERR only a stale replica of node %s is left, so its latest writes are lost for good if it "+
			"is forgotten: say TROUPE REMOVE %[1]s YES if that is meant", n.Name))
	}
	has := "had"
	if n.OnDisk {
		has = "has on its disk"
	}
	return reply.Error(fmt.Sprintf("ERR node %s %s %s keys in %d shards, which are lost for good if it is forgotten: "+
		"start it again, or say TROUPE REMOVE %[1]s YES", n.Name, has, formatKeyCount(n.Keys), n.Shards))
}

// troupeRecover gives up what the missing nodes had only if the client has said yes to that.
func troupeRecover(s *session.Session, r *session.LocalCall) {
	confirmed := len(r.Args) == 3 && argIs(r, 2, "yes")
	if len(r.Args) > 2 && !confirmed {
		r.Out.Error(reply.ErrSyntax)
		return
	}
	c := s.Server.Recoverer()
	if c == nil {
		r.Out.Error(cmp.Or(s.Server.Loading(), errIsolated))
		return
	}
	replyAsync(s, r, func(ctx context.Context) (func(*reply.Writer), error) {
		if !confirmed {
			if st, err := c.Status(ctx); err != nil {
				return nil, err
			} else if m := st.Missing; m != nil && m.Shards > 0 {
				return nil, reply.Error(fmt.Sprintf("ERR %s had %s keys in %d shards, which are lost for good if the cluster goes on "+
					"without: start these nodes again, or say TROUPE RECOVER YES", strings.Join(m.Nodes, ", "), formatKeyCount(m.Keys), m.Shards))
			}
		}
		return (*reply.Writer).OK, c.Recover(ctx)
	})
}

// keyCount is a number of keys, which may not be known.
func formatKeyCount(keys int64) string {
	if keys == session.Unknown {
		return "an unknown number of"
	}
	return strconv.FormatInt(keys, 10)
}

func troupeMove(s *session.Session, r *session.LocalCall) {
	v := newClusterView(s)
	shard, ok := num.ParseInt(r.Args[2])
	if !ok || shard < 0 || shard >= int64(len(v.topo.Assignments)) {
		r.Out.Error(reply.Error(fmt.Sprintf("ERR no such shard: their numbers are 0 to %d", len(v.topo.Assignments)-1)))
		return
	}
	m := v.memberFromArg(r, 3)
	if m == nil {
		return
	}
	assigned := &v.topo.Assignments[shard]
	primary := v.member(assigned.Primary)
	switch {
	case assigned.Primary == m.Number && assigned.MoveTarget == 0:
		r.Out.OK()
	case m.State != topology.Up:
		r.Out.Error(reply.Error(fmt.Sprintf("ERR node %s is %s and takes no shards", displayName(m), m.State)))
	case primary == nil || primary.State == topology.Down:
		r.Out.Error(reply.Error(fmt.Sprintf("ERR shard %d is on a node that is down, so there is nothing to move", shard)))
	default:
		runClusterChange(s, r, func(ctx context.Context, c session.Cluster) error { return c.Move(ctx, int(shard), m.Number) })
	}
}

func troupeRebalance(s *session.Session, r *session.LocalCall) {
	c := s.Server.Cluster
	if c == nil {
		r.Out.Error(errIsolated)
		return
	}
	replyAsync(s, r, func(ctx context.Context) (func(*reply.Writer), error) {
		moves, err := c.Rebalance(ctx)
		return func(w *reply.Writer) { w.Int(int64(moves)) }, err
	})
}

func troupeStatus(s *session.Session, r *session.LocalCall) {
	c := s.Server.Recoverer()
	switch reason := s.Server.Loading(); {
	case c == nil && reason != "":
		r.Out.Error(reason)
		return
	case c == nil:
		runProgram(s, r, isolatedStatusName)
		return
	}
	replyAsync(s, r, func(ctx context.Context) (func(*reply.Writer), error) {
		st, err := c.Status(ctx)
		return func(w *reply.Writer) { writeStatus(w, st) }, err
	})
}

func writeStatus(w *reply.Writer, st *session.ClusterStatus) {
	text, err := json.Marshal(st)
	if err != nil {
		w.Error(reply.ErrInternal) // a string that is no UTF-8 is no error
		return
	}
	w.Bulk(text)
}

const isolatedStatusName = "~troupealone"

// ~troupealone is TROUPE STATUS of a node on its own, which has all shards.
var isolatedStatusSpec = command.Spec{
	Name: isolatedStatusName, Number: 308, Group: command.GroupServer, Arity: 1,
	Flags: command.Internal, Route: command.RouteBroadcast,
}

func isolatedStatus(t *saga.Tx) {
	s := t.Call.Local.(*session.Session)
	v := newClusterView(s)
	topo := *v.topo
	topo.Members = v.members
	st := session.StatusOf(&topo)
	steps := t.Steps(t.Shards())
	for i := range steps {
		steps[i] = saga.Step{Cmd: t.Find(admin.StatsName), Args: t.Args[:1], Shard: i}
	}
	t.Do(steps)
	node := st.Node(topo.Self)
	node.Keys, node.Since, node.LastHeartbeat = 0, s.Server.Started.UnixMilli(), t.Call.Now
	for i := range steps {
		var f admin.Stats
		f.AddReply(steps[i].Reply)
		keys := int64(0)
		for _, db := range f.DBs {
			keys += db.Keys
		}
		st.Shards[i].Keys = keys
		node.Keys += keys
	}
	writeStatus(t.Out, st)
}
