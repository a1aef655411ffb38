package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/troupedb/troupe/bench/terminal"
	"github.com/troupedb/troupe/gateway/redisync/upstream"
)

// importPoll is how often the node is asked how far an import is.
const importPollInterval = 100 * time.Millisecond

func importCommand() *cobra.Command {
	node := &nodeClient{}
	var confirmer confirmation
	cmd := &cobra.Command{
		Use:   "import SOURCE",
		Short: "Move in from a Redis that keeps running, or from its files",
		Long: "Makes the cluster a copy of SOURCE; what it had before is removed once all of SOURCE has been read. " +
			"Meanwhile the node needs disk space for both.\n\n" +
			"SOURCE is redis://[[user]:password@]host[:port] (rediss:// for TLS): a Redis, or any node of a Redis Cluster. " +
			"The cluster copies its keys and then follows each change, as a replica does, also after this command has ended. " +
			"Clients can read here meanwhile, and write after `troupe import switch`.\n\n" +
			"Or SOURCE is files on this machine: one or more RDB files, an AOF, or an appendonlydir.",
		Example: "  troupe import redis://old:6379\n  troupe import check\n  troupe import switch\n  troupe import /var/lib/redis/dump.rdb",
		Args:    cobra.ArbitraryArgs,
		RunE: func(c *cobra.Command, args []string) error {
			defer node.close()
			m := newImportRun(c, node)
			switch {
			case len(args) == 0:
				return errors.New("name a source: `troupe import redis://HOST:PORT`, or `troupe import dump.rdb`")
			case len(args) == 1 && strings.Contains(args[0], "://"):
				return m.fromServer(args[0], func() error { return m.confirmReplace(c, &confirmer) })
			}
			return m.fromFiles(args, func() error { return m.confirmReplace(c, &confirmer) })
		},
	}
	confirmer.addFlag(cmd)
	node.addFlags(cmd.PersistentFlags())
	add := func(name string, run func(*importRun) error, short, long string) {
		cmd.AddCommand(&cobra.Command{Use: name, Short: short, Long: long, Args: cobra.NoArgs, RunE: func(c *cobra.Command, _ []string) error {
			defer node.close()
			return run(newImportRun(c, node))
		}})
	}
	add("status", (*importRun).status, "Say how far the import is", "Says how far the import is. It ends with an error if that has failed.")
	add("check", (*importRun).check, "Read the source a second time, and compare every key",
		"Reads every key, value and expiry from the source and from the cluster with ordinary read commands, while the source serves. "+
			"It ends with an error if any differs.")
	add("switch", (*importRun).switchOver, "Stop writes at the source, and take them here",
		"Pauses writes at the source, waits for the last of them, and lets clients write here. The source keeps its keys, and refuses writes from then on, so that none is lost there. "+
			"So do its replicas. The switch is refused if a failover has replaced the source. "+
			"Afterwards stop any Sentinels before the source. A restart of a source server lifts its write block.")
	add("stop", (*importRun).stop, "Stop following, and leave the source as it is",
		"Ends the import, as REPLICAOF NO ONE does. The cluster keeps what it has and takes writes; so does the source.")
	return cmd
}

// importing is a run of `troupe import`.
type importRun struct {
	ctx             context.Context
	node            *nodeClient
	out             io.Writer
	began           time.Time
	lastProgress    time.Time // when progress was shown last
	progressVisible bool      // the cursor stands behind that
}

func newImportRun(c *cobra.Command, node *nodeClient) *importRun {
	return &importRun{ctx: c.Context(), node: node, out: c.OutOrStdout(), began: time.Now(), lastProgress: time.Now()}
}

// ask sends TROUPE IMPORT with these words.
func (m *importRun) call(args ...string) (st upstream.Status, err error) {
	text, err := m.node.call(append([]string{"TROUPE", "IMPORT"}, args...)...)
	if err == nil {
		err = json.Unmarshal([]byte(text), &st)
	}
	return st, err
}

func (m *importRun) printf(format string, args ...any) {
	m.clearProgress()
	fmt.Fprintln(m.out, wrapForTerminal(fmt.Sprintf(format, args...), m.out))
}

// progress shows a line that the next one replaces, or without a terminal one every few seconds.
func (m *importRun) progress(line string) {
	const every = 5 * time.Second
	if m.clearProgress(); terminal.IsTerminal(m.out) {
		fmt.Fprintf(m.out, "%.*s", terminal.Width(m.out)-1, line)
		m.progressVisible = true
	} else if time.Since(m.lastProgress) >= every {
		fmt.Fprintln(m.out, line)
		m.lastProgress = time.Now()
	}
}

func (m *importRun) clearProgress() {
	if m.progressVisible {
		fmt.Fprint(m.out, "\r\x1b[K")
		m.progressVisible = false
	}
}

// await shows what look says of the status, until that is nothing.
func (m *importRun) await(describe func(*upstream.Status) string) (upstream.Status, error) {
	defer m.clearProgress()
	for {
		st, err := m.call("STATUS")
		if err != nil {
			return st, err
		}
		if st.Phase == upstream.Failed || st.Phase == upstream.None {
			return st, errors.New(describeImport(&st))
		}
		line := describe(&st)
		if line == "" {
			return st, nil
		}
		m.progress(line)
		select {
		case <-time.After(importPollInterval):
		case <-m.ctx.Done():
			return st, errors.New("the cluster goes on by itself: see `troupe import status`, or end it with `troupe import stop`")
		}
	}
}

// mayReplace asks before keys are removed.
func (m *importRun) confirmReplace(c *cobra.Command, confirmer *confirmation) error {
	text, err := m.node.call("INFO", "keyspace", "cluster")
	switch {
	case err != nil:
		return err
	case strings.Contains(text, ":keys="):
		return confirmer.confirm(c, "The cluster has keys. An import removes all of them.")
	case strings.Contains(text, "cluster_enabled:1"): // the node counts only its own
		return confirmer.confirm(c, "An import removes all keys that other nodes of the cluster may have.")
	}
	return nil
}

func (m *importRun) fromServer(source string, confirm func() error) error {
	st, err := m.call("INSPECT", source)
	if err != nil {
		return err
	}
	s, what := &st.Source, st.Source.Product+" "+st.Source.Version
	if len(s.Masters) > 1 {
		what = fmt.Sprintf("a cluster of %s with %d masters", what, len(s.Masters))
	}
	if s.Version != "" {
		m.printf("%s is %s: %s keys in %s MB.", s.Address, what, formatCount(s.Keys), formatCount(s.Memory>>20+1))
	}
	if len(s.UnsupportedCommands) > 0 {
		m.printf("Its clients have used commands that Troupe does not have: %s.", strings.Join(s.UnsupportedCommands, ", "))
	}
	if err := confirm(); err != nil {
		return err
	}
	if _, err := m.call("START", source); err != nil {
		return err
	}
	m.began = time.Now()
	copying := m.began
	st, err = m.await(func(st *upstream.Status) string {
		switch st.Phase {
		case upstream.Following:
			return ""
		case upstream.Copying:
			return describeImport(st) + timeLeft(copying, st.Keys, st.Source.Keys)
		}
		copying = time.Now()
		return describeImport(st)
	})
	if st.Phase == upstream.Failed && st.Unchanged {
		m.printWarnings(&st)
		if _, stopErr := m.call("STOP"); stopErr == nil {
			return fmt.Errorf("nothing was imported from %s: %s\nThe cluster's data is unchanged, and it accepts writes",
				st.Source.Address, st.Problem)
		}
	}
	if err == nil {
		m.printWarnings(&st)
		m.printf("Copied %s keys in %.1f s. The cluster follows each change now, and clients can read here.", formatCount(st.Keys), time.Since(m.began).Seconds())
		m.printf("Next: `troupe import check` compares the two, `troupe import switch` moves the writes here.")
	}
	return err
}

// saySkipped names the data of the source that is not imported or may not work, if there is any.
func (m *importRun) printWarnings(st *upstream.Status) {
	if st.Skipped != "" {
		m.printf("%s", st.Skipped)
	}
	if st.Warning != "" {
		m.printf("%s", st.Warning)
	}
}

// timeLeft is a sentence about work that began then, "" if there is nothing to say yet.
func timeLeft(began time.Time, done, total int64) string {
	if done == 0 || done >= total || time.Since(began) < time.Second {
		return ""
	}
	return " About " + formatDuration(time.Duration(float64(time.Since(began))*float64(total-done)/float64(done))) + " left."
}

func describeImport(st *upstream.Status) string {
	from := st.Source.Address
	switch {
	case st.Phase == upstream.None:
		return "No import is under way."
	case st.Phase == upstream.Failed:
		return fmt.Sprintf("the import from %s has failed: %s\nIf a replicated command failed, the data here may include "+
			"part of its transaction or later writes.\nBegin it again, or let clients write here with `troupe import stop`",
			from, st.Problem)
	case st.Phase == upstream.Connecting && st.Verified > 0:
		return fmt.Sprintf("Receiving and verifying the snapshot of %s: %s keys.", from, formatCount(st.Verified))
	case st.Phase == upstream.Connecting && st.Problem != "":
		return "Trying again: " + st.Problem
	case st.Phase == upstream.Connecting:
		return "Waiting for the snapshot of " + from + "."
	case st.Phase == upstream.Following:
		return fmt.Sprintf("Following %s, %s bytes behind: %s keys copied, %s commands since.", from, formatCount(st.LagBytes), formatCount(st.Keys), formatCount(st.Applied))
	}
	return fmt.Sprintf("Copying from %s: %s of %s keys.", from, formatCount(st.Keys), formatCount(max(st.Source.Keys, st.Keys)))
}

func (m *importRun) status() error {
	st, err := m.call("STATUS")
	if err != nil {
		return err
	}
	if st.Phase == upstream.Failed {
		return errors.New(describeImport(&st))
	}
	m.printWarnings(&st)
	if m.printf("%s", describeImport(&st)); st.Syncs > 1 || st.Resumes > 0 {
		m.printf("Broken links that went on where they were: %d. Copies of all keys: %d.", st.Resumes, st.Syncs)
	}
	return nil
}

func (m *importRun) check() error {
	if _, err := m.call("CHECK"); err != nil {
		return err
	}
	st, err := m.await(func(st *upstream.Status) string {
		switch {
		case st.Check == nil || st.Check.Done:
			return ""
		case st.Check.Keys == 0:
			return "Reading the source a second time."
		}
		return "Compared " + formatCount(st.Check.Keys) + " keys."
	})
	switch c := st.Check; {
	case err != nil:
		return err
	case c == nil:
		return errors.New("all keys are being copied again: check after that")
	case c.Problem != "":
		return errors.New("nothing was compared: " + c.Problem)
	case c.Partial:
		return fmt.Errorf("the check stopped after %s keys that differ; do not switch, but import again:\n  %s",
			formatCount(c.Differences), strings.Join(c.Examples, "\n  "))
	case c.Differences > 0:
		return fmt.Errorf("%s keys in %d slots differ; do not switch, but import again:\n  %s", formatCount(c.Differences), c.Slots, strings.Join(c.Examples, "\n  "))
	}
	m.printf("All %s keys are equal, with their values and expiries.", formatCount(st.Check.Keys))
	return nil
}

func (m *importRun) switchOver() error {
	const tries = 20
	defer m.clearProgress()
	st, err := m.call("SWITCH")
	for try := 1; err != nil && err.Error() == upstream.ErrBehind.Error() && try < tries && m.ctx.Err() == nil; try++ {
		m.progress("Catching up with the source.")
		st, err = m.call("SWITCH")
	}
	if err == nil {
		m.printf("Switched, with a pause of writes of %.0f ms. The cluster has all that %s has taken: send its clients here now.", math.Ceil(st.PauseMillis), st.Source.Address)
		m.printf("%s", st.Note)
	}
	return err
}

func (m *importRun) stop() error {
	_, err := m.call("STOP")
	if err == nil {
		m.printf("The cluster follows no source, and takes writes.")
	}
	return err
}
