package datacmd

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/coordinator/cluster/lifecycle"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

const repairWarning = "A repair permanently discards the acknowledged writes in the unreadable part, even if a " +
	"replica still has them, and no alert reports the loss.\n" + lifecycle.UseReplicaAdvice

// RepairCommand returns `troupe repair`.
func RepairCommand() *cobra.Command {
	var confirmer cli.Confirmation
	var dir string
	cmd := &cobra.Command{
		Use:   "repair",
		Short: "Salvage data from a corrupt data directory",
		Long: "A node with corrupt files in its --dir refuses to start, unless replicas can take over its shards. " +
			lifecycle.UseReplicaAdvice + "\n\nOtherwise, this command reports how much is unreadable and, after " +
			"confirmation, discards that part, including the acknowledged writes in it. The corrupt files are kept " +
			"under another name. The node must not be running.",
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if dir == "" {
				return errors.New("--dir is required; set it to the node's data directory")
			}
			if err := cli.RequireLocalPath(dir); err != nil {
				return fmt.Errorf("--dir: %w", err)
			}
			found, err := lifecycle.Repair(vfs.OS{}, dir, true)
			if err != nil {
				return err
			}
			if len(found) == 0 {
				fmt.Fprintf(c.OutOrStdout(), "No corruption found in %s.\n", dir)
				return nil
			}
			var report strings.Builder
			for _, d := range found {
				fmt.Fprintf(&report, "%s is corrupt: %s.\n", d.File, d.Description)
			}
			if err := confirmer.Confirm(c, report.String()+repairWarning); err != nil {
				return err
			}
			if _, err := lifecycle.Repair(vfs.OS{}, dir, false); err != nil {
				return err
			}
			fmt.Fprintf(c.OutOrStdout(), "%sThe remaining data was salvaged, and the writes in the unreadable part "+
				"were discarded. You can start the node again.\n", report.String())
			return nil
		},
	}
	cmd.Flags().StringVar(&dir, "dir", "", "the node's data `directory`")
	confirmer.AddFlag(cmd, nil)
	return cmd
}
