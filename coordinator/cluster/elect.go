package cluster

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/troupedb/troupe/actors/membership"
	"github.com/troupedb/troupe/actors/transport"
)

const (
	// promiseFor is how long a node's promise lasts to let only one other found the cluster.
	promiseFor = 3 * time.Second
	// electFor is how long after it began to ask a node may found the cluster. The difference to promiseFor is for
	// wrong clocks, and for processes that were suspended.
	electionTimeout = time.Second
)

// errPromised: another node may found the cluster, or has.
var errPromised = errors.New("another node is to found the cluster")

// election decides which node founds a cluster when a number of nodes is expected. Nodes may not all see the same
// others. So a node that wants to found asks all that it sees, and each promises that to one node at a time.
type election struct {
	mu    sync.Mutex
	to    string // identity of the node that may found
	until time.Time
	mine  bool // this node founds
}

// promise lets a node found the cluster, for promiseFor.
func (e *election) promise(id string, now time.Time) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.mine || e.to != id && now.Before(e.until) {
		return errPromised
	}
	e.to, e.until = id, now.Add(promiseFor)
	return nil
}

// elected answers a node that wants to found the cluster.
func (c *Cluster) elected(_ context.Context, from transport.From, _ []byte) ([]byte, error) {
	if c.clusterID() != "" {
		return nil, errPromised
	}
	return nil, c.election.promise(from.ID, time.Now())
}

// elect tells whether this node founds the cluster: all nodes that it sees agree.
func (c *Cluster) elect(ctx context.Context) bool {
	began := time.Now()
	ctx, cancel := context.WithDeadline(ctx, began.Add(electionTimeout))
	defer cancel()
	if c.election.promise(c.id.ID, began) != nil {
		return false
	}
	for _, m := range c.membership.Members() {
		if m.Status != membership.Alive || m.ID == c.id.ID {
			continue
		}
		addr := net.JoinHostPort(m.Addr, strconv.Itoa(m.ActorPort))
		if _, err := c.transport.Request(ctx, addr, kindElect, nil); err != nil {
			c.election.withdraw()
			select { // a random time, so that two nodes do not try in step
			case <-ctx.Done():
			case <-time.After(rand.N(4 * waitEvery)):
			}
			return false
		}
	}
	c.election.mu.Lock()
	defer c.election.mu.Unlock()
	if time.Since(began) >= electionTimeout {
		return false
	}
	c.election.mine = true
	return true
}

// withdraw ends the promise to this node itself.
func (e *election) withdraw() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.until = time.Time{}
}
