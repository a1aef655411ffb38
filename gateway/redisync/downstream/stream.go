package downstream

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/gateway/backup/snapshot"
	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/shard/feed"
	"github.com/troupedb/troupe/shard/feed/propagate"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/rdb"
)

const (
	// minPollInterval and maxPollInterval bound the pause between polling rounds. A round reads every node's change
	// feed once.
	minPollInterval = 2 * time.Millisecond
	maxPollInterval = 16 * time.Millisecond
	// maxBacklog limits a stream's memory in bytes if client-output-buffer-limit sets no hard limit for the replica
	// class.
	maxBacklog = 4 << 30
	// maxLinger is the maximum time a stream is kept for a disconnected follower. It is short because every write is
	// more expensive while a stream exists.
	maxLinger = time.Minute
)

var (
	errBacklogFull  = errors.New("downstream server is further behind than client-output-buffer-limit allows")
	errDisconnected = errors.New("downstream server disconnected")
)

// stream is the replication stream of one follower. It retains all unacknowledged data, so that the follower can resume
// after a disconnect. Offsets are in bytes, and the snapshot corresponds to offset 0.
type stream struct {
	id     string
	ctx    context.Context
	cancel context.CancelCauseFunc
	rounds atomic.Uint64 // number of polling rounds started
	guard  *versionGuard

	mu             sync.Mutex
	backlog        []byte
	acked          int64         // the offset at which backlog starts
	grown          chan struct{} // closed when backlog grows
	ackWantedRound uint64        // an acknowledgement is wanted for everything up to this round
	pendingAcks    []roundEnd    // GETACK requests in the stream that are still unanswered
	ackedRound     uint64        // everything up to this round has been acknowledged
	reader         *follower     // the attached follower, or nil if it has disconnected
	detachedAt     time.Time     // when reader became nil
}

// roundEnd is the stream offset at which a polling round's commands end.
type roundEnd struct {
	round  uint64
	offset int64
}

// pump polls the change feeds and appends their commands to the stream until the stream ends. functionsVersion is the
// version of the function libraries in the snapshot.
func (s *stream) pump(x *Exporter, sources *snapshot.Sources, functionsVersion uint64) error {
	srv, merger := x.srv, feed.NewMerger(sources.Nodes(), sources.Shards())
	for pause, lastPing := minPollInterval, time.Now(); ; time.Sleep(pause) {
		s.rounds.Add(1)
		feeds, err := sources.Feeds(s.ctx)
		if err != nil {
			return err
		}
		commands, err := merger.Round(feeds)
		if err != nil {
			return err
		}
		if err := s.guard.require(merger.Required()); err != nil {
			return err
		}
		if pause = min(2*pause, maxPollInterval); slices.ContainsFunc(feeds, func(f []byte) bool {
			return len(f) > 0
		}) {
			pause = minPollInterval
		}
		if current := srv.Scripts.Functions(); current.Version > functionsVersion {
			functionsVersion = current.Version
			commands = feed.AppendCommand(commands, "FUNCTION", []byte("RESTORE"),
				rdb.LibrariesPayload(current.Sources()),
				[]byte("FLUSH"))
		}
		limits := srv.Admission.Limits()
		if time.Since(lastPing) >= limits.PingPeriod {
			commands, lastPing = feed.AppendCommand(commands, "PING"), time.Now()
		}
		if err := s.add(commands, merger.CompletedRounds(), limits); err != nil {
			return err
		}
	}
}

// add appends commands to the stream, which then contains all commits up to the given polling round. It adds a GETACK
// if an acknowledgement was requested, and fails if the backlog is too large or the follower has been disconnected for
// too long.
func (s *stream) add(commands []byte, round uint64, limits *admission.Limits) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	last := s.ackedRound
	if n := len(s.pendingAcks); n > 0 {
		last = s.pendingAcks[n-1].round
	}
	if min(s.ackWantedRound, round) > last {
		s.pendingAcks = append(s.pendingAcks, roundEnd{round, s.acked + int64(len(s.backlog)+len(commands))})
		commands = feed.AppendCommand(commands, "REPLCONF", []byte("GETACK"), []byte("*"))
	}
	switch {
	case int64(len(s.backlog)+len(commands)) > cmp.Or(limits.Output[admission.ClassReplica].Hard, maxBacklog):
		return errBacklogFull
	case s.reader == nil && time.Since(s.detachedAt) > min(cmp.Or(limits.BacklogTTL, maxLinger), maxLinger):
		return errDisconnected
	case len(commands) > 0:
		s.backlog = append(s.backlog, commands...)
		close(s.grown)
		s.grown = make(chan struct{})
	}
	return nil
}

// prependIndexes makes the stream begin with the creation of the snapshot's search indexes, which Redis cannot read
// from the file. Nothing may have been sent yet, so database 0 is selected.
func (s *stream) prependIndexes(table *keyspace.Definitions) error {
	var commands []byte
	err := propagate.IndexChanges(nil, table, func(name string, args ...[]byte) {
		commands = feed.AppendCommand(commands, name, args...)
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	s.backlog = slices.Insert(s.backlog, 0, commands...)
	for i := range s.pendingAcks {
		s.pendingAcks[i].offset += int64(len(commands))
	}
	return err
}

// readFrom returns the stream from offset onward, and a channel that is closed when more data arrives. ok is false if
// the offset is not available.
func (s *stream) readFrom(offset int64) (b []byte, grown <-chan struct{}, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if offset < s.acked || offset > s.acked+int64(len(s.backlog)) || s.ctx.Err() != nil {
		return nil, nil, false
	}
	return s.backlog[offset-s.acked:], s.grown, true
}

// acknowledge discards the stream up to offset. confirmed is true if the follower sent an ACK for that offset, and
// false if the data was merely written to a SYNC follower, which never acknowledges.
func (s *stream) acknowledge(offset int64, confirmed bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if offset < s.acked || offset > s.acked+int64(len(s.backlog)) {
		return
	}
	if s.backlog, s.acked = s.backlog[offset-s.acked:], offset; len(s.backlog) == 0 {
		s.backlog = nil
	}
	for ; confirmed && len(s.pendingAcks) > 0 && s.pendingAcks[0].offset <= offset; s.pendingAcks = s.pendingAcks[1:] {
		s.ackedRound = s.pendingAcks[0].round
	}
}

// requestAck asks the follower to acknowledge everything that is currently in the nodes' feeds. The returned function
// reports whether that acknowledgement has arrived.
func (s *stream) requestAck() (acked func() bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	round := s.rounds.Load() + 1
	s.ackWantedRound = round
	return func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()
		return s.ackedRound >= round
	}
}

// attach makes f the stream's reader. It cancels the previous reader, whose connection may have failed undetected.
func (s *stream) attach(f *follower) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.reader != nil {
		s.reader.cancel(errDisconnected)
	}
	s.reader = f
}

func (s *stream) detach(f *follower) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.reader == f {
		s.reader, s.detachedAt = nil, time.Now()
	}
}
