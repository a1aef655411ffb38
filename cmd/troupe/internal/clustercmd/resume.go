package clustercmd

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
)

func resumeCommand(node *cli.NodeClient) *cobra.Command {
	var confirmer cli.Confirmation
	cmd := &cobra.Command{
		Use:   "resume NODE",
		Short: "Let a node that has lost data join without its replica",
		Long: "A node that returns with less data than it had waits for its replica, because that may have the rest. " +
			"Its shards are unavailable in the meantime. If the replica will never return, this command lets the " +
			"node serve the data that it has. It shows what will be lost and asks for confirmation. Other nodes and " +
			"their data are not affected.\nNODE is the name of the waiting node.",
		Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			defer node.Close()
			st, err := node.Status()
			if err != nil {
				return err
			}
			wait, err := st.Resumable(args[0])
			if err != nil {
				return err
			}
			replicas := strings.Join(wait.For, ", ")
			prompt := fmt.Sprintf("%s is waiting for %s, which may have writes to its %s that it lacks.\nResuming "+
				"permanently loses these writes, even if %[2]s comes back.", wait.Node, replicas,
				cli.Plural(wait.Shards, "shard"))
			if err := confirmer.Confirm(c, prompt); err != nil {
				return err
			}
			if _, err := node.Call("TROUPE", "RESUME", wait.Node, "YES"); err != nil {
				return err
			}
			fmt.Fprintf(c.OutOrStdout(), "%s is joining without %s. The cluster's status will report the loss.\n",
				wait.Node, replicas)
			return nil
		},
	}
	confirmer.AddFlag(cmd, node)
	return cmd
}
