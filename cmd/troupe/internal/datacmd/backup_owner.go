package datacmd

import (
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/gateway/admin/health"
	"github.com/troupedb/troupe/gateway/backup/restore"
	"github.com/troupedb/troupe/gateway/node/stats"
)

func backupTakeOverCommand() *cobra.Command {
	node := &cli.NodeClient{}
	var confirmer cli.Confirmation
	cmd := &cobra.Command{
		Use:   "take-over OWNER-ID",
		Short: "Back up to an archive that belongs to another cluster",
		Long: "Makes the cluster the owner of the archive at its backup-url, which stops the backups of the previous " +
			"owner. Use it after a restore or a restart without --dir, or to get an archive back. Earlier points " +
			"stay restorable until they expire. A cluster whose standby has been promoted also accepts writes " +
			"again.\n\nOWNER-ID names the owner to replace, as shown by `troupe cluster status` and by " +
			"`troupe backup list URL`. It changes with every takeover, so a repeated command does no harm.",
		Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			defer node.Close()
			st, err := node.Status()
			if err != nil {
				return err
			}
			if err := confirmer.Confirm(c, takeoverWarning(st.Backup)); err != nil {
				return err
			}
			node.ExtraReplyTime = archiveRequestTimeout
			if _, err := node.Call("TROUPE", "BACKUP", "TAKE-OVER", args[0]); err != nil {
				return err
			}
			newImportRun(c, node).printf("This cluster owns the archive. Its restore points begin once every shard " +
				"has a base backup; see `troupe cluster status`.")
			return nil
		},
	}
	confirmer.AddFlag(cmd, node)
	node.AddFlags(cmd.Flags())
	return cmd
}

// takeoverWarning describes the effect of a takeover on a cluster with the given backups, which may be nil.
func takeoverWarning(b *stats.Backup) string {
	const effect = "The owner's backups will stop, and the newest restore point will have only the keys of this " +
		"cluster. If this cluster lacks any data, restore that first."
	if b == nil || b.State != stats.BackupFenced {
		return effect
	}
	return health.DescribeOwner(b) + " " + effect
}

func backupAllowWritesCommand() *cobra.Command {
	node := &cli.NodeClient{}
	var confirmer cli.Confirmation
	cmd := &cobra.Command{
		Use:   "allow-writes",
		Short: "Accept writes again although a standby has been promoted",
		Long: "A cluster refuses writes once it finds in its archive that a standby of it has been promoted. This " +
			"command ends that, and works without the store. The archive stays with the promoted cluster.",
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			defer node.Close()
			if err := confirmer.Confirm(c, "This cluster lacks the writes that the promoted standby has accepted. If "+
				"clients use both clusters, their data diverges."); err != nil {
				return err
			}
			if _, err := node.Call("TROUPE", "BACKUP", "ALLOW-WRITES"); err != nil {
				return err
			}
			newImportRun(c, node).printf("No promotion keeps clients from writing. To see whether this cluster has " +
				"backups, run `troupe cluster status`.")
			return nil
		},
	}
	confirmer.AddFlag(cmd, node)
	node.AddFlags(cmd.Flags())
	return cmd
}

// requireTimeAcrossTakeover returns an error if an archive has points of two clusters whose data may be unrelated, so
// that the newest point may not be the one that the operator needs. A promoted standby continues the data of its
// source.
func requireTimeAcrossTakeover(h *restore.History) error {
	for _, t := range slices.Backward(h.Latest.Takeovers) {
		if !t.Promotion && t.LastPoint.Number >= h.Oldest().Number && t.LastPoint.Number < h.Newest().Number {
			return fmt.Errorf("another cluster took the archive over at %s, so choose a point:\n"+
				"  --at %s  is the last point before that\n  --at %s  is the newest point, as is --at 0s",
				restore.FormatTime(t.Time), restore.FormatTime(t.LastPoint.Time), restore.FormatTime(h.Newest().Time))
		}
	}
	return nil
}

// suggestTakeover says how to resume backups after a restore, if the cluster's archive belongs to another cluster.
func (r *restoreRun) suggestTakeover() {
	if b := r.clusterBackup(); b != nil && b.State == stats.BackupFenced {
		r.printf("WARNING: this cluster is not being backed up. %s If this cluster replaces it, and this is not a "+
			"drill, run %s.", health.DescribeOwner(b), "`troupe backup take-over "+b.Owner.ID+"`")
	}
}
