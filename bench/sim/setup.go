package sim

import (
	"fmt"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/programs"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/coordinator/script"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/shadow"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// Setup holds the command table and the saga programs. It is immutable, so worlds can share it.
type Setup struct {
	shards   int
	table    *command.Table
	handlers []engine.Handler
	config   *engine.Config
	slots    *topology.Slots
	programs []saga.Command
	scripts  *script.Engine
}

// NewSetup returns a Setup for worlds with the given number of shards.
func NewSetup(shards int) (*Setup, error) {
	shardCommands, sagaCommands := shard.Commands(), programs.Commands()
	table, err := command.NewTable(topLevelSpecs(shardCommands, sagaCommands), []*command.Spec{&selectSpec})
	if err != nil {
		return nil, fmt.Errorf("command table: %w", err)
	}
	return &Setup{
		shards: shards, table: table, handlers: engine.Handlers(table, shardCommands), config: engine.DefaultConfig(),
		slots: topology.EvenSlots(shards), programs: sagaCommands, scripts: script.New(script.Options{}),
	}, nil
}

// newEnv returns the saga.Env of a new process, which has an empty topology.
func (s *Setup) newEnv(number topology.MemberNumber) *saga.Env {
	env := saga.NewEnv(s.table, s.slots, nil, s.programs)
	env.Scripts = s.scripts
	env.Config.Store(s.config)
	env.NewWorkspace = func() *engine.Engine {
		return engine.New(engine.Options{
			Slots: slot.Count, Seed: shardSeed, Handlers: s.handlers, Effects: noopEffects{},
		})
	}
	env.Topology = topology.NewStore(&topology.Topology{
		Slots: s.slots, Self: number, Assignments: make([]topology.Assignment, s.shards),
	})
	return env
}

// find returns the command with the given name, which may be internal. It panics if there is none.
func (s *Setup) find(name string) *command.Info {
	for _, info := range s.table.All() {
		if info.FullName == name {
			return info
		}
	}
	panic("sim: unknown command " + name)
}

// selectSpec stands in for the gateway's SELECT, the only connection-level command that simulated transactions use.
var selectSpec = command.Spec{Name: "select", Group: command.GroupConnection, Arity: 2, Route: command.RouteLocal}

// connection stands in for a client connection in transactions. It supports only SELECT.
type connection struct{}

// RunLocal implements saga.Local.
func (connection) RunLocal(_ *command.Info, args [][]byte, db *int, out *reply.Writer, _ *saga.Tx) {
	n, ok := num.ParseInt(args[1])
	if !ok || n < 0 || n >= keyspace.Databases {
		out.Error(reply.ErrDBIndex)
		return
	}
	*db = int(n)
	out.OK()
}

// topLevelSpecs returns the specs that are not subcommands.
func topLevelSpecs(shardCommands []engine.Command, programs []saga.Command) (top []*command.Spec) {
	var all, subs []*command.Spec
	for _, c := range shardCommands {
		all, subs = append(all, c.Spec), append(subs, c.Spec.Subs...)
	}
	for _, c := range programs {
		all, subs = append(all, c.Spec), append(subs, c.Spec.Subs...)
	}
	for _, spec := range all {
		if !slices.Contains(subs, spec) {
			top = append(top, spec)
		}
	}
	return top
}

// hasCommand reports whether clients can call the named command.
func (s *Setup) hasCommand(name string) bool { return s.table.Lookup([]byte(name)) != nil }

// shardSeed seeds the shards' hash functions. No check depends on its value.
const shardSeed = 1

// engine returns a closed engine for shard i.
func (s *Setup) engine(i int, changes *changelog.Shard) *engine.Engine {
	first, count := topology.SlotRange(i, s.shards)
	return engine.New(engine.Options{
		FirstSlot: first, Slots: count, Seed: shardSeed, Handlers: s.handlers, Effects: noopEffects{}, Config: s.config,
		Recorder: shadow.New(shard.Makers(), func(diff string) { panic(diff) }), Changelog: changes, Closed: true,
	})
}

type noopEffects struct{}

func (noopEffects) Notify(int, engine.Class, string, []byte) {}
