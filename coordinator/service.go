package coordinator

import (
	"fmt"
	"log/slog"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/actors/invariants"
	"github.com/troupedb/troupe/actors/system"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/programs"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/coordinator/script"
	"github.com/troupedb/troupe/coordinator/shardtable"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// Service holds a node's command table, its shards, and the environment for cross-shard sagas. The gateway runs on top
// of it.
type Service struct {
	System *actor.ActorSystem
	Table  *command.Table
	Env    *saga.Env
	Shards *shardtable.Table
}

// Options configures a Service.
type Options struct {
	Shards int    // the number of shards; if 0, Open creates them once the number is known
	Seed   uint64 // for the shards' hash functions and random numbers
	// System, if not nil, is the actor system to use.
	System *actor.ActorSystem
	// Locals are the specs of the commands whose handlers or programs the gateway provides.
	Locals []*command.Spec
	// Programs are multi-shard commands in addition to the built-in ones.
	Programs []saga.Command
	// ShardCommands are commands that run on shards, in addition to the built-in ones.
	ShardCommands []engine.Command
	// Observers is passed to Open if Shards is not 0.
	Observers shardtable.Observers
	Config    *engine.Config
	Clock     *clock.Clock
	Logger    *slog.Logger

	// The remaining fields are described in shardtable.Options. The invariants build tag always turns Shadows on.
	Shadows      bool
	ColdKeys     int
	Log          *changelog.Log
	RecoverShard func(shard int) shardtable.RecoveredShard
}

// Start builds the command table and, if opts.Shards is not 0, starts the shards.
func Start(opts Options) (*Service, error) {
	engineCommands := append(shard.Commands(), opts.ShardCommands...)
	multiShard := append(programs.Commands(), opts.Programs...)
	table, err := command.NewTable(topLevelSpecs(engineCommands, multiShard, opts.Locals))
	if err != nil {
		return nil, fmt.Errorf("command table: %w", err)
	}
	n, handlers := &Service{System: opts.System, Table: table}, engine.Handlers(table, engineCommands)
	if n.System == nil {
		n.System = system.New(opts.Logger)
	}
	// Shadows check that a shard's records reproduce it (storage.md, invariant 1).
	n.Shards = shardtable.New(shardtable.Options{
		System: n.System, Handlers: handlers, Seed: opts.Seed, Clock: opts.Clock, Log: opts.Log,
		RecoverShard: opts.RecoverShard, Shadows: opts.Shadows || invariants.Enabled, ColdKeys: opts.ColdKeys,
	})
	n.Env = saga.NewEnv(table, n.Shards, multiShard)
	n.Env.Clock, n.Env.Log = opts.Clock, opts.Log
	n.Env.Scripts = script.New(script.Options{Log: scriptLog(opts.Logger), Elapsed: opts.Clock.Elapsed})
	n.Shards.SetConfig(opts.Config)
	n.Env.NewWorkspace = func() *engine.Engine {
		return engine.New(engine.Options{
			Slots: slot.Count, Seed: opts.Seed, Handlers: handlers, Effects: noopEffects{},
		})
	}
	if opts.Shards > 0 {
		return n, n.Open(topology.EvenSlots(opts.Shards), nil, opts.Observers)
	}
	return n, nil
}

// Open starts the shards of a node that was started without any; see shardtable.Table.Open.
func (n *Service) Open(slots *topology.Slots, data []*keyspace.Keyspace, o shardtable.Observers) error {
	return n.Shards.Open(slots, data, n.Shards.Config(), o)
}

// noopEffects discards the side effects of commands that run in workspaces.
type noopEffects struct{}

// Notify implements engine.Effects.
func (noopEffects) Notify(engine.Event) {}

// topLevelSpecs merges the specs of shard commands, multi-shard programs and gateway commands, omitting subcommands. A
// subcommand enters the table through its parent command, which may come from a different one of the three lists.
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

// Stop shuts down the actor system. It does not wait for the shards, which still handle the messages in their
// mailboxes.
func (n *Service) Stop() {
	n.Shards.Search.Stop()
	n.System.Shutdown()
}
