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

// ScriptTracker tracks the scripts that run as actors on a node, for BUSY errors, SCRIPT KILL and FUNCTION KILL. It
// does not track scripts on event loops, which finish or escalate within inlineSteps and inlineTicks. It gets the time
// from Tick and is safe for concurrent use.
type ScriptTracker struct {
	busy  atomic.Uint32 // a ScriptKind
	ticks atomic.Uint64

	mu        sync.Mutex
	list      []*runningScript // in start order
	now       int64            // the time of the latest tick, in Unix milliseconds
	stopped   bool             // The node is shutting down.
	announced BusyReport       // the latest report to the other nodes
	// busyPeers holds the recent reports of other nodes.
	busyPeers map[topology.MemberNumber]busyNode
}

// BusyReport tells other nodes which kind of slow script a node is running, if any.
type BusyReport struct {
	Kind   ScriptKind
	Serial int64 // increases with each report, because reports can overtake each other
}

// busyNode is another node's latest report.
type busyNode struct {
	BusyReport
	reportedAt int64
}

// ScriptKind distinguishes scripts from functions, which are killed by different commands. Its values are sent between
// nodes.
type ScriptKind uint8

// The kinds of script.
const (
	NoScript ScriptKind = iota
	EvalScript
	FunctionScript
)

// KillCommand returns the command that kills scripts of this kind.
func (k ScriptKind) KillCommand() string {
	if k == FunctionScript {
		return "FUNCTION KILL"
	}
	return "SCRIPT KILL"
}

// BusyError returns the error that commands get while a script of this kind is slow.
func (k ScriptKind) BusyError() reply.Error {
	return reply.Error("BUSY Redis is busy running a script. You can only call " + k.KillCommand() +
		" or SHUTDOWN NOSAVE.")
}

// FunctionCall describes a running FCALL.
type FunctionCall struct {
	Name string
	Args [][]byte
}

// functionCall describes a call of f. It returns nil if f is nil.
func functionCall(f *script.Function, args [][]byte) *FunctionCall {
	if f == nil {
		return nil
	}
	return &FunctionCall{f.Name, args}
}

// runningScript is a tracked script. Its interpreter reads kill, and ScriptTracker.mu guards the other fields.
type runningScript struct {
	kill   atomic.Bool
	client uint64
	since  int64         // Unix milliseconds
	wrote  bool          // It has called a write command.
	slow   bool          // It has exceeded the busy threshold.
	call   *FunctionCall // nil for EVAL
	// abandoned, if not nil, tells Tick that the script will be rolled back, and can be killed even after a write.
	abandoned *atomic.Bool

	executed   int64 // execution time in milliseconds, as of measuredAt
	measuredAt int64 // Unix milliseconds
	waiting    bool  // The script is waiting for a lock, a shard, another node or its connection.
}

// maxExecutedPerTick limits how many milliseconds between two measurements count as execution time. Ticks come every
// 100 ms, so a much longer gap means that the process was stopped or starved of CPU, or that the clock jumped.
const maxExecutedPerTick = 500

// measure adds the execution time since the last measurement. now is in Unix milliseconds.
func (s *runningScript) measure(now int64) {
	if !s.waiting {
		s.executed += min(max(now-s.measuredAt, 0), maxExecutedPerTick)
	}
	s.measuredAt = now
}

func (s *runningScript) kind() ScriptKind {
	if s.call != nil {
		return FunctionScript
	}
	return EvalScript
}

// SlowScript describes a script that has become slow, for logging.
type SlowScript struct {
	Client uint64 // the client's ID, or 0 if unknown
	Millis int64  // how long it has executed
	Kind   ScriptKind
}

// errScriptKilled is the reply to a write by a script that has just been killed.
const errScriptKilled reply.Error = "ERR Script killed by user with SCRIPT KILL..."

// Busy reports whether a script on any node has exceeded the busy threshold.
func (st *ScriptTracker) Busy() bool { return st.BusyWith() != NoScript }

// BusyWith returns the kind of script that has exceeded the busy threshold, or NoScript if there is none.
func (st *ScriptTracker) BusyWith() ScriptKind { return ScriptKind(st.busy.Load()) }

// Tick sets the current time in Unix milliseconds, and marks scripts as slow once they have executed for threshold
// milliseconds. Time spent waiting does not count, and a threshold of 0 disables the check. Tick returns the scripts
// that have just become slow.
func (st *ScriptTracker) Tick(now, threshold int64) (slow []SlowScript) {
	st.mu.Lock()
	defer st.mu.Unlock()
	st.ticks.Add(1)
	st.now = now
	for _, s := range st.list {
		s.since = min(s.since, now) // The clock may have been set back.
		s.measure(now)
		if s.abandoned != nil && s.abandoned.Load() {
			s.kill.Store(true)
		}
		wasSlow := s.slow
		s.slow = threshold > 0 && s.executed >= threshold
		if s.slow && !wasSlow {
			slow = append(slow, SlowScript{s.client, s.executed, s.kind()})
		}
	}
	maps.DeleteFunc(st.busyPeers, func(_ topology.MemberNumber, n busyNode) bool {
		return now-n.reportedAt > peerBusyTimeout
	})
	st.updateBusy()
	return slow
}

// killIfAbandoned makes Tick kill the script of a delegated call once its client's node has gone.
func (st *ScriptTracker) killIfAbandoned(s *runningScript, d *Delegation) {
	st.mu.Lock()
	defer st.mu.Unlock()
	s.abandoned = d.Abandoned
}

func (st *ScriptTracker) updateBusy() {
	kind := st.slowKind()
	for _, n := range st.busyPeers {
		kind = max(kind, n.Kind)
	}
	st.busy.Store(uint32(kind))
}

// slowKind returns the kind of a slow script on this node, or NoScript.
func (st *ScriptTracker) slowKind() (kind ScriptKind) {
	for _, s := range st.list {
		if s.slow {
			kind = max(kind, s.kind())
		}
	}
	return kind
}

// ofKind returns the running scripts of the given kind.
func (st *ScriptTracker) ofKind(kind ScriptKind) []*runningScript {
	return slices.DeleteFunc(slices.Clone(st.list), func(s *runningScript) bool { return s.kind() != kind })
}

// Function returns a copy of the oldest running function call and its duration in milliseconds. It returns nil if no
// function is running.
func (st *ScriptTracker) Function() (call *FunctionCall, millis int64) {
	st.mu.Lock()
	defer st.mu.Unlock()
	list := st.ofKind(FunctionScript)
	if len(list) == 0 {
		return nil, 0
	}
	s := list[0]
	return &FunctionCall{s.call.Name, argbuf.Clone(s.call.Args)}, max(0, st.now-s.since)
}

// peerBusyTimeout is how many milliseconds another node counts as busy after its latest report.
const peerBusyTimeout = 2000

// SetPeerBusy records another node's report, unless a later report has already arrived.
func (st *ScriptTracker) SetPeerBusy(node topology.MemberNumber, report BusyReport) {
	st.mu.Lock()
	defer st.mu.Unlock()
	if st.busyPeers == nil {
		st.busyPeers = map[topology.MemberNumber]busyNode{}
	}
	if report.Serial > st.busyPeers[node].Serial {
		st.busyPeers[node] = busyNode{report, st.now}
		st.updateBusy()
	}
}

// NextReport returns a new report for the other nodes.
func (st *ScriptTracker) NextReport() BusyReport {
	st.mu.Lock()
	defer st.mu.Unlock()
	st.announced = BusyReport{st.slowKind(), st.announced.Serial + 1}
	return st.announced
}

// ReportDue reports whether a script on this node is slow, or was slow at the time of the last report.
func (st *ScriptTracker) ReportDue() bool {
	st.mu.Lock()
	defer st.mu.Unlock()
	return st.slowKind() != NoScript || st.announced.Kind != NoScript
}

// Kill kills all slow scripts of the given kind or, if none is slow, the longest-running script of that kind. Scripts
// that have already written are never killed. Kill returns how many scripts were running and how many it killed.
func (st *ScriptTracker) Kill(kind ScriptKind) (running, killed int) {
	st.mu.Lock()
	defer st.mu.Unlock()
	list := st.ofKind(kind)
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

// KillAll kills all scripts for a shutdown, including those that have written and those that start later.
func (st *ScriptTracker) KillAll() {
	st.mu.Lock()
	defer st.mu.Unlock()
	st.stopped = true
	for _, s := range st.list {
		s.kill.Store(true)
	}
}

// begin registers a running script. The argument since is its start time in Unix milliseconds, unless the last tick is
// later.
func (st *ScriptTracker) begin(client uint64, since int64, call *FunctionCall) *runningScript {
	st.mu.Lock()
	defer st.mu.Unlock()
	s := &runningScript{client: client, since: max(since, st.now), call: call}
	s.measuredAt = s.since
	s.kill.Store(st.stopped)
	st.list = append(st.list, s)
	return s
}

// setWaiting records that a script has started or stopped waiting. The argument now is the time of the change in Unix
// milliseconds, unless the last tick is later.
func (st *ScriptTracker) setWaiting(s *runningScript, waiting bool, now int64) {
	st.mu.Lock()
	defer st.mu.Unlock()
	s.measure(max(now, st.now))
	s.waiting = waiting
}

// end unregisters a script and reports whether it was slow.
func (st *ScriptTracker) end(s *runningScript) (wasSlow bool) {
	st.mu.Lock()
	defer st.mu.Unlock()
	st.list = slices.DeleteFunc(st.list, func(other *runningScript) bool { return other == s })
	if s.slow {
		st.updateBusy()
	}
	return s.slow
}

// tryBeginWrite protects a script from Kill because it is about to write. It returns false if the script has already
// been killed.
func (st *ScriptTracker) tryBeginWrite(s *runningScript) bool {
	st.mu.Lock()
	defer st.mu.Unlock()
	if !s.wrote && s.kill.Load() {
		return false
	}
	s.wrote = true
	return true
}
