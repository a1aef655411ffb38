package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/terminal"
	"github.com/troupedb/troupe/gateway/admin/health"
	"github.com/troupedb/troupe/gateway/session"
)

// clusterCommand is `troupe cluster`. Any node answers for the whole cluster.
func clusterCommand() *cobra.Command {
	node := &nodeClient{}
	cmd := &cobra.Command{
		Use:   "cluster",
		Short: "Show and steer a cluster",
		Long: "Asks a node, any of the cluster, to show or change the cluster.\n" +
			"A NODE is named by its name, its identity or the beginning of that, or host:port, as `status` shows them.",
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	node.addFlags(cmd.PersistentFlags())
	cmd.AddCommand(statusCommand(node), rebalanceCommand(node), drainCommand(node), shrinkCommand(node), removeCommand(node), moveCommand(node), recoverCommand(node),
		acknowledgeLossCommand(node))
	return cmd
}

func statusCommand(node *nodeClient) *cobra.Command {
	var asJSON, watch, shards bool
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show whether all is well, the nodes, and moves under way",
		Long: "Shows whether all keys are served, the nodes, and shards on their way.\n" +
			"It ends with 0 if all keys are served, with 2 if some are not, with 1 if no node answers.",
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			defer node.close()
			out := c.OutOrStdout()
			p := statusView{node: node, out: out, style: terminal.StyleOf(out), target: targetOf(c.Flags()), shards: shards}
			show := p.show
			if asJSON {
				show = showJSON
			}
			if watch {
				return watchStatus(c.Context(), node, out, show)
			}
			st, err := node.status()
			if err != nil {
				return err
			}
			if err := show(out, st, time.Now()); err != nil {
				return err
			}
			if !allServed(st) {
				return exitUnavailable
			}
			return nil
		},
	}
	cmd.Flags().BoolVar(&shards, "shards", false, "show each shard too, and who votes in the catalog")
	cmd.Flags().BoolVar(&asJSON, "json", false, "write it for programs")
	cmd.Flags().BoolVar(&watch, "watch", false, "show it anew each second, until Ctrl-C")
	return cmd
}

func showJSON(w io.Writer, st *session.ClusterStatus, _ time.Time) error {
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	return e.Encode(st)
}

func rebalanceCommand(node *nodeClient) *cobra.Command {
	var dry bool
	cmd := &cobra.Command{
		Use:   "rebalance",
		Short: "Spread the shards evenly over the nodes",
		Long: "Spreads the shards evenly over the nodes, now: by their number, then by their size, then by their commands.\n" +
			"The cluster does the same by itself once it has been uneven for a while.",
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			defer node.close()
			if dry {
				return previewRebalance(node, c.OutOrStdout())
			}
			moves, err := node.call("TROUPE", "REBALANCE")
			if err != nil {
				return err
			}
			switch moves {
			case "0":
				fmt.Fprintln(c.OutOrStdout(), noMovesMessage)
			default:
				fmt.Fprintf(c.OutOrStdout(), "Shards that move: %s. Follow them with `troupe cluster status --watch`.\n", moves)
			}
			return nil
		},
	}
	cmd.Flags().BoolVar(&dry, "dry-run", false, "only show what would move, and why")
	return cmd
}

const noMovesMessage = "The shards are spread evenly: none has to move."

// preview shows what a rebalance would move.
func previewRebalance(node *nodeClient, out io.Writer) error {
	st, err := node.status()
	if err != nil {
		return err
	}
	if len(st.Planned) == 0 {
		fmt.Fprintln(out, noMovesMessage)
	}
	for _, m := range st.Planned {
		fmt.Fprintf(out, "Shard %d would move from %s to %s: %s.\n", m.Shard, nameOf(st, m.From), nameOf(st, m.To), health.MoveReason(m.Reason))
	}
	return nil
}

func removeCommand(node *nodeClient) *cobra.Command {
	var confirmer confirmation
	cmd := &cobra.Command{
		Use:   "remove NODE",
		Short: "Remove a node that is down, and give up the data that only it had",
		Long: "Removes a node that is down. The shards that it had open on the others: from a copy on one of their disks, else\n" +
			"from a stale replica, else empty. Then it says how many keys are lost and asks before that.\nA node that is up is not forgotten but drained.",
		Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			defer node.close()
			return removeNode(c, node, args[0], &confirmer)
		},
	}
	confirmer.addFlag(cmd)
	return cmd
}

func removeNode(c *cobra.Command, node *nodeClient, nodeArg string, confirmer *confirmation) error {
	st, err := node.status()
	if err != nil {
		return err
	}
	args := []string{"TROUPE", "REMOVE", nodeArg}
	n := findNode(st, nodeArg)
	if n != nil {
		args[2] = n.ID // which stays its own, whatever else changes
	}
	result := "It had no keys."
	if n != nil && n.StoredAt != 0 && n.Shards > 0 {
		result = fmt.Sprintf("Node %s takes its %s over, from the copy on its disk.", nameOf(st, n.StoredAt), plural(n.Shards, "shard"))
	} else if n != nil && n.State == topology.Down.String() && n.Shards > 0 && n.StaleAt != 0 {
		warning := "Node %s is down, and only a stale replica on %s is left. If it is forgotten, its latest writes are lost for good."
		if err := confirmer.confirm(c, fmt.Sprintf(warning, nodeName(n), nameOf(st, n.StaleAt))); err != nil {
			return err
		}
		args = append(args, "YES")
		result = fmt.Sprintf("Node %s takes its %s over, from its stale replica.", nameOf(st, n.StaleAt), plural(n.Shards, "shard"))
	} else if n != nil && n.State == topology.Down.String() && n.Shards > 0 && n.Keys != 0 {
		warning := "Node %s is down with %s and %s that only it had.\nIf it is forgotten they are lost for good, even if it comes back."
		if n.OnDisk {
			warning = "Node %s is down with %s and %s that are on its disk only: start it again, and they are there.\n" +
				"If it is forgotten they are given up: when it comes back it moves them aside, and no node reads them any more."
		}
		if err := confirmer.confirm(c, fmt.Sprintf(warning, nodeName(n), plural(n.Shards, "shard"), formatKeys(n.Keys))); err != nil {
			return err
		}
		args = append(args, "YES")
		result = fmt.Sprintf("Shards that begin empty on other nodes: %d.", n.Shards)
	}
	if _, err := node.call(args...); err != nil {
		return err
	}
	fmt.Fprintf(c.OutOrStdout(), "Node %s is forgotten. %s\n", nodeArg, result)
	return nil
}

// keyCount is a number of keys, which may not be known.
func formatKeys(keys int64) string {
	if keys == session.Unknown {
		return "an unknown number of keys"
	}
	if keys == 1 {
		return "1 key"
	}
	return formatCount(keys) + " keys"
}

func moveCommand(node *nodeClient) *cobra.Command {
	return &cobra.Command{
		Use:   "move SHARD NODE",
		Short: "Move a shard to a node, while it serves",
		Args:  cobra.ExactArgs(2),
		RunE: func(c *cobra.Command, args []string) error {
			if _, err := strconv.Atoi(args[0]); err != nil {
				return fmt.Errorf("%q is no number of a shard: see `troupe cluster status`", args[0])
			}
			defer node.close()
			if _, err := node.call("TROUPE", "MOVE", args[0], args[1]); err != nil {
				return err
			}
			fmt.Fprintf(c.OutOrStdout(), "Shard %s goes to %s. Follow it with `troupe cluster status --watch`.\n", args[0], args[1])
			return nil
		},
	}
}

func drainCommand(node *nodeClient) *cobra.Command {
	return &cobra.Command{
		Use:   "drain NODE",
		Short: "Make a node hand its shards over, and wait until it is empty",
		Long: "Makes a node hand its shards over to the others, while it serves, and shows how far that has come until it is empty.\n" +
			"Ctrl-C stops the showing, not the node's work.",
		Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			defer node.close()
			return drain(c.Context(), node, args[0], c.OutOrStdout())
		},
	}
}

// pollEvery is how often a drain's progress is looked at.
const pollInterval = 500 * time.Millisecond

func drain(ctx context.Context, node *nodeClient, nodeArg string, out io.Writer) error {
	st, err := node.status()
	if err != nil {
		return err
	}
	if found := findNode(st, nodeArg); found != nil {
		nodeArg = found.ID // which stays its own, whatever else changes
	}
	if _, err := node.call("TROUPE", "DRAIN", nodeArg); err != nil {
		return err
	}
	p := progressLine{w: out, isTerminal: terminal.IsTerminal(out)}
	for {
		st, err := node.status()
		if err != nil {
			return p.finish(err)
		}
		n := findNode(st, nodeArg)
		switch {
		case n == nil:
			return p.finish(nil, "The node has left the cluster.")
		case n.State == "down":
			return p.finish(fmt.Errorf("node %s went down with %d shards still on it: start it again, or give them up with "+
				"`troupe cluster remove %[1]s`", nodeName(n), n.Shards))
		case st.Drained(n):
			return p.finish(nil, fmt.Sprintf("Node %s is empty: it can be stopped now, and nothing is lost.", nodeName(n)))
		}
		p.show(drainLine(st, n))
		select {
		case <-ctx.Done():
			return p.finish(nil, fmt.Sprintf("Node %s goes on with it: see `troupe cluster status --watch`.", nodeName(n)))
		case <-time.After(pollInterval):
		}
	}
}

// drainLine is how far a drain has come.
func drainLine(st *session.ClusterStatus, n *session.NodeStatus) string {
	if n.Shards == 0 {
		return nodeName(n) + ": no shards left, hands over its vote"
	}
	line := fmt.Sprintf("%s: %s left", nodeName(n), plural(n.Shards, "shard"))
	for i := range st.Moves {
		if m := &st.Moves[i]; m.From == n.Number {
			line += fmt.Sprintf(", shard %d → %s %s", m.Shard, nameOf(st, m.To), movePercent(m))
		}
	}
	return line
}

// findNode finds a node as the server does: by name, identity, the beginning of
// one, or address.
func findNode(st *session.ClusterStatus, query string) *session.NodeStatus {
	var found *session.NodeStatus
	for i := range st.Nodes {
		n := &st.Nodes[i]
		if n.ID == query || n.Name == query {
			return n
		}
		if strings.HasPrefix(n.ID, query) || nodeAddress(n) == query {
			if found != nil {
				return nil
			}
			found = n
		}
	}
	return found
}

// progress shows one line that changes: in place on a terminal, else each time
// that it says something new.
type progressLine struct {
	w          io.Writer
	isTerminal bool
	last       string
}

func (p *progressLine) show(line string) {
	switch {
	case line == p.last:
	case p.isTerminal:
		fmt.Fprintf(p.w, "\r\x1b[K%s", line)
	default:
		fmt.Fprintln(p.w, line)
	}
	p.last = line
}

// end closes the line and says what has come of it.
func (p *progressLine) finish(err error, messages ...string) error {
	if p.isTerminal && p.last != "" {
		fmt.Fprintln(p.w)
	}
	for _, w := range messages {
		fmt.Fprintln(p.w, w)
	}
	return err
}

// watchStatus shows the status each second until the context ends. A node that
// does not answer for a while is waited for.
func watchStatus(ctx context.Context, node *nodeClient, out io.Writer, show func(io.Writer, *session.ClusterStatus, time.Time) error) error {
	live := terminal.IsTerminal(out)
	for {
		var page strings.Builder
		st, err := node.status()
		if err == nil {
			err = show(&page, st, time.Now())
		}
		if err != nil {
			page.Reset()
			fmt.Fprintln(&page, err)
		}
		if live {
			fmt.Fprint(out, "\x1b[H\x1b[2J")
		}
		if _, err := fmt.Fprintln(out, page.String()); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			if live {
				fmt.Fprintln(out) // behind the ^C that the terminal has shown
			}
			return nil
		case <-time.After(time.Second):
		}
	}
}
