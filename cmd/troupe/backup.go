package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/troupedb/troupe/gateway/admin/health"
	"github.com/troupedb/troupe/gateway/control"
	"github.com/troupedb/troupe/gateway/redisync"
	"github.com/troupedb/troupe/gateway/snapshot/backup"
	"github.com/troupedb/troupe/gateway/suggest"
	"github.com/troupedb/troupe/shard/storage/rdb"
)

// backupRetryDelay is the delay before a failed periodic backup is retried, unless the next one is due sooner.
const backupRetryDelay = 30 * time.Second

// backupStatusInterval is how often a backup checks for unavailable shards while it waits for its snapshot.
const backupStatusInterval = 5 * time.Second

func backupCommand() *cobra.Command {
	node, b := &nodeClient{}, backupRun{}
	cmd := &cobra.Command{
		Use:   "backup DIR",
		Short: "Take a point-in-time backup of the whole cluster",
		Long: "Adds a backup to the local directory DIR while the cluster stays online. The backup is a single " +
			"RDB file, readable by redis-server, with the keys and functions of all nodes at one point in time. " +
			"DIR/index.json lists the backups. Users and settings are not included.\n\n" +
			"While shards are unavailable, the backup says that it is waiting for them, or fails. While a data " +
			"loss is unacknowledged, it prints a warning, and --keep deletes nothing.\n\n" +
			"During the backup, the node that you connect to needs free disk space for twice the size of the data.",
		Example: "  troupe backup /backups\n  troupe backup /backups --every 1h --keep 24",
		Args:    cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) (err error) {
			if b.interval < 0 || b.keep < 0 {
				return errors.New("--every and --keep cannot be negative")
			}
			if err := requireLocalPath(args[0]); err != nil {
				return err
			}
			b.importRun, b.dir = newImportRun(c, node), args[0]
			if b.store, err = backup.Open(b.dir); err != nil {
				return fmt.Errorf("%w; choose another directory", err)
			}
			defer b.store.Close()
			return b.run()
		},
	}
	cmd.Flags().DurationVar(&b.interval, "every", 0, "keep running and take a backup at this `interval`, such as 15m")
	cmd.Flags().IntVar(&b.keep, "keep", 0,
		"keep only this `number` of the newest backups in DIR, and the last one before a sharp drop in the number "+
			"of keys; by default all are kept")
	cmd.Flags().BoolVar(&b.forValkey, "valkey", false,
		"write the file for Valkey 9.1, which has its own format for hash fields that expire")
	node.addFlags(cmd.Flags())
	return cmd
}

// backupRun holds the state of `troupe backup`.
type backupRun struct {
	*importRun
	dir       string
	store     *backup.Store
	interval  time.Duration
	keep      int
	forValkey bool
}

// run takes one backup, or periodic backups with --every. A failure of the first backup is fatal, because it usually
// indicates a wrong flag. Later failures are retried.
func (b *backupRun) run() error {
	if err := b.backUpOnce(); err != nil || b.interval == 0 {
		return err
	}
	for next := b.began.Add(b.interval); ; {
		select {
		case <-b.ctx.Done():
			return nil
		case <-time.After(time.Until(next)):
		}
		err := b.backUpOnce()
		if next = b.began.Add(b.interval); err != nil && b.ctx.Err() == nil {
			next = time.Now().Add(min(b.interval, backupRetryDelay))
			b.printf("Backup FAILED, retrying at %s: %v", next.Format(time.TimeOnly), err)
		}
	}
}

// backUpOnce takes one backup, and prunes old backups if --keep is set. It gets the RDB file as redis-cli --rdb does,
// by sending SYNC with the rdb-only option.
func (b *backupRun) backUpOnce() error {
	defer b.node.close()
	defer b.clearProgress()
	b.began = time.Now()
	st, err := b.node.status()
	if err != nil {
		return err
	}
	replconf := []string{"REPLCONF", "rdb-only", "1"}
	if b.forValkey {
		replconf = append(replconf, "version", redisync.ValkeyRelease)
	}
	if _, err := b.node.call(replconf...); err != nil {
		return err
	}
	conn := b.node.conn
	defer context.AfterFunc(b.ctx, func() { _ = conn.Close() })()
	if err := conn.Send([]byte("SYNC")); err != nil {
		return err
	}
	checked := time.Now()
	file, size, err := conn.Snapshot(replyTimeout, func() {
		if time.Since(checked) >= backupStatusInterval {
			latest, _ := b.freshStatus() // If this fails, the previous status is good enough for a progress line.
			st, checked = cmp.Or(latest, st), time.Now()
		}
		b.progress(snapshotProgress(st, time.Since(b.began)))
	})
	if err != nil && b.ctx.Err() != nil {
		return b.ctx.Err()
	}
	// Read the status again, because shards may have become unavailable or lost their data during the snapshot.
	latest, statusErr := b.freshStatus()
	if st = cmp.Or(latest, st); err != nil {
		return snapshotError(b.node.addr(), st, err)
	}
	e, err := b.store.Add(st.Name, b.began, len(st.Losses) > 0,
		io.TeeReader(file, &downloadProgress{b.progress, time.Now(), 0, size}))
	if err != nil {
		return cmp.Or(b.ctx.Err(), fmt.Errorf("no backup was added to %s: %w", b.dir, err))
	}
	b.printf("Saved %s to %s in %s.",
		formatKeys(e.Keys), filepath.Join(b.dir, e.File), formatDuration(time.Since(b.began)))
	switch {
	case e.AfterLoss:
		b.warnOfLoss(st.Losses[0])
	case b.keep > 0 && statusErr != nil && b.interval == 0:
		return fmt.Errorf("the backup was saved, but none was deleted despite --keep %d, because the check for data "+
			"loss failed: %w", b.keep, statusErr)
	case b.keep > 0 && statusErr != nil: // The next backup tries again.
		b.printf("No backup was deleted despite --keep %d, because the check for data loss failed: %v.",
			b.keep, statusErr)
	case b.keep > 0:
		return b.prune()
	}
	return nil
}

// freshStatus returns the cluster's status. It opens a second connection, because SYNC occupies the first.
func (b *backupRun) freshStatus() (*control.ClusterStatus, error) {
	node := *b.node
	node.conn = nil
	defer node.close()
	return node.status()
}

// warnOfLoss says that the new backup follows an unacknowledged loss, and names the newest backup that precedes it.
func (b *backupRun) warnOfLoss(loss control.LossStatus) {
	at := time.UnixMilli(loss.At)
	b.printf("WARNING: this backup follows an unacknowledged data loss, and may lack the lost data. At %s, %s.",
		at.Format(time.DateTime), health.DescribeLoss(loss))
	if e := b.store.NewestBeforeLoss(at); e != nil {
		b.printf("The newest backup from before the loss is %s (%s). `troupe cluster status` shows how to load the "+
			"missing keys from it.", filepath.Join(b.dir, e.File), formatKeys(e.Keys))
	}
	if b.keep > 0 {
		b.printf("No backup is deleted despite --keep %d until the loss is acknowledged.", b.keep)
	}
}

// unavailableShards returns the number of shards that are not being served.
func unavailableShards(st *control.ClusterStatus) (n int) {
	for i := range st.Shards {
		if !st.Shards[i].Up {
			n++
		}
	}
	return n
}

// snapshotProgress returns the progress line of a backup that is waiting for its snapshot.
func snapshotProgress(st *control.ClusterStatus, elapsed time.Duration) string {
	if n := unavailableShards(st); n > 0 {
		return fmt.Sprintf("Waiting for %s (%s elapsed). A backup needs all shards.",
			plural(n, "unavailable shard"), formatDuration(elapsed))
	}
	return fmt.Sprintf("Taking a snapshot of %s (%s elapsed).", formatKeys(totalKeys(st)), formatDuration(elapsed))
}

// snapshotError adds advice to the error with which the node at addr failed to take a snapshot. st is the most
// recent status of the cluster.
func snapshotError(addr string, st *control.ClusterStatus, err error) error {
	if strings.Contains(err.Error(), syscall.ENOSPC.Error()) { // The node's error arrives as text.
		return fmt.Errorf("%w; free disk space for twice the size of the data on the node at %s, or select another "+
			"node with --host and --port", err, addr)
	}
	if strings.Contains(err.Error(), rdb.ErrIncompatible.Error()) {
		return fmt.Errorf("%w; delete the key, or leave out --valkey", err)
	}
	if n := unavailableShards(st); n > 0 {
		err = fmt.Errorf("the backup failed because of %s (%w)", plural(n, "unavailable shard"), err)
	}
	return fmt.Errorf("%w; retry when `troupe cluster status` shows that all shards are available and none is moving",
		err)
}

// prune applies --keep, and says what it has deleted or spared.
func (b *backupRun) prune() error {
	deleted, spared, err := b.store.Prune(b.keep)
	for _, e := range deleted {
		b.printf("Deleted %s (%s) because of --keep %d.", filepath.Join(b.dir, e.File), formatKeys(e.Keys), b.keep)
	}
	for _, e := range spared {
		b.printf("Kept %s (%s) despite --keep %d, because the number of keys dropped sharply after it. If that was "+
			"intended, delete the file.", filepath.Join(b.dir, e.File), formatKeys(e.Keys), b.keep)
	}
	return err
}

// totalKeys returns the number of keys that the nodes have reported, or control.Unknown if any node's count is unknown.
func totalKeys(st *control.ClusterStatus) (keys int64) {
	for i := range st.Nodes {
		if st.Nodes[i].Keys == control.Unknown {
			return control.Unknown
		}
		keys += st.Nodes[i].Keys
	}
	return keys
}

// downloadProgress is a writer that reports how much of a file has been received.
type downloadProgress struct {
	show       func(string)
	began      time.Time
	done, size int64
}

func (d *downloadProgress) Write(b []byte) (int, error) {
	d.done += int64(len(b))
	d.show(fmt.Sprintf("Saved %d%%.%s", 100*d.done/d.size, timeLeft(d.began, d.done, d.size)))
	return len(b), nil
}

func restoreCommand() *cobra.Command {
	node := &nodeClient{}
	cmd := &cobra.Command{
		Use:   "restore DIR",
		Short: "Restore a backup into an empty cluster",
		Long: "Restores the newest backup in the directory DIR into a cluster of any size. To restore an earlier " +
			"backup, pass its file instead. The cluster must be empty, and the file must match its recorded checksum.",
		Example: "  troupe restore /backups",
		Args:    cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			defer node.close()
			return restore(newImportRun(c, node), args[0])
		},
	}
	node.addFlags(cmd.Flags())
	return cmd
}

// restore loads a backup into the cluster, which must be empty. path is either the file of a backup, or a backup
// directory, in which case the newest backup is used.
func restore(run *importRun, path string) error {
	if err := requireLocalPath(path); err != nil {
		return err
	}
	dir, name := path, ""
	if info, err := os.Stat(path); err != nil {
		return err
	} else if !info.IsDir() {
		dir, name = filepath.Split(path)
	}
	entries, err := backup.List(dir)
	if entries = slices.DeleteFunc(entries, func(e backup.Entry) bool {
		return name != "" && e.File != name
	}); len(entries) == 0 {
		return cmp.Or(err, fmt.Errorf("%s is not a backup created by `troupe backup`; use `troupe import FILE` to "+
			"load any other RDB file", path))
	}
	e := entries[len(entries)-1]
	warnOfDrops(run, dir, entries[:len(entries)-1])
	if earlier := backup.NewestWithKeys(entries); e.Keys == 0 && earlier != nil {
		return fmt.Errorf("nothing was restored, because the newest backup, %s, has no keys; to restore the newest "+
			"one with keys (%s), run `troupe restore %s`", filepath.Join(dir, e.File), formatCount(earlier.Keys),
			suggest.Quote(filepath.Join(dir, earlier.File)))
	}
	run.printf("The backup taken at %s contains %s.", e.Started.Local().Format(time.DateTime), formatKeys(e.Keys))
	if e.AfterLoss {
		run.printf("WARNING: this backup follows a data loss, and may lack the lost data. To restore that data, pass " +
			"the file of an earlier backup instead.")
	}
	if err := e.Verify(dir); err != nil {
		return fmt.Errorf("%w; pass the file of an earlier backup instead", err)
	}
	path = filepath.Join(dir, e.File)
	return run.fromFiles([]string{path}, func() error {
		if nonEmpty, err := hasKeys(run.node); err != nil || !nonEmpty {
			return err
		}
		return fmt.Errorf("nothing was restored, because the cluster is not empty; to add the keys that it lacks, "+
			"run `troupe import --merge %s`. To replace all of its keys instead, and lose every write since the "+
			"backup, run `troupe import %s`", suggest.Quote(path), suggest.Quote(path))
	})
}

// warnOfDrops names those of the earlier backups that precede a sharp drop in the number of keys.
func warnOfDrops(run *importRun, dir string, earlier []backup.Entry) {
	for _, e := range earlier {
		if e.BeforeDrop && e.Exists(dir) {
			run.printf("WARNING: the number of keys dropped sharply after an earlier backup with %s. To add the "+
				"missing keys from it, run `troupe import --merge %s`.",
				formatKeys(e.Keys), suggest.Quote(filepath.Join(dir, e.File)))
		}
	}
}

// hasKeys reports whether any node may hold keys.
func hasKeys(node *nodeClient) (bool, error) {
	text, err := node.call("INFO", "keyspace", "cluster")
	if found := strings.Contains(text, ":keys="); found || !strings.Contains(text, "cluster_enabled:1") {
		return found, err
	}
	st, err := node.status() // on a cluster-mode port, INFO counts only the node's own keys
	return err == nil && len(st.Nodes) > 1 && totalKeys(st) != 0, err
}
