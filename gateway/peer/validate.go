package peer

import (
	"errors"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/txn"
)

// stepCommands returns a table, indexed by command ID, of the commands that run on shards. Only those commands may be
// steps of a saga request.
func stepCommands(table *command.Table, extra []engine.Command) []bool {
	specs := map[*command.Spec]bool{}
	for _, c := range append(shard.Commands(), extra...) {
		specs[c.Spec] = true
	}
	steps := make([]bool, table.Len())
	for id, info := range table.All() {
		steps[id] = specs[info.Spec]
	}
	return steps
}

// errOtherTopology means that a saga request was planned with shards, slot ranges or key patterns that this node does
// not have. That is no fault of the peer, because nodes learn of such changes at different times.
var errOtherTopology = errors.New("the request was planned with another topology")

// checkSagaRequest checks that a request runs only shard commands and addresses every key to the right shard, because
// a misrouted key would be looked up in the wrong shard. It returns nil, errOtherTopology or errFrame.
func (n *Network) checkSagaRequest(req *engine.SagaRequest) (err error) {
	invalid := func(s txn.ShardEpoch) bool { return s.Shard >= topology.MaxShards }
	if req.Txn.Home >= topology.MaxShards || slices.ContainsFunc(req.Participants, invalid) {
		return errFrame
	}
	topo := n.Shards.Topology.Load()
	for i := range req.Work {
		switch w := &req.Work[i]; {
		case w.Shard == engine.WholeNode: // Package nodestep checks these steps.
		case w.Shard >= topology.MaxShards || !n.runsOnShards(w.Steps):
			return errFrame
		case w.Shard < topo.Shards() && keysInShard(w, topo.Slots):
		case mustAgree(topo, w.Shard, w.Epoch):
			return errFrame
		default:
			err = errOtherTopology
		}
	}
	return err
}

// mustAgree reports whether a peer that knows the given epoch of a shard must also know which keys belong to it. Key
// patterns change without a new epoch, but not before the primary has seen a first version of them.
func mustAgree(topo *topology.Topology, shard int, epoch uint64) bool {
	return epoch == topo.AssignmentOf(shard).Epoch && topo.KeyPatterns() == nil
}

// runsOnShards reports whether every step runs a shard command or only adds a waiter.
func (n *Network) runsOnShards(steps []engine.SagaStep) bool {
	for i := range steps {
		if s := &steps[i]; s.Wait == nil && !n.steps[s.Cmd.ID] {
			return false
		}
	}
	return true
}

// keysInShard reports whether all keys of w belong to its shard. There are two special cases:
//   - A lock on all keys (All) names no key to check, unless it must also serve a key's waiters (Serve).
//   - A step that lists its keys in Each is checked against that list instead of Args.
func keysInShard(w *engine.Work, slots *topology.Slots) bool {
	inShard := func(key []byte) bool { return slot.ShardIn(slots, key) == w.Shard }
	for i := range w.Locks {
		if l := &w.Locks[i]; (!l.All || l.Serve) && !inShard([]byte(l.Name)) {
			return false
		}
	}
	for i := range w.Steps {
		s := &w.Steps[i]
		if s.Key > 0 && s.Each == nil && !inShard(s.Args[s.Key]) {
			return false
		}
		for name, rest := []byte(nil), s.Each; len(rest) > 0; {
			if name, rest = rest.Next(); !inShard(name) {
				return false
			}
		}
	}
	return true
}
