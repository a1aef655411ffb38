package router

import (
	"math/rand/v2"
	"slices"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/stats"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/slot"
)

// sampleSpanning records some of the scripts and transactions whose declared keys are on several nodes, so that a
// health check can suggest a key pattern for them.
func (l *Loop) sampleSpanning(call *saga.Call) {
	isScript := call.Cmd.Group == command.GroupScripting
	if !isScript && len(call.Queue) == 0 || rand.IntN(stats.SpanningSampleRatio) != 0 {
		return
	}
	var keys [][]byte
	for _, q := range append([]saga.Queued{{Cmd: call.Cmd, Args: call.Args}}, call.Queue...) {
		for _, k := range l.KeysOf(q.Cmd, q.Args) {
			keys = append(keys, q.Args[k.Pos])
		}
	}
	topo := l.env.Topology.Load()
	elsewhere := func(key []byte) bool {
		return topo.Assignments[slot.ShardIn(topo.Slots, key)].Primary !=
			topo.Assignments[slot.ShardIn(topo.Slots, keys[0])].Primary
	}
	if slices.ContainsFunc(keys, elsewhere) {
		l.node.Stats.Spanning.Add(keys, call.Now)
	}
}
