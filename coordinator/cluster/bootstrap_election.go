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
	voteDuration = 3 * time.Second
	// electFor is how long after it began to ask a node may found the cluster. The difference to promiseFor is for
	// wrong clocks, and for processes that were suspended.
	electionTimeout = time.Second
)

// errPromised: another node may found the cluster, or has.
var errAlreadyVoted = errors.New("another node is to found the cluster")

// election decides which node founds a cluster when a number of nodes is expected. Nodes may not all see the same
// others. So a node that wants to found asks all that it sees, and each promises that to one node at a time.
type bootstrapElection struct {
	mu       sync.Mutex
	votedFor string // identity of the node that may found
	until    time.Time
	won      bool // this node founds
}

// promise lets a node found the cluster, for promiseFor.
func (e *bootstrapElection) vote(id string, now time.Time) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.won || e.votedFor != id && now.Before(e.until) {
		return errAlreadyVoted
	}
	e.votedFor, e.until = id, now.Add(voteDuration)
	return nil
}

// elected answers a node that wants to found the cluster.
func (c *Cluster) handleBootstrapVote(_ context.Context, from transport.From, _ []byte) ([]byte, error) {
	if c.clusterID() != "" {
		return nil, errAlreadyVoted
	}
	return nil, c.election.vote(from.ID, time.Now())
}

// elect tells whether this node founds the cluster: all nodes that it sees agree.
func (c *Cluster) runBootstrapElection(ctx context.Context) bool {
	began := time.Now()
	ctx, cancel := context.WithDeadline(ctx, began.Add(electionTimeout))
	defer cancel()
	if c.election.vote(c.id.ID, began) != nil {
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
			case <-time.After(rand.N(4 * pollInterval)):
			}
			return false
		}
	}
	c.election.mu.Lock()
	defer c.election.mu.Unlock()
	if time.Since(began) >= electionTimeout {
		return false
	}
	c.election.won = true
	return true
}

// withdraw ends the promise to this node itself.
func (e *bootstrapElection) withdraw() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.until = time.Time{}
}
