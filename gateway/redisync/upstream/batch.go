package upstream

import (
	"bytes"
	"fmt"
	"io"
	"slices"

	"github.com/troupedb/troupe/gateway/resp"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
)

const (
	// readBytes is the number of bytes read from a stream at a time.
	readBytes = 64 << 10
	// maxRetainedBytes is the largest command buffer that is kept for reuse.
	maxRetainedBytes = 4 << 20
	// maxTxnBytes is the maximum size of a transaction.
	maxTxnBytes = resp.DefaultMaxQuery
)

// batch is a sequence of commands to execute.
type batch struct {
	encoded   []byte     // the commands in RESP, without MULTI, EXEC, FUNCTION and those that only change an index
	functions []byte     // the FUNCTION commands in RESP
	indexes   []byte     // the commands that change search indexes, in RESP
	ends      []boundary // where the batch may be split: after each EXEC and each command outside a transaction
}

// assertEach panics with the given message unless holds is true for each command between two boundaries.
func (b *batch) assertEach(from, to boundary, violation string, holds func(args [][]byte) bool) {
	var p resp.Parser
	limits := resp.DefaultLimits()
	for rest := b.encoded[from.size:to.size]; len(rest) > 0; {
		args, n, _ := p.Next(rest, &limits)
		if !holds(args) {
			panic(fmt.Sprintf("upstream: %s: %.40q", violation, args[0]))
		}
		rest = rest[n:]
	}
}

// boundary is a position in a batch. Its counts are cumulative.
type boundary struct {
	size         int // bytes of batch.encoded
	functionSize int // bytes of batch.functions
	indexSize    int // bytes of batch.indexes
	commands     int
	transactions int   // completed transactions
	offset       int64 // bytes of the stream, including skipped commands
	isBarrier    bool  // The command before the boundary must run alone; see dependsOnRules.
}

// batchReader splits a replication stream into batches. A batch never ends inside a transaction, so a broken
// stream leaves no transaction open.
type batchReader struct {
	in io.Reader
	// filter reports whether a command belongs in the batch.
	filter func(args [][]byte) (bool, error)
	// missingDB is the number of the source's selected database if Troupe has no such database, and 0 otherwise. The
	// value is shared with the applier, and the reader updates it at each boundary.
	missingDB *int64
	parser    resp.Parser
	buffer    []byte
	parsed    int // bytes of buffer that have been parsed
	batch     batch
	hasSeries bool // The stream has had a command of a time series.
}

// next waits for the next batch, which is valid until the next call. On an error, it also returns the complete commands
// that preceded the error. If the input ends inside a command or a transaction, the error is io.ErrUnexpectedEOF.
func (r *batchReader) next() (*batch, error) {
	b, pos, inTxn, limits := &r.batch, boundary{}, false, resp.DefaultLimits()
	*b = batch{encoded: b.encoded[:0], ends: b.ends[:0]}
	if cap(b.encoded) > maxRetainedBytes {
		b.encoded = nil
	}
	missingDB := *r.missingDB
	for {
		rest := r.buffer[r.parsed:]
		if len(rest) > 0 && rest[0] != '*' {
			return b, fatalError{fmt.Errorf("expected a command, found %.40q", rest)}
		}
		args, n, parseErr := r.parser.Next(rest, &limits)
		if parseErr != nil {
			return b, fatalError{parseErr}
		}
		r.parsed, pos.offset = r.parsed+n, pos.offset+int64(n)
		if len(args) == 0 {
			if !inTxn && len(b.ends) > 0 {
				return b, nil
			}
			if err := r.fill(inTxn); err != nil {
				return b, err
			}
			continue
		}
		encoded := rest[:n]
		wanted, err := r.filter(args)
		if err != nil {
			return b, err
		}
		change := indexChangeOf(args[0])
		if wanted && change != keepsIndexes {
			b.indexes = append(b.indexes, encoded...)
			pos.indexSize = len(b.indexes)
		}
		switch {
		case engine.IsKeyword(args[0], "MULTI"):
			inTxn = true
		case engine.IsKeyword(args[0], "EXEC"):
			inTxn, pos.transactions = false, pos.transactions+1
		case !wanted, change.keepsKeys():
		case engine.IsKeyword(args[0], "FUNCTION"):
			b.functions = append(b.functions, encoded...)
			pos.functionSize = len(b.functions)
		case engine.IsKeyword(args[0], "SELECT") && len(args) == 2:
			if missingDB, _ = num.ParseInt(args[1]); missingDB < keyspace.Databases {
				missingDB, b.encoded = 0, append(b.encoded, encoded...)
				pos.size, pos.commands = len(b.encoded), pos.commands+1
			}
		case missingDB != 0 && engine.IsKeyword(args[0], "FLUSHDB"):
			// Skip the FLUSHDB. That database is empty, because any write to it would have failed the import.
		case missingDB != 0 && !ignoresSelectedDB(args[0]):
			return b, fatalError{fmt.Errorf("the source wrote to database %d with %.40q: %s",
				missingDB, args[0], databaseAdvice)}
		default:
			b.encoded = append(b.encoded, encoded...)
			r.hasSeries = r.hasSeries || isSeriesCommand(args[0])
			pos.size, pos.commands = len(b.encoded), pos.commands+1
		}
		if !inTxn {
			*r.missingDB = missingDB
			pos.isBarrier = r.hasSeries && dependsOnRules(args[0])
			b.ends = append(b.ends, pos)
			if len(b.encoded) >= readBytes {
				return b, nil
			}
		}
	}
}

// databaseAdvice tells the operator what to do when the source uses an unsupported database.
var databaseAdvice = fmt.Sprintf("Troupe has only databases 0 to %d, so move those keys and import again",
	keyspace.Databases-1)

// ignoresSelectedDB reports whether a replicated command has the same effect in every database.
func ignoresSelectedDB(name []byte) bool {
	return slices.ContainsFunc([]string{"PUBLISH", "SPUBLISH", "FUNCTION", "SCRIPT", "FLUSHALL", "SWAPDB"},
		func(word string) bool { return engine.IsKeyword(name, word) })
}

func isSeriesCommand(name []byte) bool {
	return engine.IsKeyword(name[:min(len(name), len("TS."))], "TS.")
}

// dependsOnRules reports whether a command, if its key is the destination of a rule, must stay in order with the writes
// to the rule's source. A pipeline does not ensure that, because those writes do not name the destination.
func dependsOnRules(name []byte) bool {
	return slices.ContainsFunc([]string{"TS.DEL", "TS.ALTER", "COPY", "RENAME", "RENAMENX"},
		func(word string) bool { return engine.IsKeyword(name, word) })
}

// fill reads more input. inTxn is set if a transaction is in progress.
func (r *batchReader) fill(inTxn bool) error {
	if len(r.batch.encoded)+len(r.batch.functions)+len(r.batch.indexes) > maxTxnBytes {
		return fatalError{fmt.Errorf("a transaction exceeds %d bytes", maxTxnBytes)}
	}
	if rest := r.buffer[r.parsed:]; r.parsed > maxRetainedBytes {
		r.buffer = bytes.Clone(rest)
	} else if r.parsed > 0 {
		r.buffer = r.buffer[:copy(r.buffer, rest)]
	}
	buffered := len(r.buffer)
	r.buffer, r.parsed = slices.Grow(r.buffer, readBytes), 0
	n, err := io.ReadAtLeast(r.in, r.buffer[buffered:buffered+readBytes], 1)
	r.buffer = r.buffer[:buffered+n]
	if err == io.EOF && (inTxn || buffered > 0) {
		return io.ErrUnexpectedEOF
	}
	return err
}
