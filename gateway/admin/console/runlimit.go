package console

import (
	"context"
	"errors"
	"sync"
)

const (
	// maxUserRuns is how many of the maxRuns slots one user may occupy.
	maxUserRuns = 2
	// maxUserRequests is how many commands of one user may run or wait. It is limited because a waiting request holds
	// one of the console's protected connections.
	maxUserRequests = 16
)

var errUserBusy = errors.New("this user has too many commands in progress in the console")

// runSlots limits the commands that run at the same time, in total and for each user.
type runSlots struct {
	running chan struct{} // has an element for each running command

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

// acquire waits until the user may run a command. Unless it fails, the caller must call release afterwards.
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

// enter counts a request of the user. It returns nil if the user has too many.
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
