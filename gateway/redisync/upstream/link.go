package upstream

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/storage/rdb"
)

const (
	// ackEvery is how often a master hears how far the link is. It begins its stream only after such a word.
	ackInterval = 100 * time.Millisecond
	noLimit     = math.MaxInt64
)

var errBacklogLost = errors.New("the source does not have its stream from where the link broke (see repl-backlog-size there), so all keys are copied again")

// link follows one master.
type masterLink struct {
	*attempt
	addr    string
	applier *applier
	staged  *stagedData // the master's snapshot
	// server is the connection that brought the snapshot, and stream what follows the snapshot on it.
	server        *sourceConn
	stream        io.Reader
	stopKeepAlive context.CancelFunc

	id     atomic.Value // a string: the replication ID of its stream
	offset atomic.Int64 // up to where that was carried out
	limit  atomic.Int64 // the offset at which it waits, for a check
	lag    atomic.Int64 // bytes
	up     bool         // guarded by the attempt's mutex
}

// receive asks the master for a snapshot, and stages and verifies it.
func (l *masterLink) receive() (err error) {
	if l.staged, err = newStagedData(l.job); err != nil {
		return err
	}
	s, at, _, err := l.dialer.psync(l.ctx, l.addr, noPosition)
	if err != nil {
		return err
	}
	l.server = s
	l.id.Store(at.id)
	l.offset.Store(at.offset)
	l.stream, err = s.snapshot(func(in io.Reader) (*rdb.Summary, error) { return l.staged.verify(l.staged.record(in)) })
	var malformed fatalError
	if errors.As(err, &malformed) && errors.Is(malformed.error, rdb.ErrSlotMigration) {
		return errResharding
	}
	var lost connError
	if errors.As(err, &lost) {
		return fmt.Errorf("%w before its snapshot was complete; its log has the reason, which is often a failed "+
			"background save or the client-output-buffer-limit for replicas", lost)
	}
	if err != nil {
		return err
	}
	var ctx context.Context
	ctx, l.stopKeepAlive = context.WithCancel(l.ctx)
	go s.keepAlive(ctx)
	return nil
}

// checkLayout returns errResharding if slots have moved while the snapshots were taken, which may then overlap.
func (l *masterLink) checkLayout() error {
	s, err := l.dialer.dial(l.ctx, l.addr)
	if err != nil {
		return err
	}
	defer s.close()
	return s.verifyLayout(l.layout)
}

// load adds the staged snapshot to the cluster.
func (l *masterLink) load() (err error) {
	if l.applier, err = newApplier(l.job, l.addr); err != nil {
		return err
	}
	_, err = load(l.ctx, l.applier, l.staged.replay(), l.isFirst())
	return err
}

func (l *masterLink) close() {
	if l.staged != nil {
		l.staged.close()
	}
	if l.applier != nil {
		l.applier.close()
	}
}

// run follows the master's stream. It returns when the link cannot go on from where it is.
func (l *masterLink) run() (err error) {
	l.staged.close()
	l.stopKeepAlive()
	s, in := l.server, l.stream
	for err == nil {
		err = l.follow(s, in)
		if s.close(); errors.As(err, &connError{}) && l.ctx.Err() == nil {
			if s, err = l.resume(err); err == nil {
				in = s.in
			}
		}
	}
	return err
}

// leads tells whether this link brings the libraries of functions, which all masters of a Redis Cluster have.
func (l *masterLink) isFirst() bool { return l == l.links[0] }

// resume connects again until the master answers.
func (l *masterLink) resume(why error) (*sourceConn, error) {
	if err := l.setLinkState(l, why); err != nil {
		return nil, err
	}
	for pause := minRetryDelay; ; pause = min(2*pause, maxRetryDelay) {
		s, at, full, err := l.dialer.psync(l.ctx, l.addr, position{l.id.Load().(string), l.offset.Load()})
		if full {
			s.close()
			return nil, errBacklogLost
		}
		if err == nil {
			l.id.Store(at.id)
			l.job.updateStatus(func(s *Status) { s.Resumes++ })
			return s, nil
		}
		if errors.As(err, &fatalError{}) {
			return nil, err
		}
		l.job.updateStatus(func(s *Status) { s.Problem = err.Error() })
		if err := sleep(l.ctx, pause); err != nil {
			return nil, err
		}
	}
}

// follow carries out the master's stream.
func (l *masterLink) follow(s *sourceConn, in io.Reader) error {
	ack := func() error { return s.send("REPLCONF", "ACK", strconv.FormatInt(l.offset.Load(), 10)) }
	go func() {
		for ack() == nil && sleep(l.ctx, ackInterval) == nil {
		}
	}()
	if err := l.setLinkState(l, nil); err != nil {
		return err
	}
	ackRequested := false
	wants := func(name []byte) (bool, error) {
		ackRequested = ackRequested || engine.IsKeyword(name, "REPLCONF")
		return l.shouldApply(name)
	}
	r := &batchReader{in: in, observe: l.job.failover.observe, filter: wants, missingDB: &l.applier.missingDB}
	for {
		b, err := r.next()
		if err := cmp.Or(l.apply(b), err); err != nil {
			return err
		}
		if ackRequested {
			ackRequested, _ = false, ack() // the next read fails too
		}
	}
}

var errFlushed = errors.New("a master of the source has emptied its part, so all keys are copied again")

// wants tells whether a command of the stream is to be carried out.
func (l *masterLink) shouldApply(name []byte) (bool, error) {
	is := func(word string) bool { return engine.IsKeyword(name, word) }
	switch {
	case is("PING"), is("REPLCONF"):
		return false, nil
	case is("CLUSTER"), is("TRIMSLOTS"): // These are steps of an atomic slot migration.
		return false, errResharding
	case len(l.links) == 1:
	case is("FUNCTION"):
		return l.isFirst(), nil
	case is("RESTORE-ASKING"):
		return false, errResharding
	case is("FLUSHALL"), is("FLUSHDB"):
		return false, errFlushed
	}
	return l.applier.checkAllowed(name)
}

// apply carries out a batch. It waits where that would pass the link's limit.
func (l *masterLink) apply(b *batch) error {
	from, done := l.offset.Load(), boundary{}
	for rest := b.ends; len(rest) > 0; {
		n := 0
		err := waitUntil(l.ctx, func() bool {
			for limit := l.limit.Load(); n < len(rest) && from+rest[n].offset <= limit; {
				n++
			}
			return n > 0
		})
		if err := cmp.Or(err, l.job.checkActive(l.ctx)); err != nil {
			return err
		}
		if err := l.applier.apply(b, done, rest[n-1]); err != nil {
			return err
		}
		done, rest = rest[n-1], rest[n:]
		l.offset.Store(from + done.offset)
	}
	return nil
}
