package session

import "time"

const (
	// quietFor is after how long Dismiss closes the connections of clients that say nothing, and twice that in a transaction.
	dismissIdleTime = 100 * time.Millisecond
	// dismissFor is how long it waits for clients that wait for a reply.
	dismissTimeout = 2 * time.Second
)

// Dismiss closes all clients' connections and refuses new ones, before the node leaves its cluster: other
// nodes would abort what it began for them afterwards. A connection ends with a reply: then its client is not just about to send a
// command, which would be lost. Only those that say nothing are closed in between, and a client that has begun a transaction has some
// time to end it. A blocked client is closed unless it is being served: nothing is popped for it that it would not get.
func (srv *Server) DrainClients() {
	srv.admission.draining.Store(true)
	for began := time.Now(); time.Since(began) < dismissTimeout; time.Sleep(time.Millisecond) {
		left, waited := 0, time.Since(began)
		for _, c := range srv.Clients() {
			info := c.Info()
			if info.Command == "shutdown" && waited > 3*dismissIdleTime { // its answer is the node's end
				continue
			}
			if left++; info.Blocked || waited > dismissIdleTime {
				c.Conn.Post(func() { c.closeIfIdle(waited) })
			}
		}
		if left == 0 {
			return
		}
	}
}

// dismiss closes a client's connection, unless something may have been done for it of which it has not heard.
func (s *Session) closeIfIdle(waited time.Duration) {
	switch b := s.blocked; {
	case b != nil && b.block.Waiter.Claim():
		b.cleanUp()
	case s.input.held && s.Replies.len() == 0: // by CLIENT PAUSE
	case s.Conn.Paused(), waited <= dismissIdleTime, s.tx.inProgress() && waited <= 2*dismissIdleTime:
		return
	}
	s.Conn.CloseAfterReply()
}

// closeWithReply ends the connection of a client that Dismiss wants to go, with the replies that it is about to get.
func (s *Session) closeIfDone() {
	if !s.Conn.Paused() && s.Replies.len() == 0 && !s.tx.inProgress() {
		s.Conn.CloseAfterReply()
	}
}

// begun tells whether the client has said MULTI or WATCH.
func (t *transaction) inProgress() bool { return t.queue != nil || len(t.watches) > 0 }

// Welcome undoes Dismiss, as the node stays.
func (srv *Server) ResumeAccepting() { srv.admission.draining.Store(false) }
