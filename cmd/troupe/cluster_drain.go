package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/terminal"
	"github.com/troupedb/troupe/gateway/control"
	"github.com/troupedb/troupe/gateway/stats"
)

const (
	// pollInterval is how often the status is polled during a drain or a recovery.
	pollInterval = 500 * time.Millisecond
	// replicaStallTimeout is how long a drain waits for new replicas while no move or full sync makes progress. A
	// replica that does not fit within maxmemory is never created.
	replicaStallTimeout = 10 * time.Second
)

func drainCommand(node *nodeClient) *cobra.Command {
	return &cobra.Command{
		Use:   "drain NODE",
		Short: "Move all shards off a node and wait until it is empty",
		Long: "Moves all shards of a node to the other nodes without downtime, waits for them to replace its " +
			"replicas, and says whether the node can be stopped. It warns, but continues, if the other nodes are " +
			"too few or lack the memory.\nCtrl-C stops only this command; the drain continues. To undo a drain, " +
			"restart the node.",
		Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			defer node.close()
			st, err := node.status()
			if err != nil {
				return err
			}
			id := args[0] // If no node matches, the server explains why.
			if n := st.FindNode(id); n != nil {
				id = n.ID // Unlike a name or an address, the ID cannot be reassigned.
			}
			return drain(c.Context(), node, st, []string{id}, c.OutOrStdout())
		},
	}
}

// drain drains the nodes with the given IDs, and waits until they are empty. st is the status before the drain. If ctx
// is cancelled, drain stops waiting and returns nil, and the nodes continue to drain.
func drain(ctx context.Context, node *nodeClient, st *control.ClusterStatus, ids []string, out io.Writer) error {
	usage, statsErr := fetchStats(node, time.Now()) // The sizes are read first, because moves distort them.
	// Start all drains before waiting, so that no shard moves to a node that is also leaving.
	for _, id := range ids {
		if _, err := node.call("TROUPE", "DRAIN", id); err != nil {
			return err
		}
	}
	warnings := drainWarnings(st, usage, ids)
	if statsErr != nil {
		warnings = append(warnings, fmt.Sprintf("the memory of the remaining nodes was not checked: %v.", statsErr))
	}
	for _, warning := range warnings {
		fmt.Fprintln(out, wrapForTerminal("Warning: "+warning, out))
	}
	for _, id := range ids {
		if err := awaitDrain(ctx, node, id, out); err != nil {
			return err
		}
	}
	return nil
}

// remainingNodes returns the nodes that can hold shards and replicas once those with the given IDs are drained.
func remainingNodes(st *control.ClusterStatus, drainedIDs ...string) []control.NodeStatus {
	return slices.DeleteFunc(slices.Clone(st.Nodes), func(n control.NodeStatus) bool {
		return n.State != topology.Up.String() || n.Witness || slices.Contains(drainedIDs, n.ID)
	})
}

// drainWarnings says what the remaining nodes will lack once those with the given IDs are drained.
func drainWarnings(st *control.ClusterStatus, usage []stats.Node, ids []string) (warnings []string) {
	remaining := remainingNodes(st, ids...)
	if len(remaining) < st.ReplicationFactor {
		warnings = append(warnings, fmt.Sprintf("the drain leaves %s for a replication factor of %d, so all shards "+
			"will be under-replicated. Add a node.", plural(len(remaining), "node"), st.ReplicationFactor))
	}
	var needed, available int64
	for i := range usage {
		u := &usage[i]
		for _, shard := range u.Shards {
			needed += shard.Bytes * int64(min(st.ReplicationFactor, len(remaining)))
		}
		if slices.ContainsFunc(remaining, func(n control.NodeStatus) bool { return int(n.Number) == u.Number }) {
			available += cmp.Or(u.MemoryLimit, u.MachineMemory)
		}
	}
	if available > 0 && needed > available {
		warnings = append(warnings, fmt.Sprintf("the keys and their replicas need about %s MB, but the remaining "+
			"nodes have %s MB. They may exceed maxmemory, evict keys, refuse writes or run out of memory, and "+
			"replicas that do not fit are not created. Add a node, or raise maxmemory.",
			formatCount(needed>>20+1), formatCount(available>>20)))
	}
	return warnings
}

// awaitDrain shows the progress of a drain until the node is empty and its replicas have been replaced, or until their
// replacement stalls.
func awaitDrain(ctx context.Context, node *nodeClient, id string, out io.Writer) error {
	p := progressLine{w: out, isTerminal: terminal.IsTerminal(out)}
	for progressAt := time.Now(); ; {
		st, err := node.status()
		if err != nil {
			return p.finish(err)
		}
		n := st.FindNode(id)
		if n == nil {
			return p.finish(nil, "The node has left the cluster.")
		}
		syncing := slices.ContainsFunc(st.Nodes, func(n control.NodeStatus) bool { return n.SyncETA != 0 })
		if !st.Drained(n) || len(st.Moves) > 0 || syncing {
			progressAt = time.Now()
		}
		switch {
		case n.State == topology.Down.String():
			return p.finish(fmt.Errorf("node %s went down with %d shards still on it; restart it, or remove it with "+
				"`troupe cluster remove %[1]s`", nodeName(n), n.Shards))
		case st.Drained(n) && (len(awaitingReplicas(st, n)) == 0 || time.Since(progressAt) > replicaStallTimeout):
			return p.finish(nil, wrapForTerminal(drainResult(st, n), out))
		}
		p.show(drainLine(st, n))
		select {
		case <-ctx.Done():
			return p.finish(nil, fmt.Sprintf("Node %s continues to drain. Track progress with `troupe cluster status "+
				"--watch`.", nodeName(n)))
		case <-time.After(pollInterval):
		}
	}
}

// awaitingReplicas returns the names of the primaries that still need the drained node. A primary needs it if the
// remaining nodes could provide more in-sync replicas than they do now, or if the primary is down and its data may
// survive only on the drained node.
func awaitingReplicas(st *control.ClusterStatus, drained *control.NodeStatus) (names []string) {
	remaining := remainingNodes(st, drained.ID)
	wanted := min(st.ReplicationFactor, len(remaining)) - 1
	for _, n := range sortedNodes(st.Nodes) {
		inSync := 0
		for i := range remaining {
			if slices.Contains(n.InSync, remaining[i].Number) {
				inSync++
			}
		}
		incomplete := wanted > 0 && slices.ContainsFunc(st.Shards, func(s control.ShardStatus) bool {
			return s.Primary == n.Number && s.UnderReplicated
		})
		lastCopy := n.State == topology.Down.String() &&
			(slices.Contains(n.InSync, drained.Number) || n.StoredAt == drained.Number || n.StaleAt == drained.Number)
		if n.Shards > 0 && (inSync < wanted || incomplete || lastCopy) {
			names = append(names, nodeName(n))
		}
	}
	return names
}

// drainResult says whether an empty node can be stopped.
func drainResult(st *control.ClusterStatus, n *control.NodeStatus) string {
	if names := awaitingReplicas(st, n); len(names) > 0 {
		return fmt.Sprintf("Node %s is empty, but do not stop it yet: the shards of %s are not fully replicated on "+
			"the remaining nodes. See `troupe cluster status` for the cause, and run this command again once it is "+
			"resolved.", nodeName(n), strings.Join(names, ", "))
	}
	if remaining := len(remainingNodes(st, n.ID)); remaining < st.ReplicationFactor {
		return fmt.Sprintf("Node %s is empty, but without it all shards are under-replicated: the cluster has %s "+
			"left for a replication factor of %d. Add a node.",
			nodeName(n), plural(remaining, "node"), st.ReplicationFactor)
	}
	return fmt.Sprintf("Node %s is empty and can be stopped without data loss.", nodeName(n))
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
	line := fmt.Sprintf("%s: %s left", nodeName(n), plural(n.Shards, "shard"))
	for i := range st.Moves {
		if m := &st.Moves[i]; m.From == n.Number {
			line += fmt.Sprintf(", shard %d → %s %s", m.Shard, nameOf(st, m.To), movePercent(m))
		}
	}
	return line
}
