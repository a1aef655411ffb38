package sim

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/troupedb/troupe/actors/system"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/programs"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
)

// reference is the node on which the history is replayed. It is fault-free, has a single shard, and runs calls
// serially.
type reference struct {
	w           *World
	runner      *saga.Runner
	engine      *engine.Engine
	watches     map[*op][]saga.Watch         // by WATCH op, with the versions that the reference node assigned
	watchesLost map[int]bool                 // shards that have reopened and therefore lost their watches
	expiredBy   map[string]*process          // the process that last expired each key
	lost        map[*historyEntry][]savedKey // the contents of shards just before they were emptied
}

// replay runs the history on a reference node and compares the replies and the final state.
func (w *World) replay() {
	r, stop := newReference(w)
	defer stop()
	for _, entry := range w.history {
		w.trace("REPLAY %v %v %v", entry.expiredKey, entry.op, entry.definite)
		undo := r.restoreLostShards(entry)
		switch {
		case entry.expiredKey != "":
			r.expire(entry)
		case entry.op == nil:
			r.resetShard(entry)
			r.restoreOverdue(entry)
		case entry.op.members != nil:
			for _, o := range entry.op.members {
				if !o.excluded {
					r.compare(o)
				}
			}
		default:
			r.compare(entry.op)
		}
		undo()
	}
	var engines []*engine.Engine
	for _, n := range w.nodes[1:] {
		for _, s := range n.p.shards {
			if s != nil && !s.engine.Closed() {
				engines = append(engines, s.engine)
			}
		}
	}
	if got, want := w.opts.Setup.dump(engines), w.opts.Setup.dump([]*engine.Engine{r.engine}); got != want {
		w.fail("the final state is\n%s\nbut the serial replay gives\n%s", got, want)
	}
}

func newReference(w *World) (*reference, func()) {
	s := w.opts.Setup
	e := engine.New(engine.Options{
		Slots: slot.Count, Seed: shardSeed, Handlers: s.handlers, Effects: noopEffects{}, Config: s.config,
	})
	e.KS.Advance(startTime)
	system := system.New(slog.New(slog.DiscardHandler))
	h, err := shard.Spawn(system, 0, e)
	if err != nil {
		panic(err)
	}
	for !h.TryLock() { // Wait for the actor to process its start message.
	}
	h.Unlock()
	env := saga.NewEnv(s.table, topology.EvenSlots(1), []*shard.Handle{h}, programs.Commands())
	env.Scripts = s.scripts
	r := &reference{w: w, runner: env.NewRunner(), engine: e, watches: map[*op][]saga.Watch{},
		expiredBy: map[string]*process{}, watchesLost: map[int]bool{}}
	r.lost = map[*historyEntry][]savedKey{}
	return r, func() {
		system.Shutdown()
		e.KS.Close()
	}
}

// compare runs an op and compares the reply with the reply that the client received. An EXEC is allowed to fail if any
// of its watched keys is on a shard that has lost its watches, whether the WATCH came before or after that loss.
func (r *reference) compare(o *op) {
	// The op was a stale read and changed nothing.
	if o.unknown && o.replied && !isUnknownReply(o.text) && !isNoEffectReply(o.text) {
		return
	}
	if o.watch != nil && (o.text == "*-1\r\n" || !o.replied) && slices.ContainsFunc(o.watch.args[1:], r.lostWatches) {
		if o.replied || !o.point.wrote {
			return
		}
		o.watch = nil // Its participants committed it, so the watches did not fail.
	}
	got, blocked := r.run(o)
	if o.replied && !o.unknown && !o.noEffect && (blocked != o.blocked || got != o.text) {
		r.w.fail("%v\nreplied %q, blocked %v;\nthe serial replay gives %q, blocked %v",
			o, o.text, o.blocked, got, blocked)
	}
}

func (r *reference) lostWatches(key string) bool {
	return r.watchesLost[r.w.opts.Setup.slots.Shard(slot.Of([]byte(key)))]
}

// resetShard invalidates a shard's watches, and empties the shard if it was lost.
func (r *reference) resetShard(entry *historyEntry) {
	if r.watchesLost[entry.shard] = true; entry.emptied {
		r.lost[entry] = r.swapShard(entry.shard, nil)
	}
}

// run runs an op and returns its reply and whether it blocked.
func (r *reference) run(o *op) (text string, blocked bool) {
	info := r.w.info(o)
	if info.Route == command.RouteSingle {
		return r.w.opts.Setup.do(r.engine, 0, o.args), false
	}
	call := r.w.call(o, info)
	call.Now = startTime
	if o.watch != nil {
		call.Watches = r.watches[o.watch]
	}
	if call.Block != nil {
		call.Block = func(b *saga.Blocked) {
			blocked = true
			for _, key := range b.Keys {
				var k keyspace.Key
				r.engine.KS.Key(&k, b.DB, key)
				r.engine.RemoveWaiter(&k, b.Waiter)
			}
		}
	}
	if !r.runner.Inline(call) {
		r.w.fail("the reference node cannot run %v", o)
	}
	text = string(call.Out.Buf)
	if o.args[0] == saga.WatchName {
		r.watches[o] = watchesOf(o.args, text)
		return o.text, false // Versions are specific to each shard, so they are not compared.
	}
	return text, blocked
}

// do runs a single-key command and returns its reply.
func (s *Setup) do(e *engine.Engine, db int, words []string) string {
	args, out := toArgs(words), &reply.Writer{}
	info, _ := s.table.Resolve(args)
	// The command runs at the shard's current time.
	e.Handle(&engine.Request{
		Cmd: info, DB: db, Slot: slot.Of(args[info.KeyPos]), Key: info.KeyPos, Args: args, Out: out,
	})
	return string(out.Buf)
}

// usedDatabases is the number of databases that calls use.
const usedDatabases = 2

func keysOf(e *engine.Engine, db int) (keys []string) {
	e.KS.Scan(db, 0, 1<<40, func(r data.Ref) { keys = append(keys, string(e.KS.Arena.Key(r))) })
	slices.Sort(keys)
	return keys
}

// dump returns a sorted listing of all keys and values.
func (s *Setup) dump(engines []*engine.Engine) string {
	var lines []string
	for _, e := range engines {
		for db := range usedDatabases {
			for _, key := range keysOf(e, db) {
				lines = append(lines, fmt.Sprintf("%d %s %q", db, key, s.value(e, db, key)))
			}
		}
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}

func (s *Setup) value(e *engine.Engine, db int, key string) string {
	var k keyspace.Key
	e.KS.Key(&k, db, []byte(key))
	switch r := e.KS.Peek(&k); e.KS.Kind(r) {
	case keyspace.List:
		return s.do(e, db, []string{"LRANGE", key, "0", "-1"})
	case keyspace.Set:
		args := strings.Fields(s.do(e, db, []string{"SMEMBERS", key}))
		slices.Sort(args)
		return strings.Join(args, " ")
	default:
		text := s.do(e, db, []string{"GET", key})
		if r := e.KS.Peek(&k); r != 0 && e.KS.Arena.Expiry(r) != 0 {
			text += " (with TTL)"
		}
		return text
	}
}
