package router

import (
	"math/rand/v2"
	"slices"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/stats"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/slot"
)

// countCoordinated must be called for every call that is given to a coordinator. It also samples the calls whose
// declared keys are on several nodes, so that the console and a health check can suggest a key pattern for them.
func (l *Loop) countCoordinated(call *saga.Call) {
	l.node.Stats.CoordinatedSagas.Add(1)
	if rand.IntN(stats.SpanningSampleRatio) == 0 {
		l.recordSpanning(call)
	}
}

func (l *Loop) recordSpanning(call *saga.Call) {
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
	first := topo.Assignments[slot.ShardIn(topo.Slots, keys[0])].Primary
	elsewhere := func(key []byte) bool { return topo.Assignments[slot.ShardIn(topo.Slots, key)].Primary != first }
	if slices.ContainsFunc(keys[1:], elsewhere) {
		l.node.Stats.Spanning.Add(name, scripted, keys, topo.KeyPatterns(), call.Now)
	}
}
