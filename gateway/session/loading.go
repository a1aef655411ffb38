package session

import (
	"sync"
	"sync/atomic"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

// loading is the state of a node that has no shards yet, as it waits for other nodes or joins them. It
// answers clients like a Redis that loads its files, so that they try again. The zero value is the
// state of a node that serves.
type loading struct {
	reason atomic.Pointer[reply.Error] // what commands are refused with, nil: the node serves
	// cluster is what an operator can do meanwhile, nil: nothing.
	cluster atomic.Pointer[Recoverer]
	// mu is read-locked by sessions that work while the node loads, and locked while it gets its
	// shards. A node that serves does not use it.
	mu sync.RWMutex
}

// Load puts the node into the state of loading, or changes the reason. why is a text for people.
func (srv *Server) SetLoading(reason string) {
	err := reply.Error("LOADING Troupe is starting: " + reason)
	srv.loading.reason.Store(&err)
}

// Waits tells what an operator can do with a node that loads, as it waits for others.
func (srv *Server) SetRecoverer(c Recoverer) { srv.loading.cluster.Store(&c) }

// Operable returns what an operator can look at, and recover, whether the node serves or waits for others; nil: it is on
// its own, or knows no cluster yet.
func (srv *Server) Recoverer() Recoverer {
	if srv.Loading() == "" {
		if srv.Cluster == nil {
			return nil
		}
		return srv.Cluster
	}
	if c := srv.loading.cluster.Load(); c != nil {
		return *c
	}
	return nil
}

// Loading returns why the node does not serve yet, "" if it does.
func (srv *Server) Loading() reply.Error {
	if reason := srv.loading.reason.Load(); reason != nil {
		return *reason
	}
	return ""
}

// Loaded ends the loading. open gives the node its shards and settings while no session works.
// Connections stay open, with new client numbers.
func (srv *Server) FinishLoading(open func() error) error {
	srv.loading.mu.Lock()
	defer srv.loading.mu.Unlock()
	if err := open(); err != nil {
		return err
	}
	srv.mu.Lock()
	defer srv.mu.Unlock()
	early := srv.clients
	srv.clients = make(map[uint64]*Session, len(early))
	for _, s := range early {
		s.ID = srv.newClientID() // the node has its number now
		s.revalidateLogin(srv.Limits.Load().Users)
		srv.clients[s.ID] = s
	}
	srv.loading.reason.Store(nil)
	return nil
}

// Inspect runs look, which may read the node's shards from any goroutine: a node that loads does not get them meanwhile.
func (srv *Server) Inspect(f func()) {
	if srv.Loading() != "" {
		srv.loading.mu.RLock()
		defer srv.loading.mu.RUnlock()
	}
	f()
}

// awaits tells whether a command is refused while the node loads: by Redis's flag, or because it needs
// shards or other nodes.
func rejectedWhileLoading(info *command.Info) bool {
	return info.Flags&command.Loading == 0 || info.Flags&command.MayReplicate != 0 || len(info.Keys) > 0
}
