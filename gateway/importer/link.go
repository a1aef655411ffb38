package importer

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
	"github.com/troupedb/troupe/shard/rdb"
)

const (
	// ackEvery is how often a master hears how far the link is. It begins its stream only after such a word.
	ackEvery = 100 * time.Millisecond
	noLimit  = math.MaxInt64
)

var errLapsed = errors.New("the source does not have its stream from where the link broke (see repl-backlog-size there), so all keys are copied again")

// link follows one master.
type link struct {
	*attempt
	addr   string
	to     *applier
	staged *staged // the master's snapshot
	// server is the connection that brought the snapshot, and stream what follows the snapshot on it.
	server        *server
	stream        io.Reader
	stopKeepAlive context.CancelFunc

	id     atomic.Value // a string: the replication ID of its stream
	offset atomic.Int64 // up to where that was carried out
	limit  atomic.Int64 // the offset at which it waits, for a check
	behind atomic.Int64 // bytes
	up     bool         // guarded by the attempt's mutex
}

// receive asks the master for a snapshot, and stages and verifies it.
func (l *link) receive() (err error) {
	if l.staged, err = newStaged(l.job); err != nil {
		return err
	}
	s, at, _, err := l.origin.psync(l.ctx, l.addr, fromScratch)
	if err != nil {
		return err
	}
	l.server = s
	l.id.Store(at.id)
	l.offset.Store(at.offset)
	l.stream, err = s.snapshot(func(in io.Reader) (*rdb.Summary, error) { return l.staged.verify(l.staged.record(in)) })
	var malformed fatal
	if errors.As(err, &malformed) && errors.Is(malformed.error, rdb.ErrSlotMigration) {
		return errResharding
	}
	var lost broken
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
func (l *link) checkLayout() error {
	s, err := l.origin.dial(l.ctx, l.addr)
	if err != nil {
		return err
	}
	defer s.close()
	return s.hasLayout(l.layout)
}

// load adds the staged snapshot to the cluster.
func (l *link) load() (err error) {
	if l.to, err = newApplier(l.job, l.addr); err != nil {
		return err
	}
	_, err = load(l.ctx, l.to, l.staged.replay(), l.leads())
	return err
}

func (l *link) close() {
	if l.staged != nil {
		l.staged.close()
	}
	if l.to != nil {
		l.to.close()
	}
}

// run follows the master's stream. It returns when the link cannot go on from where it is.
func (l *link) run() (err error) {
	l.staged.close()
	l.stopKeepAlive()
	s, in := l.server, l.stream
	for err == nil {
		err = l.follow(s, in)
		if s.close(); errors.As(err, &broken{}) && l.ctx.Err() == nil {
			if s, err = l.resume(err); err == nil {
				in = s.in
			}
		}
	}
	return err
}

// leads tells whether this link brings the libraries of functions, which all masters of a Redis Cluster have.
func (l *link) leads() bool { return l == l.links[0] }

// resume connects again until the master answers.
func (l *link) resume(why error) (*server, error) {
	if err := l.turn(l, why); err != nil {
		return nil, err
	}
	for pause := firstRetry; ; pause = min(2*pause, lastRetry) {
		s, at, full, err := l.origin.psync(l.ctx, l.addr, position{l.id.Load().(string), l.offset.Load()})
		if full {
			s.close()
			return nil, errLapsed
		}
		if err == nil {
			l.id.Store(at.id)
			l.job.note(func(s *Status) { s.Resumes++ })
			return s, nil
		}
		if errors.As(err, &fatal{}) {
			return nil, err
		}
		l.job.note(func(s *Status) { s.Problem = err.Error() })
		if err := sleep(l.ctx, pause); err != nil {
			return nil, err
		}
	}
}

// follow carries out the master's stream.
func (l *link) follow(s *server, in io.Reader) error {
	ack := func() error { return s.send("REPLCONF", "ACK", strconv.FormatInt(l.offset.Load(), 10)) }
	go func() {
		for ack() == nil && sleep(l.ctx, ackEvery) == nil {
		}
	}()
	if err := l.turn(l, nil); err != nil {
		return err
	}
	ackRequested := false
	wants := func(name []byte) (bool, error) {
		ackRequested = ackRequested || engine.IsKeyword(name, "REPLCONF")
		return l.wants(name)
	}
	r := &batches{in: in, observe: l.job.topology.observe, wants: wants, missingDB: &l.to.missingDB}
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
func (l *link) wants(name []byte) (bool, error) {
	is := func(word string) bool { return engine.IsKeyword(name, word) }
	switch {
	case is("PING"), is("REPLCONF"):
		return false, nil
	case is("CLUSTER"), is("TRIMSLOTS"): // These are steps of an atomic slot migration.
		return false, errResharding
	case len(l.links) == 1:
	case is("FUNCTION"):
		return l.leads(), nil
	case is("RESTORE-ASKING"):
		return false, errResharding
	case is("FLUSHALL"), is("FLUSHDB"):
		return false, errFlushed
	}
	return l.to.admits(name)
}

// apply carries out a batch. It waits where that would pass the link's limit.
func (l *link) apply(b *batch) error {
	from, done := l.offset.Load(), boundary{}
	for rest := b.ends; len(rest) > 0; {
		n := 0
		err := until(l.ctx, func() bool {
			for limit := l.limit.Load(); n < len(rest) && from+rest[n].offset <= limit; {
				n++
			}
			return n > 0
		})
		if err := cmp.Or(err, l.job.wanted(l.ctx)); err != nil {
			return err
		}
		if err := l.to.apply(b, done, rest[n-1]); err != nil {
			return err
		}
		done, rest = rest[n-1], rest[n:]
		l.offset.Store(from + done.offset)
	}
	return nil
}
