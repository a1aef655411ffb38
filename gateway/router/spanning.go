package router

import (
	"math/rand/v2"
	"slices"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/slot"
)

// These are the numbers of calls that one sample stands for. Inline calls are cheap, so their samples must be rarer.
const (
	coordinatedSampleRatio = 16
	inlineSampleRatio      = 256
)

// countCoordinated must be called for every call that is given to a coordinator. It also samples the calls whose
// declared keys are on several nodes, so that the console and a health check can suggest a key pattern for them.
func (l *Loop) countCoordinated(call *saga.Call) {
	l.node.Stats.CoordinatedSagas.Add(1)
	if rand.IntN(coordinatedSampleRatio) == 0 {
		l.recordSpanning(call, coordinatedSampleRatio)
	}
}

// sampleInline samples the calls that have completed inline on a hub, so that a key pattern can be suggested before the
// cluster spreads.
func (l *Loop) sampleInline(call *saga.Call) {
	if l.env.Topology.Load().Hub != 0 && rand.IntN(inlineSampleRatio) == 0 {
		l.recordSpanning(call, inlineSampleRatio)
	}
}

// recordSpanning records a call if its keys span nodes, or if they span shards of a dense cluster.
func (l *Loop) recordSpanning(call *saga.Call, weight int) {
	keys := make([][]byte, 0, 16)
	include := func(cmd *command.Info, args [][]byte) {
		for _, k := range l.KeysOf(cmd, args) {
			keys = append(keys, args[k.Pos])
		}
	}
	name, scripted := call.Cmd.FullName, call.Cmd.Group == command.GroupScripting
	switch {
	case len(call.Queue) > 0:
		name, scripted = "exec", true
		for _, q := range call.Queue {
			include(q.Cmd, q.Args)
		}
		for _, w := range call.Watches {
			keys = append(keys, w.Key)
		}
	case call.Cmd.Flags&command.Internal == 0:
		include(call.Cmd, call.Args)
	}
	if len(keys) < 2 {
		return
	}
	topo := l.env.Topology.Load()
	first := slot.ShardIn(topo.Slots, keys[0])
	elsewhere := func(key []byte) bool {
		shard := slot.ShardIn(topo.Slots, key)
		return shard != first && (topo.Hub != 0 || topo.Assignments[shard].Primary != topo.Assignments[first].Primary)
	}
	if slices.ContainsFunc(keys[1:], elsewhere) {
		l.node.Stats.Spanning.Add(weight, name, scripted, keys, topo.KeyPatterns(), call.Now)
	}
}
