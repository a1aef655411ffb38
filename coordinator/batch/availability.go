package batch

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/slot"
)

// maxKeptKeyPositions bounds the scratch space that a shardAvailability keeps between calls.
const maxKeptKeyPositions = 1024

// shardAvailability decides whether a call may join a batch. A call that needs an unavailable shard must run by itself,
// because it would delay or fail the batch's other calls. Each event loop has its own shardAvailability.
type shardAvailability struct {
	env         *saga.Env
	unavailable func(*topology.Member) bool // Host.Unavailable

	topo      *topology.Topology
	primaries []*topology.Member // the other members that are primaries in topo
	keys      []command.KeyPos
}

// allows reports whether all shards that a call needs are available, as far as this node knows.
func (a *shardAvailability) allows(call *saga.Call) bool {
	if topo := a.env.Topology.Load(); topo != a.topo {
		a.update(topo)
	}
	if !slices.ContainsFunc(a.primaries, a.unavailable) {
		return true
	}
	if _, isScript := a.env.ScriptKeys(call); isScript && a.env.EffectsOf(call.Cmd, call.Args)&saga.Unbounded != 0 {
		return false
	}
	if len(call.Queue) == 0 {
		return !a.env.FollowsUp(call) && a.allowsCommand(call.Cmd, call.Args)
	}
	for _, q := range call.Queue {
		if !a.allowsCommand(q.Cmd, q.Args) {
			return false
		}
	}
	return !slices.ContainsFunc(call.Watches, func(w saga.Watch) bool { return !a.allowsKey(w.Key) })
}

func (a *shardAvailability) update(topo *topology.Topology) {
	a.topo, a.primaries = topo, a.primaries[:0]
	for i := range topo.Members {
		m := &topo.Members[i]
		isPrimary := func(s topology.Assignment) bool { return s.Primary == m.Number }
		if m.Number != topo.Self && slices.ContainsFunc(topo.Assignments, isPrimary) {
			a.primaries = append(a.primaries, m)
		}
	}
}

// allowsCommand reports whether all shards that a command needs are available. A command without keys is assumed to
// need every shard.
func (a *shardAvailability) allowsCommand(cmd *command.Info, args [][]byte) bool {
	keys, err := command.Keys(cmd, args, a.keys[:0])
	if cap(keys) <= maxKeptKeyPositions {
		a.keys = keys
	}
	return err == nil && len(keys) > 0 &&
		!slices.ContainsFunc(keys, func(k command.KeyPos) bool { return !a.allowsKey(args[k.Pos]) })
}

func (a *shardAvailability) allowsKey(key []byte) bool {
	primary := a.topo.Member(a.topo.Assignments[slot.ShardIn(a.topo.Slots, key)].Primary)
	return primary != nil && (primary.Number == a.topo.Self || !a.unavailable(primary))
}
