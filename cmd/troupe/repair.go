package main

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/troupedb/troupe/cmd/server"
)

func repairCommand() *cobra.Command {
	var confirmer confirmation
	var dir string
	cmd := &cobra.Command{
		Use:   "repair",
		Short: "Save what can be saved of damaged data on a disk",
		Long: "A node whose --dir has damaged files does not start, as keys would be missing or wrong. If there is no better copy, say\n" +
			"this: it leaves out what does not read, after it has told how much that is. The damaged files stay there under\n" +
			"another name. The node must not be running.",
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if dir == "" {
				return errors.New("give --dir, the folder of the node")
			}
			if err := requireLocalPath(dir); err != nil {
				return fmt.Errorf("--dir: %w", err)
			}
			found, err := server.Repair(dir, true)
			if err != nil {
				return err
			}
			if len(found) == 0 {
				fmt.Fprintf(c.OutOrStdout(), "Nothing is damaged in %s.\n", dir)
				return nil
			}
			var report strings.Builder
			for _, d := range found {
				fmt.Fprintf(&report, "%s is damaged: %s.\n", d.File, d.Description)
			}
			if err := confirmer.confirm(c, report.String()+"The rest can be saved."); err != nil {
				return err
			}
			if _, err := server.Repair(dir, false); err != nil {
				return err
			}
			fmt.Fprintf(c.OutOrStdout(), "%sThe rest is saved: the node can be started again.\n", report.String())
			return nil
		},
	}
	cmd.Flags().StringVar(&dir, "dir", "", "`folder` that the node was started with")
	confirmer.addFlag(cmd)
	return cmd
}
