package peer

import (
	"slices"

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

// validSagaRequest reports whether a request runs only shard commands and addresses every key to the right shard. A
// misrouted key would be looked up in the wrong shard. There are three special cases:
//   - A lock on all keys (All) names no key to check, unless it must also serve a key's waiters (Serve).
//   - A step that only adds a waiter (Wait) runs no command.
//   - A step that lists its keys in Each is checked against that list instead of Args.
func (n *Network) validSagaRequest(req *engine.SagaRequest) bool {
	unknown := func(s txn.ShardEpoch) bool { return s.Shard >= n.env.Shards.Len() }
	return req.Txn.Home < n.env.Shards.Len() && !slices.ContainsFunc(req.Participants, unknown) &&
		!slices.ContainsFunc(req.Work, func(w engine.Work) bool { return !n.validShardWork(&w) })
}

func (n *Network) validShardWork(w *engine.Work) bool {
	if w.Shard >= n.env.Shards.Len() {
		return false
	}
	topo := n.env.Topology.Load()
	inShard := func(key []byte) bool { return topo.Shard(slot.Of(key)) == w.Shard }
	for i := range w.Locks {
		if l := &w.Locks[i]; (!l.All || l.Serve) && !inShard([]byte(l.Name)) {
			return false
		}
	}
	for i := range w.Steps {
		s := &w.Steps[i]
		if s.Wait == nil && !n.steps[s.Cmd.ID] || s.Key > 0 && s.Each == nil && !inShard(s.Args[s.Key]) {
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
