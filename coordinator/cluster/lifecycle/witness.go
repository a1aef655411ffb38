package lifecycle

import (
	"context"
	"errors"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster"
)

// A witness is a member that votes in the catalog but stores no keys. It lets a cluster with two data nodes survive the
// loss of either. It forwards client commands like any other node, so clients need not know that it is a witness.

// leaveAsWitness shuts down a witness. A witness with a --dir remains a member. It has no data to lose, so the shutdown
// succeeds even if the cluster does not respond.
func (s *Shutdown) leaveAsWitness(parent context.Context, m *Member) (outcome, error) {
	ctx, cancel := context.WithTimeout(parent, switchoverTimeout)
	defer cancel()
	var result cluster.LeaveResult
	var err error
	if !m.Persistent {
		result, err = m.Leave(ctx, false, s.clients.Drain)
	} else if err = m.BeginGracefulRestart(ctx); parent.Err() == nil {
		err = errors.Join(err, m.AnnounceShutdown())
	}
	if parent.Err() != nil {
		return leaveOutcome(result), err // the shutdown was aborted
	}
	s.clients.Disconnect()
	return nothingHandedOff, nil
}

// isWitness reports whether this node is a witness.
func isWitness(topo *topology.Topology) bool {
	me := topo.LocalMember()
	return me != nil && me.Witness
}
