package main

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/spf13/cobra"
	"github.com/troupedb/troupe/gateway/control"
)

func shrinkCommand(node *nodeClient) *cobra.Command {
	d := drainer{node: node}
	var running string
	cmd := &cobra.Command{
		Use:   "shrink N",
		Short: "Drain all but the first N nodes and wait until they are empty",
		Long: "Drains all but the first N nodes, in the order that `status` shows (node-2 before node-10). " +
			"Witnesses are not counted. The Helm chart runs this command before it removes pods.\n" + drainHelp,
		Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			keep, err := strconv.Atoi(args[0])
			if err != nil || keep < 1 {
				return fmt.Errorf("%q: expected the number of nodes to keep, at least 1", args[0])
			}
			defer node.close()
			st, err := node.status()
			if (err != nil || !st.Quorum) && running != "" {
				if n, dnsErr := countAddresses(c.Context(), running); dnsErr == nil && n <= keep {
					fmt.Fprintf(c.OutOrStdout(), "The cluster is unavailable, and has %s. Nothing to drain.\n",
						plural(n, "running node"))
					return nil
				}
			}
			if err != nil {
				return err
			}
			nodes := slices.DeleteFunc(sortedNodes(st.Nodes), func(n *control.NodeStatus) bool { return n.Witness })
			if len(nodes) <= keep {
				fmt.Fprintf(c.OutOrStdout(), "The cluster has %s. Nothing to drain.\n", plural(len(nodes), "node"))
				return nil
			}
			return d.drain(c.Context(), st, nodes[keep:], c.OutOrStdout())
		},
	}
	d.addFlag(cmd)
	cmd.Flags().StringVar(&running, "running", "", "DNS `name` that has the addresses of all running nodes; if it "+
		"has at most N, the command succeeds even if the cluster is unavailable")
	return cmd
}
