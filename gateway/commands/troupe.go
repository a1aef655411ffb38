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

// troupeCommands lists the TROUPE subcommands, which the `troupe cluster` CLI sends to a node.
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
	Summary:    "Inspects and administers the cluster; used by `troupe cluster`",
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

// troupeFlags holds the flags of the subcommands that wait for the catalog, which cannot take part in a transaction.
const troupeFlags = command.Admin | command.NoScript | command.NoMulti | command.Stale

var troupeDrainSpec = command.Spec{
	Name:       "drain",
	Number:     221,
	Group:      command.GroupServer,
	Since:      troupeVersion,
	Summary:    "Moves all shards off a node",
	Complexity: "O(1) plus O(N) in the background, where N is the number of keys on the node",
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
	Summary:    "Removes a node that is down and discards any data that only it held",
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
	Summary:    "Describes the TROUPE subcommands",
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
	Summary:    "Moves a shard to another node while it continues to serve",
	Complexity: "O(1) plus O(N) in the background, where N is the number of keys in the shard",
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
	Summary:    "Spreads the shards evenly across the nodes",
	Complexity: "O(N), where N is the number of shards",
	Arity:      2,
	Flags:      troupeFlags,
	Route:      command.RouteLocal,
}

var troupeRecoverSpec = command.Spec{
	Name:       "recover",
	Number:     226,
	Group:      command.GroupServer,
	Since:      troupeVersion,
	Summary:    "Restarts the cluster from the surviving nodes after a permanent loss of quorum",
	Complexity: "O(N), where N is the number of shards",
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
	Summary:    "Returns the status of nodes, shards and moves as JSON",
	Complexity: "O(N), where N is the number of shards",
	Arity:      2,
	Flags:      troupeFlags | command.Loading,
	Tips:       []string{"nondeterministic_output"},
	Route:      command.RouteLocal,
}

var troupeHelpLines = []string{
	"ACKNOWLEDGE-LOSS <id>",
	"    Acknowledges the data loss with this ID and all earlier ones, so that STATUS no longer reports them.",
	"DRAIN <node>",
	"    Moves all shards off a node so that it can be stopped.",
	"STATS 1|10|60 <unix-time> [COMMANDS] [LOG] [NAMES] [UNTIL <unix-time>]",
	"    Returns each node's statistics since <unix-time> as JSON, at a resolution of 1, 10 or 60 seconds.",
	"    COMMANDS adds call counts since startup, LOG adds log lines, and NAMES adds memory use by key pattern.",
	"    Hot keys are reported from <unix-time> to UNTIL (default: now) and are kept for 10 minutes.",
	"REMOVE <node> [YES]",
	"    Removes a node that is down. YES is required if this would lose keys.",
	"IMPORT INSPECT <url> | START <url> | STATUS | CHECK | SWITCH | STOP | FILES | DATA <bytes>",
	"    Runs a step of `troupe import` and returns the import status as JSON. START and FILES delete all keys.",
	"    After FILES, send the contents of RDB and AOF files with DATA, and finish with an empty DATA.",
	"MOVE <shard> <node>",
	"    Moves a shard to another node while it continues to serve.",
	"REBALANCE",
	"    Spreads the shards evenly across the nodes. Returns the number of shards that will move.",
	"RECOVER [YES]",
	"    Restarts the cluster from the surviving nodes after a permanent loss of quorum.",
	"STATUS",
	"    Returns the status of nodes, shards and moves as JSON.",
	"<node> is a node name, a node ID, a prefix of a node ID, or host:port.",
}

func troupeHelp(_ *session.Session, r *session.LocalCall) { writeHelp(r, troupeHelpLines) }

const (
	errIsolated      reply.Error = "ERR this node is isolated, so there is no other node to move shards to. Restart it without --isolated to let other nodes join"
	errInTransaction reply.Error = "ERR this command waits for the cluster's catalog, so it cannot run in a transaction or script"
)

// catalogTimeout is how long a client waits for the catalog. It is long enough to cover a leader election.
const catalogTimeout = 15 * time.Second

// replyAsync pauses the client, runs request on a new goroutine, and replies with its result. The reply concerns the
// cluster, so it bypasses the output gate. When the replicas are down the node's log cannot commit, and that is exactly
// when an operator needs a reply.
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

// clientError converts err to an error reply.
func clientError(srv *session.Server, err error) reply.Error {
	var known reply.Error
	switch {
	case errors.As(err, &known):
		return srv.Suggest(known)
	case errors.Is(err, context.DeadlineExceeded):
		return srv.Suggest("TRYAGAIN the cluster's catalog did not respond in time and may have lost quorum: see `troupe cluster status`. The request may still take effect.")
	}
	return srv.Suggest(reply.Error("ERR " + oneLine([]byte(err.Error()))))
}

// runClusterChange runs a cluster operation and replies with OK if it succeeds.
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

// memberFromArg returns the member that argument i identifies. If there is no unique match, it writes an error and
// returns nil.
func (v *clusterView) memberFromArg(r *session.LocalCall, i int) *topology.Member {
	m := v.resolve(r.Args[i])
	if m == nil {
		var known []string
		for j := range v.members {
			known = append(known, displayName(&v.members[j]))
		}
		const shown = 10 // maximum number of nodes listed in the error
		if len(known) > shown {
			known = append(known[:shown], "...")
		}
		r.Out.Error(reply.Error("ERR unknown or ambiguous node '" + oneLine(r.Args[i]) + "': the known nodes are " + strings.Join(known, ", ")))
	}
	return m
}

func troupeDrain(s *session.Session, r *session.LocalCall) {
	v := newClusterView(s)
	m := v.memberFromArg(r, 2)
	switch {
	case m == nil:
	case m.State == topology.Down:
		r.Out.Error(s.Server.Suggest(reply.Error(fmt.Sprintf("ERR node %s is down and cannot be drained: restart it, or discard its data with `troupe cluster remove %[1]s`", displayName(m)))))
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

// removeNode removes a member from the cluster. The member must be down, and the client must have confirmed the removal
// if it would lose keys.
func removeNode(s *session.Session, r *session.LocalCall, m *topology.Member, confirmed bool) {
	if m.State != topology.Down {
		r.Out.Error(s.Server.Suggest(reply.Error(fmt.Sprintf("ERR node %s is %s and can be removed only when it is down: run `troupe cluster drain %[1]s`, then stop it", displayName(m), m.State))))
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

// errUnconfirmedLoss returns an error that explains what removing the node would lose, and how to confirm the removal.
func errUnconfirmedLoss(n *session.NodeStatus) reply.Error {
	if n.StaleAt != 0 {
		return reply.Error(fmt.Sprintf("ERR only a stale replica of node %s is left, so removing it permanently loses its latest writes: run TROUPE REMOVE %[1]s YES to confirm", n.Name))
	}
	has := "had"
	if n.OnDisk {
		has = "has persisted"
	}
	return reply.Error(fmt.Sprintf("ERR node %s %s %s keys in %d shards, which will be permanently lost if it is removed: restart it, or run TROUPE REMOVE %[1]s YES to confirm", n.Name, has, formatKeyCount(n.Keys), n.Shards))
}

// troupeRecover implements TROUPE RECOVER. It discards the data of the missing nodes only if the client confirms with
// YES.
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
				return nil, reply.Error(fmt.Sprintf("ERR %s had %s keys in %d shards, which will be permanently lost by a recovery: restart the missing nodes, or run TROUPE RECOVER YES to confirm", strings.Join(m.Nodes, ", "), formatKeyCount(m.Keys), m.Shards))
			}
		}
		return (*reply.Writer).OK, c.Recover(ctx)
	})
}

// formatKeyCount formats a number of keys, which may be session.Unknown.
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
		r.Out.Error(reply.Error(fmt.Sprintf("ERR no such shard: valid shards are 0 to %d", len(v.topo.Assignments)-1)))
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
		r.Out.Error(reply.Error(fmt.Sprintf("ERR node %s is %s and cannot accept shards", displayName(m), m.State)))
	case primary == nil || primary.State == topology.Down:
		r.Out.Error(reply.Error(fmt.Sprintf("ERR shard %d cannot be moved because its node is down", shard)))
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
		w.Error(reply.ErrInternal) // not expected: Marshal accepts even invalid UTF-8
		return
	}
	w.Bulk(text)
}

const isolatedStatusName = "~troupealone"

// The internal command ~troupealone implements TROUPE STATUS on an isolated node, which holds all shards.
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
