package membership

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/serf/serf"
)

// Refusal is an error that explains why two nodes cannot be in the same cluster.
type Refusal struct{ reason string }

func (r *Refusal) Error() string { return r.reason }

// admission decides which nodes may appear in this node's member list. serf consults it on both sides of a join, for
// every node in the exchanged lists, and again for every message that announces a node. Two clusters therefore cannot
// merge through a third node.
type admission struct {
	conf *Config
	log  *logAdapter

	mu sync.Mutex
	// ownClusterID is the ID of this node's cluster, or "" if the node has not joined a cluster yet. Until then,
	// learnedClusterID holds the first ID seen on another member, which keeps the node from joining two clusters.
	ownClusterID, learnedClusterID string
	// refused counts rejected nodes.
	refused atomic.Uint64
	// lastRefusal is the most recent refusal. It is saved because memberlist returns only the error's text.
	lastRefusal atomic.Pointer[Refusal]
	// nameConflict is set when this node's name is in use at a different address, either by another node or by this
	// node's previous incarnation.
	nameConflict atomic.Bool
	// conflicting is the last known state of the node that caused the name conflict, or nil if there is none.
	conflicting   atomic.Pointer[Member]
	conflicts     chan struct{}          // capacity 1; signals that conflicting has been set
	self          atomic.Pointer[Member] // this node as other nodes see it
	secondCluster atomic.Pointer[sighting]
}

// sighting records a node of another cluster that has the same name as this node's cluster.
type sighting struct {
	node string
	at   time.Time
}

// sightingRejoins is the number of intervals of Timing.Rejoin for which a sighting counts.
const sightingRejoins = 6

// SecondCluster returns "NAME at ADDRESS" for a node that was recently refused because its cluster has the same name as
// this node's cluster but a different ID. It returns "" if there is none.
func (m *Membership) SecondCluster() string {
	if s := m.admission.secondCluster.Load(); s != nil && time.Since(s.at) < sightingRejoins*m.conf.Timing.Rejoin {
		return s.node
	}
	return ""
}

// NotifyMerge implements serf.MergeDelegate.
func (a *admission) NotifyMerge(nodes []*serf.Member) error {
	err := a.admit(nodes)
	var refusal *Refusal
	if errors.As(err, &refusal) {
		a.lastRefusal.Store(refusal)
		a.refused.Add(1)
		a.log.warn("node refused", refusal.reason)
	}
	return err
}

func (a *admission) admit(nodes []*serf.Member) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	learned := a.learnedClusterID
	for _, node := range nodes {
		m, err := parseMember(node)
		if err != nil {
			return &Refusal{err.Error()}
		}
		if m.Name == a.conf.Name {
			if self := a.self.Load(); self != nil && (m.Addr != self.Addr || m.GossipPort != self.GossipPort) {
				a.nameConflict.Store(true)
				a.conflicting.Store(&m)
				select {
				case a.conflicts <- struct{}{}:
				default:
				}
				if m.ID != a.conf.ID {
					a.log.warn("node name conflict: names must be unique within a cluster",
						fmt.Sprintf("name %s is or was used by node %s at %s", m.Name, m.ID, m.GossipAddr()))
				}
			}
			continue
		}
		if err := a.check(&m, learned); err != nil {
			return err
		}
		if learned == "" {
			learned = m.ClusterID
		}
	}
	if len(nodes) == 1 {
		// Learn the cluster ID only from a single-node list, because serf passes such a list only for a live node. A
		// longer list may include members of a cluster that no longer exists.
		a.learnedClusterID = learned
	}
	return nil
}

// check returns a Refusal if m cannot be in the same cluster as this node. learned is the cluster ID seen so far.
func (a *admission) check(m *Member, learned string) error {
	expected := a.ownClusterID
	if expected == "" {
		expected = learned
	}
	if m.Cluster != a.conf.Cluster || m.ClusterID != "" && expected != "" && m.ClusterID != expected {
		if m.Cluster == a.conf.Cluster && a.ownClusterID != "" {
			a.secondCluster.Store(&sighting{m.Name + " at " + m.GossipAddr(), time.Now()})
		}
		return &Refusal{
			fmt.Sprintf("node %s at %s belongs to cluster %s, but this node belongs to %s: clusters cannot be merged",
				m.Name, m.GossipAddr(), clusterName(m.Cluster, m.ClusterID), clusterName(a.conf.Cluster, expected))}
	}
	return nil
}

func clusterName(name, id string) string {
	if id == "" {
		return fmt.Sprintf("%q (no id yet)", name)
	}
	return fmt.Sprintf("%q (id %s)", name, id)
}

// clearLearnedClusterID forgets the cluster ID learned from other members, so that this node can join another cluster.
func (a *admission) clearLearnedClusterID() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.learnedClusterID = ""
}

// setClusterID records id as this node's cluster ID. It fails if the node already knows a different one.
func (a *admission) setClusterID(id string) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, other := range []string{a.ownClusterID, a.learnedClusterID} {
		if other != "" && other != id {
			return fmt.Errorf("this node already gossips with cluster %s and cannot join cluster %s", other, id)
		}
	}
	a.ownClusterID = id
	return nil
}

func (a *admission) clusterID() string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.ownClusterID
}
