package cluster

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"time"

	"github.com/troupedb/troupe/actors/directory"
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
type errNameTaken struct{ name, addr string }

// nameTaken returns an errNameTaken if gossip has another node with this name.
func (c *Cluster) nameTaken() error {
	e := &errNameTaken{c.o.Name, "another address"}
	if other := c.membership.ConflictingNode(); other != nil {
		e.addr = net.JoinHostPort(other.Addr, strconv.Itoa(other.ClientPort))
	}
	return e
}

func (e *errNameTaken) Error() string {
	return fmt.Sprintf("node %s runs already, at %s: give this one another --name, and its own --dir if it has any", e.name, e.addr)
}

// watchName ends the start of this node if gossip has another one with its name, and that answers. Of two that
// start at the same time the later one ends.
func (c *Cluster) watchName(ctx context.Context, end context.CancelCauseFunc) {
	ticker := time.NewTicker(waitEvery)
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
		if c.runs(ctx, net.JoinHostPort(other.Addr, strconv.Itoa(other.ActorPort)), other.Incarnation) {
			end(c.nameTaken())
			return
		}
	}
}

// runs tells whether the process with this incarnation answers at the address.
func (c *Cluster) runs(ctx context.Context, addr string, incarnation uint64) bool {
	ctx, cancel := context.WithTimeout(ctx, nameCheckTimeout)
	defer cancel()
	b, err := c.transport.Request(ctx, addr, kindName, nil)
	d := decoder{b: b}
	return err == nil && d.uint() == incarnation
}

// vacant tells, at the catalog's leader, whether a node that joins may have the identity or the name that it
// asks for. It returns catalog.NameTaken if another process has it and answers, or an error that says what the
// node has to wait for. If the node has the port of the last process, on the same machine, that has ended.
func (c *Cluster) vacant(ctx context.Context, join *troupev1.CatalogJoin) error {
	var was directory.Member
	now := join.GetMember()
	c.store.with(func(s *catalog.State) {
		if m := s.ByID(string(now.GetId())); m != nil {
			was = m.Member
		} else if m := s.ByName(string(now.GetName())); m != nil {
			was = m.Member
		}
	})
	addr := net.JoinHostPort(was.Host, strconv.Itoa(was.ActorPort))
	restarted := was.Host == string(now.GetHost()) && was.ActorPort == int(now.GetActorPort())
	switch {
	case was.ID == "" || was.Incarnation == now.GetIncarnation():
		return nil
	case was.Incarnation == c.incarnation, !restarted && was.ID != c.id.ID && c.runs(ctx, addr, was.Incarnation):
		return catalog.NameTaken
	case was.ID != string(now.GetId()):
		return fmt.Errorf("the name %s is that of a node which does not answer, and was at %s: if it is gone for good, "+
			"end its membership with `troupe cluster forget %[1]s --host HOST --port PORT` against a member; "+
			"else give this node another --name", was.Name, addr)
	case restarted && c.o.OnLoopback():
		join.Ended = was.Incarnation
	}
	return nil
}
