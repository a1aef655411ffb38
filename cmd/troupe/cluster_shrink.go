package main

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/spf13/cobra"
	"github.com/troupedb/troupe/gateway/control"
)

func shrinkCommand(node *nodeClient) *cobra.Command {
	return &cobra.Command{
		Use:   "shrink N",
		Short: "Drain all but the first N nodes and wait until they are empty",
		Long: "Drains all but the first N nodes, in the order that `status` shows (node-2 before node-10). " +
			"Witnesses are not counted.\nThe Helm chart runs this command before it removes pods.",
		Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			keep, err := strconv.Atoi(args[0])
			if err != nil || keep < 1 {
				return fmt.Errorf("%q: expected the number of nodes to keep, at least 1", args[0])
			}
			defer node.close()
			st, err := node.status()
			if err != nil {
				return err
			}
			nodes := slices.DeleteFunc(sortedNodes(st.Nodes), func(n *control.NodeStatus) bool { return n.Witness })
			if len(nodes) <= keep {
				fmt.Fprintf(c.OutOrStdout(), "The cluster has %s. Nothing to drain.\n", plural(len(nodes), "node"))
				return nil
			}
			var ids []string
			for _, n := range nodes[keep:] {
				ids = append(ids, n.ID)
			}
			if err := drain(c.Context(), node, st, ids, c.OutOrStdout()); err != nil {
				return err
			}
			return c.Context().Err() // drain returns nil if it is interrupted, but the nodes may not be empty yet.
		},
	}
}
