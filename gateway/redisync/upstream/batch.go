package upstream

import (
	"bytes"
	"fmt"
	"io"
	"slices"

	"github.com/troupedb/troupe/gateway/resp"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/feed"
	"github.com/troupedb/troupe/shard/keyspace"
)

const (
	// readBytes is how much of a stream is read at a time.
	readBytes = 64 << 10
	// keptBytes is how much memory for commands is kept.
	maxRetainedBytes = 4 << 20
	// maxBatch is how many bytes a transaction may have.
	maxBatch = resp.DefaultMaxQuery
)

// batch is commands to be carried out.
type batch struct {
	text []byte     // without MULTI and EXEC
	ends []boundary // after each command outside of transactions, and after each EXEC
}

// boundary is a place in a batch.
type boundary struct {
	text         int   // bytes of its text
	commands     int   // how many these are
	writes       int   // how many of them are not SELECT
	transactions int   // that have ended
	offset       int64 // bytes of the stream, with commands that were left out
}

// batches cuts a replication stream, or an AOF, into batches. None ends within a transaction, so a stream that breaks leaves
// none open.
type batchReader struct {
	in io.Reader
	// wants tells by its name whether a command goes into the batch.
	filter func(name []byte) (bool, error)
	// observe, if not nil, is called with each command.
	observe func(args [][]byte)
	// missingDB points to applier.missingDB, which is updated at each boundary.
	missingDB *int64
	parser    resp.Parser
	buffer    []byte
	parsed    int // how much of it
	batch     batch
}

// next waits for the next batch, which is valid until the next call. With an error the batch has what was whole before that.
// If the input ends within a command or a transaction, the error is io.ErrUnexpectedEOF.
func (r *batchReader) next() (*batch, error) {
	b, at, open, limits := &r.batch, boundary{}, false, resp.DefaultLimits()
	if b.text, b.ends = b.text[:0], b.ends[:0]; cap(b.text) > maxRetainedBytes {
		b.text = nil
	}
	missingDB := *r.missingDB
	for {
		rest := r.buffer[r.parsed:]
		if len(rest) > 0 && rest[0] != '*' && rest[0] != '#' { // that is an annotation in an AOF
			return b, fatalError{fmt.Errorf("%.40q stands where a command belongs", rest)}
		}
		args, n, malformed := r.parser.Next(rest, &limits)
		if malformed != nil {
			return b, fatalError{malformed}
		}
		if r.parsed, at.offset = r.parsed+n, at.offset+int64(n); len(args) == 0 {
			if !open && len(b.ends) > 0 {
				return b, nil
			}
			if err := r.fill(open); err != nil {
				return b, err
			}
			continue
		}
		if rest[0] == '#' {
			continue
		}
		if r.observe != nil {
			r.observe(args)
		}
		text := rest[:n]
		if older := translate(args); older != nil {
			args, text = older, feed.AppendCommand(nil, string(older[0]), older[1:]...)
		}
		wanted, err := r.filter(args[0])
		if err != nil {
			return b, err
		}
		switch {
		case engine.IsKeyword(args[0], "MULTI"):
			open = true
		case engine.IsKeyword(args[0], "EXEC"):
			open, at.transactions = false, at.transactions+1
		case !wanted:
		case engine.IsKeyword(args[0], "SELECT") && len(args) == 2:
			if missingDB, _ = num.ParseInt(args[1]); missingDB < keyspace.Databases {
				missingDB, b.text = 0, append(b.text, text...)
				at.text, at.commands = len(b.text), at.commands+1
			}
		case missingDB != 0 && engine.IsKeyword(args[0], "FLUSHDB"): // It is empty, or the import would have ended.
		case missingDB != 0 && !ignoresSelectedDB(args[0]):
			return b, fatalError{fmt.Errorf("the source has written to database %d with %.40q: %s",
				missingDB, args[0], databaseAdvice)}
		default:
			at.writes++
			b.text = append(b.text, text...)
			at.text, at.commands = len(b.text), at.commands+1
		}
		if !open {
			*r.missingDB = missingDB
			if b.ends = append(b.ends, at); len(b.text) >= readBytes {
				return b, nil
			}
		}
	}
}

// databaseAdvice explains why a write to a database beyond the last one ends an import.
var databaseAdvice = fmt.Sprintf("Troupe has only the databases 0 to %d, so move those keys and import again",
	keyspace.Databases-1)

// ignoresSelectedDB reports whether a replicated command has the same effect in every database.
func ignoresSelectedDB(name []byte) bool {
	return slices.ContainsFunc([]string{"PUBLISH", "SPUBLISH", "FUNCTION", "SCRIPT", "FLUSHALL", "SWAPDB"},
		func(word string) bool { return engine.IsKeyword(name, word) })
}

// read reads more input. open tells that a transaction has begun.
func (r *batchReader) fill(open bool) error {
	if len(r.batch.text) > maxBatch {
		return fatalError{fmt.Errorf("a transaction has more than %d bytes", maxBatch)}
	}
	if rest := r.buffer[r.parsed:]; r.parsed > maxRetainedBytes {
		r.buffer = bytes.Clone(rest)
	} else if r.parsed > 0 {
		r.buffer = r.buffer[:copy(r.buffer, rest)]
	}
	buffered := len(r.buffer)
	r.buffer, r.parsed = slices.Grow(r.buffer, readBytes), 0
	n, err := io.ReadAtLeast(r.in, r.buffer[buffered:buffered+readBytes], 1)
	if r.buffer = r.buffer[:buffered+n]; err == io.EOF && (open || buffered > 0) {
		return io.ErrUnexpectedEOF
	}
	return err
}
