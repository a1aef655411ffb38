package datacmd

import (
	"encoding/json"
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/gateway/backup/archiver"
	"github.com/troupedb/troupe/gateway/backup/restore"
)

func backupPruneCommand() *cobra.Command {
	node := &cli.NodeClient{}
	var confirmer cli.Confirmation
	var before time.Time
	var all bool
	cmd := &cobra.Command{
		Use:   "prune",
		Short: "Delete old restore points now, to free space",
		Long: "Deletes old restore points from the cluster's archive without waiting for backup-retention. This " +
			"works even if the store is full. The oldest remaining point still needs its base backups and up to a " +
			"day of changes. --all deletes those too, but needs space for another copy of the data first.",
		Example: "  troupe backup prune --before 2d",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			defer node.Close()
			if all != before.IsZero() {
				return &cli.UsageError{Cmd: c, Text: "backup prune: expected either --before or --all"}
			}
			argument, period := "ALL", "now"
			if !all {
				argument, period = strconv.FormatInt(before.UnixMilli(), 10), restore.FormatTime(before)
			}
			if err := confirmer.Confirm(c, fmt.Sprintf("The restore points before %s will be deleted permanently. "+
				"A restore or a standby that is still reading them will stop.", period)); err != nil {
				return err
			}
			return newImportRun(c, node).prune(argument)
		},
	}
	cmd.Flags().Func("before", "delete the points before this `time`, such as 2026-12-29T14:02:10Z, or before this "+
		"long ago, such as 2d", func(text string) (err error) {
		before, err = restore.ParseTime(text, time.Now())
		return err
	})
	cmd.Flags().BoolVar(&all, "all", false, "write new base backups, and delete everything before them")
	confirmer.AddFlag(cmd, node)
	node.AddFlags(cmd.Flags())
	return cmd
}

func (r *importRun) prune(argument string) error {
	var result archiver.Pruned
	r.node.ExtraReplyTime = archiveRequestTimeout
	if err := r.showSteps("Pruning", func(progressFunc) error {
		text, err := r.node.Call("TROUPE", "BACKUP", "PRUNE", argument)
		if err != nil {
			return err
		}
		return json.Unmarshal([]byte(text), &result)
	}); err != nil {
		return err
	}
	r.printf("Deleted %s. The archive holds %s, and is restorable from %s.", cli.Plural(result.Objects, "object"),
		cli.FormatBytes(float64(result.Bytes)), restore.FormatTime(result.Oldest))
	return nil
}
