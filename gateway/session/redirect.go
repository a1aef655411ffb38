package session

import (
	"fmt"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
)

// Any node can run any command, but some cluster-mode clients refresh their slot map only when they receive MOVED.
// Without it, they would take an extra hop forever after a move or a split. A connection therefore gets one MOVED if it
// asks this node for a slot that has been reassigned since it was opened or last redirected.
//
// The client's later commands can overtake the one that it repeats elsewhere. Only a single-key read with no other
// command in flight is therefore redirected, and writes always stay in order.

// redirect replies with MOVED if the rules above call for it, and reports whether it did. s.slotMap must not be nil.
func (s *Session) redirect(info *command.Info, args [][]byte) bool {
	topo, known := s.Server.Topology.Load(), s.slotMap
	if topo == known || info.Flags&command.ReadOnly == 0 || !s.mayRedirect() {
		return false
	}
	if known.Shards() == 0 || known.ClusterID == "" { // The client connected before the node had joined its cluster.
		s.slotMap = topo
		return false
	}
	keySlot := slot.Of(args[info.KeyPos])
	if keySlot != slot.In(topo.Slots, args[info.KeyPos]) { // No slot map can lead the client to this key's primary.
		return false
	}
	assigned := &topo.Assignments[topo.Shard(keySlot)]
	if assigned.Primary == topo.Self || assigned.Epoch == known.Assignments[known.Shard(keySlot)].Epoch {
		return false
	}
	primary := topo.Member(assigned.Primary)
	if primary == nil || primary.State != topology.Up {
		return false
	}
	s.slotMap = topo
	s.Replies.Out().Error(reply.Error(fmt.Sprintf("MOVED %d %s", keySlot, s.Server.RedirectAddress(s, primary))))
	return true
}

// mayRedirect reports whether the running command is the only one in flight, and would mean the same on another
// connection.
func (s *Session) mayRedirect() bool {
	return s.input.drained && s.Replies.Len() == 0 && !s.Replies.Suppressing() &&
		s.DB == 0 && !s.ReadOnly && !s.Caching && len(s.tx.watches) == 0
}
