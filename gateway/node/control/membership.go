package control

import (
	"sync/atomic"

	"github.com/troupedb/troupe/shard/reply"
)

// ErrJoining is the error of an operation that needs the catalog before the node has joined its cluster.
const ErrJoining reply.Error = "LOADING This node is joining its cluster"

// Membership tells whether the node has joined its cluster. It is safe for concurrent use, and its zero value
// represents a node that has not.
//
// The cluster is the one dependency that components cannot receive when they are constructed. Joining can take
// arbitrarily long, for example while a restarted node waits for a quorum. In the meantime the node must answer clients
// with LOADING, serve the console, and accept SHUTDOWN and `troupe cluster recover`. The components that do so
// therefore exist first, and find the cluster here.
type Membership struct {
	waiting atomic.Pointer[Recoverer]
	joined  atomic.Pointer[Cluster]
}

// SetWaiting records that the node knows its cluster, but is waiting for the other members.
func (m *Membership) SetWaiting(r Recoverer) { m.waiting.Store(&r) }

// SetJoined records that the node is a member of c.
func (m *Membership) SetJoined(c Cluster) { m.joined.Store(&c) }

// Cluster returns the cluster that the node has joined, or nil while the node is joining.
func (m *Membership) Cluster() Cluster {
	if c := m.joined.Load(); c != nil {
		return *c
	}
	return nil
}

// Recoverer returns the interface through which an operator can inspect and recover the cluster, whether the node has
// joined it or is still waiting. It returns nil if the node does not know its cluster.
func (m *Membership) Recoverer() Recoverer {
	if c := m.Cluster(); c != nil {
		return c
	}
	if r := m.waiting.Load(); r != nil {
		return *r
	}
	return nil
}
