package saga

import (
	"io"
	"slices"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/script"
	"github.com/troupedb/troupe/coordinator/shardtable"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/command/acl"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// Env holds the state that all sagas of a node share. Only the packages that run sagas have access to it.
type Env struct {
	// The commands and their programs.
	Table    *command.Table
	DBSize   *command.Info // the DBSIZE command; nil if it is not in the table
	registry registry

	// Clock is the node's clock. Sagas do not read it, because their time comes from their calls and from Liveness.
	Clock *clock.Clock

	// Data placement. A command must take a slot's shard and that shard's epoch from one topology, because a slot
	// can belong to different shards in different topologies.
	Topology *topology.Store // the latest topology, which maps shards to their primaries
	Shards   *shardtable.Table
	Liveness Liveness

	Log *changelog.Log // the node's change log, or nil

	// Chunks limits how much of a large value a command handles at a time.
	Chunks ChunkLimits

	// Scripts and their workspaces.
	Scripts       *script.Engine
	ScriptTracker *ScriptTracker
	// ScriptsDebug allows scripts to call DEBUG, so that tests can check how replies are converted.
	ScriptsDebug atomic.Bool
	// Monitored is set while a MONITOR client needs the commands that scripts call, with their arguments.
	Monitored atomic.Bool
	// NewWorkspace returns an empty engine that covers all slots. If it is nil, scripts run without workspaces.
	NewWorkspace func() *engine.Engine
	workspaces   chan *workspace // idle workspaces

	// The gateway provides the following functions.

	// Dial connects to the target of MIGRATE.
	Dial Dial
	// OnScriptCalls, if not nil, receives the commands that a script called once the script has finished. It must not
	// retain the slice.
	OnScriptCalls func(calls []ScriptCall)
	// ReportBusy, if not nil, sends ScriptTracker.NextReport to the other nodes and waits for their responses.
	ReportBusy func()
	// OnDenied receives the ACL denials of scripts, on the client's goroutine. It must be set if any call has a User.
	OnDenied func(client Local, user *acl.User, d acl.Denial)
	// InvalidateAll, if not nil, tells clients to drop all cached keys because databases were flushed or swapped.
	InvalidateAll func()
	// OnFlushAll, if not nil, is called when a call executes FLUSHALL. It returns the function for Tx.HoldReply, or nil
	// if the reply need not wait.
	OnFlushAll func(*Call) (beforeReply func(done func()))
	// OnAlter, if not nil, is called when a call alters a search index. It returns the function for Tx.HoldReply.
	OnAlter func(index string) (beforeReply func(done func()))
	// BeginFlush, if not nil, is called before the first FLUSHALL, FLUSHDB or SWAPDB of each run of a call, on any
	// goroutine. point is the result of UndoPoints.AwaitUndoPoint, or zero if the call has not waited. BeginFlush
	// returns the function that receives the run's flushes, which is never called if the run aborts.
	BeginFlush func(call *Call, point time.Time) FlushReporter
	// UndoPoints may be nil.
	UndoPoints UndoPoints

	Counters
	// TwoPhaseCommits counts the sagas that this node has committed with two-phase commit.
	TwoPhaseCommits atomic.Uint64
	Linked          LinkedCalls
	contention      contention
	runners         atomic.Uint32 // the number of calls to NewRunner

	// Saga numbering. These fields are written often, so they are kept away from the fields that commands read.
	lastID      atomic.Uint64 // the latest saga ID, without the incarnation
	lastAttempt atomic.Uint64 // the latest attempt number of any saga
}

// Counters holds the statistics of a node's sagas that INFO shows.
type Counters struct {
	// TimeRestarts counts the runs of calls that were rolled back because their time was outdated.
	TimeRestarts atomic.Uint64
	// RemoteRounds counts the rounds that this node's coordinators have sent, once for each other node.
	RemoteRounds atomic.Uint64
	// GroupedCalls counts the calls that have run in the batches of a hot key.
	GroupedCalls atomic.Uint64
	// Rehearsals counts the runs of scripts, or of batches of them, that have served only to find their keys.
	Rehearsals atomic.Uint64
}

// Reset sets all counters to 0.
func (c *Counters) Reset() {
	for _, counter := range []*atomic.Uint64{&c.TimeRestarts, &c.RemoteRounds, &c.GroupedCalls, &c.Rehearsals} {
		counter.Store(0)
	}
}

// NewEnv returns an Env that binds the commands in the table to their programs.
func NewEnv(table *command.Table, shards *shardtable.Table, commands []Command) *Env {
	e := &Env{
		Table:    table,
		Topology: shards.Topology, Shards: shards,
		Chunks:  DefaultChunkLimits,
		Scripts: script.New(script.Options{}), ScriptTracker: &ScriptTracker{},
		registry:   newRegistry(table, commands),
		contention: make(contention, table.Len()),
		workspaces: make(chan *workspace, maxIdleWorkspaces),
	}
	e.DBSize = e.Table.Named("dbsize")
	return e
}

// Register binds commands whose specs are in the table to their programs. It must be called before any saga runs.
func (e *Env) Register(commands []Command) { e.registry.bind(e.Table, commands) }

// A saga ID consists of the milliseconds since idEpoch, a sequence number within that millisecond, and the
// coordinator's incarnation. IDs are never reused: they increase within one incarnation, and other incarnations differ
// in the low bits regardless of their clocks.
const (
	idEpoch           = 1_577_836_800_000 // 2020-01-01 in Unix milliseconds
	idIncarnationBits = 14
	idSerialBits      = 9 // If a millisecond has more sagas than fit, IDs run ahead of the clock.
)

// NewID returns the ID of a new saga. The ID also serves as the saga's age, which is comparable across nodes to the
// extent that their clocks agree. now is in Unix milliseconds.
func (e *Env) NewID(now int64) engine.SagaID {
	for {
		last := e.lastID.Load()
		id := max(last+1, uint64(max(now-idEpoch, 1))<<idSerialBits)
		if e.lastID.CompareAndSwap(last, id) {
			return engine.SagaID(id<<idIncarnationBits | uint64(e.Incarnation()))
		}
	}
}

// Incarnation returns the incarnation ID of this process, or 0 until the node has joined a cluster.
func (e *Env) Incarnation() topology.IncarnationID { return e.Topology.Load().LocalIncarnation() }

// IncarnationOf returns the incarnation that coordinates a saga.
func IncarnationOf(id engine.SagaID) topology.IncarnationID {
	return topology.IncarnationID(id & (1<<idIncarnationBits - 1))
}

// hasUnsupportedSteps reports whether any step would go to a node that does not support its command.
func hasUnsupportedSteps(topo *topology.Topology, steps []Step) bool {
	return topo.MixedVersions && slices.ContainsFunc(steps, func(s Step) bool {
		shardIndex := s.Shard
		if s.Key > 0 && s.Each == nil {
			shardIndex = slot.ShardIn(topo.Slots, s.Args[s.Key])
		}
		return s.Cmd != nil && topo.LacksCommand(topo.Assignments[shardIndex].Primary, s.Cmd.Number)
	})
}

// KeyAt returns the position of the key in a single-key command, or 0 if it has none.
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

// Dial connects to another server. The timeout also applies to each Read and Write on the connection.
type Dial func(host, port string, timeout time.Duration) (io.ReadWriteCloser, error)
