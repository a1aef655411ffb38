package downstream

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/gateway/snapshot"
	"github.com/troupedb/troupe/shard/feed"
	"github.com/troupedb/troupe/shard/storage/rdb"
)

const (
	// busyRound and idleRound are the shortest and the longest pause between two rounds of feeds.
	minPollInterval = 2 * time.Millisecond
	maxPollInterval = 16 * time.Millisecond
	// maxBacklog bounds a stream's memory in bytes, where client-output-buffer-limit has no hard limit for replicas.
	maxBacklog = 4 << 30
	// maxLinger is how long a stream goes on at most for a replica that may come back. Writes cost more meanwhile.
	maxLinger = time.Minute
)

var (
	errBacklog      = errors.New("the replica is further behind than client-output-buffer-limit allows")
	errDisconnected = errors.New("the replica has gone")
)

// stream is the replication stream of one replica. It keeps all that the replica has not acknowledged, so a broken connection can
// go on. Offsets count bytes from the snapshot on.
type stream struct {
	id     string
	ctx    context.Context
	cancel context.CancelCauseFunc
	rounds atomic.Uint64 // that have begun

	mu             sync.Mutex
	backlog        []byte
	acked          int64         // the offset at which backlog begins
	grown          chan struct{} // is closed when backlog grows
	ackWantedRound uint64        // an acknowledgement is wanted for all up to this round
	pendingAcks    []roundEnd    // requests for one that are in the stream
	ackedRound     uint64        // the replica has acknowledged all up to this round
	reader         *follower     // the last one that was attached; nil: it has gone
	detachedAt     time.Time     // when it did
}

type roundEnd struct {
	round  uint64
	offset int64
}

// pump fills the stream until it ends. functions is the version of the libraries that the snapshot has.
func (s *stream) pump(srv *session.Server, from *snapshot.Sources, functions uint64) error {
	merger := feed.NewMerger(from.Nodes(), len(srv.Env.Shards))
	for pause, pinged := minPollInterval, time.Now(); ; time.Sleep(pause) {
		s.rounds.Add(1)
		feeds, err := from.Feeds(s.ctx)
		if err != nil {
			return err
		}
		more, err := merger.Round(feeds)
		if err != nil {
			return err
		}
		if pause = min(2*pause, maxPollInterval); slices.ContainsFunc(feeds, func(f []byte) bool { return len(f) > 0 }) {
			pause = minPollInterval
		}
		if now := srv.Env.Scripts.Functions(); now.Version > functions {
			functions = now.Version
			more = feed.AppendCommand(more, "FUNCTION", []byte("RESTORE"), rdb.LibrariesPayload(now.Codes()), []byte("FLUSH"))
		}
		l := srv.Limits.Load()
		if time.Since(pinged) >= l.PingPeriod {
			more, pinged = feed.AppendCommand(more, "PING"), time.Now()
		}
		if err := s.add(more, merger.CompletedRounds(), l); err != nil {
			return err
		}
	}
}

// add appends to the stream, which has all commits up to a round then.
func (s *stream) add(more []byte, round uint64, l *session.Limits) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	last := s.ackedRound
	if n := len(s.pendingAcks); n > 0 {
		last = s.pendingAcks[n-1].round
	}
	if min(s.ackWantedRound, round) > last {
		s.pendingAcks = append(s.pendingAcks, roundEnd{round, s.acked + int64(len(s.backlog)+len(more))})
		more = feed.AppendCommand(more, "REPLCONF", []byte("GETACK"), []byte("*"))
	}
	switch {
	case int64(len(s.backlog)+len(more)) > cmp.Or(l.Output[session.ClassReplica].Hard, maxBacklog):
		return errBacklog
	case s.reader == nil && time.Since(s.detachedAt) > min(cmp.Or(l.BacklogTTL, maxLinger), maxLinger):
		return errDisconnected
	case len(more) > 0:
		s.backlog = append(s.backlog, more...)
		close(s.grown)
		s.grown = make(chan struct{})
	}
	return nil
}

// from returns the stream from an offset on, and a channel that is closed when there is more. ok is false if it does not have
// that offset.
func (s *stream) readFrom(offset int64) (b []byte, grown <-chan struct{}, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if offset < s.acked || offset > s.acked+int64(len(s.backlog)) || s.ctx.Err() != nil {
		return nil, nil, false
	}
	return s.backlog[offset-s.acked:], s.grown, true
}

// acknowledge forgets the stream up to an offset. With confirmed the replica itself has said that it has it.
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

// askForAck asks the replica to acknowledge all that the nodes' feeds have now. The result tells whether it has.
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

// attach makes r the stream's reader, in place of a connection that may not have noticed its end.
func (s *stream) attach(r *follower) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.reader != nil {
		s.reader.cancel(errDisconnected)
	}
	s.reader = r
}

func (s *stream) detach(r *follower) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.reader == r {
		s.reader, s.detachedAt = nil, time.Now()
	}
}
