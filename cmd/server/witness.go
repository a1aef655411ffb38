package server

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster"
)

// A witness is a member that votes in the catalog but stores no keys. It lets a cluster of two data nodes survive the
// loss of either one. It serves clients like any other gateway, so they need not know that it is a witness.

// errWitness reports that a witness has finished shutting down and had nothing to hand off.
var errWitness = errors.New("a witness has no keys")

// leaveAsWitness shuts down a witness. A witness with a --dir remains a member. It has no data to lose, so the shutdown
// succeeds even if the cluster does not respond.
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

// QuorumWarning returns a warning, with a suggested action, if the cluster has exactly two nodes and no witness.
// Otherwise it returns "".
func (g *Gateway) QuorumWarning() string {
	if g.member == nil {
		return ""
	}
	d := g.member.Topology()
	if len(d.Members) != 2 || cluster.HasWitness(d) {
		return ""
	}
	needed := "either node"
	if len(d.Voters) == 1 && d.Member(d.Voters[0]) != nil {
		needed = d.Member(d.Voters[0]).Name
	}
	until := "the failed node returns"
	if slices.ContainsFunc(d.Members, func(m topology.Member) bool { return m.DiskID == 0 && slices.Contains(d.Voters, m.Number) }) {
		until = "you run `troupe cluster recover`" // a voter without a disk loses its vote on exit
	}
	witness := g.member.joinCommand + " --witness"
	return g.Target().Complete(fmt.Sprintf("A two-node cluster can lose quorum: if %s fails, all keys are unavailable until %s. Add a third node, or start a witness with `%s`.", needed, until, witness))
}

// isWitness reports whether this node is a witness.
func isWitness(d *topology.Topology) bool {
	me := d.LocalMember()
	return me != nil && me.Witness
}
