package main

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/spf13/cobra"
	"github.com/troupedb/troupe/gateway/session"
)

func shrinkCommand(node *nodeClient) *cobra.Command {
	return &cobra.Command{
		Use:   "shrink N",
		Short: "Drain all nodes but the first N, and wait until they are empty",
		Long: "Drains all nodes but the first N, in the order in which `status` shows them: node-2 before node-10. Witnesses do not count.\n" +
			"The Helm chart does this before it removes pods.",
		Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			stay, err := strconv.Atoi(args[0])
			if err != nil || stay < 1 {
				return fmt.Errorf("%q: give how many nodes are to stay, 1 or more", args[0])
			}
			defer node.close()
			st, err := node.status()
			if err != nil {
				return err
			}
			nodes := slices.DeleteFunc(sortedNodes(st.Nodes), func(n *session.NodeStatus) bool { return n.Witness })
			if len(nodes) <= stay {
				fmt.Fprintf(c.OutOrStdout(), "The cluster has %s: none has to go.\n", plural(len(nodes), "node"))
				return nil
			}
			for _, n := range nodes[stay:] { // all at once, so that none gives its shards to another one that goes
				if _, err := node.call("TROUPE", "DRAIN", n.ID); err != nil {
					return err
				}
			}
			for _, n := range nodes[stay:] {
				if err := drain(c.Context(), node, n.ID, c.OutOrStdout()); err != nil {
					return err
				}
			}
			return c.Context().Err()
		},
	}
}
