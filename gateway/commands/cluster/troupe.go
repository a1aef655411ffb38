package cluster

import (
	"context"

	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/reply"
)

// troupeCommands returns the TROUPE subcommands, which the `troupe cluster` CLI sends to a node.
func (h *handlers) troupeCommands() []session.Command {
	return []session.Command{
		{Spec: &troupeSpec},
		{Spec: &troupeAcknowledgeLossSpec, Run: troupeAcknowledgeLoss},
		{Spec: &troupeBackupSpec, Run: h.troupeBackup},
		{Spec: &troupeDiagnoseSpec, Run: h.troupeDiagnose},
		{Spec: &troupeDrainSpec, Run: h.troupeDrain},
		{Spec: &troupeRemoveSpec, Run: h.troupeRemove},
		{Spec: &troupeHelpSpec, Run: troupeHelp},
		{Spec: &troupeKeyPatternSpec, Run: troupeKeyPattern},
		{Spec: &troupeMoveSpec, Run: h.troupeMove},
		{Spec: &troupeSplitSpec, Run: h.troupeSplit},
		{Spec: &troupeRebalanceSpec, Run: troupeRebalance},
		{Spec: &troupeRecoverSpec, Run: troupeRecover},
		{Spec: &troupeResumeSpec, Run: troupeResume},
		{Spec: &troupeStandbySpec, Run: h.troupeStandby},
		{Spec: &troupeStatusSpec, Run: h.troupeStatus},
		{Spec: &troupeStopSpec, Run: h.troupeStop},
	}
}

var troupeHelpLines = []string{
	"ACKNOWLEDGE-LOSS <id>",
	"    Acknowledges the data loss with this ID and all earlier ones, so that STATUS no longer reports them.",
	"BACKUP TAKE-OVER <owner-id> | ALLOW-WRITES | PRUNE <unix-time-milliseconds>|ALL",
	"    Takes the backup archive over, accepts writes after a standby's promotion, or deletes old restore points.",
	"DIAGNOSE <node-number> <cpu-seconds>",
	"    Returns a node's files for `troupe diagnose` as JSON. The number 0 means this node.",
	"DRAIN <node> [<node> ...] [FORCE]",
	"    Moves all shards off nodes so that they can be stopped. FORCE does so even if they do not fit elsewhere.",
	"STATS 1|10|60 <unix-time> [COMMANDS] [LOG] [PATTERNS] [AUDIT] [PEER <node>] [UNTIL <unix-time>]",
	"    Returns each node's statistics since <unix-time> as JSON, at a resolution of 1, 10 or 60 seconds.",
	"    COMMANDS adds call counts since startup, LOG adds log lines, and PATTERNS adds memory use by key pattern.",
	"    AUDIT adds the latest entries of the audit log, and PEER any copy of the named node's last ten minutes.",
	"    Hot keys are reported from <unix-time> to UNTIL (default: now) and are kept for 10 minutes.",
	"REMOVE <node> [YES]",
	"    Removes a node that is down. YES is required if this would lose keys.",
	"IMPORT INSPECT <url> | START <url> | STATUS | CHECK | COMPARE | SWITCH | STOP | FILES | DATA <bytes>",
	"    Runs a step of `troupe import` and returns the import status as JSON. START and FILES delete all keys.",
	"    After FILES, send the contents of RDB files with DATA, and finish with an empty DATA.",
	"IMPORT MERGED <keys>",
	"    Records that a restore with --merge has written this many keys, for the status and the audit log.",
	"KEY-PATTERN LIST | ADD <pattern> | REMOVE <pattern>",
	"    Manages the patterns, such as bull:*:, whose matching part of a key acts as its hash tag.",
	"    A pattern can be added or removed only while no key matches it.",
	"MOVE <shard> <node>",
	"    Moves a shard to another node while it continues to serve.",
	"SPLIT <shard> [<node>]",
	"    Moves the upper half of a shard's slots to a new shard while it continues to serve.",
	"REBALANCE",
	"    Spreads the shards evenly across the nodes. Returns the number of shards that will move.",
	"RECOVER [YES]",
	"    Restarts the cluster from the surviving nodes after a permanent loss of quorum.",
	"RESUME <name> [YES]",
	"    Lets a node that has lost data join without the replica that it is waiting for. YES is required.",
	"STANDBY START <url> [REPLACE] | STATUS | COMPARE | PROMOTE [FORCE] [DRILL] | RESET",
	"    Runs a step of `troupe standby` and returns the result as JSON. REPLACE and RESET delete all keys.",
	"STATUS",
	"    Returns the status of nodes, shards and moves as JSON.",
	"STOP [YES] [FORCE]",
	"    Stops all nodes without handoffs. YES is required if a node keeps its keys only in memory.",
	"    FORCE is required if backups are on and a last restore point cannot be taken.",
	"UNSET <setting> [<setting> ...]",
	"    Undoes CONFIG SET, so that the nodes' flags and files apply again.",
	"<node> is a node's name, ID or host, a unique prefix of one of them, or host:port.",
}

func troupeHelp(_ *session.Session, r *session.LocalCall) { handler.WriteHelp(r, troupeHelpLines) }

const errInTransaction reply.Error = "ERR this command waits for the cluster's catalog, so it cannot run in a " +
	"transaction or script"

// replyAsync pauses the client, runs request on a new goroutine, and replies with its result. The reply describes the
// cluster rather than any key, so it does not wait for the node's log to commit. The log cannot commit while the
// replicas are down, which is exactly when an operator needs these commands.
func replyAsync(s *session.Session, r *session.LocalCall, request func(context.Context) (func(*reply.Writer), error)) {
	if r.Tx != nil {
		r.Out.Error(errInTransaction)
		return
	}
	r.Async(s, func(done func(any)) {
		go func() {
			ctx, cancel := context.WithTimeout(context.Background(), handler.CatalogTimeout)
			defer cancel()
			write, err := request(ctx)
			if err != nil {
				write = func(w *reply.Writer) { w.Error(handler.ClientError(s.Server, err)) }
			}
			done(write)
		}()
	}, func(r *session.LocalCall, write any) {
		if !s.Disconnected() {
			s.Conn.SkipCommitWait()
		}
		write.(func(*reply.Writer))(r.Out)
	})
}

// runClusterChange runs a cluster operation that needs quorum, and replies with OK if it succeeds.
func runClusterChange(s *session.Session, r *session.LocalCall, do func(context.Context, control.Cluster) error) {
	c, ok := handler.Cluster(s, r)
	if !ok {
		return
	}
	replyAsync(s, r, func(ctx context.Context) (func(*reply.Writer), error) {
		return (*reply.Writer).OK, s.Server.Lease.WithQuorum(ctx, func(ctx context.Context) error {
			return do(ctx, c)
		})
	})
}
