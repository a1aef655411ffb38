package cluster

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/catalog"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// A name belongs to one node. A node that starts with the name of another is refused as long as that answers. A
// silent one may still serve its shards for a moment, or come back with them. So the new node waits until the
// catalog's leader has called it down.

// namePatience is how long a process may take to answer that it still runs. That is longer than on a busy
// machine, as it would lose its membership and its data.
const nameCheckTimeout = time.Second

// errNameTaken ends the start of a node.
type nameTakenError struct{ name, addr string }

// nameTaken returns an errNameTaken if gossip has another node with this name.
func (c *Cluster) newNameTakenError() error {
	e := &nameTakenError{c.opts.Name, "another address"}
	if other := c.membership.ConflictingNode(); other != nil {
		e.addr = net.JoinHostPort(other.Addr, strconv.Itoa(other.ClientPort))
	}
	return e
}

func (e *nameTakenError) Error() string {
	return fmt.Sprintf("node %s runs already, at %s: give this one another --name, and its own --dir if it has any", e.name, e.addr)
}

// watchName ends the start of this node if gossip has another one with its name, and that answers. Of two that
// start at the same time the later one ends.
func (c *Cluster) watchName(ctx context.Context, cancel context.CancelCauseFunc) {
	ticker := time.NewTicker(pollInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		other := c.membership.ConflictingNode()
		if other == nil || other.ClusterID == "" && other.Incarnation > c.incarnation {
			continue
		}
		if c.isRunning(ctx, net.JoinHostPort(other.Addr, strconv.Itoa(other.ActorPort)), other.Incarnation) {
			cancel(c.newNameTakenError())
			return
		}
	}
}

// runs tells whether the process with this incarnation answers at the address.
func (c *Cluster) isRunning(ctx context.Context, addr string, incarnation uint64) bool {
	ctx, cancel := context.WithTimeout(ctx, nameCheckTimeout)
	defer cancel()
	b, err := c.transport.Request(ctx, addr, kindCheckName, nil)
	d := decoder{b: b}
	return err == nil && d.uint() == incarnation
}

// vacant tells, at the catalog's leader, whether a node that joins may have the identity or the name that it
// asks for. It returns catalog.NameTaken if another process has it and answers, or an error that says what the
// node has to wait for. If the node has the port of the last process, on the same machine, that has ended.
func (c *Cluster) checkNameAvailable(ctx context.Context, join *troupev1.CatalogJoin) error {
	var existing topology.Member
	joiner := join.GetMember()
	c.store.read(func(s *catalog.State) {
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
	case existing.Incarnation == c.incarnation, !restarted && existing.ID != c.id.ID && c.isRunning(ctx, addr, existing.Incarnation):
		return catalog.NameTaken
	case existing.ID != string(joiner.GetId()):
		return fmt.Errorf("the name %s is that of a node which does not answer, and was at %s: if it is gone for good, "+
			"end its membership with `troupe cluster remove %[1]s --host HOST --port PORT` against a member; "+
			"else give this node another --name", existing.Name, addr)
	case restarted && c.opts.OnLoopback():
		join.Ended = existing.Incarnation
	}
	return nil
}
