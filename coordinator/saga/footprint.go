package saga

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/slot"
)

// footprint holds the keys and shards that a call is known to use before it runs.
type footprint struct {
	env    *Env
	slots  *topology.Slots // the mapping with which the footprint was computed
	keys   []keyRef
	shards shard.Set
	// wholeShards holds the shards that the call locks in their entirety.
	wholeShards shard.Set
	keyScratch  []command.KeyPos
}

// keyRef is a key of a call, along with its slot and shard.
type keyRef struct {
	name  []byte
	db    int
	slot  uint16
	shard int
}

// keyRefBytes is the size of a keyRef on a 64-bit machine.
const keyRefBytes = 40

// collect computes the footprint of a call or a batch.
func (f *footprint) collect(call *Call, slots *topology.Slots) {
	if f.slots != slots {
		f.slots, f.shards, f.wholeShards = slots, shard.NewSet(slots.Shards()), shard.NewSet(slots.Shards())
	}
	clear(f.shards)
	clear(f.wholeShards)
	f.keys = f.keys[:0]
	switch batch := call.Batch; {
	case batch == nil:
		f.add(call)
	case call.Cmd == f.env.registry.repeatCmd:
		f.add(&batch.Calls[0])
	default:
		for i := range batch.Calls {
			f.add(&batch.Calls[i])
		}
	}
	for w := range f.wholeShards {
		f.shards[w] |= f.wholeShards[w]
	}
}

func (f *footprint) add(call *Call) {
	f.collectKeys(call, call.Cmd, call.Args, call.DB)
	db := call.DB
	for i := range call.Queue {
		q := &call.Queue[i]
		f.collectKeys(call, q.Cmd, q.Args, db)
		if q.Cmd.Name == selectName {
			db = selectedDB(q.Args, db)
		}
	}
	for _, w := range call.Watches {
		f.addKey(w.Key, w.DB)
	}
	if f.mayUseAnyShard(call) {
		for i := range f.slots.Shards() {
			f.shards.Add(i)
		}
	}
}

// StartSlot returns the first slot of a call that visits shards one at a time, as SCAN does. It returns false for any
// other call, and for a call that is scoped to this node.
func (e *Env) StartSlot(call *Call) (start uint16, ok bool) {
	startSlot := e.registry.commands[call.Cmd.ID].StartSlot
	if startSlot == nil || call.NodeScope != nil {
		return 0, false
	}
	return startSlot(call.Args)
}

// ReadsSnapshot returns Command.ReadsSnapshot.
func (e *Env) ReadsSnapshot(cmd *command.Info) bool { return e.registry.commands[cmd.ID].ReadsSnapshot }

// mayUseAnyShard reports whether the call may discover keys on any shard.
func (f *footprint) mayUseAnyShard(call *Call) bool {
	usesAnyShard := func(cmd *command.Info, args [][]byte) bool {
		anyShard := f.env.registry.commands[cmd.ID].AnyShard
		return anyShard != nil && anyShard(args)
	}
	return usesAnyShard(call.Cmd, call.Args) ||
		slices.ContainsFunc(call.Queue, func(q Queued) bool { return usesAnyShard(q.Cmd, q.Args) })
}

// selectName is the name of SELECT, which changes the database for the rest of a transaction.
const selectName = "select"

// selectedDB returns the current database after a SELECT with the given arguments. If the arguments are invalid, SELECT
// fails, so the result is db.
func selectedDB(args [][]byte, db int) int {
	if n, ok := num.ParseInt(args[1]); ok && n >= 0 && n < keyspace.Databases {
		return int(n)
	}
	return db
}

func (f *footprint) collectKeys(call *Call, cmd *command.Info, args [][]byte, db int) {
	if cmd == call.Cmd && f.env.registry.commands[cmd.ID].StartSlot != nil {
		if start, ok := f.env.StartSlot(call); ok {
			f.shards.Add(f.slots.Shard(start))
		}
		return
	}
	if cmd.Route == command.RouteBroadcast || cmd.Route == command.RouteCatalog {
		if cmd == call.Cmd && f.env.ReadsSnapshot(cmd) {
			return
		}
		for i := range f.slots.Shards() {
			if call.includesShard(cmd, i) {
				f.wholeShards.Add(i)
			}
		}
	}
	if cmd.KeyPos > 0 {
		f.addKey(args[cmd.KeyPos], db)
		return
	}
	if cmd.Route == command.RouteLocal {
		return
	}
	keys, err := command.Keys(cmd, args, f.keyScratch[:0])
	if err != nil {
		return // The program finds the same error and replies with it.
	}
	f.keyScratch = keys[:0]
	for i := range keys {
		f.addKey(args[keys[i].Pos], db)
	}
}

func (f *footprint) addKey(name []byte, db int) {
	keySlot := slot.In(f.slots, name)
	shard := f.slots.Shard(keySlot)
	f.shards.Add(shard)
	f.keys = append(f.keys, keyRef{name, db, keySlot, shard})
}
