package datacmd

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/troupedb/troupe/bench/terminal"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/gateway/admin/health"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/node/version"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/storage/rdb"
)

// backupStatusInterval is how often a backup checks for unavailable shards while it waits for its snapshot.
const backupStatusInterval = 5 * time.Second

// BackupCommand returns `troupe backup`.
func BackupCommand() *cobra.Command {
	node, b := &cli.NodeClient{}, backupRun{}
	var confirmer cli.Confirmation
	cmd := &cobra.Command{
		Use:   "backup FILE",
		Short: "Save the cluster to an RDB file, or inspect a continuous backup",
		Long: "Saves the keys and functions of all nodes at one point in time to the local RDB file FILE, which " +
			"redis-server can read. The cluster stays online. An existing RDB file is replaced only after " +
			"confirmation and once the new one has been verified, and never loses its keys to an empty backup. The " +
			"node that you connect to needs free disk space for twice the size of the data.\n\n" +
			"For regular backups, give the nodes --backup-url instead. They then back up continuously, and the " +
			"commands below inspect their archive.",
		Example: "  troupe backup dump.rdb\n  troupe backup list /mnt/backups",
		Args:    cobra.ArbitraryArgs,
		RunE: func(c *cobra.Command, args []string) error {
			defer node.Close()
			switch {
			case len(args) == 0:
				return &cli.UsageError{Cmd: c, Text: "backup: expected FILE or a command"}
			case len(args) > 1 || isMistypedCommand(c, args[0]):
				return cli.ArgsError(c, args)
			case cli.IsBareWord(args[0]):
				return fmt.Errorf("backup: %q is not a command; `troupe cluster status` shows the state of "+
					"continuous backup, and `troupe backup --help` lists the commands. To save the cluster to a file "+
					"with this name, pass ./%[1]s", args[0])
			case isArchiveURL(args[0]):
				return fmt.Errorf("%s is not a file; pass the name of an RDB file, or give the nodes --backup-url "+
					"for a continuous backup", terminal.Quote(args[0]))
			}
			if err := confirmer.ConfirmReplace(c, args[0]); err != nil {
				return err
			}
			b.importRun = newImportRun(c, node)
			return b.run(args[0])
		},
	}
	cmd.Flags().BoolVar(&b.forValkey, "valkey", false,
		"write the file for Valkey 9.1, which has its own format for hash fields that expire")
	confirmer.AddFlag(cmd, node)
	node.AddFlags(cmd.Flags())
	cmd.AddCommand(backupListCommand(), backupVerifyCommand(), backupTakeOverCommand(), backupAllowWritesCommand(),
		backupPruneCommand())
	return cmd
}

// isMistypedCommand reports whether the argument of `troupe backup` resembles one of its subcommands.
func isMistypedCommand(cmd *cobra.Command, arg string) bool {
	var names []string
	for _, sub := range cmd.Commands() {
		names = append(names, sub.Name())
	}
	return cli.IsBareWord(arg) && terminal.Closest(arg, names) != ""
}

// backupRun holds the state of `troupe backup`.
type backupRun struct {
	*importRun
	forValkey bool
	st        *control.ClusterStatus // the latest that is known
}

func (b *backupRun) run(path string) error {
	var keys int
	if err := cli.ReplaceFile(path, func(file *os.File) error {
		snapshot, err := b.requestSnapshot()
		if err == nil {
			keys, err = copyRDB(file, snapshot)
		}
		if err == nil {
			err = checkReplaceable(path, keys)
		}
		return cmp.Or(b.ctx.Err(), err)
	}); err != nil {
		b.clearProgress()
		return err
	}
	b.printf("Saved %s to %s in %s.", cli.FormatKeys(int64(keys)), path, cli.FormatDuration(time.Since(b.began)))
	if len(b.st.Losses) > 0 {
		loss := b.st.Losses[0]
		b.printf("WARNING: this backup follows an unacknowledged data loss, and may lack the lost data. At %s, %s.",
			time.UnixMilli(loss.At).Format(time.DateTime), health.DescribeLoss(loss))
	}
	return nil
}

// requestSnapshot gets an RDB file as redis-cli --rdb does, by sending SYNC with the rdb-only option.
func (b *backupRun) requestSnapshot() (_ io.Reader, err error) {
	if b.st, err = b.node.Status(); err != nil {
		return nil, err
	}
	replconf := []string{"REPLCONF", "rdb-only", "1"}
	if b.forValkey {
		replconf = append(replconf, "version", version.ValkeyRelease)
	}
	if _, err := b.node.Call(replconf...); err != nil {
		return nil, err
	}
	conn := b.node.Conn
	context.AfterFunc(b.ctx, func() { _ = conn.Close() })
	if err := conn.Send([]byte("SYNC")); err != nil {
		return nil, err
	}
	checked := time.Now()
	file, size, err := conn.Snapshot(cli.ReplyTimeout, func() {
		if time.Since(checked) >= backupStatusInterval {
			b.refreshStatus()
			checked = time.Now()
		}
		b.progress(snapshotProgress(b.st, time.Since(b.began)))
	})
	b.refreshStatus() // Shards may have become unavailable or lost their data during the snapshot.
	if err != nil {
		return nil, snapshotError(b.node.Addr(), b.st, err)
	}
	return io.TeeReader(file, &downloadProgress{b.progress, time.Now(), 0, size}), nil
}

// checkReplaceable returns an error if replacing the file at path with a backup of the given number of keys is probably
// a mistake, such as typing `backup` for `restore` on a new cluster.
func checkReplaceable(path string, keys int) error {
	old, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	defer old.Close()
	r := bufio.NewReader(old)
	start, _ := r.Peek(len("VALKEY")) // A shorter file is judged by what it has.
	switch {
	case len(start) == 0:
		return nil
	case !bytes.HasPrefix(start, []byte("REDIS")) && string(start) != "VALKEY":
		return fmt.Errorf("%s exists and is not an RDB file; choose another name, or delete it first",
			terminal.Quote(path))
	case keys > 0:
		return nil
	}
	if oldKeys, err := copyRDB(io.Discard, r); err == nil && oldKeys == 0 {
		return nil
	}
	return fmt.Errorf("the cluster is empty, so %s was not replaced; to load that file, use `troupe restore`, and to "+
		"replace it, delete it first", terminal.Quote(path))
}

// copyRDB copies an RDB file and returns its number of keys. It fails unless the whole file can be decoded.
func copyRDB(dst io.Writer, src io.Reader) (keys int, _ error) {
	summary, err := rdb.Read(io.TeeReader(src, dst), rdb.Options{
		Config: engine.DefaultConfig(), Shards: 1, Shard: func(uint16) int { return 0 },
		Emit: func(_ int, ops []byte) ([]byte, error) { return ops[:0], nil },
	})
	return summary.Keys, err
}

// refreshStatus updates b.st if it can. It opens a second connection, because SYNC occupies the first.
func (b *backupRun) refreshStatus() {
	node := *b.node
	node.Conn = nil
	defer node.Close()
	if st, err := node.Status(); err == nil {
		b.st = st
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
			cli.Plural(n, "unavailable shard"), cli.FormatDuration(elapsed))
	}
	return fmt.Sprintf("Taking a snapshot of %s (%s elapsed).", cli.FormatKeys(st.TotalKeys()),
		cli.FormatDuration(elapsed))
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
		err = fmt.Errorf("the backup failed because of %s (%w)", cli.Plural(n, "unavailable shard"), err)
	}
	return fmt.Errorf("%w; retry when `troupe cluster status` shows that all shards are available and none is moving",
		err)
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
