package datacmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/troupedb/troupe/bench/terminal"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/gateway/redisync/upstream"
	"github.com/troupedb/troupe/gateway/redisync/upstream/phases"
)

// importPollInterval is how often the progress of an import is polled.
const importPollInterval = 100 * time.Millisecond

// restoreOnlyFlags lists the flags that select a merge. An import defines them only to refuse them and their
// environment variables, because it would delete the keys that the user means to keep.
var restoreOnlyFlags = []string{"merge", "overwrite", "slots"}

var errImportCannotMerge = errors.New("an import replaces all keys, so it has no --merge, --overwrite or --slots; " +
	"pass these flags to `troupe restore FILE` instead, once for each RDB file")

// ImportCommand returns `troupe import`.
func ImportCommand() *cobra.Command {
	node := &cli.NodeClient{}
	var confirmer cli.Confirmation
	cmd := &cobra.Command{
		Use:   "import SOURCE",
		Short: "Import data from a running Redis or from its RDB files",
		Long: "Replaces all data in the cluster with that of SOURCE. The existing data is removed only after all " +
			"of SOURCE has been read, so the node temporarily needs disk space for both.\n\n" +
			"SOURCE can be redis://[[user]:password@]host[:port] (rediss:// for TLS), naming a Redis server or any " +
			"node of a Redis Cluster. Percent-encode special characters in the password, such as %40 for @. " +
			"The cluster copies its keys and then replicates every change, even after this " +
			"command exits. Clients can read from the cluster during that time, and can write after `troupe import " +
			"switch`. If the server refuses PSYNC, as many managed services do, the cluster reads it with SCAN and " +
			"DUMP and follows its keyspace notifications; set its notify-keyspace-events to EA first." +
			"\n\nSOURCE can also be a local RDB file, or one for each of several servers that have no key in " +
			"common. Files may be compressed with gzip. " +
			"To import an AOF, start redis-server on it and import from that server. To add the keys of a " +
			"file to the existing ones, run `troupe restore --merge FILE` instead.",
		Example: "  troupe import redis://old:6379\n  troupe import check\n  troupe import switch\n" +
			"  troupe import /var/lib/redis/dump.rdb",
		Args: cobra.ArbitraryArgs,
		RunE: func(c *cobra.Command, args []string) error {
			defer node.Close()
			imp := newImportRun(c, node)
			switch {
			case slices.ContainsFunc(restoreOnlyFlags, c.Flags().Changed):
				return errImportCannotMerge
			case len(args) == 0:
				return errors.New("missing source; pass a server, such as redis://old:6379, or a file, such as " +
					"dump.rdb")
			case len(args) == 1 && strings.Contains(args[0], "://"):
				return imp.fromServer(args[0], func() error { return imp.confirmReplace(c, &confirmer, "") })
			case !cli.PathExists(args[0]) && cli.SuggestCommand(c, args[0]) != "":
				return &cli.UsageError{Cmd: c,
					Text: "no such file or command " + terminal.Quote(args[0]) + cli.SuggestCommand(c, args[0])}
			}
			return imp.fromFiles(args, func() error {
				return imp.confirmReplace(c, &confirmer,
					" To add the keys of a file instead, run `troupe restore --merge FILE`.")
			})
		},
	}
	for _, name := range restoreOnlyFlags {
		cmd.Flags().BoolFunc(name, "", func(string) error { return nil })
		cmd.Flags().Lookup(name).Hidden = true
	}
	confirmer.AddFlag(cmd, node)
	node.AddFlags(cmd.PersistentFlags())
	add := func(name string, run func(*importRun) error, short, long string) {
		cmd.AddCommand(&cobra.Command{Use: name, Short: short, Long: long, Args: cobra.NoArgs,
			RunE: func(c *cobra.Command, _ []string) error {
				defer node.Close()
				return run(newImportRun(c, node))
			}})
	}
	add("status", (*importRun).status, "Show the progress of the import",
		"Shows the progress of the import. Exits with an error if the import has failed.")
	add("check", (*importRun).check, "Compare every key with the source",
		"Reads every key, value and expiry from both the source and the cluster with ordinary read commands, while "+
			"the source stays online. Exits with an error if any key differs, but only warns about unavoidable "+
			"differences, such as the counts of a top-k list. If the source refuses PSYNC, a key that differs is "+
			"first copied again.")
	cmd.AddCommand(importSwitchCommand(node), importStopCommand(node))
	return cmd
}

func importSwitchCommand(node *cli.NodeClient) *cobra.Command {
	var ignored []string
	cmd := &cobra.Command{
		Use:   "switch",
		Short: "Stop writes on the source and accept them on the cluster",
		Long: "Pauses writes on the source, waits for the cluster to catch up, and makes the cluster writable. " +
			"The source keeps its keys, but it and its replicas refuse writes from then on, so that none is lost. " +
			"The switch is refused if a failover has replaced the source. Afterwards, stop any Sentinels before you " +
			"stop the source. Restarting a source server lifts its write block.\n\n" +
			"If the source refuses PSYNC, stop its writers yourself first. The switch then compares all keys, copies " +
			"those that differ, and fails if a client writes meanwhile. It does not block the source.",
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			defer node.Close()
			return newImportRun(c, node).switchWrites(ignored)
		},
	}
	cmd.Flags().StringArrayVar(&ignored, "ignore", nil, "without PSYNC, switch although keys that match this glob "+
		"`pattern` are still written, and lose their latest writes; can be repeated")
	return cmd
}

func importStopCommand(node *cli.NodeClient) *cobra.Command {
	var confirmer cli.Confirmation
	cmd := &cobra.Command{
		Use:   "stop",
		Short: "Stop the import and leave the source unchanged",
		Long: "Stops the import, like REPLICAOF NO ONE. The cluster keeps its current data, and both the cluster and " +
			"the source accept writes. The command asks for confirmation.",
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			defer node.Close()
			return newImportRun(c, node).stop(c, &confirmer)
		},
	}
	confirmer.AddFlag(cmd, node)
	return cmd
}

// importRun holds the state of `troupe import`. The backup and restore commands also use it.
type importRun struct {
	flags           *pflag.FlagSet
	ctx             context.Context
	node            *cli.NodeClient
	out             io.Writer
	began           time.Time
	lastProgress    time.Time // when progress was last printed
	progressVisible bool      // the cursor is at the end of a progress line
}

func newImportRun(c *cobra.Command, node *cli.NodeClient) *importRun {
	return &importRun{
		flags: c.Flags(), ctx: c.Context(), node: node, out: c.OutOrStdout(),
		began: time.Now(), lastProgress: time.Now(),
	}
}

// call sends TROUPE IMPORT with the given arguments.
func (r *importRun) call(args ...string) (st upstream.Status, err error) {
	text, err := r.node.Call(append([]string{"TROUPE", "IMPORT"}, args...)...)
	if err == nil {
		err = json.Unmarshal([]byte(text), &st)
	}
	return st, err
}

func (r *importRun) printf(format string, args ...any) {
	r.clearProgress()
	fmt.Fprintln(r.out, cli.WrapForTerminal(fmt.Sprintf(format, args...), r.out))
}

// progress shows a progress line. On a terminal, each line replaces the previous line. Other outputs receive at most
// one line every few seconds.
func (r *importRun) progress(line string) {
	const interval = 5 * time.Second
	r.clearProgress()
	if terminal.IsTerminal(r.out) {
		fmt.Fprintf(r.out, "%.*s", terminal.Width(r.out)-1, line)
		r.progressVisible = true
	} else if time.Since(r.lastProgress) >= interval {
		fmt.Fprintln(r.out, line)
		r.lastProgress = time.Now()
	}
}

func (r *importRun) clearProgress() {
	if r.progressVisible {
		fmt.Fprint(r.out, "\r\x1b[K")
		r.progressVisible = false
	}
}

// await polls the import status, and shows the text that describe returns as the progress line. It returns once that
// text is empty. It returns an error if the import fails or is stopped, or if the user interrupts the wait.
func (r *importRun) await(describe func(*upstream.Status) string) (upstream.Status, error) {
	defer r.clearProgress()
	for {
		st, err := r.call("STATUS")
		if err != nil {
			return st, err
		}
		if st.Phase == phases.Failed || st.Phase == phases.None {
			return st, errors.New(describeImport(&st))
		}
		line := describe(&st)
		if line == "" {
			return st, nil
		}
		r.progress(line)
		select {
		case <-time.After(importPollInterval):
		case <-r.ctx.Done():
			return st, errors.New("the import continues in the background; check it with `troupe import status`, or " +
				"stop it with `troupe import stop`")
		}
	}
}

// confirmReplace asks for confirmation if the import would delete existing keys or functions. advice is added to the
// warning.
func (r *importRun) confirmReplace(c *cobra.Command, confirmer *cli.Confirmation, advice string) error {
	text, err := r.node.Call("INFO", "keyspace", "cluster", "memory")
	switch {
	case err != nil:
		return err
	case strings.Contains(text, ":keys="):
		return confirmer.Confirm(c, "The cluster is not empty. The import will delete all of its keys."+advice)
	case strings.Contains(text, "cluster_enabled:1"): // in cluster mode, INFO counts only this node's keys
		return confirmer.Confirm(c, "The import will delete any keys on the other nodes of the cluster."+advice)
	case !strings.Contains(text, "number_of_libraries:0"):
		return confirmer.Confirm(c, "The cluster is not empty. The import will delete its function libraries."+advice)
	}
	return nil
}

// fromServer starts an import from the server with the given URL, and waits until the cluster has copied its keys and
// is following it. It calls confirm before it changes anything. If the import fails with the cluster's data unchanged,
// fromServer stops it, so that the cluster accepts writes again.
func (r *importRun) fromServer(source string, confirm func() error) error {
	st, err := r.call("INSPECT", source)
	if err != nil {
		return err
	}
	s, description := &st.Source, st.Source.Product+" "+st.Source.Version
	if len(s.Masters) > 1 {
		description = fmt.Sprintf("a %s cluster with %d masters", description, len(s.Masters))
	}
	if s.Version != "" {
		r.printf("%s is %s: %s keys in %s MB.",
			s.Address, description, cli.FormatCount(s.Keys), cli.FormatCount(s.Memory>>20+1))
	}
	if len(s.UnsupportedCommands) > 0 {
		r.printf("Its clients have used commands that Troupe does not support: %s.",
			strings.Join(s.UnsupportedCommands, ", "))
	}
	if err := confirm(); err != nil {
		return err
	}
	if _, err := r.call("START", source); err != nil {
		return err
	}
	r.began = time.Now()
	copyStart := r.began
	st, err = r.await(func(st *upstream.Status) string {
		switch st.Phase {
		case phases.Following:
			return ""
		case phases.Copying:
			return describeImport(st) + timeLeft(copyStart, st.Keys, st.Source.Keys)
		}
		copyStart = time.Now()
		return describeImport(st)
	})
	if st.Phase == phases.Failed && st.Unchanged {
		r.printWarnings(&st)
		if _, stopErr := r.call("STOP"); stopErr == nil {
			return fmt.Errorf("nothing was imported from %s: %s\nThe cluster's data is unchanged, and it "+
				"accepts writes",
				st.Source.Address, st.Problem)
		}
	}
	if err == nil && st.Source.WithoutPSYNC {
		r.printf("The source refuses PSYNC, so %s keys were copied with SCAN and DUMP, in %.1f s. The cluster now "+
			"follows the source's keyspace notifications and serves reads. Comparing all keys, to measure how long "+
			"the switch will take.", cli.FormatCount(st.Keys), time.Since(r.began).Seconds())
		return r.check()
	}
	if err == nil {
		r.printWarnings(&st)
		r.printf("Copied %s keys in %.1f s. The cluster now replicates every change and serves reads.",
			cli.FormatCount(st.Keys), time.Since(r.began).Seconds())
		r.printf("Next: run `troupe import check` to compare the data, then `troupe import switch` to move writes to " +
			"the cluster.")
	}
	return err
}

// printWarnings reports any source data that was skipped or may not work.
func (r *importRun) printWarnings(st *upstream.Status) {
	if st.Skipped != "" {
		r.printf("%s", st.Skipped)
	}
	if st.Warning != "" {
		r.printf("%s", st.Warning)
	}
	if !st.Source.WithoutPSYNC {
		for _, warning := range st.Source.ReplayWarnings {
			r.printf("Warning: %s", warning)
		}
	}
	for _, warning := range st.IndexWarnings {
		r.printf("Warning: %s", warning)
	}
	if st.Conflict != "" {
		r.printf("Warning: %s.", st.Conflict)
	}
	if n := st.Source.UnownedSlots; n > 0 {
		r.printf("Warning: %d slots of the source have no master, so no key in them is imported.", n)
	}
	if st.Notifications != "" {
		r.printf("Warning: %s.", st.Notifications)
	}
}

// timeLeft returns a sentence that estimates the time remaining, or "" if there is no estimate yet.
func timeLeft(began time.Time, done, total int64) string {
	if done == 0 || done >= total || time.Since(began) < time.Second {
		return ""
	}
	return " About " + cli.FormatDuration(time.Duration(float64(time.Since(began))*float64(total-done)/float64(done))) +
		" left."
}

func describeImport(st *upstream.Status) string {
	from := st.Source.Address
	switch {
	case st.Phase == phases.None:
		return "No import is in progress."
	case st.Phase == phases.Failed && from == upstream.FilesSource:
		return "the import from files failed: " + st.Problem
	case st.Phase == phases.Failed && st.Source.WithoutPSYNC:
		return fmt.Sprintf("the import from %s failed: %s\nMake the cluster writable with `troupe import stop`, or "+
			"import again", from, st.Problem)
	case st.Phase == phases.Failed:
		return fmt.Sprintf("the import from %s failed: %s\nIf a replicated command failed, the cluster may contain "+
			"part of its transaction or later writes.\nRestart the import, or make the cluster writable with `troupe "+
			"import stop`",
			from, st.Problem)
	case st.Phase == phases.Connecting && st.Verified > 0:
		return fmt.Sprintf("Receiving and verifying the snapshot from %s: %s keys.", from, cli.FormatCount(st.Verified))
	case st.Phase == phases.Connecting && st.Scanned > 0:
		return fmt.Sprintf("Reading %s with SCAN and DUMP: %s of %s keys.",
			from, cli.FormatCount(st.Scanned), cli.FormatCount(max(st.Source.Keys, st.Scanned)))
	case st.Phase == phases.Connecting && st.Problem != "":
		return "Retrying: " + st.Problem
	case st.Phase == phases.Connecting:
		return "Waiting for the snapshot from " + from + "."
	case st.Phase == phases.Following && st.Source.WithoutPSYNC:
		return fmt.Sprintf("Following the keyspace notifications of %s: %s keys copied, and %s again after a change.",
			from, cli.FormatCount(st.Keys), cli.FormatCount(st.Applied))
	case st.Phase == phases.Following:
		return fmt.Sprintf("Following %s, %s bytes behind: %s keys copied, %s commands applied.",
			from, cli.FormatCount(st.LagBytes), cli.FormatCount(st.Keys), cli.FormatCount(st.Applied))
	}
	return fmt.Sprintf("Copying from %s: %s of %s keys.",
		from, cli.FormatCount(st.Keys), cli.FormatCount(max(st.Source.Keys, st.Keys)))
}

func (r *importRun) status() error {
	st, err := r.call("STATUS")
	if err != nil {
		return err
	}
	if st.Phase == phases.Failed {
		return errors.New(describeImport(&st))
	}
	r.printWarnings(&st)
	r.printf("%s", describeImport(&st))
	if st.Syncs > 1 || st.Resumes > 0 {
		r.printf("Partial resyncs: %d. Full syncs: %d.", st.Resumes, st.Syncs)
	}
	if st.Phase == phases.Following && st.Source.WithoutPSYNC {
		r.printNextWithoutPSYNC(&st)
	}
	return nil
}

// printNextWithoutPSYNC says how to finish an import without PSYNC, and for how long writes must stop.
func (r *importRun) printNextWithoutPSYNC(st *upstream.Status) {
	if st.CheckSeconds == 0 {
		r.printf("Next: run `troupe import check` to measure how long the switch will take.")
		return
	}
	r.printf("Next: stop all clients that write to the source, and run `troupe import switch`. It compares all keys "+
		"again, so expect writes to stop for about %s.", checkDuration(st))
}

// checkDuration estimates the duration of the final comparison from the last complete check.
func checkDuration(st *upstream.Status) string {
	return cli.FormatDuration(max(time.Duration(math.Ceil(st.CheckSeconds))*time.Second, upstream.MinQuietTime))
}

// replayAdvice names the commands that Redis replicates verbatim and whose result can differ in Troupe. The migration
// guide has the same list.
const replayAdvice = `The difference can return if the source's clients use one of these commands, which Troupe replays:
  SORT with BY, ALPHA and STORE, if weights are equal
  ZREMRANGEBYLEX, and ZRANGESTORE with BYLEX, if scores are not all equal
  GEOSEARCHSTORE, and GEORADIUS and GEORADIUSBYMEMBER with STORE or STOREDIST, by the rounding of distances
  VADD to a set that was created with REDUCE, by the rounding of vectors
  FT.SUGADD and FT.SUGDEL of a string with invalid UTF-8, a zero byte or a character above U+FFFF, such as an emoji
  FT.SUGADD without a payload, of a string that had one before FT.SUGDEL
  BF.* and CF.*, if the settings bf-* and cf-* differ, and CF.LOADCHUNK, whose data Redis does not replicate
  JSON.NUMINCRBY, JSON.NUMMULTBY and JSON.NUMPOWBY in an array of floats, by rounding
  JSON.*, with repeated or nested matches, with some filters, or if the command fails partway
  TS.INCRBY and TS.DECRBY without a TIMESTAMP, whose time Redis does not replicate
  TS.*, if the settings ts-* differ, or if a writer may not access the destination of a rule
  TS.DEL in a series with rules, and late samples if it also has NaN values or uses countnan
  TS.ALTER, if it raises a retention
  TS.ADD and TS.INCRBY of a new key without a hash tag, in a Redis Cluster with ts-compaction-policy
  EVAL and EVALSHA, if a source before Redis 7.0 replicates scripts instead of their effects
Suspend these commands until the switch.`

func (r *importRun) check() error {
	st, err := r.compare("CHECK")
	if err != nil {
		return err
	}
	r.printWarnings(&st)
	if st.Source.WithoutPSYNC {
		r.printNextWithoutPSYNC(&st)
	}
	return nil
}

// compare starts a check with the given arguments of TROUPE IMPORT, and waits for it. It returns an error if a
// difference prevents a switch.
func (r *importRun) compare(args ...string) (upstream.Status, error) {
	if _, err := r.call(args...); err != nil {
		return upstream.Status{}, err
	}
	st, err := r.await(func(st *upstream.Status) string {
		switch {
		case st.Check == nil || st.Check.Done:
			return ""
		case st.Check.Keys == 0:
			return "Starting the comparison."
		}
		return fmt.Sprintf("Compared %s keys of the source, and %s of the cluster.", cli.FormatCount(st.Check.Keys),
			cli.FormatCount(st.Check.ClusterKeys))
	})
	advice := replayAdvice
	if st.Source.WithoutPSYNC {
		advice = "These keys still differed after they had been copied again."
	}
	switch c := st.Check; {
	case err != nil:
		return st, err
	case c == nil:
		return st, errors.New("a new full sync is in progress; try again when it has finished")
	case c.Problem != "":
		return st, errors.New("the check could not finish: " + c.Problem)
	case c.Partial:
		return st, fmt.Errorf("the check stopped after %s differing keys; do not switch, and run the import again:\n  "+
			"%s\n%s", cli.FormatCount(c.Differences), strings.Join(c.Examples, "\n  "), advice)
	case c.Differences > 0:
		return st, fmt.Errorf("%s keys in %d slots differ; do not switch, and run the import again:\n  %s\n%s",
			cli.FormatCount(c.Differences), c.Slots, strings.Join(c.Examples, "\n  "), advice)
	case c.Copied > 0:
		r.printf("Keys that were out of date, and have been copied again or deleted: %s.", cli.FormatCount(c.Copied))
	}
	r.printPassedCheck(st.Check)
	return st, nil
}

func (r *importRun) printPassedCheck(c *upstream.Check) {
	if c.Tolerated == 0 {
		r.printf("All %s keys are equal, including values and expiries.", cli.FormatCount(c.Keys))
		return
	}
	r.printf("Warning: %s of %s keys may differ, which does not prevent the switch:\n  %s",
		cli.FormatCount(c.Tolerated), cli.FormatCount(c.Keys), strings.Join(c.ToleratedExamples, "\n  "))
	r.printf("All other keys are equal, including values and expiries.")
}

// switchWithoutPSYNC runs the final comparison and then the switch.
func (r *importRun) switchWithoutPSYNC(st *upstream.Status, ignored []string) error {
	if st.CheckSeconds > 0 {
		r.printf("Comparing all keys, which takes about %s. No client may write to the source.", checkDuration(st))
	} else {
		r.printf("Comparing all keys. No client may write to the source.")
	}
	if _, err := r.compare(append([]string{"COMPARE"}, ignored...)...); err != nil {
		return fmt.Errorf("the cluster has not switched: %w", err)
	}
	done, err := r.call("SWITCH")
	if err == nil {
		r.printf("Switched after %.1f s. The cluster has all data of %s; point its clients at the cluster now.",
			time.Since(r.began).Seconds(), done.Source.Address)
		if len(ignored) > 0 {
			r.printf("Keys that match %q may lack their latest writes.", ignored)
		}
		r.printWarnings(&done)
		r.printf("%s", done.Note)
	}
	return err
}

func (r *importRun) switchWrites(ignored []string) error {
	const maxAttempts = 20
	defer r.clearProgress()
	st, err := r.call("STATUS")
	if err != nil {
		return err
	}
	if st.Source.WithoutPSYNC {
		return r.switchWithoutPSYNC(&st, ignored)
	}
	st, err = r.call("SWITCH")
	for attempt := 1; err != nil && err.Error() == upstream.ErrBehind.Error() && attempt < maxAttempts &&
		r.ctx.Err() == nil; attempt++ {
		r.progress("Catching up with the source.")
		st, err = r.call("SWITCH")
	}
	if err == nil {
		r.printf("Switched. Writes were paused for %.0f ms. The cluster has every write that %s accepted; point its "+
			"clients at the cluster now.", math.Ceil(st.PauseMillis), st.Source.Address)
		r.printWarnings(&st)
		r.printf("%s", st.Note)
	}
	return err
}

func (r *importRun) stop(c *cobra.Command, confirmer *cli.Confirmation) error {
	// STATUS fails if the importing node is down, and stopping the import is the remedy for that.
	before, err := r.call("STATUS")
	if err == nil && before.Phase == phases.None {
		r.printf("%s", describeImport(&before))
		return nil
	}
	const warning = "A stopped import cannot be resumed, and the cluster accepts writes even if its " +
		"keys are incomplete or out of date. To finish the import, run `troupe import switch` instead."
	if err := confirmer.Confirm(c, warning); err != nil {
		return err
	}
	st, err := r.call("STOP")
	if err == nil {
		r.printWarnings(&st)
		if before.Source.WithoutPSYNC && before.Syncs > 0 {
			r.printf("Warning: the keys have not had their final comparison, so some may be missing or out of date.")
		}
		r.printf("The import is stopped. The cluster accepts writes.")
	}
	return err
}
