package upstream

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"

	"github.com/troupedb/troupe/actors/invariants"
	"github.com/troupedb/troupe/gateway/resp"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/feed"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
)

// applier executes an upstream master's commands through a local session. The selected database persists across
// reconnects.
type applier struct {
	job           *job
	conn          net.Conn
	replies       *bufio.Reader
	stopAutoClose func() bool
	// missingDB is the source's selected database if Troupe has no database with that number, and 0 otherwise.
	missingDB int64
}

// newApplier opens a local session, which appears in CLIENT LIST with the given address. Stopping the job does not
// close the session. Commands that were already sent can therefore finish before clients are allowed to write, so an
// imported command never overwrites a client's write.
func newApplier(j *job, addr string) (*applier, error) {
	c, err := j.Connect(j.Server.UpstreamOpener(addr))
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(j.Importer.ctx, func() { c.Close() })
	return &applier{job: j, conn: c, replies: bufio.NewReader(c), stopAutoClose: stop}, nil
}

func (a *applier) close() {
	a.stopAutoClose()
	a.conn.Close()
}

// do executes one command.
func (a *applier) do(name string, args ...[]byte) error {
	return a.run(feed.AppendCommand(nil, name, args...), 1, false)
}

// selectDB selects the database in which the source's next commands run. A database that Troupe lacks is only recorded
// in missingDB, because the import need not fail unless the source writes to it.
func (a *applier) selectDB(db int64) error {
	if db >= keyspace.Databases {
		a.missingDB = db
		return nil
	}
	a.missingDB = 0
	return a.do("SELECT", num.AppendInt(nil, db))
}

// apply executes the commands of b between two boundaries.
func (a *applier) apply(b *batch, from, to boundary) error {
	previous := from
	for _, end := range b.ends {
		if end.offset <= from.offset || end.offset > to.offset {
			continue
		}
		if end.isBarrier {
			if err := a.applyTogether(b, from, previous); err != nil {
				return err
			}
			if err := a.applyTogether(b, previous, end); err != nil {
				return err
			}
			from = end
		}
		previous = end
	}
	return a.applyTogether(b, from, to)
}

// applyTogether is like apply, but ignores barriers. If that range contains any transactions, the whole range
// runs as a single transaction. A session runs one transaction at a time, and each transaction needs round trips
// between nodes, so running them separately would be too slow to keep up with the master.
func (a *applier) applyTogether(b *batch, from, to boundary) error {
	n := to.commands - from.commands
	if n == 0 {
		return nil
	}
	if invariants.Enabled { // redis-replication.md, invariant 3
		b.assertEach(from, to, "a command that no master propagates is applied", func(args [][]byte) bool {
			allowed, _ := a.checkAllowed(args)
			return allowed
		})
	}
	err := a.run(b.encoded[from.size:to.size], n, to.transactions > from.transactions)
	if err == nil {
		a.job.updateStatus(func(s *Status) { s.Applied += int64(n) })
	}
	var fatal fatalError
	var errReply reply.Error
	if errors.As(err, &fatal) && errors.As(fatal.error, &errReply) && isGenericError(errReply) {
		if strings.Contains(string(errReply), "DB index is out of range") { // MOVE, COPY or SWAPDB
			return fatalError{fmt.Errorf("%w: %s", err, databaseAdvice)}
		}
		return fatalError{fmt.Errorf("%w; either the source has not replicated an earlier change, "+
			"or the command uses an option that Troupe does not support; in that case, %s", err, unsupportedAdvice)}
	}
	return err
}

// isGenericError reports whether an error has the code ERR, as all errors about a command's arguments do.
func isGenericError(errReply reply.Error) bool {
	return strings.HasPrefix(strings.TrimPrefix(string(errReply), execAbortPrefix), "ERR ")
}

const execAbortPrefix = "EXECABORT Transaction discarded because of: "

// unsupportedAdvice tells the user what to do about a command that Troupe cannot execute.
const unsupportedAdvice = "change the source's clients to use only the commands and options that Troupe supports, " +
	"and import again"

// run executes n commands, optionally as a transaction, and returns the first error.
func (a *applier) run(commands []byte, n int, transaction bool) error {
	buffers := net.Buffers{commands}
	if transaction {
		buffers = net.Buffers{feed.AppendCommand(nil, "MULTI"), commands, feed.AppendCommand(nil, "EXEC")}
	}
	// Write concurrently, because a session stops reading requests until its replies have been read.
	var writer sync.WaitGroup
	writer.Go(func() { _, _ = buffers.WriteTo(a.conn) })
	defer writer.Wait()
	describeEach := func(i int) string { return describeCommand(commands, i) }
	if !transaction {
		return a.readReplies(n, describeEach)
	}
	describeTxn := func(int) string { return "a transaction" }
	queueErr := cmp.Or(a.readReplies(1, describeTxn), a.readReplies(n, describeEach))
	if head, _ := a.replies.Peek(1); string(head) != "*" {
		return cmp.Or(queueErr, a.readReplies(1, describeTxn))
	}
	_, _ = reply.Read(a.replies, maxReplyText) // the array's header; if this fails, so does the next read
	return a.readReplies(n, describeEach)
}

// readReplies reads n replies and returns the first error. describe(i) names the command behind reply i, for the error
// message.
func (a *applier) readReplies(n int, describe func(i int) string) (firstErr error) {
	for i := range n {
		switch err := reply.Skip(a.replies); {
		case err == nil, isReplicatedError(err):
		case !isErrorReply(err):
			a.conn.Close()
			return cmp.Or(firstErr, fmt.Errorf("the local session for replicated commands was closed: %w", err))
		case firstErr == nil:
			firstErr = classifyError(fmt.Errorf("%s failed on this cluster: %w", describe(i), err))
		}
	}
	return firstErr
}

// describeCommand returns the name and first argument of command i.
func describeCommand(commands []byte, i int) string {
	var p resp.Parser
	limits := resp.DefaultLimits()
	for ; ; i-- {
		args, n, _ := p.Next(commands, &limits)
		if i == 0 {
			return fmt.Sprintf("%.80q", bytes.Join(args[:min(len(args), 2)], []byte{' '}))
		}
		commands = commands[n:]
	}
}

// transientErrors lists the error codes that indicate a temporary cluster condition rather than a problem with the
// command.
var transientErrors = []string{"BUSY", "CLUSTERDOWN", "LOADING", "NOREPLICAS", "TRYAGAIN", "UNKNOWN"}

// classifyError wraps err in a fatalError if it holds a non-transient error reply from this cluster.
func classifyError(err error) error {
	var errReply reply.Error
	if !errors.As(err, &errReply) {
		return err
	}
	text := strings.TrimPrefix(string(errReply), execAbortPrefix)
	if code, _, _ := strings.Cut(text, " "); slices.Contains(transientErrors, code) {
		return err
	}
	return fatalError{err}
}

// controlCommands lists the commands that appear in a replication stream although they are not flagged as writes.
var controlCommands = []string{"select", "multi", "exec", "function", "script", "xgroup"}

// checkAllowed is a batchReader filter. It returns an error for a command that Troupe lacks or that no master would
// propagate, and true for any other. The session has full permissions, so this check keeps a source from
// changing the cluster's settings or users.
func (a *applier) checkAllowed(args [][]byte) (bool, error) {
	name := args[0]
	switch info := a.job.Server.Table.Lookup(name); {
	case info == nil:
		return false, fatalError{fmt.Errorf("the source used %.40q, which Troupe does not support: %s",
			name, unsupportedAdvice)}
	case info.Flags&(command.Write|command.MayReplicate) == 0 && !slices.Contains(controlCommands, info.Name):
		return false,
			fatalError{fmt.Errorf("the source sent %.40q, which is not a write command: %s", name, unsupportedAdvice)}
	}
	return true, nil
}
