package saga

import (
	"io"
	"slices"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/participant"
	"github.com/troupedb/troupe/coordinator/script"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/command/acl"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// Env is what all sagas of a node share.
type Env struct {
	Table *command.Table
	Slots *topology.Slots
	// Where is the newest directory: which member has a shard.
	Topology *topology.Store
	Shards   []*shard.Handle

	Log           *changelog.Log // of changes, nil: the node has none
	Scripts       *script.Engine
	ScriptTracker *ScriptTracker
	// ScriptsDebug lets scripts call DEBUG, for tests of their replies.
	ScriptsDebug atomic.Bool
	Dial         Dial // for MIGRATE
	// Tracking tells clients which copies of keys are out of date. It is nil where no client can have any.
	Tracking *engine.Tracking
	// Ran takes the commands that a script has called, once it has ended. It keeps nothing of the list. It may be nil.
	OnScriptCalls func(calls []ScriptCall)
	// Denied takes what a script was denied, on the goroutine of its client. Calls with a User need it.
	OnDenied func(client Local, user *acl.User, d acl.Denial)
	// Monitored tells that somebody wants to see the commands that scripts call, with their words.
	Monitored atomic.Bool
	// Emptied tells clients to forget all copies, as databases were emptied or exchanged. It may be nil.
	InvalidateAll func()
	// Flushed is called when a call executes FLUSHALL. It returns the argument for Tx.HoldReply, or nil if the reply
	// need not wait. It may be nil.
	OnFlushAll func(*Call) (beforeReply func(done func()))

	Liveness Liveness
	// Tally counts the keys of this node's shards; nil: they are not counted.
	Tally *engine.KeyCounter
	// Memory keeps the node within its maxmemory.
	Memory *shard.Memory
	// KeyCounters keeps the counters of the shards that this node has closed.
	KeyCounters engine.NodeCounters

	// Cold tells that the node has so many keys that prefetching is worth its cost, see
	// shard.ColdKeys.
	Cold   atomic.Bool
	Slices SliceLimits

	// Config is the configuration of the shards.
	Config atomic.Pointer[engine.Config]
	// NewWorkspace returns an empty engine for a workspace, with all slots; nil: scripts run
	// without workspaces.
	NewWorkspace func() *engine.Engine

	// Eras tell participants what they may forget.
	Eras participant.Eras

	lastID      atomic.Uint64 // the last identity of a saga, without the process
	lastAttempt atomic.Uint64 // the last attempt of any saga
	lastSeed    atomic.Uint32 // the last of scripts

	registry

	workspaces chan *workspace
}

// registry has what the package knows of commands. Its slices are by command.Info.ID.
type registry struct {
	programs      []Program
	plans         []*Plan
	singleKey     []*command.Info          // Plan.One
	fastPaths     []func(*Env, *Call) bool // Command.Glance
	commands      []Command
	workspaceSafe []bool // see the function inWorkspace
	byName        map[string]*command.Info
	batchCmd      *command.Info // nil if the table has none
	repeatCmd     *command.Info // the same
	DBSize        *command.Info // the same
}

// NewEnv returns an Env in which the table's commands have their programs.
func NewEnv(table *command.Table, slots *topology.Slots, shards []*shard.Handle, commands []Command) *Env {
	e := &Env{
		Table:    table,
		Topology: &topology.Store{},
		Memory:   shard.NewMemory(),
		Slices:   DefaultSliceLimits,
		Scripts:  script.New(script.Options{}), ScriptTracker: &ScriptTracker{},
		registry: registry{
			programs:      make([]Program, table.Len()),
			plans:         make([]*Plan, table.Len()),
			singleKey:     make([]*command.Info, table.Len()),
			fastPaths:     make([]func(*Env, *Call) bool, table.Len()),
			commands:      make([]Command, table.Len()),
			workspaceSafe: make([]bool, table.Len()),
			byName:        map[string]*command.Info{},
		},
		workspaces: make(chan *workspace, maxIdleWorkspaces),
	}
	bySpec := map[*command.Spec]Command{}
	for _, c := range commands {
		bySpec[c.Spec] = c
	}
	for _, info := range table.All() {
		e.byName[info.FullName] = info
		c := bySpec[info.Spec]
		e.fastPaths[info.ID] = c.FastPath
		if e.programs[info.ID], e.plans[info.ID] = c.Run, c.Plan; c.Run == nil && c.Plan != nil {
			e.programs[info.ID] = c.Plan.run
		}
		e.commands[info.ID], e.workspaceSafe[info.ID] = c, isWorkspaceSafe(info)
	}
	for id, plan := range e.plans {
		if plan != nil && plan.SingleKey != "" {
			e.singleKey[id] = e.byName[plan.SingleKey]
		}
	}
	e.batchCmd, e.repeatCmd, e.DBSize = e.byName[batchName], e.byName[repeatName], e.byName["dbsize"]
	e.Open(slots, shards)
	return e
}

// Open sets the node's shards. Meanwhile others may use e.Where, and nothing else of e.
func (e *Env) Open(slots *topology.Slots, shards []*shard.Handle) {
	e.Slots, e.Shards = slots, shards
	e.Topology.Reset(topology.SingleNode(slots))
	e.Memory.SetShards(shards)
}

// scriptSeed returns the seed of a script's math.random. Each script gets another one and, as in
// Redis, the same sequence of seeds begins with each start of the node.
func (e *Env) scriptSeed() uint32 {
	const odd = 0x9e3779b1 // near 2^32 divided by the golden ratio: spreads successive seeds
	return (e.lastSeed.Add(1) - 1) * odd
}

// The identity of a saga has the milliseconds since idEpoch, a sequence number within the
// millisecond, and the number of the coordinator's process. No identity is used twice: within a
// process they grow, and another process has another number, whatever its clock says.
const (
	idEpoch           = 1_577_836_800_000 // 2020-01-01, Unix milliseconds
	idIncarnationBits = 14
	idSerialBits      = 9 // with more sagas in a millisecond, identities run ahead of the clock
)

// NewID returns the identity of a new saga. It is also its age, among all nodes' sagas as exactly
// as their clocks agree. now is in Unix milliseconds.
func (e *Env) NewID(now int64) engine.SagaID {
	for {
		was := e.lastID.Load()
		id := max(was+1, uint64(max(now-idEpoch, 1))<<idSerialBits)
		if e.lastID.CompareAndSwap(was, id) {
			return engine.SagaID(id<<idIncarnationBits | uint64(e.Incarnation()))
		}
	}
}

// directory returns the newest directory.
func (e *Env) topology() *topology.Topology {
	if e.Topology == nil {
		return topology.SingleNode(e.Slots) // in tests of a coordinator alone
	}
	return e.Topology.Load()
}

// Process returns the number of this process, 0 before the node is a member.
func (e *Env) Incarnation() topology.IncarnationID {
	if me := e.topology().LocalMember(); me != nil {
		return me.IncarnationID
	}
	return 0
}

// ProcessOf returns the process that coordinates a saga.
func IncarnationOf(id engine.SagaID) topology.IncarnationID {
	return topology.IncarnationID(id & (1<<idIncarnationBits - 1))
}

// Find returns a command by its full name. It panics if there is none, as names come from the
// code.
func (e *Env) Find(name string) *command.Info {
	info := e.byName[name]
	if info == nil {
		panic("saga: no command " + name + " in the table")
	}
	return info
}

// ShardOf returns the shard that owns key.
func (e *Env) ShardOf(key []byte) int { return e.Slots.Shard(slot.Of(key)) }

// strange tells whether the node of a step's shard does not know the step's command.
func (e *Env) unsupportedSteps(steps []Step) bool {
	if e.Topology == nil {
		return false
	}
	d := e.Topology.Load()
	return d.MixedVersions && slices.ContainsFunc(steps, func(s Step) bool {
		at := s.Shard
		if s.Key > 0 && s.Each == nil {
			at = e.ShardOf(s.Args[s.Key])
		}
		return s.Cmd != nil && d.LacksCommand(d.Assignments[at].Primary, s.Cmd.Number)
	})
}

// KeyAt returns the position of the key of a command with one key, 0 if it has none.
func (e *Env) KeyAt(cmd *command.Info, args [][]byte) int {
	if cmd.KeyPos > 0 {
		return cmd.KeyPos
	}
	var scratch [4]command.KeyPos
	keys, err := command.Keys(cmd, args, scratch[:0])
	if err != nil || len(keys) == 0 {
		return 0
	}
	return keys[0].Pos
}

// Dial connects to another server. Each Read and Write of the connection fails after the timeout.
type Dial func(host, port string, timeout time.Duration) (io.ReadWriteCloser, error)
