package console

import (
	"context"
	"errors"
	"sync"
)

const (
	// maxUserRuns is how many of the maxRuns slots one user may occupy.
	maxUserRuns = 2
	// maxUserRequests limits a user's running and waiting commands combined, because each waiting request holds one of
	// the console's protected connections.
	maxUserRequests = 16
)

var errUserBusy = errors.New("this user has too many commands in progress in the console")

// runSlots limits the number of concurrent commands, both in total and per user.
type runSlots struct {
	running chan struct{} // semaphore with maxRuns slots

	mu    sync.Mutex
	users map[string]*userSlots // only users with a running or waiting command
}

type userSlots struct {
	running  chan struct{}
	requests int // running or waiting; guarded by runSlots.mu
}

func newRunSlots() *runSlots {
	return &runSlots{running: make(chan struct{}, maxRuns), users: map[string]*userSlots{}}
}

// acquire waits until the user may run a command. On success, the caller must call release when the command has
// finished.
func (s *runSlots) acquire(ctx context.Context, user string) (release func(), err error) {
	u := s.enter(user)
	if u == nil {
		return nil, errUserBusy
	}
	select {
	case u.running <- struct{}{}:
		select {
		case s.running <- struct{}{}:
			return func() {
				<-s.running
				<-u.running
				s.leave(user)
			}, nil
		case <-ctx.Done():
			<-u.running
		}
	case <-ctx.Done():
	}
	s.leave(user)
	return nil, ctx.Err()
}

// enter registers a request and returns the user's slots, or nil if the user already has maxUserRequests.
func (s *runSlots) enter(user string) *userSlots {
	s.mu.Lock()
	defer s.mu.Unlock()
	u := s.users[user]
	if u == nil {
		u = &userSlots{running: make(chan struct{}, maxUserRuns)}
		s.users[user] = u
	}
	if u.requests == maxUserRequests {
		return nil
	}
	u.requests++
	return u
}

func (s *runSlots) leave(user string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	u := s.users[user]
	if u.requests--; u.requests == 0 {
		delete(s.users, user)
	}
}
