package session

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/node/admission"
)

// Clients is the registry of a node's open sessions. It is safe for concurrent use, and its zero value is empty.
type Clients struct {
	nextID atomic.Uint64
	bytes  atomic.Int64 // sum of the values recorded by Session.setMemoryUsage

	evictMu sync.Mutex // held while all clients are measured and evicted for maxmemory-clients

	mu   sync.Mutex
	byID map[uint64]*Session
}

// List returns the open sessions in ID order.
func (c *Clients) List() []*Session {
	c.mu.Lock()
	defer c.mu.Unlock()
	list := slices.AppendSeq(make([]*Session, 0, len(c.byID)), maps.Values(c.byID))
	slices.SortFunc(list, func(a, b *Session) int { return cmp.Compare(a.ID, b.ID) })
	return list
}

// Count returns the number of open sessions.
func (c *Clients) Count() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.byID)
}

// Find returns the open session with this ID, or nil if there is none on this node.
func (c *Clients) Find(id uint64) *Session {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.byID[id]
}

// each calls f with every open session, in no particular order. f must not use the registry.
func (c *Clients) each(f func(*Session)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range c.byID {
		f(s)
	}
}

// add registers a session regardless of maxclients.
func (c *Clients) add(s *Session) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.addLocked(s)
}

// admit registers a session if maxclients allows it, and reports whether it did. At the limit, it first tries to make
// space by disconnecting an unauthenticated client. now is in Unix milliseconds.
func (c *Clients) admit(s *Session, l *admission.Limits, now int64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.byID) >= l.MaxClients && !c.evictUnauthenticated(l, now) {
		return false
	}
	c.addLocked(s)
	return true
}

func (c *Clients) addLocked(s *Session) {
	if c.byID == nil {
		c.byID = map[uint64]*Session{}
	}
	c.byID[s.ID] = s
}

func (c *Clients) remove(s *Session) {
	c.mu.Lock()
	delete(c.byID, s.ID)
	c.mu.Unlock()
	s.setMemoryUsage(sessionRemoved)
}

// renumber is like each, but f may change the session's ID.
func (c *Clients) renumber(f func(*Session)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	existing := c.byID
	c.byID = make(map[uint64]*Session, len(existing))
	for _, s := range existing {
		f(s)
		c.byID[s.ID] = s
	}
}

// clientNodeBits is the number of low bits of a client ID that hold the node number.
const clientNodeBits = 10

// newUniqueID returns an ID for a client or a log entry. The ID is unique in the cluster and greater than all IDs that
// this node has issued before.
func (srv *Server) newUniqueID() uint64 {
	return srv.Clients.nextID.Add(1)<<clientNodeBits | uint64(srv.Topology.Load().Self)
}

// NodeOfClient returns the number of the node that a client is connected to.
func NodeOfClient(id int64) topology.MemberNumber {
	return topology.MemberNumber(id & (1<<clientNodeBits - 1))
}
