package upstream

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/invariants"
	"github.com/troupedb/troupe/gateway/redisync/downstream"
	"github.com/troupedb/troupe/gateway/redisync/upstream/phases"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/storage/rdb"
)

const (
	// ackInterval is how often the link acknowledges its offset. A master starts streaming only after the first
	// acknowledgement.
	ackInterval = 100 * time.Millisecond
	noLimit     = math.MaxInt64
)

var errBacklogLost = errors.New("the source's backlog no longer covers the link's offset (see its " +
	"repl-backlog-size), so a new full sync is needed")

// masterLink is the replication link to one upstream master.
type masterLink struct {
	*attempt
	index   int // in attempt.links, and in the masters of the layout
	addr    string
	applier *applier
	keys    []command.KeyPos // scratch space for ownsKeys
	staged  *stagedData      // the master's snapshot
	scanner *scanner         // replaces the replication stream if the source refuses PSYNC; otherwise nil
	// server is the connection that delivered the snapshot. stream reads the commands that follow the snapshot on that
	// connection.
	server        *sourceConn
	stream        io.Reader
	stopKeepAlive context.CancelFunc
	uninspected   string // a line for each replica whose role is unknown; guarded by job.mu

	id     atomic.Value // holds a string: the replication ID of the stream
	offset atomic.Int64 // the offset up to which the stream has been applied
	limit  atomic.Int64 // the link applies nothing beyond this offset; noLimit unless a check is pausing it
	lag    atomic.Int64 // in bytes
}

// reportState tells the driver that the link is up if err is nil, and otherwise why it is reconnecting.
func (l *masterLink) reportState(err error) {
	l.job.send(func(v phases.View) phases.Step { return l.job.machine.LinkChanged(v, l.index, err) })
}

// receive requests a snapshot from the master, and stages and verifies it.
func (l *masterLink) receive() (err error) {
	if l.staged, err = newStagedData(l.job); err != nil {
		return err
	}
	s, pos, _, err := l.dialer.psync(l.ctx, l.addr, noPosition)
	if err != nil {
		return err
	}
	l.server = s
	if strings.HasPrefix(pos.id, downstream.IDPrefix(l.job.Server)) {
		return fatalError{fmt.Errorf("%s follows this cluster, so the import would form a loop; run REPLICAOF NO ONE "+
			"there to import from it, or stop the import to keep the cluster's data", l.addr)}
	}
	l.id.Store(pos.id)
	l.offset.Store(pos.offset)
	l.stream, err = s.snapshot(func(in io.Reader) (*rdb.Summary, error) {
		return l.staged.verify(l.addr, l.staged.record(in), l.isUnowned)
	})
	var fatalErr fatalError
	if errors.As(err, &fatalErr) && errors.Is(fatalErr.error, rdb.ErrSlotMigration) {
		return errResharding
	}
	var connErr connError
	if errors.As(err, &connErr) {
		return fmt.Errorf("%w before its snapshot was complete; see the source's log for the reason, which is often "+
			"a failed background save or its client-output-buffer-limit for replicas", connErr)
	}
	if err != nil {
		return err
	}
	var ctx context.Context
	ctx, l.stopKeepAlive = context.WithCancel(l.ctx)
	go s.keepAlive(ctx)
	return l.stageIndexes()
}

// checkLayout returns an error if the master no longer agrees with the layout from the start of the attempt.
func (l *masterLink) checkLayout() error {
	s, err := l.dialer.dial(l.ctx, l.addr)
	if err != nil {
		return err
	}
	defer s.close()
	return l.dialer.verifyLayout(s, l.layout, l.index)
}

// checkReplaced asks the nodes of a Redis Cluster about a master that cannot be reached. It returns errLayoutChanged
// after a failover, or if the master has a new address.
func (l *masterLink) checkReplaced() error {
	if l.layout == nil {
		return nil
	}
	current := l.dialer.discover(l.ctx)
	if current != nil && (!current.sameOwners(l.layout) || current.masters[l.index].addr != l.addr) {
		return errLayoutChanged
	}
	return nil
}

// load adds the staged snapshot to the cluster.
func (l *masterLink) load() (err error) {
	if l.applier, err = newApplier(l.job, l.addr); err != nil {
		return err
	}
	return load(l.ctx, l.applier, l.staged.replay(), l.skipUnownedKey)
}

func (l *masterLink) close() {
	if l.scanner != nil { // A check may be storing keys, and must finish before clients are allowed to write.
		l.scanner.copying.Lock()
		defer l.scanner.copying.Unlock()
	}
	if l.staged != nil {
		l.staged.close()
	}
	if l.applier != nil {
		l.applier.close()
	}
}

// run follows the master's stream, reconnecting as needed. It returns when the link can no longer resume from its
// offset.
func (l *masterLink) run() (err error) {
	l.staged.close()
	l.stopKeepAlive()
	s, in := l.server, l.stream
	for err == nil {
		err = l.follow(s, in)
		s.close()
		if errors.As(err, &connError{}) && l.ctx.Err() == nil {
			if s, err = l.resume(err); err == nil {
				in = s.in
			}
		}
	}
	return err
}

// resume reconnects until the master responds, and requests a partial resync. It returns errBacklogLost if the master
// offers only a full sync. cause is the error that ended the previous connection.
func (l *masterLink) resume(cause error) (*sourceConn, error) {
	l.reportState(cause)
	for pause := phases.MinRetryDelay; ; pause = min(2*pause, phases.MaxRetryDelay) {
		s, pos, full, err := l.dialer.psync(l.ctx, l.addr, position{l.id.Load().(string), l.offset.Load()})
		if full {
			s.close()
			return nil, errBacklogLost
		}
		if err == nil {
			l.id.Store(pos.id)
			l.job.updateStatus(func(s *Status) { s.Resumes++ })
			return s, nil
		}
		if errors.As(err, &fatalError{}) {
			return nil, err
		}
		l.reportState(err)
		if err := cmp.Or(l.checkReplaced(), sleep(l.ctx, pause)); err != nil {
			return nil, err
		}
	}
}

// follow applies the master's stream and acknowledges its offset until an error occurs.
func (l *masterLink) follow(s *sourceConn, in io.Reader) error {
	ack := func() error { return s.send("REPLCONF", "ACK", strconv.FormatInt(l.offset.Load(), 10)) }
	go func() {
		for ack() == nil && sleep(l.ctx, ackInterval) == nil {
		}
	}()
	l.reportState(nil)
	ackRequested := false
	filter := func(args [][]byte) (bool, error) {
		l.job.failover.observe(args)
		ackRequested = ackRequested || engine.IsKeyword(args[0], "REPLCONF")
		return l.shouldApply(args)
	}
	r := &batchReader{in: in, filter: filter, missingDB: &l.applier.missingDB}
	for {
		b, err := r.next()
		if err := cmp.Or(l.apply(b), err); err != nil {
			return err
		}
		if ackRequested {
			ackRequested, _ = false, ack() // if this fails, so does the next read
		}
	}
}

var errFlushed = errors.New("one of the source's masters was flushed, so a new full sync is needed")

// shouldApply reports whether a command from the stream must be executed.
func (l *masterLink) shouldApply(args [][]byte) (bool, error) {
	isCommand := func(word string) bool { return engine.IsKeyword(args[0], word) }
	switch {
	case isCommand("PING"), isCommand("REPLCONF"):
		return false, nil
	case isCommand("CLUSTER"), isCommand("TRIMSLOTS"): // These are steps of an atomic slot migration.
		return false, errResharding
	case indexChangeOf(args[0]).keepsKeys():
		return true, nil
	case !l.ownsKeys(args):
		return false, nil
	case len(l.links) == 1: // The remaining cases concern only a source with several masters.
	case isCommand("RESTORE-ASKING"):
		return false, errResharding
	case isCommand("FLUSHALL"), isCommand("FLUSHDB"): // Here it would also delete the other masters' keys.
		return false, errFlushed
	}
	return l.applier.checkAllowed(args)
}

// apply executes a batch. If a check has set l.limit, apply pauses at that offset until the limit is raised.
func (l *masterLink) apply(b *batch) error {
	if invariants.Enabled && len(b.ends) > 0 { // redis-replication.md, invariant 7
		b.assertEach(boundary{}, b.ends[len(b.ends)-1], "a master writes to a slot of another", l.ownsKeys)
	}
	from, applied := l.offset.Load(), boundary{}
	for rest := b.ends; len(rest) > 0; {
		n := 0
		err := waitUntil(l.ctx, func() bool {
			for limit := l.limit.Load(); n < len(rest) && from+rest[n].offset <= limit; {
				n++
			}
			return n > 0
		})
		if err := cmp.Or(err, l.job.awaitActive(l.ctx)); err != nil {
			return err
		}
		if err := l.applier.apply(b, applied, rest[n-1]); err != nil {
			return err
		}
		if err := l.applyFunctions(b.functions[applied.functionSize:rest[n-1].functionSize]); err != nil {
			return err
		}
		if err := l.applyIndexChanges(b.indexes[applied.indexSize:rest[n-1].indexSize]); err != nil {
			return err
		}
		applied, rest = rest[n-1], rest[n:]
		l.offset.Store(from + applied.offset)
	}
	return nil
}
