package datacmd

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/gateway/backup/restore"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/gateway/node/suggest"
)

// archiveRequestTimeout is how long a command waits while the cluster works on an archive, as in a promotion that has
// many points to apply.
const archiveRequestTimeout = time.Hour

// StandbyCommand returns `troupe standby`.
func StandbyCommand() *cobra.Command {
	node := &cli.NodeClient{}
	cmd := &cobra.Command{
		Use:   "standby",
		Short: "Follow another cluster's backups, and take over if it is lost",
		Long: "A standby is a cluster that applies the restore points of a backup archive as they appear. It needs " +
			"no connection to the source, and may have another size. Clients can read from it, and each read sees " +
			"one restore point. They can write once it has been promoted.",
		Example: "  troupe standby start s3://backups/shop\n  troupe standby status\n  troupe standby promote",
	}
	node.AddFlags(cmd.PersistentFlags())
	cmd.AddCommand(standbyStartCommand(node), standbyStatusCommand(node), standbyPromoteCommand(node),
		standbyResetCommand(node))
	return cmd
}

// callStandby sends TROUPE STANDBY with the given arguments, and decodes the reply.
func callStandby[T any](node *cli.NodeClient, args ...string) (result *T, _ error) {
	text, err := node.Call(append([]string{"TROUPE", "STANDBY"}, args...)...)
	if err != nil {
		return nil, err
	}
	err = json.Unmarshal([]byte(text), &result)
	return result, err
}

var errNotStandby = errors.New("the cluster is not a standby; make it one with `troupe standby start URL`")

func standbyStartCommand(node *cli.NodeClient) *cobra.Command {
	var confirmer cli.Confirmation
	cmd := &cobra.Command{
		Use:   "start URL",
		Short: "Make a cluster follow a backup archive",
		Long: "Makes the cluster follow the archive at URL, which is the source's backup-url and which all " +
			"nodes must be able to read. The cluster takes the source's keys, functions and key patterns, but not " +
			"its users or settings. This command waits until clients can read, and the cluster keeps following " +
			"after it exits.\n\nIf the cluster has keys, they are replaced after a confirmation.",
		Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			defer node.Close()
			warning, err := standbyStartWarning(node)
			request := []string{"START", args[0]}
			if err == nil && warning != "" {
				request, err = append(request, "REPLACE"), confirmer.Confirm(c, warning)
			}
			if err == nil {
				_, err = callStandby[stats.Standby](node, request...)
			}
			if err != nil {
				return err
			}
			return awaitStandby(newImportRun(c, node))
		},
	}
	confirmer.AddFlag(cmd, node)
	return cmd
}

// standbyStartWarning says which keys `standby start` would replace, or returns "" if there are none.
func standbyStartWarning(node *cli.NodeClient) (string, error) {
	before, err := callStandby[stats.Standby](node, "STATUS")
	if err != nil {
		return "", err
	}
	if before != nil && before.Phase != stats.StandbyLoading {
		return "The cluster is already a standby. Its keys will be replaced with the newest restore point, even if " +
			"that lacks some of them.", nil
	}
	if nonEmpty, err := hasKeys(node); err != nil || !nonEmpty {
		return "", err
	}
	return "All keys and functions of the cluster will be replaced with those of the archive, and clients will not " +
		"be able to write. To keep a copy, first run `troupe backup before-standby.rdb`.", nil
}

// awaitStandby shows the standby's progress until it follows its archive.
func awaitStandby(r *importRun) error {
	defer r.clearProgress()
	for shownProblem := ""; ; {
		st, err := callStandby[stats.Standby](r.node, "STATUS")
		switch {
		case err != nil:
			return err
		case st == nil:
			return errNotStandby
		case st.Phase == stats.StandbyStopped:
			return errors.New(describeStandby(st))
		case st.Phase == stats.StandbyFollowing && !st.Point.IsZero():
			r.printf("%s Clients can read.", describeStandby(st))
			r.compareWithSource()
			return nil
		case st.Problem != "" && st.Problem != shownProblem:
			r.printf("Waiting, because %s.", st.Problem)
			shownProblem = st.Problem
		case st.Progress != "":
			r.progress(fmt.Sprintf("Restore point from %s: %s.", st.URL, st.Progress))
		}
		select {
		case <-time.After(importPollInterval):
		case <-r.ctx.Done():
			return errors.New("the standby keeps loading in the background; see `troupe standby status`")
		}
	}
}

func describeStandby(st *stats.Standby) string {
	at := ""
	if !st.Point.IsZero() {
		at = fmt.Sprintf(" at %s (%.1f s behind)", restore.FormatTime(st.Point), st.LagSeconds)
	}
	text := fmt.Sprintf("Following %s%s.", st.URL, at)
	switch st.Phase {
	case stats.StandbyStopped:
		return fmt.Sprintf("Stopped following %s%s, because %s. Compare this cluster with the one that now "+
			"writes the archive. If that has the right data, as after a failover, follow it with `troupe standby "+
			"start %s`. If this cluster has the better copy, keep it with `troupe standby promote`.",
			st.URL, at, st.Problem, suggest.Quote(st.URL))
	case stats.StandbyLoading:
		text = fmt.Sprintf("Loading from %s, so clients cannot read yet.", st.URL)
	}
	if st.Progress != "" {
		text += " A whole restore point is needed: " + st.Progress + "."
	}
	if st.Problem != "" {
		text += " The last attempt to continue failed: " + st.Problem + "."
	}
	return text
}

func standbyStatusCommand(node *cli.NodeClient) *cobra.Command {
	return &cobra.Command{
		Use:   "status",
		Short: "Show the standby's restore point and lag",
		Long: "Shows the restore point that the standby serves, its age, and the users and settings that differ " +
			"from the source's. Exits with an error if the cluster is not a standby, has stopped following, or " +
			"cannot get the next point.",
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			defer node.Close()
			st, err := callStandby[stats.Standby](node, "STATUS")
			switch {
			case err != nil:
				return err
			case st == nil:
				return errNotStandby
			}
			r := newImportRun(c, node)
			if st.Phase != stats.StandbyLoading {
				defer r.compareWithSource()
			}
			if st.Problem != "" {
				return errors.New(describeStandby(st))
			}
			r.printf("%s", describeStandby(st))
			return nil
		},
	}
}

func standbyResetCommand(node *cli.NodeClient) *cobra.Command {
	var confirmer cli.Confirmation
	cmd := &cobra.Command{
		Use:   "reset",
		Short: "Stop following and delete all keys",
		Long:  "Turns a standby into an empty cluster that accepts writes. Unlike a promotion, it works while loading.",
		Args:  cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			defer node.Close()
			if err := confirmer.Confirm(c, "The standby will stop following and delete all keys."); err != nil {
				return err
			}
			if _, err := node.Call("TROUPE", "STANDBY", "RESET"); err != nil {
				return err
			}
			fmt.Fprintln(c.OutOrStdout(), "The cluster is no longer a standby. Clients can write.")
			return nil
		},
	}
	confirmer.AddFlag(cmd, node)
	return cmd
}
