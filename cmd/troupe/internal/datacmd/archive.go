package datacmd

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/troupedb/troupe/bench/terminal"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/gateway/backup/restore"
	"github.com/troupedb/troupe/gateway/node/config"
	"github.com/troupedb/troupe/gateway/node/memory"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/gateway/node/suggest"
	"github.com/troupedb/troupe/shard/storage/archive"
)

// archiveURLHelp describes the argument of the commands that read an archive.
const archiveURLHelp = "URL is the value of the backup-url setting: a directory, or s3://bucket/prefix. This command " +
	"reads it directly, so it needs the directory or the credentials on the machine where it runs."

// isArchiveURL reports whether an argument names an archive rather than a file.
func isArchiveURL(arg string) bool {
	info, err := os.Stat(arg)
	return strings.HasPrefix(arg, "s3://") || err == nil && info.IsDir()
}

// openArchive opens the archive in an object store, or in a directory whose path may be relative.
func (r *importRun) openArchive(url string) (h *restore.History, _ error) {
	location := url
	if !strings.HasPrefix(url, "s3://") {
		if cli.RequireLocalPath(url) != nil {
			return nil, fmt.Errorf("%s is not a local path or an s3:// URL", terminal.Quote(url))
		}
		location = cli.AbsPath(url)
	}
	store, err := server.OpenStore(location)
	if err == nil {
		err = r.showSteps("Opening the archive", func(progressFunc) (err error) {
			h, err = restore.Open(r.ctx, store)
			return err
		})
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", terminal.Quote(url), err)
	}
	return h, nil
}

// progressFunc is the type of restore.Options.Progress.
type progressFunc = func(step string, done, total int64)

// showSteps runs work and shows the progress that it reports, starting with the given step. The line changes even while
// work reports nothing, so that a slow store does not look like a hung command.
func (r *importRun) showSteps(step string, work func(progressFunc) error) error {
	defer r.clearProgress()
	var mu sync.Mutex // guards step, began, done and total
	var done, total int64
	began, result := time.Now(), make(chan error, 1)
	go func() {
		result <- work(func(newStep string, newDone, newTotal int64) {
			mu.Lock()
			defer mu.Unlock()
			if newStep != step {
				began = time.Now()
			}
			step, done, total = newStep, newDone, newTotal
		})
	}()
	ticker := time.NewTicker(importPollInterval)
	defer ticker.Stop()
	for {
		select {
		case err := <-result:
			return err
		case <-ticker.C:
		}
		mu.Lock()
		line := fmt.Sprintf("%s (%s elapsed).", step, cli.FormatDuration(time.Since(began)))
		if done > 0 && total > 0 {
			line = fmt.Sprintf("%s: %.0f%%.%s", step, 100*float64(done)/float64(total), timeLeft(began, done, total))
		}
		mu.Unlock()
		r.progress(line)
	}
}

// memoryLimit is the --memory-limit flag of the commands that rebuild a point, in bytes. It is 0 if it is not set.
type memoryLimit int64

// memoryLimitDivisor derives the default limit from the available memory. The limit applies separately to keys, to the
// operation that is being read, and to the tables of a point.
const memoryLimitDivisor = 3

func (m *memoryLimit) addFlag(cmd *cobra.Command) {
	cmd.Flags().Func("memory-limit", "largest `size` of one shard in this process, such as 4gb; by default a third "+
		"of the machine's or container's memory", func(text string) error {
		bytes, ok := config.ParseMemory(text)
		if !ok || bytes <= 0 {
			return errors.New("expected a size such as 512mb or 4gb")
		}
		*m = memoryLimit(bytes)
		return nil
	})
}

// rebuild shows the progress of work, which rebuilds a point and keeps its temporary file in tempDir.
func (r *importRun) rebuild(limit memoryLimit, tempDir string, work func(restore.Options) error) error {
	if limit == 0 {
		available, err := memory.Available()
		if err != nil {
			return fmt.Errorf("%w; pass --memory-limit", err)
		}
		limit = memoryLimit(available / memoryLimitDivisor)
	}
	err := r.showSteps("Reading the archive", func(progress progressFunc) error {
		return work(restore.Options{TempDir: tempDir, MemoryLimit: int64(limit), Progress: progress})
	})
	switch {
	case errors.Is(err, archive.ErrMemoryLimit):
		return fmt.Errorf("%w; the limit is %s, so raise --memory-limit or use a larger machine",
			err, cli.FormatBytes(float64(limit)))
	case errors.Is(err, syscall.ENOSPC) && tempDir == "":
		return fmt.Errorf("%w; set TMPDIR to a directory with space for twice the size of the data", err)
	}
	return err
}

// printableError is an error whose text may come from an archive.
type printableError struct{ error }

func (e printableError) Error() string {
	lines := strings.Split(e.error.Error(), "\n")
	for i, line := range lines {
		lines[i] = restore.Printable(line)
	}
	return strings.Join(lines, "\n")
}

func (e printableError) Unwrap() error { return e.error }

// printable returns err with a text that is safe to print. err may be nil.
func printable(err error) error {
	if err == nil {
		return nil
	}
	return printableError{err}
}

// maxClockDifference is how far a restore point may lie in the future without a warning.
const maxClockDifference = time.Minute

// printRange says which times an archive has points for, without claiming that they are intact.
func (r *importRun) printRange(h *restore.History) { r.printRangeAs("The archive has points", h) }

func (r *importRun) printRangeAs(claim string, h *restore.History) {
	if h.Incomplete != nil {
		r.printf("WARNING: %s.", h.Incomplete)
		return
	}
	age := time.Since(h.Newest().Time)
	r.printf("%s from %s to %s (%s ago).", claim, restore.FormatTime(h.Oldest().Time),
		restore.FormatTime(h.Newest().Time), cli.FormatDuration(max(age, 0)))
	if -age > maxClockDifference {
		r.printf("WARNING: the newest point is %s in the future, so the clock of a node or of this machine has been "+
			"wrong. --at may select an earlier point than you intend, unless you pass a time that an event suggests.",
			cli.FormatDuration(-age))
	}
	if h.Latest.Loading {
		r.printf("There is no later point, because an import or a restore was still loading at %s.",
			restore.FormatTime(h.Latest.Time))
	} else if !h.Latest.IsPoint() {
		r.printf("There is no later point, because base backups had not finished at %s.",
			restore.FormatTime(h.Latest.Time))
	}
	if len(h.Damaged) > 0 {
		r.printf("WARNING: later points cannot be read: %s.", restore.Printable(h.Damaged[0].Error()))
	}
}

// printEvents prints the newest events since a time, oldest first. more says how to see those beyond the limit.
func (r *importRun) printEvents(h *restore.History, url string, since time.Time, limit int, more string) error {
	var events restore.Events
	if err := r.showSteps("Reading events", func(progressFunc) (err error) {
		events, err = h.Events(r.ctx, since, limit)
		return err
	}); err != nil {
		return err
	}
	if events.Damaged != nil {
		r.printf("WARNING: some events may be missing: %s.", restore.Printable(events.Damaged.Error()))
	}
	if events.More {
		r.printf("Earlier events are not shown; %s.", more)
	}
	for _, e := range events.List {
		line := restore.FormatTime(e.Time) + "  " + e.Text + "."
		switch {
		case e.Undo != nil:
			line += " " + restore.UndoCaption(e.Undo) + "\n  " + r.undoTarget(e.Undo).Undo(terminal.Program(), url, &e)
		case !e.RestoreTo.IsZero():
			line += " " + restore.SaveCaption + "\n  " + cli.WithProgramName(suggest.SavePoint(url, e.RestoreTo))
		}
		fmt.Fprintln(r.out, line) // A wrapped command could not be pasted.
	}
	return nil
}

// undoTarget returns the node for the command of an undo. That is the node which the user has selected, or else the one
// that has recorded the event.
func (r *importRun) undoTarget(u *archive.Undo) suggest.Target {
	target := cli.TargetOf(r.flags)
	connects := r.node != nil && !r.flags.Changed("to")
	if connects || slices.ContainsFunc([]string{"host", "port", "socket"}, r.flags.Changed) {
		return target
	}
	return target.At(u.Node)
}

func backupListCommand() *cobra.Command {
	var limit int
	cmd := &cobra.Command{
		Use:   "list URL",
		Short: "Show the times that an archive can be restored to",
		Long: "Shows the oldest and the newest restore point of a continuous backup, and the events between them: " +
			"flushes, data losses, gaps and changes of the cluster that writes the archive. Exits with an error if " +
			"there is no point, or if an object of the newest is missing.\n\n" +
			"Each flush comes with the command that undoes it. That command names the " +
			"node that has received the flush, unless you pass connection flags, which have no other effect.\n\n" +
			archiveURLHelp,
		Example: "  troupe backup list /mnt/backups",
		Args:    cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			if limit < 0 {
				return errors.New("--events cannot be negative")
			}
			return printable(newImportRun(c, nil).listArchive(args[0], limit))
		},
	}
	cmd.Flags().IntVar(&limit, "events", 100, "show at most this `number` of the newest events")
	new(cli.NodeClient).AddFlags(cmd.Flags())
	return cmd
}

func (r *importRun) listArchive(url string, limit int) error {
	h, err := r.openArchive(url)
	if err != nil {
		return err
	}
	if h.Incomplete != nil {
		return fmt.Errorf("%w. Run `troupe backup verify %s` to see what can be restored", h.Incomplete,
			suggest.Quote(url))
	}
	err = r.checkPoint(h, h.Newest())
	switch _, damaged := errors.AsType[*restore.DamageError](err); {
	case damaged:
		r.printRange(h)
		err = fmt.Errorf("the newest point cannot be restored, because %w\nRun `troupe backup verify %s` to find all "+
			"damage. A restore with --salvage leaves out the damaged slots", err, suggest.Quote(url))
	case err != nil:
		return err
	default:
		err = r.printRestorable(h, url)
	}
	r.printf("The archive belongs to cluster %.64q (owner ID %s).", stats.Printable(h.Latest.Owner.Name),
		h.Latest.OwnerID())
	return errors.Join(r.printEvents(h, url, time.Time{}, limit, "raise --events to see them"), err)
}

func (r *importRun) checkPoint(h *restore.History, point archive.Stamp) error {
	return r.showSteps("Checking the archive", func(progress progressFunc) error {
		return h.CheckPoint(r.ctx, point, restore.Options{Progress: progress})
	})
}

// printRestorable prints the range of an archive whose newest point is complete. It checks the oldest point first,
// because that may have been deleted without a manifest recording it.
func (r *importRun) printRestorable(h *restore.History, url string) error {
	err := r.checkPoint(h, h.Oldest())
	if err == nil {
		r.printRangeAs("Restorable", h)
		return nil
	}
	r.printRange(h)
	if _, damaged := errors.AsType[*restore.DamageError](err); !damaged {
		return err
	}
	r.printf("WARNING: the oldest point cannot be restored, because %v. Run `troupe backup verify %s` to find all "+
		"damage.", err, suggest.Quote(url))
	return nil
}

func backupVerifyCommand() *cobra.Command {
	var limit memoryLimit
	cmd := &cobra.Command{
		Use:   "verify URL",
		Short: "Check that every restore point of an archive is intact",
		Long: "Reads every object that a restore point needs, checks that their changes form an unbroken history, " +
			"and rebuilds the newest point. It names each missing or corrupt object together with the nearest " +
			"points that do not need it, and then exits with an error. It changes nothing.\n\n" + archiveURLHelp,
		Example: "  troupe backup verify /mnt/backups",
		Args:    cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			return printable(newImportRun(c, nil).verifyArchive(args[0], limit))
		},
	}
	limit.addFlag(cmd)
	return cmd
}

func (r *importRun) verifyArchive(url string, limit memoryLimit) error {
	h, err := r.openArchive(url)
	if err != nil {
		return err
	}
	r.printRange(h)
	var report *restore.Report
	if err := r.rebuild(limit, "", func(opts restore.Options) (err error) {
		report, err = h.Verify(r.ctx, opts)
		return err
	}); err != nil {
		return err
	}
	unlisted := report.Damaged
	for _, damage := range report.Damage {
		r.printf("Damage: %s.", damage)
		unlisted -= 1 + int64(damage.AlsoMissing)
	}
	if unlisted > 0 {
		r.printf("Older damage is not shown: %s.", cli.Plural(int(unlisted), "object"))
	}
	if report.Newest != nil {
		r.printf("The newest point cannot be restored, because %s.", restore.Printable(report.Newest.Error()))
	} else {
		r.printf("Rebuilt the newest point, which has %s.", cli.FormatKeys(report.Keys))
	}
	if report.Damaged > 0 {
		return fmt.Errorf("the archive has %s", cli.Plural(int(report.Damaged), "damaged object"))
	}
	r.printf("All restore points are intact. Verified %s in %s.",
		cli.FormatBytes(float64(report.Bytes)), cli.FormatDuration(time.Since(r.began)))
	return nil
}
