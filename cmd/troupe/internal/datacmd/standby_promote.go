package datacmd

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/gateway/backup/restore"
	"github.com/troupedb/troupe/gateway/backup/standby"
	"github.com/troupedb/troupe/gateway/node/stats"
)

// promoteRun holds the state of `troupe standby promote`.
type promoteRun struct {
	*importRun
	standby.PromoteOptions
	users, settings bool
}

func standbyPromoteCommand(node *cli.NodeClient) *cobra.Command {
	var r promoteRun
	var confirmer cli.Confirmation
	cmd := &cobra.Command{
		Use:   "promote",
		Short: "Apply the remaining restore points and accept writes",
		Long: "Applies the restore points that the cluster can still read, lets clients write, and takes the archive " +
			"over. The source refuses writes once it finds that in the archive. The command asks for confirmation " +
			"unless this is a drill.\n\nIt also works if the store is unreachable, but the source is then not " +
			"fenced until the store returns. It does not work while the standby is loading.",
		Example: "  troupe standby promote\n  troupe standby promote --drill",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			defer node.Close()
			r.importRun = newImportRun(c, node)
			st, err := callStandby[stats.Standby](node, "STATUS")
			if err != nil || st == nil {
				return cmp.Or(err, errNotStandby)
			}
			if err := r.checkState(); err != nil {
				return err
			}
			if warning := promotionWarning(st); warning != "" && !r.Drill {
				if err := confirmer.Confirm(c, warning); err != nil {
					return err
				}
			}
			return r.promote()
		},
	}
	f := cmd.Flags()
	f.BoolVar(&r.Force, "force", false, "keep the current restore point, without applying later ones")
	f.BoolVar(&r.Drill, "drill", false, "write nothing to the archive, so that the source is not affected")
	f.BoolVar(&r.users, "users", false, "also adopt the source's users and their passwords; other users are kept")
	f.BoolVar(&r.settings, "settings", false, "also adopt the source's settings, with the same exceptions as in "+
		"a restore")
	confirmer.AddFlag(cmd, node)
	return cmd
}

// promotionWarning says what is known about the source. It returns "" if the
// promotion is going to be refused.
func promotionWarning(st *stats.Standby) string {
	const effect = " The source will refuse writes once it learns of the promotion, and its writes after " +
		"the last point are lost. For a test that does not affect the source, pass --drill."
	age := cli.FormatDuration(time.Duration(st.LagSeconds * float64(time.Second)))
	switch {
	case st.Phase == stats.StandbyLoading:
		return ""
	case st.Problem != "" || st.Progress != "" || st.Point.IsZero():
		return "It is unknown whether the source is running, because the standby is not up to date with its archive." +
			effect
	case st.Behind:
		return "The newest restore point is " + age + " old, so the source has stopped or its backups are failing." +
			effect
	}
	return "The source took a restore point " + age + " ago, so it is running unless it has just stopped." + effect
}

func (r *promoteRun) promote() error {
	args := []string{"PROMOTE"}
	if r.Force {
		args = append(args, "FORCE")
	}
	if r.Drill {
		args = append(args, "DRILL")
	}
	r.node.ExtraReplyTime = archiveRequestTimeout
	result, err := callStandby[standby.Promotion](r.node, args...)
	if err != nil {
		return err
	}
	r.describe(result)
	if err := r.adoptState(); err != nil {
		return fmt.Errorf("the cluster has been promoted, but lacks some of the source's users or settings: %w",
			printable(err))
	}
	return nil
}

// checkState fails if --users or --settings cannot be carried out, and warns of the differences that they do not cover.
func (r *promoteRun) checkState() error {
	states, err := callStandby[standby.States](r.node, "COMPARE")
	if err != nil {
		if r.users || r.settings {
			return fmt.Errorf("nothing was promoted; leave out --users and --settings, because %w", err)
		}
		r.printf("Users and settings were not compared: %v", err)
		return nil
	}
	if r.users {
		states.Own.Users = append(states.Own.Users, states.Source.Users...) // Later lines replace earlier ones.
	}
	if r.settings {
		states.Own.Settings = states.Source.Settings
	}
	r.printDifferences(states)
	return nil
}

// adoptState applies --users and --settings. It reads the state again, because the promotion may have applied more
// points.
func (r *promoteRun) adoptState() error {
	if !r.users && !r.settings {
		return nil
	}
	states, err := callStandby[standby.States](r.node, "COMPARE")
	if err != nil {
		return err
	}
	restorer := &restoreRun{importRun: r.importRun}
	if r.settings {
		err = restorer.restoreSettings(settingsToAdopt(states))
	}
	if r.users {
		err = errors.Join(err, restorer.restoreUsers(states.Source.Users))
	}
	return err
}

func (r *promoteRun) describe(p *standby.Promotion) {
	r.printf("Promoted at restore point %s. Clients can write.", restore.FormatTime(p.Point))
	if p.Incomplete != "" {
		r.printf("The archive may have later points, which were not applied: %s.", p.Incomplete)
	}
	switch {
	case p.Fenced:
		r.printf("This cluster now owns the archive. The source refuses writes as soon as it reads that.")
	case p.Pending:
		r.printf("WARNING: the source is not fenced, because the promotion could not be recorded: %s. Make sure that "+
			"no client writes to the source. This cluster keeps trying, and cannot back up to that archive until it "+
			"succeeds.", p.NotFenced)
	case p.NotFenced != "":
		r.printf("WARNING: the source is not fenced, because %s. See `troupe cluster status`.", p.NotFenced)
	default:
		r.printf("This is a drill, so the source is not affected. Afterwards, start the standby again.")
		return
	}
	if st, err := r.node.Status(); err == nil && st.Backup == nil {
		r.printf("WARNING: this cluster has no backups until you set backup-url.")
	}
}
