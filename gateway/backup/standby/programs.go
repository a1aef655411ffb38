package standby

import (
	"encoding/json"
	"slices"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
)

// Programs lists the commands of this package that run as sagas.
var Programs = []saga.Command{{Spec: &readSpec, Run: runRead}, {Spec: &applySpec, Run: runApply, Dynamic: true}}

// readSpec describes ~standbyread, which replies with the view of all shards as JSON.
var readSpec = command.Spec{
	Name: "~standbyread", Number: 744, Group: command.GroupServer, Arity: 1,
	Flags: command.ReadOnly | command.Internal, Route: command.RouteBroadcast,
}

func runRead(t *saga.Tx) {
	text, _ := json.Marshal(lockAndView(t, func(int) bool { return true })) // The encoding of a view cannot fail.
	t.Out.Bulk(text)
}

// lockAndView locks all keys of the shards that satisfy include, and returns their view.
func lockAndView(t *saga.Tx, include func(shard int) bool) *view {
	var steps []saga.Step
	for shard := range t.Shards() {
		if include(shard) {
			steps = append(steps, shardStep(t, shard, "~getposition"))
		}
	}
	t.Do(steps)
	v := &view{}
	for i := range steps {
		_, rest := reply.Parse(steps[i].Reply)
		stored, rest := reply.Parse(rest)
		keys, _ := reply.Parse(rest)
		v.add(string(stored.Bulk), steps[i].Shard == t.Slots().Shard(0), keys.Int)
	}
	return v
}

func shardStep(t *saga.Tx, shard int, name string, args ...[]byte) saga.Step {
	return saga.Step{Cmd: t.Find(name), Args: append([][]byte{nil}, args...), Shard: shard}
}

// applySpec describes ~standbyapply <expected> <next> <details> [<change> ...], which makes the changes and gives all
// shards the position next. If next is empty, the shards keep their positions, and only those that change take part.
// The reply is errConflict unless the shards' view has the expected summary, and saga.ErrRolledBack if a change does
// not fit their keys.
var applySpec = command.Spec{
	Name: "~standbyapply", Number: 745, Group: command.GroupServer, Arity: -4,
	Flags: command.Write | command.Internal, Route: command.RouteSaga,
}

const (
	errConflict        reply.Error = "TRYAGAIN another node has changed the standby at the same time"
	errPatternChanging reply.Error = "TRYAGAIN a key pattern is being changed"
)

// change is an argument of ~standbyapply. Its first byte is one of the following kinds.
type change []byte

const (
	changeKeys     = 'k' // followed by operations on keys, their values and the definitions
	changeLoad     = 'l' // followed by a part of the scan of a range that has been rebuilt, and thereby validated
	changeFlush    = 'f' // followed by a database, and the set of slots that ~flushslots takes
	changeSwap     = 's' // followed by two databases
	changeFlushAll = 'a'
)

func isFlushOrSwap(c []byte) bool {
	return c[0] == changeFlush || c[0] == changeFlushAll || c[0] == changeSwap
}

func runApply(t *saga.Tx) {
	expected, next, encodedDetails, changes := t.Args[1], t.Args[2], t.Args[3], t.Args[4:]
	if t.Slots().KeyPatterns().Changing() != nil {
		t.Out.Error(errPatternChanging)
		return
	}
	steps, err := route(t, changes)
	if err != nil {
		t.Out.Error(saga.ErrRolledBack)
		return
	}
	for shard := 0; shard < t.Shards() && len(next) > 0; shard++ {
		stored := next
		if shard == t.Slots().Shard(0) {
			stored = slices.Concat(next, []byte("\n"), encodedDetails)
		}
		steps = append(steps, shardStep(t, shard, "~setposition", stored))
	}
	involved := make([]bool, t.Shards())
	for i := range steps {
		involved[steps[i].Shard] = true
	}
	if lockAndView(t, func(shard int) bool { return involved[shard] }).summary() != string(expected) {
		t.Out.Error(errConflict)
		return
	}
	invalidateAll := t.Env().InvalidateAll
	if invalidateAll != nil && slices.ContainsFunc(changes, isFlushOrSwap) {
		t.Defer(invalidateAll) // A flush or a swap does not invalidate each key that clients have cached.
	}
	t.DoAtPrepare(steps)
	t.Out.OK()
}

// route returns the steps that make the changes under the attempt's layout.
func route(t *saga.Tx, changes [][]byte) (steps []saga.Step, _ error) {
	onAllShards := func(name string, args ...[]byte) {
		for shard := range t.Shards() {
			steps = append(steps, shardStep(t, shard, name, args...))
		}
	}
	for _, c := range changes {
		switch c[0] {
		case changeFlush:
			onAllShards("~flushslots", num.AppendInt(nil, int64(c[1])), c[2:])
		case changeFlushAll:
			onAllShards("~flushall")
		case changeSwap:
			onAllShards("~swapdb", num.AppendInt(nil, int64(c[1])), num.AppendInt(nil, int64(c[2])))
		default:
			parts, err := keyspace.Partition(c[1:], t.Slots())
			if err != nil {
				return nil, err
			}
			name := "~importarchived"
			if c[0] == changeLoad { // It may end within a value.
				name = "~import"
			}
			for shard, part := range parts {
				if len(part) > 0 {
					steps = append(steps, shardStep(t, shard, name, part))
				}
			}
		}
	}
	return steps, nil
}
