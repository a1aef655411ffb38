package eventloop

import "sync"

// socketSet holds a driver's open sockets for Driver.Sever, which cannot use the state of the loops.
type socketSet[S comparable] struct {
	mu      sync.Mutex
	sockets map[S]struct{}
}

func (s *socketSet[S]) add(socket S) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.sockets == nil {
		s.sockets = map[S]struct{}{}
	}
	s.sockets[socket] = struct{}{}
}

// remove must be called before the socket is closed, because its descriptor may then be reused.
func (s *socketSet[S]) remove(socket S) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.sockets, socket)
}

func (s *socketSet[S]) each(f func(S)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for socket := range s.sockets { // iteration order does not matter
		f(socket)
	}
}
