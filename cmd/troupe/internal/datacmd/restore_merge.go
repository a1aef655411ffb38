package datacmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/gateway/backup/snapshot/dump"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/redisync/upstream"
	"github.com/troupedb/troupe/gateway/resp"
	"github.com/troupedb/troupe/gateway/resp/client"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/storage/rdb"
)

// A merge adds the keys of an RDB file to a cluster that keeps serving. Unlike an import, the merge runs
// in this process and sends one RESTORE for each key. RESTORE refuses a key that exists, so a merge cannot undo a
// client's write, and an interrupted merge can be repeated.

// A batch of RESTORE commands is sent when it reaches one of these limits.
const (
	maxMergeBatchKeys  = 256
	maxMergeBatchBytes = 1 << 20
)

// verifyProgressKeys is the number of keys that are verified between two progress lines.
const verifyProgressKeys = 100_000

var errClusterFull = errors.New("the cluster has reached maxmemory")

// mergeFlags holds the flags of `troupe restore` that select a merge.
type mergeFlags struct {
	merge, overwrite bool
	slots            *dump.SlotSet // nil selects all slots
}

func (m *mergeFlags) add(cmd *cobra.Command) {
	f := cmd.Flags()
	f.BoolVar(&m.merge, "merge", false, "add missing keys to the cluster and leave existing keys unchanged")
	f.Func("slots", "merge only the keys in these `slots`, such as 0-1023,5000", func(text string) (err error) {
		if m.slots, err = dump.ParseSlotSet(text); err == nil && m.slots.Len() == 0 {
			return errors.New("name at least one slot")
		}
		return err
	})
	f.BoolVar(&m.overwrite, "overwrite", false, "like --merge, but also overwrite existing keys")
}

func (m *mergeFlags) given() bool { return m.merge || m.overwrite || m.slots != nil }

// mergeRun holds the state of a merge.
type mergeRun struct {
	*importRun
	mergeFlags
	patterns   *topology.KeyPatterns // the cluster's key patterns, which determine the slot of a key
	maxPayload int64                 // the cluster's proto-max-bulk-len

	db      int      // the database that the connection has selected
	batch   []byte   // commands that have not been sent
	pending []string // the key of each command in batch

	total, written, kept, libraries int64
	evictedBefore                   int64 // see evictedKeys
}

// mergeFile merges an RDB file into the cluster. It verifies the file before it changes anything.
func (r *importRun) mergeFile(path string, flags mergeFlags) error {
	m := &mergeRun{importRun: r, mergeFlags: flags}
	if err := m.readSettings(); err != nil {
		return err
	}
	if _, err := m.scan(path, m.verify); err != nil {
		return fmt.Errorf("%w\nThe cluster's data is unchanged", err)
	}
	m.began, m.evictedBefore = time.Now(), m.evictedKeys()
	switch err := m.load(path); {
	case errors.Is(err, errClusterFull):
		return fmt.Errorf("%w\nThe merge is incomplete. Raise maxmemory, add nodes or delete keys, and then run "+
			"the same command again", err)
	case err != nil:
		return fmt.Errorf("%w\nThe merge is incomplete. Run the same command again to finish it", err)
	}
	m.printSummary()
	return nil
}

// readSettings fetches the cluster's key patterns and its limit on the size of an argument.
func (m *mergeRun) readSettings() error {
	v, err := m.node.Query("TROUPE", "KEY-PATTERN", "LIST")
	if err != nil {
		return err
	}
	var patterns []string
	for _, p := range v.Elems {
		patterns = append(patterns, string(p.Text))
	}
	if m.patterns, err = topology.NewKeyPatterns(patterns...); err != nil {
		return err
	}
	m.maxPayload = resp.DefaultLimits().MaxBulk
	// A user who may not run CONFIG GET can still merge values within the default limit.
	if v, err := m.node.Query("CONFIG", "GET", "proto-max-bulk-len"); err == nil && len(v.Elems) == 2 {
		m.maxPayload, err = strconv.ParseInt(string(v.Elems[1].Text), 10, 64)
		return err
	}
	return nil
}

// scan decodes an RDB file, and calls visit for each key that is in the selected slots and has not expired.
func (m *mergeRun) scan(path string, visit func(io.ReaderAt, *rdb.Record) error) (*rdb.Summary, error) {
	f, size, err := openRDBFile(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	summary, err := rdb.Read(f, rdb.Options{
		Config: engine.DefaultConfig(), Now: time.Now().UnixMilli(), Shards: 1, Shard: func(uint16) int { return 0 },
		Emit: func(_ int, ops []byte) ([]byte, error) { return ops, context.Cause(m.ctx) },
		Skip: func(key []byte) bool { return m.slots != nil && !m.slots.Has(int(slot.Under(m.patterns, key))) },
		// The decoded operations are discarded, because RESTORE takes a value as it is stored in the file.
		Visit: func(record *rdb.Record) error { return visit(f, record) },
	})
	if err == nil && summary.Bytes != size {
		err = upstream.ErrTrailingBytes
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return summary, nil
}

func (m *mergeRun) verify(_ io.ReaderAt, record *rdb.Record) error {
	if record.PayloadSize() > m.maxPayload {
		return fmt.Errorf("the value of %s exceeds proto-max-bulk-len; raise that setting and "+
			"client-query-buffer-limit above %d", client.Quote(record.Key), record.PayloadSize())
	}
	if m.total++; m.total%verifyProgressKeys == 0 {
		m.progress("Verified " + cli.FormatKeys(m.total) + ".")
	}
	return nil
}

// load merges the file. With --slots, it leaves the function libraries alone, because they belong to no slot.
func (m *mergeRun) load(path string) error {
	summary, err := m.scan(path, m.restore)
	if err != nil {
		return err
	}
	if err := m.flush(); err != nil || m.slots != nil {
		return err
	}
	for _, code := range summary.Libraries {
		args := []string{"FUNCTION", "LOAD", code}
		if m.overwrite {
			args = []string{"FUNCTION", "LOAD", "REPLACE", code}
		}
		if _, err := m.node.Call(args...); err == nil {
			m.libraries++
		} else if strings.HasPrefix(err.Error(), "OOM ") {
			return fmt.Errorf("cannot load a function library of %s: %w", path, errClusterFull)
		} else if m.overwrite || !strings.HasSuffix(err.Error(), "already exists") {
			return fmt.Errorf("cannot load a function library of %s: %w", path, err)
		}
	}
	return nil
}

// restore adds the RESTORE command for a key to the batch.
func (m *mergeRun) restore(file io.ReaderAt, record *rdb.Record) error {
	if record.DB != m.db {
		if err := m.flush(); err != nil {
			return err
		}
		if _, err := m.node.Call("SELECT", strconv.Itoa(record.DB)); err != nil {
			return err
		}
		m.db = record.DB
	}
	payload, err := record.Payload(file)
	if err != nil {
		return err
	}
	expiry := strconv.AppendInt(nil, record.Expiry, 10)
	args := [][]byte{[]byte("RESTORE"), record.Key, expiry, payload, []byte("ABSTTL")}
	if m.overwrite {
		args = append(args, []byte("REPLACE"))
	}
	m.batch, m.pending = append(m.batch, client.Command(args...)...), append(m.pending, string(record.Key))
	if len(m.pending) < maxMergeBatchKeys && len(m.batch) < maxMergeBatchBytes {
		return nil
	}
	return m.flush()
}

// flush sends the batch and reads its replies.
func (m *mergeRun) flush() error {
	conn := m.node.Conn
	defer context.AfterFunc(m.ctx, func() { _ = conn.Close() })()
	sendErr := conn.SendRaw(m.batch) // After a failure, the node may still have replied with the reason.

	var refused []string
	for _, key := range m.pending {
		switch v, err := conn.Read(cli.ReplyTimeout); {
		case err != nil:
			return cmp.Or(context.Cause(m.ctx),
				fmt.Errorf("the connection to the node at %s failed: %w", m.node.Addr(), cmp.Or(sendErr, err)))
		case v.Kind != client.Error:
			m.written++
		case strings.HasPrefix(string(v.Text), "BUSYKEY "):
			m.kept++
		case strings.HasPrefix(string(v.Text), "OOM "):
			refused = append(refused, key)
		default:
			return fmt.Errorf("cannot restore the key %s: %w",
				client.Quote([]byte(key)), m.node.ExplainError(string(v.Text)))
		}
	}
	if err := m.keepExisting(refused); err != nil {
		return cmp.Or(context.Cause(m.ctx), err)
	}
	m.batch, m.pending = m.batch[:0], m.pending[:0]
	done := m.written + m.kept
	m.progress(fmt.Sprintf("Merged %s of %s.%s", cli.FormatCount(done), cli.FormatKeys(m.total),
		timeLeft(m.began, done, m.total)))
	return nil
}

// keepExisting counts the keys that were refused for lack of memory as kept, and fails if one of them had to be
// written. A full node refuses RESTORE before it checks whether the key exists.
func (m *mergeRun) keepExisting(refused []string) error {
	if len(refused) == 0 {
		return nil
	}
	var batch []byte
	for _, key := range refused {
		batch = append(batch, client.Command([]byte("EXISTS"), []byte(key))...)
	}
	if err := m.node.Conn.SendRaw(batch); err != nil {
		return err
	}
	for _, key := range refused {
		v, err := m.node.Conn.Read(cli.ReplyTimeout)
		if err != nil {
			return err
		}
		if m.overwrite || string(v.Text) != "1" {
			return fmt.Errorf("cannot restore the key %s: %w", client.Quote([]byte(key)), errClusterFull)
		}
		m.kept++
	}
	return nil
}

var evictedKeysField = regexp.MustCompile(`(?m)^evicted_keys:(\d+)`)

// evictedKeys returns the number of keys that the cluster has evicted so far, or control.Unknown if INFO fails.
func (m *mergeRun) evictedKeys() int64 {
	text, err := m.node.Call("INFO", "stats")
	match := evictedKeysField.FindStringSubmatch(text)
	if err != nil || match == nil {
		return control.Unknown
	}
	n, _ := strconv.ParseInt(match[1], 10, 64) // The pattern allows only digits.
	return n
}

func (m *mergeRun) printSummary() {
	text := "Added " + cli.FormatKeys(m.written)
	if m.overwrite {
		text = "Wrote " + cli.FormatKeys(m.written)
	}
	if m.libraries == 1 {
		text += " and 1 function library"
	} else if m.libraries > 1 {
		text += fmt.Sprintf(" and %d function libraries", m.libraries)
	}
	deleted := "No key was deleted."
	if after := m.evictedKeys(); after == control.Unknown || m.evictedBefore == control.Unknown {
		deleted = "INFO failed, so it is unknown whether the cluster evicted keys to make room."
	} else if evicted := after - m.evictedBefore; evicted > 0 {
		deleted = fmt.Sprintf("WARNING: the cluster evicted %s meanwhile, because it has reached maxmemory. They may "+
			"include keys that it had before.", cli.FormatKeys(evicted))
	}
	m.printf("%s in %.1f s. %s", text, time.Since(m.began).Seconds(), deleted)
	if m.kept > 0 {
		m.printf("%s already existed. Existing keys were not changed. To replace them with the values in the backup, "+
			"run the command again with --overwrite.", cli.FormatKeys(m.kept))
	}
}
