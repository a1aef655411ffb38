package session

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

// admission keeps clients, their commands, or the replies to them, back.
type admission struct {
	draining      atomic.Bool // see Dismiss
	reapingPaused atomic.Bool // ReapIdle does nothing, for DEBUG PAUSE-CRON
	pause         atomic.Pointer[pause]
	mu            sync.Mutex   // while pause is made longer
	minInSync     atomic.Int32 // see directory.Spare
	full          fullNodes
	fullShards    fullShards
	handoffs      handoffs
	eviction      clientEviction
}

// pause is CLIENT PAUSE. Commands wait at the session that they have come to, unread.
type pause struct {
	until      time.Time
	writesOnly bool // only what may change something waits
}

// Pause keeps the commands of this node's clients back for d, or only those that may change something. As in Redis,
// the longer and the stricter of two pauses holds.
func (srv *Server) PauseClients(d time.Duration, writesOnly bool) {
	a := &srv.admission
	a.mu.Lock()
	defer a.mu.Unlock()
	p := &pause{time.Now().Add(d), writesOnly}
	if old := a.pause.Load(); old != nil {
		p.writesOnly = writesOnly && old.writesOnly
		if old.until.After(p.until) {
			p.until = old.until
		}
	}
	a.pause.Store(p)
	srv.syncShardPause()
	time.AfterFunc(time.Until(p.until), func() {
		if a.pause.CompareAndSwap(p, nil) {
			srv.resumePaused()
		}
	})
}

// Unpause ends a pause.
func (srv *Server) UnpauseClients() {
	if srv.admission.pause.Swap(nil) != nil {
		srv.resumePaused()
	}
}

// pauseShards tells the shards whether there is a pause: their keys do not expire during one.
func (srv *Server) syncShardPause() {
	srv.EachShard(func(e *engine.Engine) { e.KS.Paused = srv.admission.pause.Load() != nil })
}

func (srv *Server) resumePaused() {
	srv.syncShardPause()
	for _, s := range srv.Clients() {
		s.poster.postIfOpen(func() {
			held := s.input.held
			s.input.clearHeld(s)
			if !held || s.Replies.len() > 0 { // the last reply resumes it
				return
			}
			if s.Conn.Resume(); s.input.heldArgs != nil {
				s.Data(nil) // there may be no input behind it
			}
		})
	}
}

// heldBack tells whether a command must wait for the end of a pause. Then the connection is paused, and the command
// is parsed again.
func (s *Session) holdIfPaused(args [][]byte) bool {
	p := s.Server.admission.pause.Load()
	if p == nil || !p.blocks(s, args) {
		return false
	}
	if !s.input.held {
		s.input.held, s.Conn.CloseOnHangup = true, true
		s.Server.Stats.Blocked.Add(1)
	}
	if len(s.input.extents) > 0 { // large words cannot be parsed again
		s.input.heldArgs = slices.Clone(args)
	}
	s.Conn.Pause()
	return true
}

// release notes that the session does not wait for the end of a pause any more.
func (in *input) clearHeld(s *Session) {
	if in.held {
		in.held, s.Conn.CloseOnHangup = false, false
		s.Server.Stats.Blocked.Add(-1)
	}
}

// holds tells whether the command waits. What is refused is refused at once, and CLIENT UNPAUSE never waits.
func (p *pause) blocks(s *Session, args [][]byte) bool {
	info, err := s.resolve(args)
	if err != "" || info.FullName == "client|unpause" || s.Link.Is(RoleDownstream) {
		return false
	}
	flags := s.Server.Env.FlagsOf(info, args)
	if info.Spec == &execSpec && s.tx.queue != nil {
		flags |= s.tx.queue.flags(s.Server.Env)
	}
	return !p.writesOnly || flags&(command.Write|command.MayReplicate) != 0
}
