package datacmd

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/gateway/backup/restore"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/gateway/node/suggest"
	"github.com/troupedb/troupe/gateway/redisync/upstream/phases"
	"github.com/troupedb/troupe/shard/storage/archive"
)

// A restore without --at shows up to maxRecentEvents events from the last recentEventsPeriod.
const (
	maxRecentEvents    = 20
	recentEventsPeriod = 24 * time.Hour
)

// restoreRun holds the state of `troupe restore`.
type restoreRun struct {
	*importRun
	restoreMode
	at          time.Time // zero selects the newest point
	to          string
	users       bool
	settings    bool
	memoryLimit memoryLimit
	confirm     func(warning string) error
	confirmFile func(path string) error
}

// RestoreCommand returns `troupe restore`.
func RestoreCommand() *cobra.Command {
	node, r := &cli.NodeClient{}, &restoreRun{}
	var confirmer cli.Confirmation
	cmd := &cobra.Command{
		Use:   "restore URL|FILE",
		Short: "Restore a continuous backup to a point in time, or restore an RDB file",
		Long: "Loads the keys and functions of a restore point, or of an RDB file, into a cluster of any size. " +
			"Everything is verified before the cluster is changed. Keys that have expired since are left out.\n\n" +
			"The cluster must be empty, unless you pass --merge or --replace. With --merge, the missing keys are " +
			"added while clients keep reading and writing, and existing keys keep their values. With --replace, the " +
			"whole cluster returns to the point, and clients cannot write in the meantime.\n\n" +
			"--db, --match, --slots and --functions limit a restore to a selection, and imply --merge unless you " +
			"choose another mode. Nothing else is changed then, and clients can write even with --replace.\n\n" +
			archiveURLHelp + " It also needs space in TMPDIR for twice the size of the data.",
		Example: "  troupe restore /mnt/backups\n  troupe restore /mnt/backups --at 15m --merge\n" +
			"  troupe restore /mnt/backups --at 15m --db 1 --dry-run\n" +
			"  troupe restore /mnt/backups --at 2026-12-29T14:02:10Z\n" +
			"  troupe restore /mnt/backups --at 15m --to before.rdb\n  troupe restore dump.rdb",
		Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			defer node.Close()
			r.importRun = newImportRun(c, node)
			r.confirm = func(warning string) error { return confirmer.Confirm(c, warning) }
			r.confirmFile = func(path string) error { return confirmer.ConfirmReplace(c, path) }
			err := r.run(args[0])
			if err == nil && r.dryRun {
				r.printf("This was a dry run, so nothing was changed.")
			}
			return err
		},
	}
	f := cmd.Flags()
	f.Func("at", "restore the newest point at or before this `time`, such as 2026-12-29T14:02:10Z, or this long ago, "+
		"such as 15m; by default the newest point of all", func(text string) (err error) {
		r.at, err = restore.ParseTime(text, time.Now())
		return err
	})
	f.StringVar(&r.to, "to", "", "write the point to this RDB `file` instead of a cluster")
	f.BoolVar(&r.users, "users", false, "also restore the point's users and their passwords; other users are kept")
	f.BoolVar(&r.settings, "settings", false, "also restore the point's settings, except most backup-*, "+
		"passwords, and those that depend on the cluster's size or network")
	r.addFlags(f)
	r.memoryLimit.addFlag(cmd)
	confirmer.AddFlag(cmd, node)
	node.AddFlags(f)
	return cmd
}

func (r *restoreRun) run(source string) error {
	switch {
	case r.replace && (r.merge || r.overwrite):
		return errors.New("--replace cannot be combined with --merge or --overwrite")
	case r.to != "" && (r.merge || r.overwrites() || r.users || r.settings):
		return errors.New("--to changes no cluster, so it cannot be combined with --replace, --merge, --overwrite, " +
			"--users or --settings")
	case isArchiveURL(source) || cli.RequireLocalPath(source) != nil:
		return r.fromArchive(source)
	}
	if _, err := os.Stat(source); err != nil {
		return err
	}
	if !r.at.IsZero() || r.to != "" || r.salvage || r.users || r.settings {
		return fmt.Errorf("--at, --to, --salvage, --users and --settings need an archive, but %s is a file",
			suggest.Quote(source))
	}
	f, _, err := openRDBFile(source) // A wrong file is refused before the user is asked to confirm anything.
	if err != nil {
		return err
	}
	f.Close()
	if err := r.checkCluster(); err != nil {
		return err
	}
	return r.load(source, nil)
}

func (r *restoreRun) fromArchive(url string) error {
	h, m, err := r.choosePoint(url)
	if err != nil {
		return cmp.Or(refuseMultiPartAOF(url), printable(err))
	}
	if r.to != "" {
		return printable(r.toFile(h, m))
	}
	if err := r.checkCluster(); err != nil {
		return err
	}
	file, err := os.CreateTemp("", "troupe-restore-*.rdb")
	if err != nil {
		return fmt.Errorf("%w; set TMPDIR to a writable directory", err)
	}
	defer os.Remove(file.Name())
	contents, err := r.writePoint(h, m, file, "")
	if err := errors.Join(err, file.Close()); err != nil {
		return fmt.Errorf("%w\nThe cluster's data is unchanged", printable(err))
	}
	subject := "point"
	if !r.selection.IsAll() {
		subject = "selection"
	}
	if !contents.Losses.Any() {
		r.printf("The %s has %s, and is intact.", subject, cli.FormatKeys(contents.Keys))
	}
	return printable(r.apply(&contents, file.Name())) // The node's errors can quote keys and functions.
}

// apply changes the cluster to a verified point, whose keys and functions are in the RDB file at path.
func (r *restoreRun) apply(contents *restore.Contents, path string) error {
	state := contents.State
	if r.settings {
		if err := r.restoreSettings(state.Settings); err != nil {
			return err
		}
	}
	if !r.keyByKey() {
		r.addKeyPatterns(state)
	}
	if err := r.load(path, contents); err != nil {
		return err
	}
	if !r.dryRun {
		r.suggestTakeover() // The operator's user may lose the permission for this afterwards.
	}
	if !r.users {
		return nil
	}
	if err := r.restoreUsers(state.Users); err != nil {
		return errors.Join(err, errUsersIncomplete)
	}
	return nil
}

// choosePoint opens an archive and finds the point that --at selects.
func (r *restoreRun) choosePoint(url string) (h *restore.History, m *archive.Manifest, err error) {
	if h, err = r.openArchive(url); err != nil {
		return nil, nil, err
	}
	if r.at.IsZero() {
		r.printRange(h)
		since := h.Newest().Time.Add(-recentEventsPeriod)
		more := fmt.Sprintf("run `troupe backup list %s` to see them", suggest.Quote(url))
		if err := r.printEvents(h, url, since, maxRecentEvents, more); err != nil {
			return nil, nil, err
		}
		if err := requireTimeAcrossTakeover(h); err != nil {
			return nil, nil, err
		}
	}
	if err := r.showSteps("Finding the point", func(progressFunc) (err error) {
		m, err = h.Find(r.ctx, r.at)
		return err
	}); err != nil {
		return nil, nil, err
	}
	r.printf("Restoring the point at %s, %s.", restore.FormatTime(m.Time), r.describeChoice(h, m))
	return h, m, nil
}

// describeChoice says how a point relates to the time that the user has asked for.
func (r *restoreRun) describeChoice(h *restore.History, m *archive.Manifest) string {
	early := r.at.Sub(m.Time)
	switch {
	case r.at.IsZero():
		return "which is the newest and " + cli.FormatDuration(time.Since(m.Time)) + " old"
	case early < time.Millisecond:
		return "which is exactly the requested time"
	}
	distance := cli.FormatDuration(early)
	if early < time.Second {
		distance = fmt.Sprintf("%d ms", early.Milliseconds())
	}
	if m.Number == h.Newest().Number {
		distance = "the newest and " + distance
	}
	return fmt.Sprintf("which is %s before the requested time, %s", distance, restore.FormatTime(r.at))
}

var errNewestPointEmpty = errors.New("the newest point has no keys to restore; choose an earlier point with " +
	"--at, or pass --at 0s to restore it anyway")

// writePoint writes a point as an RDB file.
func (r *restoreRun) writePoint(
	h *restore.History, m *archive.Manifest, file restore.File, tempDir string,
) (contents restore.Contents, _ error) {
	err := r.rebuild(r.memoryLimit, tempDir, func(opts restore.Options) (err error) {
		opts.Selection, opts.Salvage, opts.NeedsState = r.selection, r.salvage, r.users || r.settings
		opts.Unmarked = r.to == "" && !r.keyByKey()
		contents, err = h.WriteRDB(r.ctx, m, file, opts)
		return err
	})
	if _, damaged := errors.AsType[*restore.DamageError](err); !r.salvage &&
		(damaged || errors.Is(err, restore.ErrUndecided)) {
		return contents, fmt.Errorf("%w\nTo restore everything that is readable, add --salvage", err)
	}
	r.printLosses(&contents.Losses)
	if err == nil && contents.Keys == 0 && contents.Losses.Slots.Len() > 0 {
		return contents, errors.New("no key could be salvaged")
	}
	if err == nil && contents.Keys == 0 && r.at.IsZero() && r.selection.HasKeys() { // A flush is the likely cause.
		err = errNewestPointEmpty
	}
	return contents, err
}

// printLosses says what a salvage has left out.
func (r *restoreRun) printLosses(l *restore.Losses) {
	for _, loss := range l.Causes {
		r.printf("Slots %v cannot be read, because %v.", loss.Slots, loss.Cause)
	}
	if l.Slots.Len() > 0 {
		r.printf("WARNING: the keys of slots %v are left out, so transactions that wrote both to them and to other "+
			"slots are partial. To get those keys from another point, restore it with --at and --slots.", &l.Slots)
	}
	if l.Undecided.Len() > 0 {
		r.printf("WARNING: slots %v may lack their part of a transaction that was in progress, because damaged slots "+
			"may hold its outcome.", &l.Undecided)
	}
	if l.State != nil {
		r.printf("WARNING: functions, users, settings and key patterns are left out, because %v.", printable(l.State))
	}
}

func (r *restoreRun) toFile(h *restore.History, m *archive.Manifest) error {
	if err := cli.RequireFileName(r.to, ".rdb"); err != nil {
		return fmt.Errorf("--to: %w", err)
	}
	if r.dryRun {
		contents, err := r.writePoint(h, m, restore.Discard{}, "")
		if err == nil {
			r.printf("Would save %s to %s.", cli.FormatKeys(contents.Keys), r.to)
		}
		if err == nil && cli.PathExists(r.to) {
			r.printf("That file exists, and would be replaced.")
		}
		return err
	}
	if err := r.confirmFile(r.to); err != nil {
		return err
	}
	var contents restore.Contents
	err := cli.ReplaceFile(r.to, func(file *os.File) (err error) {
		contents, err = r.writePoint(h, m, file, filepath.Dir(r.to))
		return err
	})
	if err == nil {
		r.printf("Saved %s to %s in %s.", cli.FormatKeys(contents.Keys), r.to, cli.FormatDuration(time.Since(r.began)))
	}
	return err
}

var errNotEmpty = errors.New("nothing was restored, because the cluster is not empty; add --merge to restore only " +
	"the keys that it lacks, --replace to discard its keys, or --to FILE to get an RDB file from an archive, or " +
	"restore into a new cluster")

var errRestoreToStandby = errors.New("nothing was restored, because the cluster is a standby; restore into its " +
	"source, whose changes it follows")

// checkCluster fails if the flags do not allow for the cluster's keys, or if the user does not agree to losing them. It
// runs before the long work, so that nobody has to wait for a refusal or a question.
func (r *restoreRun) checkCluster() error {
	// A user who may not see the status gets the node's refusal later.
	if st, err := r.node.Status(); err == nil && st.Standby != nil && !r.dryRun {
		return errRestoreToStandby
	}
	if st, err := r.call("STATUS"); err == nil && st.Phase == phases.Failed && (!r.replace || r.keyByKey()) {
		return errors.New(describeImport(&st))
	}
	if r.keyByKey() {
		if err := (&mergeRun{importRun: r.importRun}).readSettings(); err != nil || !r.overwrites() || r.dryRun {
			return err
		}
		warning := "Keys that are both in the cluster and in the backup will lose their current values."
		if r.replace {
			warning += " Those that the backup lacks will be deleted."
		}
		if !r.selection.IsAll() {
			warning += " This applies only to the selection" + r.selectionFlags + "."
		}
		return r.confirm(warning + r.undoWarning())
	}
	if r.replace {
		if _, err := hasKeys(r.node); err != nil || r.dryRun {
			return err
		}
		return r.confirm("All keys and functions of the cluster will be replaced, which discards every write since " +
			"the backup. To keep those writes and add only the missing keys, pass --merge instead." + r.undoWarning())
	}
	return r.requireEmpty()
}

func (r *restoreRun) requireEmpty() error {
	if nonEmpty, err := hasKeys(r.node); err != nil || !nonEmpty {
		return err
	}
	return errNotEmpty
}

// hasKeys reports whether any node may hold keys.
func hasKeys(node *cli.NodeClient) (bool, error) {
	text, err := node.Call("INFO", "keyspace", "cluster")
	if found := strings.Contains(text, ":keys="); found || !strings.Contains(text, "cluster_enabled:1") {
		return found, err
	}
	st, err := node.Status() // on a cluster-mode port, INFO counts only the node's own keys
	return err == nil && len(st.Nodes) > 1 && st.TotalKeys() != 0, err
}

// addKeyPatterns gives the cluster the key patterns of a point, because that is impossible once the keys are loaded.
// A failure is only reported, because the keys load under any patterns.
func (r *restoreRun) addKeyPatterns(state *archive.State) {
	patterns, err := topology.DecodeKeyPatterns(string(state.KeyPatterns))
	if err != nil {
		r.printf("WARNING: the point's key patterns were not restored: %s.", restore.Printable(err.Error()))
	}
	r.node.ExtraReplyTime = cli.KeyPatternSearchTime
	defer func() { r.node.ExtraReplyTime = 0 }()
	for _, pattern := range patterns.Active() {
		name := restore.Printable(suggest.Quote(pattern.String()))
		if r.dryRun {
			r.printf("Would activate key pattern %s.", name)
		} else if _, err := r.node.Call("TROUPE", "KEY-PATTERN", "ADD", pattern.String()); err != nil {
			r.printf("WARNING: key pattern %s was not restored: %s.", name, printable(err))
		} else {
			r.printf("Key pattern %s is active.", name)
		}
	}
}

// mergeOrPreview is the part of load that compares the file with the cluster key by key.
func (r *restoreRun) mergeOrPreview(path string, point *restore.Contents) error {
	m := &mergeRun{importRun: r.importRun, restoreMode: r.restoreMode}
	if err := m.readSettings(); err != nil {
		return err
	}
	if point != nil {
		m.patterns, m.librariesLost = point.KeyPatterns, point.Losses.State != nil
	}
	if err := m.verifyFile(path); err != nil {
		return err
	}
	if r.dryRun {
		return m.preview(path)
	}
	if backup := r.clusterBackup(); backup != nil && backup.Point != 0 {
		r.printUndo(backup.URL, time.UnixMilli(backup.Point))
	}
	return m.apply(path)
}

// load loads an RDB file into the cluster, once checkCluster has succeeded. point is nil unless the file was made from
// an archive.
func (r *restoreRun) load(path string, point *restore.Contents) error {
	if r.keyByKey() || r.dryRun {
		return r.mergeOrPreview(path, point)
	}
	confirmed := func() error { return nil }
	backup := r.clusterBackup()
	began, check := r.began, r.requireEmpty // Clients may have written since checkCluster.
	if r.replace {
		check = confirmed
	}
	st, err := r.loadFiles([]string{path}, confirmed, check)
	if err != nil && strings.Contains(err.Error(), "does not fit within maxmemory") { // It arrives as text.
		return fmt.Errorf("%w\nAdd nodes, or raise the limit with CONFIG SET maxmemory, or with CONFIG SET "+
			"node-maxmemory for one node. Alternatively, pass --merge to add as many missing keys as fit", err)
	}
	if err == nil {
		r.printf("Restored %s in %s.", cli.FormatKeys(st.Keys), cli.FormatDuration(time.Since(began)))
	}
	if err == nil && r.replace && backup != nil && !st.UndoPoint.IsZero() {
		r.printUndo(backup.URL, st.UndoPoint)
	}
	return err
}

// clusterBackup returns the state of the cluster's own backups, or nil if they are off or the status cannot be read.
func (r *restoreRun) clusterBackup() *stats.Backup {
	if st, err := r.node.Status(); err == nil {
		return st.Backup
	}
	return nil
}

// printUndo shows the command that returns the selection to a point. It is not wrapped, so that it can be pasted.
func (r *restoreRun) printUndo(url string, point time.Time) {
	fmt.Fprintf(r.out, "To undo this restore, and all writes since the cluster's last point before it, run "+
		"`troupe restore %s --at %s%s --replace`.\n",
		suggest.Quote(restore.Printable(url)), restore.FormatTime(point), r.selectionFlags)
}

// maxUndoLoss is the age of the cluster's newest point beyond which a confirmation mentions it.
const maxUndoLoss = 15 * time.Second

// undoWarning returns a sentence that says why the restore could not be undone completely, or "".
func (r *restoreRun) undoWarning() string {
	st, err := r.node.Status()
	if err != nil {
		return fmt.Sprintf(" It is unknown whether this can be undone, because the cluster's status cannot be read "+
			"(%v).", err)
	}
	switch b := st.Backup; {
	case b == nil:
		return ""
	case b.Point == 0:
		return " This cannot be undone, because the cluster has no restore point of its own."
	case b.State != stats.BackupRunning || r.keyByKey() && b.AgeMillis > maxUndoLoss.Milliseconds():
		return fmt.Sprintf(" The cluster's newest restore point is %s old, so undoing this would lose the writes of "+
			"that period.", cli.FormatDuration(time.Duration(b.AgeMillis)*time.Millisecond))
	}
	return ""
}
