package coordinator

import (
	"cmp"
	"fmt"
	"log/slog"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/troupedb/troupe/actors/system"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/programs"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/coordinator/script"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/storage/replay"
)

// Node is what a gateway runs on: the table of commands, the shards and the sagas over them.
type Node struct {
	System *actor.ActorSystem
	Table  *command.Table
	Env    *saga.Env

	o         Options
	handlers  []engine.Handler
	coldKeys  int64
	promoted  map[topology.IncarnationID]*RecoveredState // of processes of other nodes, by Follow
	preloaded bool                                       // the shards have data of a file, and no directory of a cluster was followed yet
}

// Options make a Node.
type Options struct {
	Shards int    // 0: Open makes them, once it is known how many there are
	Seed   uint64 // of the shards' hash functions and random numbers
	// System, if not nil, is the actor system to use.
	System *actor.ActorSystem
	// Locals are the rows of commands that the gateway carries out.
	Locals []*command.Spec
	// Programs are commands that span shards, beyond saga.Commands.
	Programs []saga.Command
	Effects  engine.Effects
	Config   *engine.Config
	Logger   *slog.Logger
	// ColdKeys is how many keys the node must have for its lookups to be prefetched for, see
	// shard.Prefetcher; 0: shard.ColdKeys, -1: any number.
	ColdKeys int
	// Log takes what the shards change, nil: nobody needs it. If it is asleep, see WakeLog.
	Log *changelog.Log
	// Tracking is what shards tell clients of copies with, nil: no client has any.
	Tracking     *engine.Tracking
	RecoverShard func(shard int) RecoveredShard // see there, nil: there is no disk
	// TakeOver returns what this node's copy of another node's log has, whose process has ended, and brings back the participants
	// of its sagas. It is called once for a process; nil: there are no copies.
	Promote func(topology.IncarnationID) *RecoveredState
	// HandedOver returns copies of these shards, which a process of another node has handed over to this one, and whose log
	// this one has a copy of; nil: there are no copies.
	AcceptSwitchover func(of topology.IncarnationID, shards []int) map[int]replay.Shard
	// Parted takes what a shard had whose last epoch here was this one, when this node has handed it over; nil: nobody needs it.
	RetainAsReplica func(shard int, epoch uint64, ks *keyspace.Keyspace)
}

// Start makes the table and starts the shards.
func Start(o Options) (*Node, error) {
	engineCommands := shard.Commands()
	spanning := append(programs.Commands(), o.Programs...)
	table, err := command.NewTable(topLevelSpecs(engineCommands, spanning, o.Locals))
	if err != nil {
		return nil, fmt.Errorf("command table: %w", err)
	}
	n := &Node{
		System: o.System, Table: table, o: o, handlers: engine.Handlers(table, engineCommands),
		coldKeys: int64(cmp.Or(o.ColdKeys, shard.PrefetchMinKeys)),
	}
	if n.System == nil {
		n.System = system.New(o.Logger)
	}
	n.Env = saga.NewEnv(table, topology.EvenSlots(0), nil, spanning)
	n.Env.Log, n.Env.KeyCounters.ID = o.Log, o.Seed
	n.Env.Scripts = script.New(script.Options{Log: scriptLog(o.Logger)})
	n.Env.Config.Store(o.Config)
	n.Env.Tracking = o.Tracking
	n.Env.NewWorkspace = func() *engine.Engine {
		return engine.New(engine.Options{Slots: slot.Count, Seed: o.Seed, Handlers: n.handlers, Effects: noopEffects{}})
	}
	if o.Shards > 0 {
		return n, n.Open(o.Shards, nil)
	}
	return n, nil
}

// mute ignores the effects of commands in workspaces.
type noopEffects struct{}

// Notify implements engine.Effects.
func (noopEffects) Notify(int, engine.Class, string, []byte) {}

// topRows joins the lists of all layers, without subcommands: these are in the lists too,
// perhaps in another layer's than their container, with which they come into the table.
func topLevelSpecs(engines []engine.Command, programs []saga.Command, locals []*command.Spec) []*command.Spec {
	var all, top []*command.Spec
	for i := range engines {
		all = append(all, engines[i].Spec)
	}
	for i := range programs {
		all = append(all, programs[i].Spec)
	}
	all = append(all, locals...)
	sub := map[*command.Spec]bool{}
	for _, spec := range all {
		for _, s := range spec.Subs {
			sub[s] = true
		}
	}
	for _, spec := range all {
		if !sub[spec] {
			top = append(top, spec)
		}
	}
	return top
}

// Stop ends all actors.
func (n *Node) Stop() {
	n.System.Shutdown()
}
