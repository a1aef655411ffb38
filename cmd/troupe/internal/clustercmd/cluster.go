package clustercmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/terminal"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/gateway/admin/health"
	"github.com/troupedb/troupe/gateway/node/control"
)

// ClusterCommand returns `troupe cluster`. Its subcommands can connect to any node.
func ClusterCommand() *cobra.Command {
	node := &cli.NodeClient{}
	cmd := &cobra.Command{
		Use:   "cluster",
		Short: "Inspect and manage a cluster",
		Long: "Inspects or changes the cluster through any one of its nodes.\n" +
			"A NODE is a node's name, ID, host or host:port, as shown by `status`, or a unique prefix of its " +
			"name, ID or host.",
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	node.AddFlags(cmd.PersistentFlags())
	cmd.AddCommand(statusCommand(node), rebalanceCommand(node), drainCommand(node), shrinkCommand(node),
		removeCommand(node), moveCommand(node), splitCommand(node), recoverCommand(node), resumeCommand(node),
		stopCommand(node), unsetCommand(node), keyPatternCommand(node), acknowledgeLossCommand(node),
		awaitStopCommand(node))
	return cmd
}

func statusCommand(node *cli.NodeClient) *cobra.Command {
	var asJSON, watch, wait, shards, allNodes bool
	var waitTimeout time.Duration
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show cluster health, nodes, shard moves and splits",
		Long: "Shows the cluster's health, its nodes, shard moves in progress, and running and recent splits.\n" +
			"If port 6379 is closed and neither --wait nor an address is given, it looks for another local node.\n" +
			"The exit code is 0 if all keys are available, 2 if some are not, and 1 if the node cannot be reached." +
			"\n\nWith --wait, the command instead waits until any one node can be stopped, even by a power cut, " +
			"without losing quorum, keys or writes. It then exits with 0. It exits with 3 after --wait-timeout, and " +
			"at once with 4 if the cluster has too few nodes or replicas ever to spare a node.",
		Args:    cobra.NoArgs,
		PreRunE: node.FallBackToLocalNode,
		RunE: func(c *cobra.Command, _ []string) error {
			defer node.Close()
			out := c.OutOrStdout()
			if wait {
				return waitUntilSafeToStop(c.Context(), node, waitTimeout, out)
			} else if c.Flags().Changed("wait-timeout") {
				return errors.New("--wait-timeout requires --wait")
			}
			view := statusView{
				node: node, out: out, style: terminal.StyleOf(out), target: cli.TargetOf(c.Flags()), listShards: shards,
				allNodes: allNodes,
			}
			show := view.show
			if asJSON {
				show = view.showJSON
			}
			if watch {
				return watchStatus(c.Context(), node, out, show)
			}
			st, err := node.Status()
			if err != nil {
				return err
			}
			if err := show(out, st, time.Now()); err != nil {
				return err
			}
			if !allShardsAvailable(st) {
				return exitUnavailable
			}
			return nil
		},
	}
	cmd.Flags().BoolVar(&shards, "shards", false, "also show each shard, and the catalog's leader and voters")
	cmd.Flags().BoolVar(&allNodes, "nodes", false,
		fmt.Sprintf("show every node, even if there are more than %d", maxListedNodes))
	cmd.Flags().BoolVar(&asJSON, "json", false, "print the status as JSON")
	cmd.Flags().BoolVar(&watch, "watch", false, "refresh every second until Ctrl-C")
	cmd.Flags().BoolVar(&wait, "wait", false, "wait until any one node can be stopped safely")
	cmd.Flags().DurationVar(&waitTimeout, "wait-timeout", defaultWaitTimeout,
		"how long --wait waits, as a `duration` such as 30s; 0 checks only once")
	for _, other := range []string{"watch", "json", "shards", "nodes"} {
		cmd.MarkFlagsMutuallyExclusive("wait", other)
	}
	return cmd
}

func rebalanceCommand(node *cli.NodeClient) *cobra.Command {
	var dryRun bool
	cmd := &cobra.Command{
		Use:   "rebalance",
		Short: "Spread the shards evenly across the nodes",
		Long: "Starts a rebalance now. It gives each node a share in proportion to its memory, then evens out " +
			"command load, and splits shards if moves are not enough. A dense cluster gathers them instead.\n" +
			"The cluster also rebalances automatically when it has been uneven for a while.",
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			defer node.Close()
			if dryRun {
				return previewRebalance(node, c.OutOrStdout())
			}
			moves, err := node.Call("TROUPE", "REBALANCE")
			if err != nil {
				return err
			}
			switch moves {
			case "0":
				fmt.Fprintln(c.OutOrStdout(), noMovesMessage(isDense(node)))
			default:
				fmt.Fprintf(c.OutOrStdout(),
					"Shards to move: %s. Track progress with `troupe cluster status --watch`.\n", moves)
			}
			return nil
		},
	}
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "show what would move and why, without moving anything")
	return cmd
}

func noMovesMessage(dense bool) string {
	if dense {
		return "No shards will move, because the cluster is dense. `troupe cluster status` says why."
	}
	return "The cluster is balanced. No shards need to move."
}

// isDense reports whether the cluster is known to be dense.
func isDense(node *cli.NodeClient) bool {
	st, err := node.Status()
	return err == nil && st.Placement.Hub != 0
}

// previewRebalance prints the moves that a rebalance would make.
func previewRebalance(node *cli.NodeClient, out io.Writer) error {
	st, err := node.Status()
	if err != nil {
		return err
	}
	if len(st.Planned) == 0 {
		fmt.Fprintln(out, noMovesMessage(st.Placement.Hub != 0))
	}
	for _, m := range st.Planned {
		if m.SplitAt != 0 {
			fmt.Fprintf(out, "Shard %d on %s would split at slot %d, with the new shard on %s: %s.\n",
				m.Shard, nameOf(st, m.From), m.SplitAt, nameOf(st, m.To), health.MoveReason(m.Reason))
			continue
		}
		if m.From == m.To {
			var names []string
			for _, n := range m.Replicas {
				names = append(names, nameOf(st, n))
			}
			fmt.Fprintf(out, "Shard %d on %s would be replicated to %s: %s.\n",
				m.Shard, nameOf(st, m.From), cmp.Or(strings.Join(names, ", "), "no node"), health.MoveReason(m.Reason))
			continue
		}
		fmt.Fprintf(out, "Shard %d would move from %s to %s: %s.\n",
			m.Shard, nameOf(st, m.From), nameOf(st, m.To), health.MoveReason(m.Reason))
	}
	return nil
}

func removeCommand(node *cli.NodeClient) *cobra.Command {
	var confirmer cli.Confirmation
	cmd := &cobra.Command{
		Use:   "remove NODE",
		Short: "Remove a node that is down, losing any unreplicated data",
		Long: "Removes a node that is down from the cluster. Its shards are reopened on other nodes: from an " +
			"on-disk replica if there\nis one, otherwise from a stale replica, otherwise empty. If data would be " +
			"lost, the command says so and asks for confirmation.\nTo remove a node that is up, drain it instead.",
		Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			defer node.Close()
			return removeNode(c, node, args[0], &confirmer)
		},
	}
	confirmer.AddFlag(cmd, node)
	return cmd
}

func removeNode(c *cobra.Command, node *cli.NodeClient, nodeArg string, confirmer *cli.Confirmation) error {
	st, err := node.Status()
	if err != nil {
		return err
	}
	args := []string{"TROUPE", "REMOVE", nodeArg}
	n := st.FindNode(nodeArg)
	if n != nil {
		nodeArg = nodeName(n)
		args[2] = n.ID // unlike a name or address, the ID cannot be reassigned
	}
	result := "It was not the primary of any shard."
	if n != nil && n.State == topology.Down.String() {
		if loss := st.RemovalLoss(n); loss != "" {
			if err := confirmer.Confirm(c, strings.TrimSpace(loss+"\n"+st.BeforeRemoval(n))); err != nil {
				return err
			}
			args = append(args, "YES")
		}
		result = cmp.Or(describeTakeover(st, n), result)
	}
	if _, err := node.Call(args...); err != nil {
		return err
	}
	fmt.Fprintf(c.OutOrStdout(), "Node %s was removed. %s\n", nodeArg, result)
	return nil
}

// describeTakeover says what becomes of the shards of a node that has been removed. It returns "" if there are none.
func describeTakeover(st *control.ClusterStatus, n *control.NodeStatus) string {
	f := st.FallbackOf(n)
	var sentences []string
	add := func(kind string, copies control.Copies) {
		if copies.Shards > 0 {
			sentences = append(sentences,
				fmt.Sprintf("%s on %s takes over %s.", kind, copies.Names(), n.ShareOfShards(copies.Shards)))
		}
	}
	add("An in-sync replica", f.InSync)
	add("An on-disk replica", f.Restored)
	add("A stale replica", f.Stale)
	if f.Empty > 0 {
		sentences = append(sentences, "Its shards that no replica has are restarting empty on other nodes.")
	}
	return strings.Join(sentences, " ")
}

func moveCommand(node *cli.NodeClient) *cobra.Command {
	return &cobra.Command{
		Use:   "move SHARD NODE",
		Short: "Move a shard to another node without downtime",
		Args:  cobra.ExactArgs(2),
		RunE: func(c *cobra.Command, args []string) error {
			if _, err := parseShard(args[0]); err != nil {
				return err
			}
			defer node.Close()
			if _, err := node.Call("TROUPE", "MOVE", args[0], args[1]); err != nil {
				return err
			}
			fmt.Fprintf(c.OutOrStdout(),
				"Moving shard %s to %s. Track progress with `troupe cluster status --watch`.\n", args[0], args[1])
			if isDense(node) {
				fmt.Fprintln(c.OutOrStdout(), "The cluster is dense, so a shard that leaves the hub will move back.")
			}
			return nil
		},
	}
}

func parseShard(arg string) (int, error) {
	shard, err := strconv.Atoi(arg)
	if err != nil || shard < 0 {
		return 0, fmt.Errorf("%q is not a shard number; see `troupe cluster status --shards`", arg)
	}
	return shard, nil
}

// progressLine shows a line of changing text. On a terminal it updates the line in place; otherwise it prints each
// change on a new line.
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

// finish ends the progress line, prints the messages, and returns err.
func (p *progressLine) finish(err error, messages ...string) error {
	if p.isTerminal && p.last != "" {
		fmt.Fprintln(p.w)
	}
	for _, message := range messages {
		fmt.Fprintln(p.w, message)
	}
	return err
}

// watchStatus shows the status every second until ctx is done. If the node does not respond, it shows the error and
// keeps trying.
func watchStatus(
	ctx context.Context, node *cli.NodeClient, out io.Writer,
	show func(io.Writer, *control.ClusterStatus, time.Time) error,
) error {
	isTerminal := terminal.IsTerminal(out)
	for {
		var page strings.Builder
		st, err := node.Status()
		if err == nil {
			err = show(&page, st, time.Now())
		}
		if err != nil {
			page.Reset()
			fmt.Fprintln(&page, err)
		}
		if isTerminal {
			fmt.Fprint(out, "\x1b[H\x1b[2J")
		}
		if _, err := fmt.Fprintln(out, page.String()); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			if isTerminal {
				fmt.Fprintln(out) // move past the ^C that the terminal echoed
			}
			return nil
		case <-time.After(time.Second):
		}
	}
}
