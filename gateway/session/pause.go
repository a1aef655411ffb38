package session

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/shard/command"
)

// pauseState holds the node's CLIENT PAUSE.
type pauseState struct {
	current atomic.Pointer[pause] // nil if clients are not paused
	mu      sync.Mutex            // held while a pause is being extended
	timer   *time.Timer           // ends the latest pause; guarded by mu
}

// pause is an active CLIENT PAUSE. Paused commands remain unconsumed in their session's input.
type pause struct {
	until      time.Time
	writesOnly bool // only commands that may write are paused
}

// PauseClients pauses the commands of this node's clients for d. If writesOnly is true, it pauses only commands that
// may write. As in Redis, overlapping pauses combine to the later end time and the stricter mode.
func (srv *Server) PauseClients(d time.Duration, writesOnly bool) {
	srv.pause.mu.Lock()
	defer srv.pause.mu.Unlock()
	p := &pause{time.Now().Add(d), writesOnly}
	if old := srv.pause.current.Load(); old != nil {
		p.writesOnly = writesOnly && old.writesOnly
		if old.until.After(p.until) {
			p.until = old.until
		}
	}
	srv.pause.current.Store(p)
	srv.syncShardPause()
	if srv.pause.timer != nil {
		srv.pause.timer.Stop()
	}
	srv.pause.timer = time.AfterFunc(time.Until(p.until), func() {
		if srv.pause.current.CompareAndSwap(p, nil) {
			srv.resumePaused()
		}
	})
}

// UnpauseClients ends the current pause, if there is one.
func (srv *Server) UnpauseClients() {
	if srv.pause.current.Swap(nil) != nil {
		srv.resumePaused()
	}
}

// syncShardPause propagates the pause state to the shards, because keys do not expire during a pause.
func (srv *Server) syncShardPause() {
	srv.Shards.SyncPause(func() bool { return srv.pause.current.Load() != nil })
}

func (srv *Server) resumePaused() {
	srv.syncShardPause()
	for _, s := range srv.Clients.List() {
		s.poster.PostIfOpen(func() {
			held := s.input.held
			s.input.clearHeld(s)
			if !held || s.Replies.Len() > 0 { // the last pending reply resumes the connection
				return
			}
			s.Conn.Resume()
			if s.input.heldArgs != nil {
				s.Data(nil) // run the held command, because no further input may arrive
			}
		})
	}
}

// holdIfPaused reports whether a command must wait for the current pause to end. If so, it pauses the connection, and
// the command is either stored in input.heldArgs or parsed again later.
func (s *Session) holdIfPaused(args [][]byte) bool {
	p := s.Server.pause.current.Load()
	if p == nil || !p.blocks(s, args) {
		return false
	}
	if !s.input.held {
		// A hangup must not drop earlier commands. Once they have completed, this command is held again.
		s.input.held, s.Conn.CloseOnHangup = true, s.Replies.Len() == 0
		s.Server.Stats.Blocked.Add(1)
	}
	if len(s.input.extents) > 0 { // large arguments cannot be parsed again
		s.input.hold(args)
	}
	s.Conn.Pause()
	return true
}

// clearHeld records that the session is no longer waiting for a pause to end.
func (in *input) clearHeld(s *Session) {
	if in.held {
		in.held, s.Conn.CloseOnHangup = false, false
		s.Server.Stats.Blocked.Add(-1)
	}
}

// blocks reports whether the pause applies to the command. Commands that would be rejected fail immediately, and CLIENT
// UNPAUSE is never paused.
func (p *pause) blocks(s *Session, args [][]byte) bool {
	if s.deniedByACL(args) {
		return false // resolve would record the denial, which handleCommand is about to do
	}
	info, err := s.resolve(args)
	if err != "" || info.FullName == "client|unpause" || s.Link.Is(RoleDownstream) {
		return false
	}
	flags := s.Server.env.FlagsOf(info, args)
	if info.Spec == &execSpec && s.tx.queue != nil {
		flags |= s.tx.queue.flags(s.Server.env)
	}
	return !p.writesOnly || flags&(command.Write|command.MayReplicate) != 0
}
