package saga

import (
	"slices"

	"github.com/troupedb/troupe/actors/timeslice"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/script"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/command/acl"
	"github.com/troupedb/troupe/shard/data/rng"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
)

// Program implements one command that spans shards. It parses t.Args, runs steps, and writes exactly one reply to
// t.Out. Steps run in the database t.DB, which a program may change temporarily. A program must keep no state between
// runs, because it may be stopped at any step and restarted from the beginning.
type Program func(t *Tx)

// Command binds a command spec to its implementation.
type Command struct {
	Spec *command.Spec
	// Run executes the command. It may be nil if Plan fits every call.
	Run  Program
	Plan *Plan
	// Repeat, if not nil, executes the call n times in sequence, using no more rounds than a single execution. It calls
	// replied after each reply. The first two keys of the call must differ.
	Repeat func(t *Tx, n int, replied func())
	// FastPath, if not nil, may complete a call without locking any shard. It is not used within transactions and
	// scripts.
	FastPath func(e *Env, call *Call) (done bool)
	// Dynamic means that the program may use keys that its key specs do not cover. Examples are scripts, and COPY and
	// MOVE, whose destination key can be in another database.
	Dynamic bool
	// DeclaresKeys, if not nil, reports whether the key specs of a Dynamic command cover all keys for the given
	// arguments.
	DeclaresKeys func(args [][]byte) bool
	// Pipelined means that a Dynamic command is ordered in a pipeline only by the keys among its arguments, instead of
	// being a barrier.
	Pipelined bool
	// StartSlot is set for an all-shard command that visits shards one at a time instead of locking them all at once.
	// It returns the first slot, or false if the arguments are invalid. Within a transaction or script, the command
	// still locks all shards.
	StartSlot func(args [][]byte) (in uint16, ok bool)
	// ReadsSnapshot is set for a read-only all-shard command that uses node steps instead of locks; see Step.OnNode.
	// Within a transaction, the command still locks all shards.
	ReadsSnapshot bool
	// LoopSafe means that a Dynamic program escalates before it would block an event loop for long.
	LoopSafe bool
	// Workspace means that the program is a script and may run in a workspace.
	Workspace bool
	// AnyShard, if not nil, reports whether the program may discover keys on any shard. If such a program runs inline,
	// it starts with the mailboxes of all shards locked.
	AnyShard func(args [][]byte) bool
	// SharesLocks, if not nil, reports whether the program is read-only and can share its locks. A Plan needs no
	// SharesLocks, because its steps are known.
	SharesLocks func(args [][]byte) bool
	// MayBlock is set for a command with the flag command.Blocking that does not always block if it finds no data.
	MayBlock func(args [][]byte) bool
	// KeepsTurn, if not nil, reports whether no later command may overtake the call while it waits for a lock or a
	// shard. Such a call gets no Obstacle, and so queues as a saga.
	KeepsTurn func(args [][]byte) bool
}

// Step is one engine command of a program.
type Step struct {
	Cmd  *command.Info
	Args [][]byte
	// Key is the position of the key in Args. If it is 0, the step applies to the whole shard with the index Shard.
	Key   int
	Shard int
	// Each, if not nil, holds keys that belong to Shard. Cmd must be read-only, and runs once per key, with the key
	// substituted at position Key in Args. The memory of Each must never be modified or reused.
	Each argbuf.Packed
	// Wait, if not nil, is added to the key's wait queue at Position instead of running Cmd. See
	// engine.Engine.WaitStep.
	Wait     *engine.Waiter
	Position uint64
	// ReplyUnused means that the program ignores the reply unless it is an error, so the step may be postponed.
	ReplyUnused bool
	// OnNode makes the step a node step, which runs on the primary of Shard but involves no shard; see package
	// nodestep. Node steps need a coordinator, and a round must not mix them with other steps or be the first to take
	// locks.
	OnNode bool
	// Reply is the step's reply in RESP2. It is valid until the program ends.
	Reply []byte

	from, to int                // the offsets of Reply in the writer that received it
	seed     uint64             // see engine.Request.Seed
	expect   engine.Expectation // the expected result, for a step that runs after the program has returned
}

// Offset returns the offset of Reply in the writer that was passed to Tx.DoIn.
func (s *Step) Offset() int { return s.from }

// Call is a command, transaction or script that the gateway submits. The caller owns its memory. A coordinated call
// needs its own memory until it is done; see Clone.
type Call struct {
	Cmd  *command.Info
	Args [][]byte
	DB   int
	Now  int64 // when the call was submitted, in Unix milliseconds; see also Tx.Now
	Out  *reply.Writer
	// Client identifies the sender. Its ID is 0 if the sender is unknown.
	Client engine.Client
	// Sender is the user who sent the call, whether restricted or not. It is nil without a local client.
	Sender *acl.User
	// Seed determines the random choices of the call's scripts. Every attempt must use the same seed. Otherwise the
	// choices that need no second attempt, such as those of keys on this node, would be more likely than the others.
	Seed uint64
	// Queue and Watches are the commands and the watched keys of an EXEC.
	Queue   []Queued
	Watches []Watch
	// Batch, if not nil, holds the calls that this call executes.
	Batch *Batch
	// NodeScope, if not nil, is the topology under which a cluster-mode client sent the call. Commands that apply per
	// node in cluster mode then cover only the shards whose primary is this node in that topology.
	NodeScope *topology.Topology
	// OnSelect is called with the new database at the end of an EXEC in which a SELECT changed it.
	OnSelect func(db int)
	// Local runs connection-level commands. For a delegated call, it is given only command.Sessionless ones.
	Local Local
	// Post runs a function asynchronously on the connection's goroutine, exactly once, even if the connection has
	// closed. Only coordinated calls need it, for Local, Block and deferred functions.
	Post func(func())
	Policy
	// Block is called when the program blocks. It is nil where blocking is not allowed, as in EXEC and scripts.
	Block func(*Blocked)
	// Delegation is nil unless the client is connected to another node.
	Delegation *Delegation
	// Obstacle is set by Runner.Inline. It is nil if the call has completed or needs a coordinator.
	Obstacle *Obstacle
	// FirstKey is the first key that a call without declared keys has used in Runner.Inline, if it has failed there.
	// Its other keys are probably on the same node. The call owns the memory.
	FirstKey []byte
	// Resumed is the previous wait of a call that is running again, and nil otherwise. A resumed call skips keys of the
	// wrong type instead of failing, and keeps its places in the wait queues.
	Resumed *Blocked
	// Grant, if not 0, is the saga for which a shard has locked the key that has woken a resumed call. Runner.Inline
	// uses that key, and unlocks it if the call completes.
	Grant engine.SagaID
	// Limits selects the reply limit. It is engine.Probation if the call was in flight at a node that failed.
	Limits engine.LimitClass
}

// renewScope replaces a NodeScope whose shards are not those of topo, with which the call is about to be routed.
func (c *Call) renewScope(topo *topology.Topology) {
	if c.NodeScope != nil && !c.NodeScope.SameRanges(topo.Slots) {
		c.NodeScope = topo
	}
	if c.Batch != nil {
		for i := range c.Batch.Calls {
			c.Batch.Calls[i].renewScope(topo)
		}
	}
}

// includesShard reports whether an all-shard command covers the given shard. Cluster-mode clients send such a command
// to every node, so it covers only this node's shards. A write also covers the shards that are moving to this node, so
// that none is missed during a move.
func (c *Call) includesShard(cmd *command.Info, shard int) bool {
	if c.NodeScope == nil || !cmd.NodeScoped {
		return true
	}
	assignment := &c.NodeScope.Assignments[shard]
	return assignment.Primary == c.NodeScope.Self ||
		assignment.MoveTarget == c.NodeScope.Self && cmd.Flags&command.Write != 0
}

// Queued is one command between MULTI and EXEC.
type Queued = command.Queued

// Watch is a watched key and the version that its shard reported.
type Watch = command.Watch

// Local runs connection-level commands (command.RouteLocal) for EXEC and scripts, on the connection's goroutine. The
// argument db points to the database that the transaction or script has selected.
type Local interface {
	RunLocal(cmd *command.Info, args [][]byte, db *int, out *reply.Writer, t *Tx)
}

// Preparer is implemented by a Local whose commands can involve work that is too slow for an event loop.
type Preparer interface {
	// Preparation returns a function that does the command's slow work, or nil if there is none. It may be called on
	// any goroutine.
	Preparation(cmd *command.Info, args [][]byte) (work func() any)
}

// runLocal runs a connection-level command. Any slow work (see Preparer) runs first, off the event loop.
func (t *Tx) runLocal(cmd *command.Info, args [][]byte) {
	if cmd.Flags&command.Sessionless == 0 {
		t.Mode().ReturnIfDelegated()
	}
	if p, ok := t.Call.Local.(Preparer); ok {
		if work := p.Preparation(cmd, args); work != nil {
			t.Mode().RestartIfOnEventLoop()
			t.Prepared = work()
			defer func() { t.Prepared = nil }()
		}
	}
	t.exec.runLocal(t, cmd, args)
}

// executor runs a program's steps, either inline or through a coordinator.
type executor interface {
	// do runs steps on their shards, preserving their order within each shard. It appends the replies to w in step
	// order and records each step's offsets.
	do(t *Tx, steps []Step, w *reply.Writer)
	// runLocal runs a connection-level command.
	runLocal(t *Tx, cmd *command.Info, args [][]byte)
	// mustNotBlock reports whether the program is running on an event loop, where it must escalate instead of doing
	// slow work.
	mustNotBlock() bool
	// lockedShards returns the shards that the command covers if this goroutine has locked all of them, and nil
	// otherwise.
	lockedShards(t *Tx) []shard.View
}

// Tx is the context of one run of a program.
type Tx struct {
	Args [][]byte
	Cmd  *command.Info
	DB   int
	Out  *reply.Writer
	Call *Call
	// Nested means that the program runs inside EXEC or a script and must not block.
	Nested bool

	env   *Env
	slots *topology.Slots // see Slots
	time  *callTime       // shared by the calls of a batch
	exec  executor
	// timeSlice is the time for which the program may occupy an event loop. A new one begins after each wait.
	timeSlice timeslice.Slice
	buffers
	memory        workingMemory
	onCommit      []func()
	deferred      []func()
	deferredBytes int               // see ReserveDeferred
	beforeReply   func(done func()) // see HoldReply
	heldFor       []string          // the subjects of beforeReply
	flushes       *flushReport      // see NoteFlush

	scripted    bool // The running program was called by a script.
	replyUnused bool // The script ignores that program's reply.
	script      *scriptRun
	random      rng.Rand // starts from Call.Seed
	// Prepared is the result of the current connection-level command's slow work. See Preparer.
	Prepared any

	functions *script.Functions // the function libraries as modified by the transaction, or nil if unmodified

	nextCommand Queued // see Then
}

// buffers holds the memory that a Tx reuses for each program.
type buffers struct {
	scratch    reply.Writer // step replies
	singleStep [1]Step
	steps      []Step // see Steps
	index      []uint64
	stepArgs   [][]byte // see StepArgs; it has no capacity under a coordinator
}

// Mark returns a position to pass to DropReplies.
func (b *buffers) Mark() int { return len(b.scratch.Buf) }

// DropReplies invalidates the replies received since the call of Mark that returned mark, so that later steps can reuse
// their memory.
func (b *buffers) DropReplies(mark int) { b.scratch.Buf = b.scratch.Buf[:mark] }

// Buffer returns an empty slice with a capacity of n bytes. Its memory is valid for as long as the reply of a step.
func (b *buffers) Buffer(n int) []byte {
	from := len(b.scratch.Buf)
	b.scratch.Buf = slices.Grow(b.scratch.Buf, n)[:from+n]
	return b.scratch.Buf[from : from : from+n]
}

// maxReusedStepArgs is how many arguments StepArgs can return during an inline call without allocating.
const maxReusedStepArgs = 64

// StepArgs returns a copy of the list args for use as Step.Args. It is valid until the call ends. Unlike a slice
// literal, it usually does not allocate in an inline call.
func (b *buffers) StepArgs(args ...[]byte) [][]byte {
	from := len(b.stepArgs)
	if len(args) > cap(b.stepArgs)-from {
		return append(make([][]byte, 0, len(args)), args...)
	}
	b.stepArgs = append(b.stepArgs, args...)
	return slices.Clip(b.stepArgs[from:])
}

// Index returns n zeros for use as a hash table. The next call of Index reuses the memory.
func (b *buffers) Index(n int) []uint64 {
	if cap(b.index) < n {
		b.index = make([]uint64, n)
	}
	b.index = b.index[:n]
	clear(b.index)
	return b.index
}

// Do runs steps and sets the Reply of each.
func (t *Tx) Do(steps []Step) {
	t.exec.do(t, steps, &t.scratch)
	t.setReplies(steps)
}

// DoAtPrepare runs the program's last steps, which must not fail and whose replies are not needed. In coordinated mode
// the shards run them when they prepare, which saves a round trip, so their arguments must stay valid after the program
// returns. They run immediately if the saga is inline, or if the program is inside EXEC or a script. If a step fails
// anyway, the whole call is rolled back.
func (t *Tx) DoAtPrepare(steps []Step) {
	if r, ok := t.exec.(*run); ok && !t.Nested && r.workspace == nil {
		for i := range steps {
			steps[i].expect = engine.ExpectSuccess
		}
		r.finalSteps = steps
		return
	}
	t.Do(steps)
	for i := range steps {
		if !engine.ExpectSuccess.MetBy(steps[i].Reply) {
			panic("saga: final step " + steps[i].Cmd.Name + " failed: " + string(steps[i].Reply))
		}
	}
}

// DoLast runs the program's last step, which must not fail. The step's reply completes the client's reply. In
// coordinated mode the step is sent with the final round, which saves a round trip. It runs immediately if the saga
// is inline, or if the program is inside EXEC, a script or an interleaved batch.
func (t *Tx) DoLast(s Step) {
	if r, ok := t.exec.(*run); ok && !t.Nested && !r.interleaved {
		r.finalSteps, r.finalHasReply = []Step{s}, true
		return
	}
	t.singleStep[0] = s
	t.DoAndReply(t.singleStep[:])
}

// setReplies points each step's Reply at its part of the scratch buffer.
func (t *Tx) setReplies(steps []Step) {
	for i := range steps {
		if s := &steps[i]; s.to != replySet {
			s.Reply = t.scratch.Buf[s.from:s.to]
		}
	}
}

// replySet is the value of Step.to for a step whose Reply is already set.
const replySet = -1

// DoIn runs steps and sets the Reply of each. The replies are appended to w instead of the scratch buffer, so they stay
// valid until w is reused.
func (t *Tx) DoIn(w *reply.Writer, steps []Step) {
	t.exec.do(t, steps, w)
	for i := range steps {
		steps[i].Reply = w.Buf[steps[i].from:steps[i].to]
	}
}

// DoAndReply runs steps and appends their replies to the client's reply, in order.
func (t *Tx) DoAndReply(steps []Step) { t.exec.do(t, steps, t.Out) }

// DoOne runs one engine command whose key is args[1], and returns its reply in RESP2.
func (t *Tx) DoOne(cmd *command.Info, args ...[]byte) []byte {
	t.singleStep[0] = Step{Cmd: cmd, Args: t.StepArgs(args...), Key: 1}
	t.Do(t.singleStep[:])
	return t.singleStep[0].Reply
}

// Steps returns n zeroed steps. The next call of Steps reuses the memory, so a program that needs two lists at once
// must allocate its own.
func (t *Tx) Steps(n int) []Step {
	if cap(t.steps) < n {
		t.steps = make([]Step, n)
	}
	t.steps = t.steps[:n]
	clear(t.steps)
	return t.steps
}

// Find returns the command with the given name, and panics if there is none. It also finds internal commands, whose
// names start with "~" and which clients cannot call.
func (t *Tx) Find(name string) *command.Info { return t.env.Table.Find(name) }

// Shards returns the number of shards in the cluster.
func (t *Tx) Shards() int { return t.slots.Shards() }

// Slots returns the mapping from slots to shards with which the attempt is routed. It does not change during a run.
func (t *Tx) Slots() *topology.Slots { return t.slots }

// ShardOf returns the shard that holds key.
func (t *Tx) ShardOf(key []byte) int { return slot.ShardIn(t.slots, key) }

// IncludesShard reports whether the running all-shard command covers the given shard.
func (t *Tx) IncludesShard(shard int) bool { return t.Call.includesShard(t.Cmd, shard) }

// LockedShards returns views of the shards that an all-shard command covers, if this goroutine has locked all of them.
// If the result is nil, the program must use steps.
func (t *Tx) LockedShards() []shard.View { return t.exec.lockedShards(t) }

// Env returns the state that all sagas of the node share.
func (t *Tx) Env() *Env { return t.env }

// Run runs any command within this saga and appends its reply to t.Out. EXEC uses it for queued commands, and scripts
// for redis.call. The caller must have validated the arguments.
func (t *Tx) Run(cmd *command.Info, args [][]byte) {
	if t.isOverdue() {
		panic(escalate{})
	}
	from := len(t.Out.Buf)
	switch cmd.Route {
	case command.RouteSingle:
		t.singleStep[0] = Step{Cmd: cmd, Args: args, Key: t.env.KeyAt(cmd, args), ReplyUnused: t.replyUnused}
		if t.scripted && cmd.Flags&command.Nondeterministic != 0 {
			t.singleStep[0].seed = t.random.Uint64()
		}
		t.exec.do(t, t.singleStep[:], t.Out)
	case command.RouteLocal:
		t.runLocal(cmd, args)
		if next := t.nextCommand; next.Cmd != nil {
			t.nextCommand = Queued{}
			t.Run(next.Cmd, next.Args)
		}
	case command.RouteRefuse:
		t.Out.Error(reply.Error("ERR '" + cmd.FullName + "' is not supported"))
	default:
		t.runNested(cmd, args)
	}
	t.checkReply(t.Out.Buf[from:])
}

// isOverdue reports whether the program is on an event loop and has used up its time there.
func (t *Tx) isOverdue() bool { return t.env.Shards.Timer.Spent(&t.timeSlice) && t.exec.mustNotBlock() }

// runNested runs another program within this one.
func (t *Tx) runNested(cmd *command.Info, args [][]byte) {
	if cmd.Route != command.RouteSaga || !cmd.HasKeys() { // INFO, KEYS and FLUSHDB, for example, depend on the client.
		t.Mode().ReturnIfDelegated()
	}
	outerArgs, outerCmd, outerNested, outerSteps, scratchLen := t.Args, t.Cmd, t.Nested, t.steps, len(t.scratch.Buf)
	t.Args, t.Cmd, t.Nested, t.steps, t.replyUnused = args, cmd, true, nil, false
	defer t.memory.program.Resize(t.nodeMemory(), t.memory.program.Size())
	t.env.registry.programs[cmd.ID](t)
	t.Args, t.Cmd, t.Nested, t.steps = outerArgs, outerCmd, outerNested, outerSteps
	t.scratch.Buf = t.scratch.Buf[:scratchLen]
}

// Random returns a random number. Each attempt of a call gets the same sequence.
func (t *Tx) Random() uint64 { return t.random.Uint64() }

// Then schedules a command to run after the current connection-level command and to reply in its place. A Local must
// use Then instead of Run, because it runs on another goroutine.
func (t *Tx) Then(cmd *command.Info, args [][]byte) { t.nextCommand = Queued{Cmd: cmd, Args: args} }

// Defer schedules f to run once the saga has committed. It is for side effects that cannot be rolled back.
func (t *Tx) Defer(f func()) { t.deferred = append(t.deferred, f) }

// OnCommit is like Defer, but f runs on any goroutine, before the deferred functions, and must not block. If all of the
// call's keys are on this node, f runs after the changes have been logged and before the locks are released. The
// functions of conflicting calls then run in the order of their commits.
func (t *Tx) OnCommit(f func()) { t.onCommit = append(t.onCommit, f) }

// runOnCommit runs the functions that were passed to OnCommit, unless it has already done so.
func (t *Tx) runOnCommit() {
	list := t.onCommit
	t.onCommit = nil
	for _, f := range list {
		f()
	}
}

// ReserveDeferred accounts for n bytes that a deferred function will retain. It returns false if the total would exceed
// the reply limit.
func (t *Tx) ReserveDeferred(n int) bool {
	if limit := t.ReplyLimit(); limit > 0 && t.deferredBytes+n > limit {
		return false
	}
	t.deferredBytes += n
	return true
}

// HoldReply delays the reply. Once the saga has committed, beforeReply is called, and the reply is sent when
// beforeReply calls done. beforeReply must not block. A call on an event loop cannot wait, so it is rolled back and
// runs again as an actor. Several functions run one after another, and only the first for each
// subject is kept.
func (t *Tx) HoldReply(subject string, beforeReply func(done func())) {
	if t.exec.mustNotBlock() {
		panic(escalate{})
	}
	if slices.Contains(t.heldFor, subject) {
		return
	}
	t.heldFor = append(t.heldFor, subject)
	earlier := t.beforeReply
	t.beforeReply = beforeReply
	if earlier != nil {
		t.beforeReply = func(done func()) { earlier(func() { beforeReply(done) }) }
	}
	t.Defer(func() {}) // Port.Reply honors beforeReply only if there is a deferred function.
}

// BeforeReply returns the function that the program passed to HoldReply, or nil. It is valid during a Port.Reply call
// that has deferred functions.
func (c *Coordinator) BeforeReply() func(done func()) { return c.run.tx.beforeReply }

// SumReplies returns the sum of the steps' integer replies.
func SumReplies(steps []Step) (sum int64) {
	for i := range steps {
		v, _ := reply.Parse(steps[i].Reply)
		sum += v.Int
	}
	return sum
}
