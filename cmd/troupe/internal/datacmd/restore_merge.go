package datacmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/redisync/upstream"
	"github.com/troupedb/troupe/gateway/resp"
	"github.com/troupedb/troupe/gateway/resp/client"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/search/schema"
	"github.com/troupedb/troupe/shard/storage/rdb"
)

// A merge adds the keys of an RDB file to a cluster that keeps serving. Unlike an import, the merge runs
// in this process and sends one RESTORE for each key. RESTORE refuses a key that exists, so a merge cannot undo a
// client's write, and an interrupted merge can be repeated. --replace with a selection is also a merge, which first
// deletes the selected keys that the file lacks.

// A batch of RESTORE commands is sent when it reaches one of these limits.
const (
	maxMergeBatchKeys  = 256
	maxMergeBatchBytes = 1 << 20
)

// verifyProgressKeys is the number of keys that are verified between two progress lines.
const verifyProgressKeys = 100_000

// maxKeptNames is the maximum number of skipped keys that are listed in the summary of a merge.
const maxKeptNames = 10

var errClusterFull = errors.New("the cluster has reached maxmemory")

// mergeRun holds the state of a merge or of a dry run.
type mergeRun struct {
	*importRun
	restoreMode
	patterns   *topology.KeyPatterns // determines the slot of a key
	maxPayload int64                 // the cluster's proto-max-bulk-len

	file    *rdb.Summary    // set by verifyFile; it has only the selected libraries
	indexes []*schema.Index // the selected search indexes of the file
	// librariesLost is set if the file lacks the libraries because of damage, so that none is surplus.
	librariesLost bool
	inFile        keySet // the selected keys of the file, with --replace

	db      int      // the database that the connection has selected
	batch   []byte   // commands that have not been sent
	pending []string // the key of each command in batch

	total, written, kept, deleted, libraries, deletedLibraries int64
	evictedBefore                                              int64 // see evictedKeys

	keptNames []string // the first keys that already existed, formatted for the summary
}

// verifyFile reads an RDB file once. It must precede apply and preview.
func (m *mergeRun) verifyFile(path string) (err error) {
	m.file, err = m.scan(path, m.verify)
	if err == nil {
		err = m.readIndexes()
	}
	if err != nil {
		return fmt.Errorf("%w\nThe cluster's data is unchanged", err)
	}
	m.file.Libraries = m.selection.SelectLibraries(m.file.Libraries)
	slices.Sort(m.inFile)
	if m.total == 0 && len(m.file.Libraries)+len(m.indexes) == 0 && !m.selection.IsAll() {
		m.printf("WARNING: nothing in the backup matches%s.", m.selectionFlags)
	}
	return nil
}

// apply merges an RDB file into the cluster.
func (m *mergeRun) apply(path string) error {
	m.began, m.evictedBefore = time.Now(), m.evictedKeys()
	defer m.recordEvent()
	switch err := m.load(path); {
	case errors.Is(err, errClusterFull):
		return fmt.Errorf("%w\nThe merge is incomplete. Raise maxmemory, add nodes or delete keys, and then run "+
			"the same command again", err)
	case err != nil && strings.Contains(err.Error(), "READONLY"): // The node's error arrives as text.
		return fmt.Errorf("%w\nThe merge is incomplete, because the cluster accepts no writes. To see why, run "+
			"`troupe cluster status`", err)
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

// scan decodes an RDB file, and calls visit for each key that is selected and has not expired.
func (m *mergeRun) scan(path string, visit func(io.ReaderAt, *rdb.Record) error) (*rdb.Summary, error) {
	f, size, err := openRDBFile(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	summary, err := rdb.Read(f, rdb.Options{
		Config: engine.DefaultConfig(), Now: time.Now().UnixMilli(), Shards: 1, Shard: func(uint16) int { return 0 },
		Emit: func(_ int, ops []byte) ([]byte, error) { return ops, context.Cause(m.ctx) },
		// The decoded operations are discarded, because RESTORE takes a value as it is stored in the file.
		Visit: func(record *rdb.Record) error {
			if !m.selection.HasKey(record.DB, record.Key, m.patterns) {
				return nil
			}
			return visit(f, record)
		},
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
	if m.replace {
		m.inFile = append(m.inFile, hashKey(record.DB, record.Key))
	}
	if m.keyByKey() && record.PayloadSize() > m.maxPayload {
		return fmt.Errorf("the value of %s exceeds proto-max-bulk-len; raise that setting and "+
			"client-query-buffer-limit above %d", client.Quote(record.Key), record.PayloadSize())
	}
	if m.total++; m.total%verifyProgressKeys == 0 {
		m.progress("Verified " + cli.FormatKeys(m.total) + ".")
	}
	return nil
}

func (m *mergeRun) load(path string) error {
	if m.replace {
		if err := m.deleteSurplus(); err != nil {
			return err
		}
	}
	if _, err := m.scan(path, m.restore); err != nil {
		return err
	}
	if err := m.flush(); err != nil {
		return err
	}
	for _, code := range m.file.Libraries {
		args := []string{"FUNCTION", "LOAD", code}
		if m.overwrites() {
			args = []string{"FUNCTION", "LOAD", "REPLACE", code}
		}
		if _, err := m.node.Call(args...); err == nil {
			m.libraries++
		} else if strings.HasPrefix(err.Error(), "OOM ") {
			return fmt.Errorf("cannot load a function library of %s: %w", path, errClusterFull)
		} else if m.overwrites() || !strings.HasSuffix(err.Error(), "already exists") {
			return fmt.Errorf("cannot load a function library of %s: %w", path, err)
		}
	}
	return m.createIndexes()
}

// restore adds the RESTORE command for a key to the batch.
func (m *mergeRun) restore(file io.ReaderAt, record *rdb.Record) error {
	if record.DB != m.db {
		if err := m.flush(); err != nil {
			return err
		}
		if err := m.selectDB(record.DB); err != nil {
			return err
		}
	}
	payload, err := record.Payload(file)
	if err != nil {
		return err
	}
	expiry := strconv.AppendInt(nil, record.Expiry, 10)
	args := [][]byte{[]byte("RESTORE"), record.Key, expiry, payload, []byte("ABSTTL")}
	if m.overwrites() {
		args = append(args, []byte("REPLACE"))
	}
	m.batch, m.pending = append(m.batch, client.Command(args...)...), append(m.pending, string(record.Key))
	if len(m.pending) < maxMergeBatchKeys && len(m.batch) < maxMergeBatchBytes {
		return nil
	}
	return m.flush()
}

func (m *mergeRun) selectDB(db int) (err error) {
	if db != m.db {
		m.db = db
		_, err = m.node.Call("SELECT", strconv.Itoa(db))
	}
	return err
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
			m.recordKept(key)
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
	exists, err := m.exist(refused)
	if err != nil {
		return err
	}
	for i, key := range refused {
		if m.overwrites() || !exists[i] {
			return fmt.Errorf("cannot restore the key %s: %w", client.Quote([]byte(key)), errClusterFull)
		}
		m.recordKept(key)
	}
	return nil
}

// recordKept counts a key of the selected database that the merge has not changed, because it already existed.
func (m *mergeRun) recordKept(key string) {
	m.kept++
	if len(m.keptNames) < maxKeptNames {
		m.keptNames = append(m.keptNames, fmt.Sprintf("%s in database %d", client.Quote([]byte(key)), m.db))
	}
}

// exist reports for each key whether the selected database has it.
func (m *mergeRun) exist(keys []string) ([]bool, error) { return m.sendForEach("EXISTS", keys) }

// sendForEach pipelines a command for each key, and reports which of them have replied with 1.
func (m *mergeRun) sendForEach(command string, keys []string) (results []bool, _ error) {
	if len(keys) == 0 {
		return nil, nil
	}
	var batch []byte
	for _, key := range keys {
		batch = append(batch, client.Command([]byte(command), []byte(key))...)
	}
	if err := m.node.Conn.SendRaw(batch); err != nil {
		return nil, err
	}
	for range keys {
		v, err := m.node.Conn.Read(cli.ReplyTimeout)
		if err != nil {
			return nil, err
		}
		if v.Kind == client.Error {
			return nil, m.node.ExplainError(string(v.Text))
		}
		results = append(results, string(v.Text) == "1")
	}
	return results, nil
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

// keysAndLibraries returns a text such as "2 keys and 1 function library".
func keysAndLibraries(keys, libraries int64) string {
	switch libraries {
	case 0:
		return cli.FormatKeys(keys)
	case 1:
		return cli.FormatKeys(keys) + " and 1 function library"
	}
	return fmt.Sprintf("%s and %d function libraries", cli.FormatKeys(keys), libraries)
}

func (m *mergeRun) printSummary() {
	text, deleted := "Added ", "No key was deleted."
	if m.overwrites() {
		text = "Wrote "
	}
	text += keysAndLibraries(m.written, m.libraries)
	if m.replace {
		text += " and deleted " + keysAndLibraries(m.deleted, m.deletedLibraries)
		deleted = "Nothing outside the selection was changed."
	}
	if after := m.evictedKeys(); after == control.Unknown || m.evictedBefore == control.Unknown {
		deleted = "INFO failed, so it is unknown whether the cluster evicted keys to make room."
	} else if evicted := after - m.evictedBefore; evicted > 0 {
		deleted = fmt.Sprintf("WARNING: the cluster evicted %s meanwhile, because it has reached maxmemory. They may "+
			"include keys that it had before.", cli.FormatKeys(evicted))
	}
	m.printf("%s in %.1f s. %s", text, time.Since(m.began).Seconds(), deleted)
	if m.kept == 0 {
		return
	}
	names := strings.Join(m.keptNames, ", ")
	if m.kept > maxKeptNames {
		names += " and others"
	}
	m.printf("%s already existed: %s. Existing keys were not changed, so they can lack data that the backup has. "+
		"Running the command again with --overwrite replaces them, which discards their newer writes.",
		cli.FormatKeys(m.kept), names)
}
