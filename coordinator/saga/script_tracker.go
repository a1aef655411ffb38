package saga

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/script"
	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/reply"
)

// Running has the scripts of a node that run by messages, each on a goroutine of its own. It
// does not have those that run on event loops, which end or leave these within inlineSteps and
// inlineTicks. Tick gives it the time. It may be used from any goroutine.
type ScriptTracker struct {
	busy  atomic.Uint32 // a ScriptKind
	ticks atomic.Uint64

	mu        sync.Mutex
	list      []*runningScript // in the order in which they began
	now       int64            // Unix milliseconds of the last tick
	stopped   bool             // the node stops
	announced bool             // other nodes know that one is slow
	// others has the other nodes that run slow ones.
	others map[topology.MemberNumber]busyNode
}

// busyNode is what another node has said last, and when.
type busyNode struct {
	kind ScriptKind
	at   int64
}

// ScriptKind tells scripts from functions, as each are killed by a command of their own. Nodes send each other its values.
type ScriptKind uint8

// The kinds.
const (
	NoScript ScriptKind = iota
	EvalScript
	FunctionScript
)

// Killer returns the command that ends scripts of this kind.
func (k ScriptKind) KillCommand() string {
	if k == FunctionScript {
		return "FUNCTION KILL"
	}
	return "SCRIPT KILL"
}

// Busy returns the error for commands while a script of this kind is slow.
func (k ScriptKind) BusyError() reply.Error {
	return reply.Error("BUSY Redis is busy running a script. You can only call " + k.KillCommand() + " or SHUTDOWN NOSAVE.")
}

// FunctionCall is an FCALL that runs.
type FunctionCall struct {
	Name string
	Args [][]byte
}

// functionCall returns nil without a function.
func functionCall(f *script.Function, args [][]byte) *FunctionCall {
	if f == nil {
		return nil
	}
	return &FunctionCall{f.Name, args}
}

// runningScript is one of them. Its interpreter reads kill; Running.mu guards the rest.
type runningScript struct {
	kill   atomic.Bool
	client uint64
	since  int64         // Unix milliseconds
	wrote  bool          // it has called a write command
	slow   bool          // it is over the threshold
	call   *FunctionCall // nil: it is EVAL's

	executed int64 // Milliseconds for which the script has executed, up to the time measured.
	measured int64 // Unix milliseconds.
	waiting  bool  // The script is waiting for a lock, a shard, another node or its connection.
}

// maxExecutedPerTick is the most time, in milliseconds, that counts as execution between two measurements. Ticks come
// every 100 ms, so a much longer gap means that the process was stopped or starved of CPU, or that the clock was set.
const maxExecutedPerTick = 500

// measure brings the execution time up to now, in Unix milliseconds.
func (s *runningScript) measure(now int64) {
	if !s.waiting {
		s.executed += min(max(now-s.measured, 0), maxExecutedPerTick)
	}
	s.measured = now
}

func (s *runningScript) kind() ScriptKind {
	if s.call != nil {
		return FunctionScript
	}
	return EvalScript
}

// SlowScript describes a script that has become slow, for the log.
type SlowScript struct {
	Client uint64 // the client's id, 0: not known
	Millis int64  // how long it has executed
	Kind   ScriptKind
}

// errScriptKilled answers a write of a script that was killed a moment ago.
const errScriptKilled reply.Error = "ERR Script killed by user with SCRIPT KILL..."

// Busy tells whether a script runs for longer than the threshold, on any node.
func (r *ScriptTracker) Busy() bool { return r.BusyWith() != NoScript }

// BusyWith returns the kind of such a script.
func (r *ScriptTracker) BusyWith() ScriptKind { return ScriptKind(r.busy.Load()) }

// Tick sets the time, in Unix milliseconds, and marks scripts as slow that have executed for threshold
// milliseconds or more; 0: none. Time spent waiting does not count. It returns those that it has newly marked.
func (r *ScriptTracker) Tick(now, threshold int64) (slow []SlowScript) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ticks.Add(1)
	r.now = now
	for _, s := range r.list {
		s.since = min(s.since, now) // the clock may have been set back
		s.measure(now)
		was := s.slow
		s.slow = threshold > 0 && s.executed >= threshold
		if s.slow && !was {
			slow = append(slow, SlowScript{s.client, s.executed, s.kind()})
		}
	}
	maps.DeleteFunc(r.others, func(_ topology.MemberNumber, n busyNode) bool { return now-n.at > peerBusyTimeout })
	r.updateBusy()
	return slow
}

func (r *ScriptTracker) updateBusy() {
	kind := r.slowKind()
	for _, n := range r.others { // the order is not seen
		kind = max(kind, n.kind)
	}
	r.busy.Store(uint32(kind))
}

// slow returns the kind of a slow script of this node.
func (r *ScriptTracker) slowKind() (kind ScriptKind) {
	for _, s := range r.list {
		if s.slow {
			kind = max(kind, s.kind())
		}
	}
	return kind
}

// of returns the scripts of a kind.
func (r *ScriptTracker) ofKind(kind ScriptKind) []*runningScript {
	return slices.DeleteFunc(slices.Clone(r.list), func(s *runningScript) bool { return s.kind() != kind })
}

// Function returns a copy of the call of a function that began first, and for how many milliseconds it has run; nil if
// none runs.
func (r *ScriptTracker) Function() (call *FunctionCall, millis int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	list := r.ofKind(FunctionScript)
	if len(list) == 0 {
		return nil, 0
	}
	s := list[0]
	return &FunctionCall{s.call.Name, argbuf.Clone(s.call.Args)}, max(0, r.now-s.since)
}

// forgetBusy is after how many milliseconds a node that says nothing more does not count as busy.
const peerBusyTimeout = 2000

// Elsewhere notes that another node runs slow scripts, or does not any more.
func (r *ScriptTracker) SetPeerBusy(node topology.MemberNumber, busy ScriptKind) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.others == nil {
		r.others = map[topology.MemberNumber]busyNode{}
	}
	if r.others[node] = (busyNode{busy, r.now}); busy == NoScript {
		delete(r.others, node)
	}
	r.updateBusy()
}

// News tells, after a Tick, whether this node runs slow scripts, and whether the others are to be told so.
func (r *ScriptTracker) Announcement() (busy ScriptKind, announce bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	busy = r.slowKind()
	announce = busy != NoScript || r.announced
	r.announced = busy != NoScript
	return busy, announce
}

// Kill ends all slow scripts of a kind or, if there is none, the one that has run for the longest time.
// Scripts that have written go on. It returns how many run, and how many it has ended.
func (r *ScriptTracker) Kill(kind ScriptKind) (running, killed int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	list := r.ofKind(kind)
	if len(list) == 0 {
		return 0, 0
	}
	slow := slices.ContainsFunc(list, func(s *runningScript) bool { return s.slow })
	oldest := slices.MinFunc(list, func(a, b *runningScript) int { return cmp.Compare(a.since, b.since) })
	for _, s := range list {
		if chosen := s.slow || !slow && s == oldest; chosen && !s.wrote {
			s.kill.Store(true)
			killed++
		}
	}
	return len(list), killed
}

// End ends all scripts as the node stops, also those that have written and those that begin
// later.
func (r *ScriptTracker) KillAll() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stopped = true
	for _, s := range r.list {
		s.kill.Store(true)
	}
}

// begin registers a script that starts at the time since, or at the last tick if that was later.
func (r *ScriptTracker) begin(client uint64, since int64, call *FunctionCall) *runningScript {
	r.mu.Lock()
	defer r.mu.Unlock()
	s := &runningScript{client: client, since: max(since, r.now), call: call}
	s.measured = s.since
	s.kill.Store(r.stopped)
	r.list = append(r.list, s)
	return s
}

// setWaiting records that a script starts or stops waiting at the time now, or at the last tick if that was later.
func (r *ScriptTracker) setWaiting(s *runningScript, waiting bool, now int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	s.measure(max(now, r.now))
	s.waiting = waiting
}

func (r *ScriptTracker) end(s *runningScript) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.list = slices.DeleteFunc(r.list, func(other *runningScript) bool { return other == s })
	if s.slow {
		r.updateBusy()
	}
}

// mayWrite protects a script from Kill, as it is about to write; false: it was killed already.
func (r *ScriptTracker) mayWrite(s *runningScript) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !s.wrote && s.kill.Load() {
		return false
	}
	s.wrote = true
	return true
}
