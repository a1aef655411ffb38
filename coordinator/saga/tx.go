package saga

import (
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/script"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// Program carries out one command that spans shards: it parses t.Args, runs
// steps, and writes exactly one reply to t.Out. Steps run in the database t.DB,
// which a program may change for a while. It keeps nothing between runs, as it may
// be stopped at any step and be run again from the start.
type Program func(t *Tx)

// Command joins a row to its program.
type Command struct {
	Spec *command.Spec
	// Run carries the command out. It may be nil if Plan fits every call.
	Run  Program
	Plan *Plan
	// Repeat, if not nil, carries the call out n times, one after the other, in as many rounds as once. It calls
	// replied after each reply. Its first two keys must differ.
	Repeat func(t *Tx, n int, replied func())
	// Glance, if not nil, may answer a call without using any shard. Transactions and scripts
	// do not use it.
	FastPath func(e *Env, call *Call) (done bool)
	// Computes tells that the program may use keys that its row's key specs do not find
	// (scripts; COPY and MOVE, whose other key is in another database).
	Dynamic bool
	// Declares, if not nil, tells that with these arguments the specs find all keys even so.
	DeclaresKeys func(args [][]byte) bool
	// Begins, if not nil, tells that a command over all shards uses those that it needs one after the other, not all at one
	// moment, and the slot that it begins with, if its arguments are right. In a transaction or script it uses all at once.
	StartSlot func(args [][]byte) (in uint16, ok bool)
	// Hurries tells that a program with Computes stops before it keeps an event loop for long.
	LoopSafe bool
	// Workspace tells that the program may run in a workspace: it is a script.
	Workspace bool
	// Anywhere tells whether the program may find keys on any shard. Then it is best begun
	// with all shards. Nil: no.
	AnyShard func(args [][]byte) bool
	// Shares tells whether the program only reads keys, so that it can share their locks.
	// Nil: no, or a Plan tells.
	SharesLocks func(args [][]byte) bool
}

// Step is one engine command of a program.
type Step struct {
	Cmd  *command.Info
	Args [][]byte
	// Key is the position of the key in Args. With 0 the step is for the whole
	// of the shard numbered Shard.
	Key   int
	Shard int
	// Each, if not nil, are keys of Shard. Cmd, which only reads, runs on each of them, as the
	// argument Key. Each is never changed, and its memory not used again.
	Each argbuf.Packed
	// Wait, if not nil, is added to the queue of the key, and Cmd does not run.
	Wait *engine.Waiter
	// Unheard tells that the program only looks whether the reply is an error, and may learn of
	// that later.
	ReplyUnused bool
	// Reply is the step's answer in RESP2, valid until the program ends.
	Reply []byte

	from, to int                // of Reply, in the writer that took it
	expect   engine.Expectation // of a step that runs after the program has ended
}

// Offset returns where Reply begins in the writer that Tx.DoIn was given.
func (s *Step) Offset() int { return s.from }

// Call is a command, transaction or script that a gateway wants carried out. Its memory is the
// caller's. A call by messages needs memory of its own until it is done, see Own.
type Call struct {
	Cmd  *command.Info
	Args [][]byte
	DB   int
	Now  int64 // Unix milliseconds
	Out  *reply.Writer
	// Client is who sends it; without an id that is not known.
	Client engine.Client
	// Queue and Watches are the commands and the watched keys of an EXEC.
	Queue   []Queued
	Watches []Watch
	// Group has the calls that this one carries out, see Group.
	Batch *Batch
	// Node, if not nil, restricts commands whose rows say OfNode to the shards that this node
	// has in that directory.
	NodeScope *topology.Topology
	// Selected is called with the database at the end of EXEC, if a SELECT in it has changed
	// that.
	OnSelect func(db int)
	// Local runs commands that belong to the connection.
	Local Local
	// Post runs a function on the connection's own goroutine, soon and once, even if the
	// connection has ended by then. Only calls by messages need it: for Local, Block and the
	// functions that programs defer.
	Post func(func())
	Policy
	// Block is called when the program blocks; nil where it must not (in EXEC and scripts).
	Block func(*Blocked)
	// Waited tells that the call runs again after it was blocked. Then it passes over keys of
	// another type than it waits for.
	Resumed bool
	// Allowance is engine.Probation if the call was in flight at a node that failed.
	Allowance engine.LimitClass
}

// concerns tells whether a command over all shards includes this one. Clients of a Redis Cluster
// send such a command to every node. A write then includes shards on their way to this node
// too, so that it misses none that moves meanwhile.
func (c *Call) includesShard(cmd *command.Info, shard int) bool {
	if c.NodeScope == nil || !cmd.NodeScoped {
		return true
	}
	p := &c.NodeScope.Assignments[shard]
	return p.Primary == c.NodeScope.Self || p.MoveTarget == c.NodeScope.Self && cmd.Flags&command.Write != 0
}

// Queued is one command between MULTI and EXEC.
type Queued struct {
	Cmd  *command.Info
	Args [][]byte
}

// Watch is a watched key and the version its shard gave it.
type Watch struct {
	DB      int
	Key     []byte
	Version int64
}

// Local runs commands of RouteLocal for EXEC and scripts, on the connection's own goroutine. db
// is the database that they have selected.
type Local interface {
	RunLocal(cmd *command.Info, args [][]byte, db *int, out *reply.Writer, t *Tx)
}

// Preparer is implemented by a Local that has commands with a part that is too slow for an event loop.
type Preparer interface {
	// Preparation returns that part of a command, or nil. It may be called on any goroutine.
	Preparation(cmd *command.Info, args [][]byte) (work func() any)
}

// runLocal runs a command of the connection. Its slow part, if any, runs first and off the event loop.
func (t *Tx) runLocal(cmd *command.Info, args [][]byte) {
	if p, ok := t.Call.Local.(Preparer); ok {
		if work := p.Preparation(cmd, args); work != nil {
			t.Mode().LeaveLoop()
			t.Prepared = work()
			defer func() { t.Prepared = nil }()
		}
	}
	t.exec.runLocal(t, cmd, args)
}

// executor runs a program's steps: inline or by messages.
type executor interface {
	// do runs steps at their shards, in an order that keeps each shard's, and
	// appends their replies to w in order, marking each step's part.
	do(t *Tx, steps []Step, w *reply.Writer)
	// local runs a command of the connection.
	runLocal(t *Tx, cmd *command.Info, args [][]byte)
	// hurried tells whether others wait for this goroutine, so that a program should stop
	// rather than take long.
	mustNotBlock() bool
	// held returns the shards that the command is about if this goroutine owns them all, else
	// nil.
	lockedShards(t *Tx) []*shard.Handle
}

// Tx is one run of a program.
type Tx struct {
	Args [][]byte
	Cmd  *command.Info
	DB   int
	Now  int64
	Out  *reply.Writer
	Call *Call
	// Nested tells that the program runs inside EXEC or a script, and must not block.
	Nested bool

	env  *Env
	exec executor
	buffers
	deferred    []func()
	beforeReply func(done func()) // see HoldReply

	scripted    bool // the program under way is a command of a script
	replyUnused bool // whose reply the script does not want
	script      *scriptRun
	// Prepared is the result of the slow part of the local command that is running. See Preparer.
	Prepared any

	functions *script.Functions // as the transaction has changed them, nil: it has not

	then Queued // see Then
}

// buffers is memory that a Tx uses for each program.
type buffers struct {
	scratch reply.Writer // replies to steps
	one     [1]Step
	steps   []Step // see Steps
	index   []uint64
}

// Mark returns a mark for Drop.
func (b *buffers) Mark() int { return len(b.scratch.Buf) }

// Drop lets the next steps use the memory of the replies that have come since the mark.
func (b *buffers) DropReplies(mark int) { b.scratch.Buf = b.scratch.Buf[:mark] }

// Index returns n zeros, for a hash table, in memory that the next Index uses again.
func (b *buffers) Index(n int) []uint64 {
	if cap(b.index) < n {
		b.index = make([]uint64, n)
	}
	b.index = b.index[:n]
	clear(b.index)
	return b.index
}

// Do runs steps and sets their Reply.
func (t *Tx) Do(steps []Step) {
	t.exec.do(t, steps, &t.scratch)
	t.setReplies(steps)
}

// Finish runs the program's last steps, which cannot fail and whose replies are not needed. By
// messages the shards carry them out when they prepare, which saves a round trip. So their words must
// stay valid after the program has returned. If a step fails nevertheless, the whole call is undone.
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
			panic("saga: the final step " + steps[i].Cmd.Name + " has failed: " + string(steps[i].Reply))
		}
	}
}

// Last runs the program's last step, which cannot fail, and whose reply ends the client's. It saves what Finish saves.
func (t *Tx) DoLast(s Step) {
	if r, ok := t.exec.(*run); ok && !t.Nested && !r.interleaved {
		r.finalSteps, r.finalHasReply = []Step{s}, true
		return
	}
	t.one[0] = s
	t.DoAndReply(t.one[:])
}

// hand sets the steps' replies, which are in scratch.
func (t *Tx) setReplies(steps []Step) {
	for i := range steps {
		if s := &steps[i]; s.to != replySet {
			s.Reply = t.scratch.Buf[s.from:s.to]
		}
	}
}

// lent stands in Step.to if the step has its reply already.
const replySet = -1

// DoIn is Do, but appends the replies to w, where they stay valid.
func (t *Tx) DoIn(w *reply.Writer, steps []Step) {
	t.exec.do(t, steps, w)
	for i := range steps {
		steps[i].Reply = w.Buf[steps[i].from:steps[i].to]
	}
}

// Into runs steps and appends their replies to the client's, in order.
func (t *Tx) DoAndReply(steps []Step) { t.exec.do(t, steps, t.Out) }

// Ask runs one engine command, whose key is its first argument, and returns its reply in
// RESP2.
func (t *Tx) DoOne(cmd *command.Info, args ...[]byte) []byte {
	steps := []Step{{Cmd: cmd, Args: args, Key: 1}}
	t.Do(steps)
	return steps[0].Reply
}

// Steps returns n empty steps, in memory that the next Steps uses again. A program that needs
// two lists at once makes its own.
func (t *Tx) Steps(n int) []Step {
	if cap(t.steps) < n {
		t.steps = make([]Step, n)
	}
	t.steps = t.steps[:n]
	clear(t.steps)
	return t.steps
}

// Find returns a command of the table, internal or not, by its name. It panics if there is
// none.
func (t *Tx) Find(name string) *command.Info { return t.env.Find(name) }

// Shards returns the number of shards, for programs over all of them.
func (t *Tx) Shards() int { return t.env.Slots.Shards() }

// Concerns tells whether a command over all shards includes this one.
func (t *Tx) IncludesShard(shard int) bool { return t.Call.includesShard(t.Cmd, shard) }

// Held returns the shards that a command over all of them includes, if the program may read
// their engines directly; nil: it must run steps. The program must not change them.
func (t *Tx) LockedShards() []*shard.Handle { return t.exec.lockedShards(t) }

// Env returns what all sagas of the node share.
func (t *Tx) Env() *Env { return t.env }

// Run runs any command inside this saga and appends its reply to t.Out. EXEC does so with its
// queue, and a script with redis.call. The caller has checked the arguments.
func (t *Tx) Run(cmd *command.Info, args [][]byte) {
	switch cmd.Route {
	case command.RouteSingle:
		t.one[0] = Step{Cmd: cmd, Args: args, Key: t.env.KeyAt(cmd, args), ReplyUnused: t.replyUnused}
		t.exec.do(t, t.one[:], t.Out)
	case command.RouteLocal:
		t.runLocal(cmd, args)
		if then := t.then; then.Cmd != nil {
			t.then = Queued{}
			t.Run(then.Cmd, then.Args)
		}
	case command.RouteRefuse:
		t.Out.Error(reply.Error("ERR '" + cmd.FullName + "' is not supported"))
	default:
		t.runNested(cmd, args)
	}
}

// nested runs another program inside this one.
func (t *Tx) runNested(cmd *command.Info, args [][]byte) {
	outerArgs, outerCmd, outerNested, outerSteps, scratch := t.Args, t.Cmd, t.Nested, t.steps, len(t.scratch.Buf)
	t.Args, t.Cmd, t.Nested, t.steps, t.replyUnused = args, cmd, true, nil, false
	t.env.programs[cmd.ID](t)
	t.Args, t.Cmd, t.Nested, t.steps = outerArgs, outerCmd, outerNested, outerSteps
	t.scratch.Buf = t.scratch.Buf[:scratch]
}

// Then makes another command run after the present one, which is a Local's, and reply for it. A
// Local cannot call Run, as it is not on the program's goroutine.
func (t *Tx) Then(cmd *command.Info, args [][]byte) { t.then = Queued{cmd, args} }

// Defer makes f run once the saga is committed. It is for effects that cannot be undone.
func (t *Tx) Defer(f func()) { t.deferred = append(t.deferred, f) }

// HoldReply makes the reply wait: once the saga is committed, beforeReply is called, and the reply is sent when it calls
// done. beforeReply must not block. A call on an event loop cannot wait, so it is undone and runs again as an actor.
func (t *Tx) HoldReply(beforeReply func(done func())) {
	if t.exec.mustNotBlock() {
		panic(escalate{})
	}
	t.beforeReply = beforeReply
	t.Defer(func() {}) // A call with deferred functions is never batched, and its reply takes the path that can wait.
}

// BeforeReply returns what the program has passed to HoldReply, or nil. It is valid during a Port.Reply that has deferred
// functions.
func (c *Coordinator) BeforeReply() func(done func()) { return c.run.tx.beforeReply }

// SumReplies adds up replies that are integers.
func SumReplies(steps []Step) (sum int64) {
	for i := range steps {
		v, _ := reply.Parse(steps[i].Reply)
		sum += v.Int
	}
	return sum
}
