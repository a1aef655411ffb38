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
	// voteDuration is how long a node's bootstrap vote prevents it from voting for another node.
	voteDuration = 3 * time.Second
	// electionTimeout is how long a candidate has to collect its votes. It is shorter than voteDuration to allow for
	// clock error and paused processes.
	electionTimeout = time.Second
)

// errAlreadyVoted means that another node may bootstrap the cluster, or already has.
var errAlreadyVoted = errors.New("another node is bootstrapping the cluster")

// bootstrapElection chooses the node that bootstraps a cluster with --bootstrap-expect. Nodes may see different sets of
// peers, so a candidate requests a vote from every node that it sees, and each node votes for one candidate at a time.
type bootstrapElection struct {
	mu       sync.Mutex
	votedFor string // node ID
	until    time.Time
	won      bool // this node won the election
}

// vote grants this node's vote to the node with the given ID for voteDuration.
func (e *bootstrapElection) vote(id string, now time.Time) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.won || e.votedFor != id && now.Before(e.until) {
		return errAlreadyVoted
	}
	e.votedFor, e.until = id, now.Add(voteDuration)
	return nil
}

// handleBootstrapVote responds to a vote request from a node that wants to bootstrap the cluster.
func (d *discovery) handleBootstrapVote(_ context.Context, from transport.From, _ []byte) ([]byte, error) {
	if d.net.clusterID() != "" {
		return nil, errAlreadyVoted
	}
	return nil, d.election.vote(from.ID, time.Now())
}

// runBootstrapElection requests votes from all visible nodes, and reports whether all of them voted for this node in
// time.
func (d *discovery) runBootstrapElection(ctx context.Context) bool {
	start := time.Now()
	ctx, cancel := context.WithDeadline(ctx, start.Add(electionTimeout))
	defer cancel()
	if d.election.vote(d.self.id.ID, start) != nil {
		return false
	}
	for _, m := range d.net.gossip.Members() {
		if m.Status != membership.Alive || m.ID == d.self.id.ID {
			continue
		}
		addr := net.JoinHostPort(m.Addr, strconv.Itoa(m.ActorPort))
		if _, err := d.net.transport.Request(ctx, addr, kindElect, nil); err != nil {
			d.election.withdraw()
			select { // Wait a random time, so that two candidates do not retry in lockstep.
			case <-ctx.Done():
			case <-time.After(rand.N(4 * retryInterval)):
			}
			return false
		}
	}
	d.election.mu.Lock()
	defer d.election.mu.Unlock()
	if time.Since(start) >= electionTimeout {
		return false
	}
	d.election.won = true
	return true
}

// withdraw cancels this node's vote for itself.
func (e *bootstrapElection) withdraw() {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.until = time.Time{}
}
