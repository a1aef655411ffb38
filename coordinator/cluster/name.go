package cluster

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"strconv"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/catalog"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// Node names are unique. A node that starts with another node's name is refused while that node responds. An
// unresponsive node may still serve its shards briefly, or return with them, so the new node waits until the catalog's
// leader has marked the old node down. If no shard depends on the old node, the new one then takes its place.

// nameCheckTimeout is how long a process has to confirm that it is still running. It allows for a busy machine, because
// a process that misses the deadline can lose its membership and its data.
const nameCheckTimeout = time.Second

// nameTakenError aborts the start of a node whose name or ID is in use.
type nameTakenError struct {
	name, addr string // of the other node
	copiedDir  string // this node's directory, if it has the other node's ID
}

// newNameTakenError returns a nameTakenError, with the other node's address if gossip or the local catalog knows it.
func (j *joiner) newNameTakenError() error {
	e, otherID := &nameTakenError{name: j.opts.Name, addr: "another address"}, ""
	j.store.read(func(s *catalog.State) {
		if m := cmp.Or(s.ByName(j.opts.Name), s.ByID(j.self.id.ID)); m != nil {
			e.name, e.addr, otherID = m.Name, net.JoinHostPort(m.Host, strconv.Itoa(m.ClientPort)), m.ID
		}
	})
	if other := j.net.gossip.ConflictingNode(); other != nil {
		e.name, e.addr, otherID = other.Name, net.JoinHostPort(other.Addr, strconv.Itoa(other.ClientPort)), other.ID
	}
	if otherID == j.self.id.ID {
		e.copiedDir = j.opts.Dir
	}
	return e
}

func (e *nameTakenError) Error() string {
	if e.copiedDir != "" {
		return fmt.Sprintf("--dir %s is a copy of the directory of node %s, which is running at %s: to add a node, "+
			"start it with an empty --dir and its own name, and it receives its data from the cluster; to move that "+
			"node, stop it before you copy its directory", e.copiedDir, e.name, e.addr)
	}
	return fmt.Sprintf("node %s is already running at %s: start this node with a different --name and, if it uses "+
		"one, a different --dir", e.name, e.addr)
}

// watchName aborts startup if gossip finds a responsive node with the same name. If two such nodes start at about the
// same time, the later one gives up.
func (j *joiner) watchName(ctx context.Context, cancel context.CancelCauseFunc) {
	ticker := j.opts.Clock.NewTicker(pollInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		other := j.net.gossip.ConflictingNode()
		if other == nil || other.ClusterID == "" && other.Incarnation > j.self.incarnation {
			continue
		}
		if j.net.isRunning(ctx, net.JoinHostPort(other.Addr, strconv.Itoa(other.ActorPort)), other.Incarnation) {
			cancel(j.newNameTakenError())
			return
		}
	}
}

// checkNameAvailable checks that a joining node may use its ID and name. It runs on the leader. It returns
// catalog.NameTaken if a responsive process has the same ID or name, and an error with instructions if an unresponsive
// member has the name. If the joining node listens on its previous incarnation's loopback port, that incarnation must
// have ended, and checkNameAvailable records this in join.Ended.
func (p *proposer) checkNameAvailable(ctx context.Context, join *troupev1.CatalogJoin) error {
	var existing topology.Member
	joiner := join.GetMember()
	p.store.read(func(s *catalog.State) {
		if m := s.ByID(string(joiner.GetId())); m != nil {
			existing = m.Member
		} else if m := s.ByName(string(joiner.GetName())); m != nil {
			existing = m.Member
		}
	})
	addr := net.JoinHostPort(existing.Host, strconv.Itoa(existing.ActorPort))
	restarted := existing.Host == string(joiner.GetHost()) && existing.ActorPort == int(joiner.GetActorPort())
	switch {
	case existing.ID == "" || existing.Incarnation == joiner.GetIncarnation():
		return nil
	case existing.ID == p.self.id.ID && existing.Incarnation == p.self.incarnation,
		!restarted && existing.ID != p.self.id.ID && p.net.isRunning(ctx, addr, existing.Incarnation):
		return catalog.NameTaken
	case existing.ID != string(joiner.GetId()):
		if p.removeIfReplaceable(ctx, &existing) {
			return nil
		}
		leader, _ := p.store.selfMember()
		return fmt.Errorf("the name %s belongs to an unresponsive node last seen at %s: if that node is permanently "+
			"lost, run `troupe cluster remove %[1]s --host %[3]s --port %[4]d`, and this node will then join in "+
			"its place; otherwise start this node with a different --name",
			existing.Name, addr, leader.Host, leader.ClientPort)
	case restarted && p.opts.OnLoopback():
		join.Ended = existing.Incarnation
	}
	return nil
}

// removeIfReplaceable removes a member whose name a new node claims, and reports whether it did. That happens when a
// machine or a pod is replaced together with its disk.
func (p *proposer) removeIfReplaceable(ctx context.Context, old *topology.Member) bool {
	var e *catalog.Entry
	p.store.read(func(s *catalog.State) {
		if m := s.ByID(old.ID); m != nil && s.Replaceable(m) {
			e, _ = s.NewRemove(m.ID, nil, p.opts.Clock.UnixMilli()) // After an error, e is nil.
		}
	})
	if e == nil {
		return false
	}
	if r, err := p.proposeLocally(ctx, e); err != nil || r.Err() != nil {
		return false
	}
	p.opts.Logger.Warn("removed a down node without shards, because a new node has its name", "node", old.Name)
	return true
}
