package cluster

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"strconv"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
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

// nameRefusedError explains why the catalog has refused this node's name. Another node that leads the catalog refuses
// only the name of a running process. If this node leads it, its join has bypassed checkNameAvailable.
func (j *joiner) nameRefusedError(ctx context.Context) error {
	var namesake topology.Member
	j.store.read(func(s *catalog.State) {
		if m := s.ByName(j.opts.Name); m != nil && m.ID != j.self.id.ID {
			namesake = m.Member
		}
	})
	addr := net.JoinHostPort(namesake.Host, strconv.Itoa(namesake.ActorPort))
	if namesake.ID != "" && j.raft.status().IsLeader && !j.net.isRunning(ctx, addr, namesake.Incarnation) {
		return errNameOfStoppedMember(&namesake, j.net.otherMemberFlags())
	}
	return j.newNameTakenError()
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
	var retry <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-j.net.gossip.Conflicts():
		case <-retry:
		}
		other := j.net.gossip.ConflictingNode()
		if other.ClusterID == "" && other.Incarnation > j.self.incarnation {
			continue
		}
		if j.net.isRunning(ctx, net.JoinHostPort(other.Addr, strconv.Itoa(other.ActorPort)), other.Incarnation) {
			cancel(j.newNameTakenError())
			return
		}
		retry = time.After(retryInterval)
	}
}

// checkNameAvailable checks that a joining node may use its ID and name. It runs on the leader. It returns
// catalog.NameTaken if a responsive process has the same ID or name, and an error with instructions if an unresponsive
// member has the name. If the joining node listens on its previous incarnation's loopback port, that incarnation must
// have ended, and checkNameAvailable records this in join.Ended.
func (p *proposer) checkNameAvailable(ctx context.Context, join *troupev1.CatalogJoin) error {
	// These are different members if the joining node has run under another name, and its own was given away.
	var previous, namesake topology.Member
	joiner := join.GetMember()
	p.store.read(func(s *catalog.State) {
		if m := s.ByID(string(joiner.GetId())); m != nil {
			previous = m.Member
		}
		if m := s.ByName(string(joiner.GetName())); m != nil && m.ID != previous.ID {
			namesake = m.Member
		}
	})
	switch {
	case previous.ID != "" && previous.Incarnation == joiner.GetIncarnation():
		return nil
	case p.isRunningBeside(ctx, &previous, joiner) || p.isRunningBeside(ctx, &namesake, joiner):
		return catalog.NameTaken
	case namesake.ID != "" && !p.removeIfReplaceable(ctx, &namesake):
		p.reports.awaitName(join)
		leader, _ := p.store.selfMember()
		return errNameOfStoppedMember(&namesake, fmt.Sprintf("--host %s --port %d", leader.Host, leader.ClientPort))
	case sameActorAddress(&previous, joiner) && p.opts.OnLoopback():
		join.Ended = previous.Incarnation
	}
	return nil
}

func sameActorAddress(m *topology.Member, joiner *troupev1.CatalogMember) bool {
	return m.Host == string(joiner.GetHost()) && m.ActorPort == int(joiner.GetActorPort())
}

// isRunningBeside reports whether the member m, which may be the zero value, is running in another process than joiner.
func (p *proposer) isRunningBeside(ctx context.Context, m *topology.Member, joiner *troupev1.CatalogMember) bool {
	if m.ID == p.self.id.ID {
		return m.Incarnation == p.self.incarnation
	}
	return m.ID != "" && !sameActorAddress(m, joiner) &&
		p.net.isRunning(ctx, net.JoinHostPort(m.Host, strconv.Itoa(m.ActorPort)), m.Incarnation)
}

// errNameOfStoppedMember explains what to do if the name of a joining node belongs to the unresponsive member m.
// otherMember holds the flags that direct a command to a running member.
func errNameOfStoppedMember(m *topology.Member, otherMember string) error {
	advice := "To add this node instead, give it a different --name"
	if m.DiskID != 0 {
		advice = "To restart that member, use its own --dir. " + advice
	}
	return fmt.Errorf("the name %s belongs to a member that has stopped or does not respond, last seen at %s. %s. "+
		"Only if that member will not return, run `troupe cluster remove %[1]s %[4]s`, and this node can then take "+
		"the name", m.Name, net.JoinHostPort(m.Host, strconv.Itoa(m.ClientPort)), advice, otherMember)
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
