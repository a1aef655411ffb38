package session

import "time"

const (
	// drainIdleTime is how long DrainClients waits before it closes idle connections. Clients in a transaction get
	// twice as long.
	drainIdleTime = 100 * time.Millisecond
	// drainTimeout is how long DrainClients waits for clients that have a reply pending.
	drainTimeout = 2 * time.Second
)

// DrainClients closes all client connections and rejects new ones. It must be called before the node leaves the
// cluster, because other nodes would abort any transaction that it started afterwards. For the same reason, it also
// waits for the calls that other nodes have delegated.
//
// An active connection is closed right after a reply, when the client is least likely to be sending a command that
// would be lost. Only idle connections are closed between commands, and a client in a transaction gets extra time to
// finish it. A blocked client is closed unless it is already being served, so no element is popped that the client
// would not receive.
func (srv *Server) DrainClients() {
	srv.Admission.SetDraining(true)
	for began := time.Now(); time.Since(began) < drainTimeout; time.Sleep(time.Millisecond) {
		remaining, waited := 0, time.Since(began)
		for _, c := range srv.Clients.List() {
			info := c.Info()
			// SHUTDOWN gets no reply; its connection closes when the node stops.
			if info.Command == "shutdown" && waited > 3*drainIdleTime {
				continue
			}
			if remaining++; info.Blocked || waited > drainIdleTime {
				c.Conn.Post(func() { c.closeIfIdle(waited) })
			}
		}
		if remaining == 0 && (srv.PeerNet == nil || srv.PeerNet.RetainedCalls() == 0) {
			return
		}
	}
}

// closeIfIdle closes a client's connection, unless the client is still waiting for the reply to a command that may have
// taken effect. A client that is neither blocked nor held by CLIENT PAUSE is also spared during the grace period; see
// drainIdleTime. waited is the time since the drain began.
func (s *Session) closeIfIdle(waited time.Duration) {
	s.Conn.SkipCommitWait() // Nothing is written here, so a later reply must not wait for the log on this account.
	switch b := s.blocked; {
	case b != nil && b.claim():
		b.cleanUp()
	case s.input.held && s.Replies.Len() == 0: // held by CLIENT PAUSE
	case s.Conn.Paused(), waited <= drainIdleTime, s.tx.inProgress() && waited <= 2*drainIdleTime:
		return
	}
	s.Conn.CloseAfterReply()
}

// closeIfDone closes the connection after its current replies, if the client has no pending command or open
// transaction. It is used during DrainClients.
func (s *Session) closeIfDone() {
	if !s.Conn.Paused() && s.Replies.Len() == 0 && !s.tx.inProgress() {
		s.Conn.CloseAfterReply()
	}
}

// inProgress reports whether the client has an open MULTI or an active WATCH.
func (t *transaction) inProgress() bool { return t.queue != nil || len(t.watches) > 0 }

// ResumeAccepting reverses DrainClients after a shutdown has been cancelled.
func (srv *Server) ResumeAccepting() { srv.Admission.SetDraining(false) }
