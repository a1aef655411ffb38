package server

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster"
)

// A witness is a member with a vote in the catalog that keeps no keys. With it two other nodes are enough: either may die, and the
// other one serves all keys. It answers clients as any gateway does, so they need not know what it is.

// errWitness: a witness has taken leave.
var errWitness = errors.New("a witness has no keys")

// bow ends a witness's part in the cluster. With a --dir it stays a member. There is nothing that could be lost, so it ends also if
// nobody answers.
func (s *shutdown) leaveAsWitness(parent context.Context, m *member) error {
	ctx, cancel := context.WithTimeout(parent, switchoverTimeout)
	defer cancel()
	var err error
	if s.g.member.dir == "" {
		err = m.Leave(ctx, false)
	} else if err = m.Cluster.BeginGracefulRestart(ctx); parent.Err() == nil {
		err = errors.Join(err, m.Cluster.AnnounceShutdown())
	}
	if parent.Err() != nil {
		return err // the shutdown was aborted
	}
	s.g.refuseClients()
	s.g.Server.DrainClients()
	return errWitness
}

// Frailty says, where a cluster has two nodes and no witness, what that means and what to do; else "".
func (g *Gateway) QuorumWarning() string {
	if g.member == nil {
		return ""
	}
	d := g.member.Topology()
	if len(d.Members) != 2 || cluster.HasWitness(d) {
		return ""
	}
	needed := "one of them"
	if len(d.Voters) == 1 && d.Member(d.Voters[0]) != nil {
		needed = d.Member(d.Voters[0]).Name
	}
	until := "it is back"
	if slices.ContainsFunc(d.Members, func(m topology.Member) bool { return m.DiskID == 0 && slices.Contains(d.Voters, m.Number) }) {
		until = "you say `troupe cluster recover`" // its vote ends with its process
	}
	witness := g.member.joinCommand + " --witness"
	return g.Target().Complete(fmt.Sprintf("Two nodes cannot do without each other: if %s dies, the other one serves no keys until %s; "+
		"start a third node, or a witness with `%s`.", needed, until, witness))
}

// witnesses tells whether this node is one.
func isWitness(d *topology.Topology) bool {
	me := d.LocalMember()
	return me != nil && me.Witness
}
