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
	"time"

	"github.com/spf13/cobra"

	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/gateway/snapshot/backup"
	"github.com/troupedb/troupe/gateway/suggest"
)

// backupAgain is after what time a backup of --every is tried again that has failed, if the next is not due before.
const backupRetryDelay = 30 * time.Second

func backupCommand() *cobra.Command {
	node, b := &nodeClient{}, backupRun{}
	cmd := &cobra.Command{
		Use:   "backup DIR",
		Short: "Save the keys of the whole cluster, as they are at one moment",
		Long: "Adds a backup to the folder DIR on this machine, while the cluster serves: all keys and functions of all nodes as they " +
			"were at one moment, in one RDB file that a redis-server reads too. DIR/index.json lists the backups. " +
			"Users and settings are not saved.\n\nThe node that is asked needs room for twice the data in its own folder meanwhile.",
		Example: "  troupe backup /backups\n  troupe backup /backups --every 1h --keep 24",
		Args:    cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) (err error) {
			if b.every < 0 || b.keep < 0 {
				return errors.New("--every and --keep cannot be negative")
			}
			if err := requireLocalPath(args[0]); err != nil {
				return err
			}
			b.importRun, b.dir = newImportRun(c, node), args[0]
			if b.store, err = backup.Open(b.dir); err != nil {
				return fmt.Errorf("%w: name another folder", err)
			}
			defer b.store.Close()
			return b.run()
		},
	}
	cmd.Flags().DurationVar(&b.every, "every", 0, "go on, with this `time` from one backup to the next, such as 15m")
	cmd.Flags().IntVar(&b.keep, "keep", 0, "`number` of backups that stay in DIR, the newest; without it all stay")
	node.addFlags(cmd.Flags())
	return cmd
}

// backups is a run of `troupe backup`.
type backupRun struct {
	*importRun
	dir   string
	store *backup.Store
	every time.Duration
	keep  int
}

// run makes backups. Only a failure of the first one ends it: that may be a wrong flag.
func (b *backupRun) run() error {
	if err := b.backUpOnce(); err != nil || b.every == 0 {
		return err
	}
	for next := b.began.Add(b.every); ; {
		select {
		case <-b.ctx.Done():
			return nil
		case <-time.After(time.Until(next)):
		}
		err := b.backUpOnce()
		if next = b.began.Add(b.every); err != nil && b.ctx.Err() == nil {
			next = time.Now().Add(min(b.every, backupRetryDelay))
			b.printf("This backup has FAILED, and is tried again at %s: %v", next.Format(time.TimeOnly), err)
		}
	}
}

// one makes a backup.
func (b *backupRun) backUpOnce() error {
	defer b.node.close()
	defer b.clearProgress()
	b.began = time.Now()
	st, err := b.node.status()
	if err != nil {
		return err
	}
	if _, err := b.node.call("REPLCONF", "rdb-only", "1"); err != nil {
		return err
	}
	conn := b.node.conn
	defer context.AfterFunc(b.ctx, func() { _ = conn.Close() })()
	if err := conn.Send([]byte("SYNC")); err != nil {
		return err
	}
	file, size, err := conn.Snapshot(replyTimeout, func() {
		b.progress(fmt.Sprintf("The cluster has been copying %s for %s.", formatKeys(totalKeys(st)), formatDuration(time.Since(b.began))))
	})
	if err != nil {
		return cmp.Or(b.ctx.Err(), fmt.Errorf("%w: try again when `troupe cluster status` says that all shards are served, and none moves", err))
	}
	e, err := b.store.Add(st.Name, b.began, io.TeeReader(file, &downloadProgress{b.progress, time.Now(), 0, size}))
	if err != nil {
		return cmp.Or(b.ctx.Err(), fmt.Errorf("no backup was added to %s: %w", b.dir, err))
	}
	b.printf("Saved %s to %s in %s.", formatKeys(e.Keys), filepath.Join(b.dir, e.File), formatDuration(time.Since(b.began)))
	if b.keep > 0 {
		return b.store.Prune(b.keep)
	}
	return nil
}

// allKeys returns how many keys the nodes have reported, or session.Unknown.
func totalKeys(st *session.ClusterStatus) (keys int64) {
	for i := range st.Nodes {
		if st.Nodes[i].Keys == session.Unknown {
			return session.Unknown
		}
		keys += st.Nodes[i].Keys
	}
	return keys
}

// download shows how much of a file has come.
type downloadProgress struct {
	show       func(string)
	began      time.Time
	done, size int64
}

func (d *downloadProgress) Write(b []byte) (int, error) {
	d.done += int64(len(b))
	d.show(fmt.Sprintf("Saved %d %%.%s", 100*d.done/d.size, timeLeft(d.began, d.done, d.size)))
	return len(b), nil
}

func restoreCommand() *cobra.Command {
	node := &nodeClient{}
	cmd := &cobra.Command{
		Use:   "restore DIR",
		Short: "Load a backup into a cluster that has no keys",
		Long: "Loads the newest backup in the folder DIR into a cluster of any number of nodes; for an earlier one name its file. " +
			"It refuses a cluster that has keys, and a file that is not as it was written.",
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

func restore(m *importRun, path string) error {
	if err := requireLocalPath(path); err != nil {
		return err
	}
	dir, name := path, ""
	if about, err := os.Stat(path); err != nil {
		return err
	} else if !about.IsDir() {
		dir, name = filepath.Split(path)
	}
	all, err := backup.List(dir)
	if all = slices.DeleteFunc(all, func(e backup.Entry) bool { return name != "" && e.File != name }); len(all) == 0 {
		return cmp.Or(err, fmt.Errorf("%s is nothing that `troupe backup` has made: `troupe import FILE` loads any RDB file", path))
	}
	e := all[len(all)-1]
	m.printf("The backup of %s has %s.", e.Started.Local().Format(time.DateTime), formatKeys(e.Keys))
	if err := e.Verify(dir); err != nil {
		return fmt.Errorf("%w: name the file of an earlier backup", err)
	}
	path = filepath.Join(dir, e.File)
	return m.fromFiles([]string{path}, func() error {
		if has, err := hasKeys(m.node); err != nil || !has {
			return err
		}
		return fmt.Errorf("the cluster has keys, so nothing was restored: `troupe import %s` replaces them", suggest.Quote(path))
	})
}

// hasKeys tells whether any node may have keys.
func hasKeys(node *nodeClient) (bool, error) {
	text, err := node.call("INFO", "keyspace", "cluster")
	if has := strings.Contains(text, ":keys="); has || !strings.Contains(text, "cluster_enabled:1") {
		return has, err
	}
	st, err := node.status() // at this port INFO counts the node's own only
	return err == nil && len(st.Nodes) > 1 && totalKeys(st) != 0, err
}
