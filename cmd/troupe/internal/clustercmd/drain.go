package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/terminal"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/gateway/admin/health"
	"github.com/troupedb/troupe/gateway/node/control"
)

const (
	// pollInterval is how often the status is polled during a drain or a recovery.
	pollInterval = 500 * time.Millisecond
	// drainStallTimeout is how long a drain waits while no move or full sync makes progress. A replica that does not
	// fit within maxmemory is never created.
	drainStallTimeout = 10 * time.Second
	// minSafeVoters is the smallest number of voters that keeps its quorum when one of them fails.
	minSafeVoters = 3
)

// drainHelp is the part of the help that drain and shrink share.
const drainHelp = "Nothing is drained if the keys and their replicas would not fit on the remaining nodes, unless " +
	"you pass --force. The command asks for confirmation if it leaves fewer nodes than the replication factor, or " +
	"fewer than three voters. The exit code is 0 only if the drained nodes can be stopped.\n" +
	"Ctrl-C stops only this command; the drain continues. To undo a drain, restart the node."

func drainCommand(node *cli.NodeClient) *cobra.Command {
	d := drainer{node: node}
	cmd := &cobra.Command{
		Use:   "drain NODE",
		Short: "Move all shards off a node and wait until it is empty",
		Long: "Moves all shards of a node to the other nodes without downtime, and waits for them to replace its " +
			"replicas.\n" + drainHelp,
		Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			defer node.Close()
			st, err := node.Status()
			if err != nil {
				return err
			}
			n := st.FindNode(args[0])
			if n == nil {
				return fmt.Errorf("unknown or ambiguous node '%s'; see `troupe cluster status`", args[0])
			}
			return d.drain(c, st, []*control.NodeStatus{n})
		},
	}
	d.addFlags(cmd)
	return cmd
}

// drainer implements drain and shrink.
type drainer struct {
	node      *cli.NodeClient
	force     bool
	confirmer cli.Confirmation
}

func (d *drainer) addFlags(cmd *cobra.Command) {
	d.confirmer.AddFlag(cmd, d.node)
	cmd.Flags().BoolVar(&d.force, "force", false, "drain even if the data may not fit on the remaining nodes")
}

// drain drains the given nodes of st, which is the status before the drain. It returns nil only once all of them can be
// stopped. If the command is interrupted, the nodes continue to drain.
func (d *drainer) drain(c *cobra.Command, st *control.ClusterStatus, nodes []*control.NodeStatus) error {
	var ids []string // Unlike a name or an address, an ID cannot be reassigned.
	for _, n := range nodes {
		if n.State == topology.Down.String() {
			return fmt.Errorf("node %s is down and cannot be drained; `troupe cluster status` "+
				"says whether to restart or remove it", nodeName(n))
		}
		ids = append(ids, n.ID)
	}
	if warning := drainWarning(st, ids); warning != "" {
		if err := d.confirmer.Confirm(c, warning); err != nil {
			return err
		}
	}
	if err := d.begin(ids); err != nil {
		return err
	}
	for _, id := range ids {
		if err := awaitDrain(c.Context(), d.node, id, c.OutOrStdout()); err != nil {
			return err
		}
	}
	return nil
}

// drainWarning says which redundancy the cluster loses if the nodes with the given IDs are drained. It returns "" if
// enough remains, or if those nodes are already draining.
func drainWarning(st *control.ClusterStatus, ids []string) string {
	var names []string
	voters := 0
	for _, n := range sortedNodes(st.Nodes) {
		switch selected := slices.Contains(ids, n.ID); {
		case selected && !isDraining(n):
			names = append(names, nodeName(n))
		case n.State == topology.Up.String():
			voters++
		}
	}
	remaining, risks := len(remainingNodes(st, ids...)), ""
	if remaining < st.ReplicationFactor {
		risks += fmt.Sprintf(" All shards will be under-replicated, because the replication factor is %d.",
			st.ReplicationFactor)
	}
	if voters < minSafeVoters {
		risks += " With fewer than three voters, the failure of one node can stop the whole cluster."
	}
	if len(names) == 0 || risks == "" {
		return ""
	}
	return fmt.Sprintf("Draining %s leaves all keys on %s.%s Only a restart of a node undoes its drain.",
		strings.Join(names, ", "), cli.Plural(remaining, "node"), risks)
}

// begin starts all drains with one command, so that the cluster checks them together for room.
func (d *drainer) begin(ids []string) error {
	args := append([]string{"TROUPE", "DRAIN"}, ids...)
	if d.force {
		args = append(args, "FORCE")
	}
	_, err := d.node.Call(args...)
	if err == nil {
		return nil
	}
	if reason, refused := strings.CutSuffix(err.Error(), control.ForceDrainAdvice); refused {
		return errors.New(reason + "To drain anyway, pass --force, or forceShrink=true to the chart; the remaining " +
			"nodes may then evict keys, refuse writes or run out of memory")
	}
	return err
}

// isDraining reports whether n is draining or drained, as opposed to restarting.
func isDraining(n *control.NodeStatus) bool {
	return n.State == topology.Leaving.String() && !n.Restarting
}

// remainingNodes returns the nodes that can hold shards and replicas once those with the given IDs are drained.
func remainingNodes(st *control.ClusterStatus, drainedIDs ...string) []control.NodeStatus {
	return slices.DeleteFunc(slices.Clone(st.Nodes), func(n control.NodeStatus) bool {
		return n.State != topology.Up.String() || n.Witness || slices.Contains(drainedIDs, n.ID)
	})
}

// awaitDrain shows the progress of a drain until the node is empty and its replicas have been replaced. It returns an
// error if the drain or the replacement stalls, or if ctx is cancelled.
func awaitDrain(ctx context.Context, node *cli.NodeClient, id string, out io.Writer) error {
	p := progressLine{w: out, isTerminal: terminal.IsTerminal(out)}
	for progressAt := time.Now(); ; {
		st, err := node.Status()
		if err != nil {
			return p.finish(err)
		}
		n := st.FindNode(id)
		if n == nil {
			return p.finish(nil, "The node has left the cluster.")
		}
		// A node can also seem not to be draining because the status lags behind the catalog.
		draining := isDraining(n) && st.Quorum
		syncing := slices.ContainsFunc(st.Nodes, func(n control.NodeStatus) bool { return n.SyncETA != 0 })
		if draining && (!st.Drained(n) || len(st.Moves) > 0 || syncing) {
			progressAt = time.Now()
		}
		switch stalled := time.Since(progressAt) > drainStallTimeout; {
		case n.State == topology.Down.String():
			return p.finish(fmt.Errorf("node %s went down with %s still on it; `troupe cluster status` "+
				"says whether to restart or remove it", nodeName(n), cli.Plural(n.Shards, "shard")))
		case !draining && stalled:
			return p.finish(fmt.Errorf("node %s is no longer draining, because it has restarted or a part of the "+
				"cluster is unreachable; see `troupe cluster status`", nodeName(n)))
		case draining && st.Drained(n) && (stalled || len(awaitingReplicas(st, n)) == 0):
			reports, err := fetchStats(node, time.Now())
			if err != nil {
				return p.finish(fmt.Errorf("node %s is empty, but it is unknown whether it runs an import: %w",
					nodeName(n), err))
			}
			result, err := drainResult(&health.Cluster{Status: st, Nodes: reports}, n)
			if err != nil {
				return p.finish(err)
			}
			return p.finish(nil, cli.WrapForTerminal(result, out))
		}
		p.show(drainLine(st, n))
		select {
		case <-ctx.Done():
			return p.finish(fmt.Errorf("node %s continues to drain, so do not stop it yet; track progress with "+
				"`troupe cluster status --watch`", nodeName(n)))
		case <-time.After(pollInterval):
		}
	}
}

// awaitingReplicas returns the names of the primaries that still need the drained node.
func awaitingReplicas(st *control.ClusterStatus, drained *control.NodeStatus) (names []string) {
	for _, n := range st.AwaitingReplicas(drained) {
		names = append(names, nodeName(n))
	}
	slices.Sort(names)
	return names
}

// drainResult returns the message for an empty node that can be stopped, and an error if the node is still needed.
func drainResult(c *health.Cluster, n *control.NodeStatus) (string, error) {
	st := c.Status
	if c.RunsImport(n) {
		return "", fmt.Errorf("node %s is empty, but do not stop it yet: it runs the import, which would stall. "+
			"Finish or stop the import (see `troupe import status`), and run this command again", nodeName(n))
	}
	if names := awaitingReplicas(st, n); len(names) > 0 {
		return "", fmt.Errorf("node %s is empty, but do not stop it yet: the shards of %s are not fully replicated "+
			"on the remaining nodes. See `troupe cluster status` for the cause, and run this command again once it "+
			"is resolved", nodeName(n), strings.Join(names, ", "))
	}
	if remaining := len(remainingNodes(st, n.ID)); remaining < st.ReplicationFactor {
		return fmt.Sprintf("Node %s is empty and can be stopped, but all shards are then under-replicated: the "+
			"cluster has %s left for a replication factor of %d.",
			nodeName(n), cli.Plural(remaining, "node"), st.ReplicationFactor), nil
	}
	return fmt.Sprintf("Node %s is empty and can be stopped without data loss.", nodeName(n)), nil
}

// drainLine returns a line that describes the progress of a drain.
func drainLine(st *control.ClusterStatus, n *control.NodeStatus) string {
	switch {
	case st.Drained(n):
		return fmt.Sprintf("%s: no shards left, waiting for new replicas of %s",
			nodeName(n), strings.Join(awaitingReplicas(st, n), ", "))
	case n.Shards == 0:
		return nodeName(n) + ": no shards left, transferring its vote"
	}
	line := fmt.Sprintf("%s: %s left", nodeName(n), cli.Plural(n.Shards, "shard"))
	for i := range st.Moves {
		if m := &st.Moves[i]; m.From == n.Number {
			line += fmt.Sprintf(", shard %d → %s %s", m.Shard, nameOf(st, m.To), movePercent(m))
		}
	}
	return line
}
