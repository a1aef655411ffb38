package clustercmd

import (
	"fmt"
	"strconv"

	"github.com/spf13/cobra"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/gateway/admin/health"
)

func acknowledgeLossCommand(node *cli.NodeClient) *cobra.Command {
	return &cobra.Command{
		Use:   "acknowledge-loss ID",
		Short: "Stop reporting a data loss",
		Long: "The cluster reports every data loss in its log, status, alerts and metrics until an operator " +
			"acknowledges it.\nThis command acknowledges the loss with the ID that `status` shows, and all earlier " +
			"ones. It does not restore any data.",
		Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			id, err := strconv.ParseUint(args[0], 10, 63)
			if err != nil || id == 0 {
				return fmt.Errorf("%q is not a loss ID; see `troupe cluster status`", args[0])
			}
			defer node.Close()
			st, err := node.Status()
			if err != nil {
				return err
			}
			if _, err := node.Call("TROUPE", "ACKNOWLEDGE-LOSS", args[0]); err != nil {
				return err
			}
			if len(st.Losses) == 0 || st.Losses[0].ID > id {
				fmt.Fprintf(c.OutOrStdout(), "Loss %d was already acknowledged.\n", id)
			}
			for _, loss := range st.Losses {
				if loss.ID <= id {
					fmt.Fprintf(c.OutOrStdout(), "Acknowledged loss %d: %s.\n", loss.ID, health.DescribeLoss(loss))
				}
			}
			return nil
		},
	}
}
