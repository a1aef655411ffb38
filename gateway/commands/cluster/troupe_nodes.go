package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/reply"
)

// troupeDrain implements TROUPE DRAIN. A drain that would not fit on the remaining nodes needs FORCE.
func (h *handlers) troupeDrain(s *session.Session, r *session.LocalCall) {
	v, end := h.newClusterView(s), len(r.Args)
	force := end > 3 && handler.ArgIs(r, end-1, "force")
	if force {
		end--
	}
	var members []topology.MemberNumber
	for i := 2; i < end; i++ {
		m := v.memberFromArg(r, i)
		if m == nil {
			return
		}
		if m.State == topology.Down {
			r.Out.Error(s.Server.Suggest(reply.Error(fmt.Sprintf("ERR node %s is down and cannot be drained: "+
				"`troupe cluster status` says whether to restart or remove it", displayName(m)))))
			return
		}
		members = append(members, m.Number)
	}
	runClusterChange(s, r, func(ctx context.Context, c control.Cluster) error {
		err := c.Drain(ctx, force, members...)
		if errors.Is(err, catalog.TargetFull) {
			return reply.Error(fmt.Sprintf("ERR nothing was drained, because %v. Add a node, or give the remaining "+
				"nodes more room. %s", err, control.ForceDrainAdvice))
		}
		return err
	})
}

func (h *handlers) troupeRemove(s *session.Session, r *session.LocalCall) {
	confirmed := len(r.Args) == 4 && handler.ArgIs(r, 3, "yes")
	if len(r.Args) > 3 && !confirmed {
		r.Out.Error(reply.ErrSyntax)
		return
	}
	v := h.newClusterView(s)
	if m := v.memberFromArg(r, 2); m != nil {
		removeNode(s, r, m, confirmed)
	}
}

const errRemoveWithoutQuorum reply.Error = "ERR no node can be removed, because this node has lost quorum: " +
	"`troupe cluster status` shows the reason, and how to restore it"

// removeNode removes a member from the cluster. The member must be down. If the removal would lose keys, confirmed must
// be true.
func removeNode(s *session.Session, r *session.LocalCall, m *topology.Member, confirmed bool) {
	switch {
	case m.State != topology.Down && s.Server.Lease.Fenced(): // Without quorum, no node can be marked as down.
		r.Out.Error(s.Server.Suggest(errRemoveWithoutQuorum))
		return
	case m.State != topology.Down && m.Restarting:
		r.Out.Error(reply.Error("ERR node " + displayName(m) + " is shutting down or has just stopped, and can be " +
			"removed only when it is down: retry in a few seconds"))
		return
	case m.State != topology.Down:
		r.Out.Error(s.Server.Suggest(reply.Error(fmt.Sprintf("ERR node %s is %s and can be removed only when it is "+
			"down: run `troupe cluster drain %[1]s`, then stop it. If it has just failed, retry in a few seconds",
			displayName(m), m.State))))
		return
	}
	runClusterChange(s, r, func(ctx context.Context, c control.Cluster) error {
		if !confirmed {
			if st, err := c.Status(ctx); err != nil {
				return err
			} else if n := st.Node(m.Number); n != nil && st.RemovalLoss(n) != "" {
				return errUnconfirmedLoss(st, n)
			}
		}
		return c.Remove(ctx, m.Number)
	})
}

// errUnconfirmedLoss returns an error that explains what removing the node would lose, and how to confirm the removal.
func errUnconfirmedLoss(st *control.ClusterStatus, n *control.NodeStatus) reply.Error {
	advice := strings.TrimSpace(st.BeforeRemoval(n) + " To confirm the removal, run TROUPE REMOVE " + n.Name + " YES")
	loss := st.RemovalLoss(n)
	return reply.Error("ERR " + strings.ToLower(loss[:1]) + loss[1:] + " " + advice)
}

// troupeRecover implements TROUPE RECOVER. Data may always be lost, so the client must confirm with YES.
func troupeRecover(s *session.Session, r *session.LocalCall) {
	confirmed := len(r.Args) == 3 && handler.ArgIs(r, 2, "yes")
	if len(r.Args) > 2 && !confirmed {
		r.Out.Error(reply.ErrSyntax)
		return
	}
	c := s.Server.Membership.Recoverer()
	if c == nil {
		r.Out.Error(handler.ErrJoining(s.Server))
		return
	}
	replyAsync(s, r, func(ctx context.Context) (func(*reply.Writer), error) {
		if !confirmed {
			if st, err := c.Status(ctx); err != nil {
				return nil, err
			} else if err := confirmRecovery(st); err != nil {
				return nil, err
			}
		}
		return (*reply.Writer).OK, c.Recover(ctx)
	})
}

// confirmRecovery returns the error that asks the client to confirm a recovery. It returns nil if the recovery will
// be refused anyway.
func confirmRecovery(st *control.ClusterStatus) error {
	m := st.Missing
	if m == nil || m.Rejection != "" || m.Refusal != "" || st.LacksCatalog() && m.Newest != nil ||
		len(m.Nodes)+len(m.WithoutCatalog) == 0 {
		return nil
	}
	caveat := "The survivors may be stale, so any shard may lose writes. "
	if len(m.Nodes) == 0 {
		return reply.Error("ERR a majority of the voters have lost their catalog. " + caveat +
			"Run TROUPE RECOVER YES to confirm")
	}
	if m.Newest != nil {
		caveat += "These numbers may be outdated, because " + m.Newest.Name + " has a newer catalog. "
	}
	return reply.Error(fmt.Sprintf("ERR %s had %s keys in %d shards, which will be permanently lost by a recovery: "+
		"restart the missing nodes, or run TROUPE RECOVER YES to confirm. %sIf the missing nodes are still running, "+
		"there will be two clusters (split brain)",
		strings.Join(m.Nodes, ", "), formatKeyCount(m.Keys), m.Shards, caveat))
}

const errStopWithoutQuorum reply.Error = "ERR the cluster cannot be stopped through this node, because it has lost " +
	"quorum: try another node, or stop each node with SHUTDOWN NOW"

const errStopDuringImport reply.Error = "ERR an import is replacing the cluster's data, and a stop would lose the " +
	"previous keys: wait until it has loaded, or undo it with TROUPE IMPORT STOP"

// importIsLoading reports whether an import has deleted the cluster's keys and can still bring them back.
func importIsLoading(srv *session.Server) bool {
	upstream := srv.Admission.Limits().Upstream
	return upstream != nil && !upstream.IsStandby() && upstream.State == admission.UpstreamLoading &&
		!upstream.Orphaned(srv.Topology.Load())
}

// troupeStop implements TROUPE STOP. If the stop could lose keys, the client must confirm with YES. It takes a
// last restore point, so that a standby gets all writes, and stops without that point only with FORCE.
func (h *handlers) troupeStop(s *session.Session, r *session.LocalCall) {
	args := len(r.Args)
	force := handler.ArgIs(r, args-1, "force")
	if force {
		args--
	}
	confirmed := args == 3 && handler.ArgIs(r, 2, "yes")
	switch {
	case args > 2 && !confirmed:
		r.Out.Error(reply.ErrSyntax)
	case importIsLoading(s.Server):
		r.Out.Error(errStopDuringImport)
	case s.Server.Membership.Cluster() == nil:
		r.Out.Error(handler.ErrJoining(s.Server))
	case s.Server.Lease.Fenced():
		r.Out.Error(errStopWithoutQuorum)
	default:
		warning := control.StatusOf(s.Server.Topology.Load()).StopWarning()
		if warning != "" && !confirmed {
			r.Out.Error(reply.Error("ERR " + warning + " Run TROUPE STOP YES to stop anyway"))
			return
		}
		runClusterChange(s, r, func(ctx context.Context, c control.Cluster) error {
			switch err := h.backups.TakePoint(ctx); {
			case err == nil, h.standby.Stats() != nil: // A standby has no writes of its own.
			case !force:
				return fmt.Errorf("nothing was stopped, because the newest writes are in no restore point, so a "+
					"standby or a restore would lack them: %s. Repair the backups, or stop anyway with --force (FORCE)",
					stats.Printable(err.Error()))
			default:
				slog.Warn("stopping the cluster, although its newest writes are in no restore point", "error", err)
			}
			return c.StopCluster(ctx)
		})
	}
}

// formatKeyCount formats a number of keys, which may be control.Unknown.
func formatKeyCount(keys int64) string {
	if keys == control.Unknown {
		return "an unknown number of"
	}
	return strconv.FormatInt(keys, 10)
}
