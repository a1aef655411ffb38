package clustercmd

import (
	"fmt"

	"github.com/spf13/cobra"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
)

func stopCommand(node *cli.NodeClient) *cobra.Command {
	var confirmer cli.Confirmation
	var force bool
	cmd := &cobra.Command{
		Use:   "stop",
		Short: "Stop all nodes, leaving their data on their disks",
		Long: "Stops all nodes without handoffs or failovers, and changes no setting. Afterwards, start the nodes " +
			"with their usual flags, in any order.\nThe command succeeds once every node that is not down has " +
			"confirmed the stop. Each then syncs its log and exits with 0; let it do so before you cut the power. " +
			"The command asks for confirmation, and warns that keys can be lost if a node has no --dir.",
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			defer node.Close()
			return stopCluster(c, node, &confirmer, force)
		},
	}
	cmd.Flags().BoolVar(&force, "force", false, "stop even if backups are on and a last restore point cannot be taken")
	confirmer.AddFlag(cmd, node)
	return cmd
}

func stopCluster(c *cobra.Command, node *cli.NodeClient, confirmer *cli.Confirmation, force bool) error {
	st, err := node.Status()
	if err != nil {
		return err
	}
	args := []string{"TROUPE", "STOP"}
	warning := "This stops ALL nodes and disconnects all clients. To stop one node, send it SIGTERM instead."
	if loss := st.StopWarning(); loss != "" {
		warning, args = warning+"\n"+loss, append(args, "YES")
	}
	if force {
		args = append(args, "FORCE")
	}
	if err := confirmer.Confirm(c, warning); err != nil {
		return err
	}
	if _, err := node.Call(args...); err != nil {
		return err
	}
	stopped := len(st.Nodes)
	for _, n := range sortedNodes(st.Nodes) {
		if n.State == topology.Down.String() {
			stopped--
			fmt.Fprintf(c.OutOrStdout(), "Node %s was already down. If its process is running, stop it.\n", nodeName(n))
		}
	}
	fmt.Fprintf(c.OutOrStdout(), "The cluster has stopped serving, and %s will exit in a moment.\n",
		cli.Plural(stopped, "node"))
	return nil
}
