package session

import (
	"sync"
	"sync/atomic"

	"github.com/troupedb/troupe/gateway/control"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

// loading is the state of a node that has no shards yet because it is waiting for other nodes or joining them. Such a
// node replies with LOADING, like a Redis server that is loading its files, so that clients retry. The zero value
// represents a node that is serving.
type loading struct {
	reason atomic.Pointer[reply.Error] // the error for rejected commands, or nil once the node is serving
	// cluster provides the operations that are available to an operator while the node is loading. It may be nil.
	cluster atomic.Pointer[control.Recoverer]
	// mu is read-locked by sessions that run while the node is loading, and write-locked while the node opens its
	// shards. It is not used once the node is serving.
	mu sync.RWMutex
}

// SetLoading puts the node into the loading state, or updates the reason. The reason is shown to clients.
func (srv *Server) SetLoading(reason string) {
	err := reply.Error("LOADING Troupe is starting: " + reason)
	srv.loading.reason.Store(&err)
}

// SetRecoverer sets the operations that are available to an operator while the node is waiting for other nodes.
func (srv *Server) SetRecoverer(c control.Recoverer) { srv.loading.cluster.Store(&c) }

// Recoverer returns the interface through which an operator can inspect and recover the cluster, whether the node is
// serving or still waiting for other nodes. It returns nil if the node was started with --isolated or does not know its
// cluster yet.
func (srv *Server) Recoverer() control.Recoverer {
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

// Loading returns the LOADING error if the node is not serving yet, and "" otherwise.
func (srv *Server) Loading() reply.Error {
	if reason := srv.loading.reason.Load(); reason != nil {
		return *reason
	}
	return ""
}

// FinishLoading ends the loading state. It calls open, which installs the node's shards and settings, while no session
// is running. Existing connections stay open but get new client IDs.
func (srv *Server) FinishLoading(open func() error) error {
	srv.loading.mu.Lock()
	defer srv.loading.mu.Unlock()
	if err := open(); err != nil {
		return err
	}
	srv.mu.Lock()
	defer srv.mu.Unlock()
	existing := srv.clients
	srv.clients = make(map[uint64]*Session, len(existing))
	for _, s := range existing {
		s.ID = srv.newClientID() // the ID includes the node number, which is only known now
		s.revalidateLogin(srv.Limits.Load().Users)
		srv.clients[s.ID] = s
	}
	srv.loading.reason.Store(nil)
	return nil
}

// Inspect runs f, which may read the node's shards, from any goroutine. A loading node does not install its shards
// while f runs.
func (srv *Server) Inspect(f func()) {
	if srv.Loading() != "" {
		srv.loading.mu.RLock()
		defer srv.loading.mu.RUnlock()
	}
	f()
}

// rejectedWhileLoading reports whether a command is rejected while the node is loading, either because it lacks the
// Redis loading flag or because it needs shards or other nodes.
func rejectedWhileLoading(info *command.Info) bool {
	return info.Flags&command.Loading == 0 || info.Flags&command.MayReplicate != 0 || len(info.Keys) > 0
}
