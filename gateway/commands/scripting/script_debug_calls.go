package scripting

import (
	"bytes"
	"errors"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/coordinator/script"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/command/acl"
	"github.com/troupedb/troupe/shard/reply"
)

var debuggedSpec = command.Spec{
	Name: "~debugged", Number: 601, Group: command.GroupScripting, Arity: 1, Flags: command.Internal,
	Route: command.RouteSaga,
}

// maxDebuggedBytes limits the total size of the arguments and replies that are recorded for a debugged script.
const maxDebuggedBytes = 64 << 20

const (
	errDebugHistoryFull reply.Error = "ERR The script called more commands than the debugger can record; no changes " +
		"were made"
	errDebugDiverged reply.Error = "ERR The script was rolled back by a conflicting command and could not be " +
		"replayed identically; no changes were made"

	hintReplayDiverged = "<hint> The script's writes are rolled back and replayed at each stop, and one returned a " +
		"different result this time. It depends on time, randomness or keys that another client has changed. SCRIPT " +
		"DEBUG SYNC avoids these replays."
)

// debugExecutor executes a debugged script's commands by feeding them to a saga one at a time.
//
// With SCRIPT DEBUG YES, which discards the script's changes, the saga is rolled back whenever the debugger stops, so
// that no key stays locked while the user is at the prompt. The next saga starts by replaying the writes made so far.
// With SCRIPT DEBUG SYNC there is a single saga, which commits at the end.
//
// The script's goroutine and the saga's goroutine take turns using the executor.
type debugExecutor struct {
	*debugger
	srv  *session.Server
	db   int
	user *acl.User
	req  script.Request
	log  script.Log

	history      []debuggedCall // commands that each saga replays first
	historyBytes int            // approximate memory usage of history
	next         *debuggedCall  // the command to run after the replay, or nil to end the saga
	commit       bool           // commit the saga when it ends
	diverged     bool           // a replayed command returned a different reply
	saga         *debuggedSaga  // nil if no saga is running
}

type debuggedCall struct {
	args [][]byte
	out  reply.Writer
}

// size returns the approximate memory usage of the call, in bytes.
func (c *debuggedCall) size() int {
	const overhead = 32
	n := overhead + len(c.out.Buf)
	for _, arg := range c.args {
		n += overhead + len(arg)
	}
	return n
}

// debuggedSaga holds the channels through which the script and one of its sagas take turns.
type debuggedSaga struct {
	out     reply.Writer
	proceed chan struct{} // signals that the script has set debugExecutor.next
	served  chan bool     // true if the next command has run; false if the saga has ended and left its result in out
}

// Call implements script.Caller.
func (e *debugExecutor) Call(args [][]byte, w *reply.Writer, _ bool) {
	call, wasDiverged := &debuggedCall{args: argbuf.Clone(args), out: reply.Writer{Proto: w.Proto}}, e.diverged
	if !e.sendToSaga(call) {
		panic(script.Abort{Reason: e.takeSagaError()})
	}
	if e.diverged && !wasDiverged {
		e.log.Add(hintReplayDiverged)
	}
	w.Raw(call.out.Buf)
	if e.historyBytes > maxDebuggedBytes {
		panic(script.Abort{Reason: errors.New(string(errDebugHistoryFull))})
	}
}

// CheckACL implements script.ACLChecker.
func (e *debugExecutor) CheckACL(args [][]byte) script.ACLVerdict {
	return saga.CheckACL(e.srv.Table, e.user, args, new([]command.KeyPos))
}

// sendToSaga passes call to the saga and waits for the result. A nil call ends the saga. If no saga is running,
// sendToSaga starts one. It returns false if the saga has ended.
func (e *debugExecutor) sendToSaga(call *debuggedCall) bool {
	e.next = call
	if e.saga != nil {
		e.saga.proceed <- struct{}{}
		return <-e.saga.served
	}
	s := &debuggedSaga{proceed: make(chan struct{}, 1), served: make(chan bool, 1)}
	e.saga = s
	e.request.submit(&saga.Call{Cmd: e.srv.Table.Find(debuggedSpec.Name), Args: [][]byte{nil}, DB: e.db, Out: &s.out},
		func() { s.served <- false })
	return <-s.served
}

// takeSagaError clears the finished saga and returns the error that prevented it from committing, or nil.
func (e *debugExecutor) takeSagaError() error {
	v, _ := reply.Parse(e.saga.out.Buf)
	switch e.saga = nil; {
	case !v.IsError():
		return nil
	case e.syncMode && e.diverged:
		return errors.New(string(errDebugDiverged))
	}
	return errors.New(string(v.Bulk))
}

// rollback rolls back the running saga, if there is one.
func (e *debugExecutor) rollback() {
	if e.saga != nil {
		e.sendToSaga(nil)
		e.saga = nil
	}
}

// finish ends the saga after the script has returned. abortErr is non-nil if the script was aborted, in which case
// finish returns its cause. Otherwise finish commits the saga in SYNC mode and returns any commit error.
func (e *debugExecutor) finish(abortErr error) error {
	if e.commit = abortErr == nil && e.syncMode && !e.disconnected.Load(); !e.commit || e.saga == nil {
		e.rollback()
		return errors.Unwrap(abortErr)
	}
	e.sendToSaga(nil)
	return e.takeSagaError()
}

// debugSagaProgram is the saga program that runs a debugged script's commands. Like any saga program, it may be
// interrupted at any step and restarted from the beginning.
func debugSagaProgram(t *saga.Tx) {
	executor := &t.Call.Local.(*session.Session).Debugger.(*debugger).executor
	s, proxy := executor.saga, saga.NewProxy(t, &executor.req)
	for _, call := range executor.history {
		replayed := reply.Writer{Proto: call.out.Proto}
		proxy.Call(call.args, &replayed)
		executor.diverged = executor.diverged || !bytes.Equal(replayed.Buf, call.out.Buf)
	}
	for executor.next != nil && !(executor.syncMode && executor.diverged) {
		call := executor.next
		call.out.Buf = nil
		proxy.Call(call.args, &call.out)
		if info, _ := executor.srv.Table.Resolve(call.args); executor.syncMode ||
			info != nil && info.Flags&command.ReadOnly == 0 {
			executor.history = append(executor.history, *call)
			executor.historyBytes += call.size()
		}
		s.served <- true
		<-s.proceed
	}
	t.Out.OK()
	if !executor.commit || executor.diverged {
		proxy.Undo()
	}
}
