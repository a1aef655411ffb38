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

	hintRepeated = "<hint> The script's writes are rolled back and replayed at each stop, and one returned a " +
		"different result this time. It depends on time, randomness or keys that another client has changed. SCRIPT " +
		"DEBUG SYNC avoids these replays."
)

// debugExecutor executes the commands of a debugged script in a saga that receives them one at a time.
//
// With SCRIPT DEBUG YES, which discards the script's changes, the saga is rolled back whenever the debugger stops, so
// that no key stays locked while the user is at the prompt. The next saga starts by replaying the writes made so far.
// With SCRIPT DEBUG SYNC there is a single saga, which commits at the end.
//
// The script's goroutine and the saga's goroutine take turns using the executor.
type debugExecutor struct {
	*debugger
	env  *saga.Env
	db   int
	user *acl.User
	req  script.Request
	log  script.Log

	history  []debuggedCall // commands that each saga replays first
	bytes    int            // size of history
	next     *debuggedCall  // the command to run after the replay, or nil to end the saga
	commit   bool           // commit the saga when it ends
	diverged bool           // a replayed command returned a different reply
	saga     *debuggedSaga  // nil if no saga is running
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
	proceed chan struct{} // signals that the script has set next
	served  chan bool     // true: next has run; false: the saga has ended with the result in out
}

// Call implements script.Caller.
func (c *debugExecutor) Call(args [][]byte, w *reply.Writer, _ bool) {
	call, wasDiverged := &debuggedCall{args: argbuf.Clone(args), out: reply.Writer{Proto: w.Proto}}, c.diverged
	if !c.sendToSaga(call) {
		panic(script.Abort{Reason: c.takeSagaError()})
	}
	if c.diverged && !wasDiverged {
		c.log.Add(hintRepeated)
	}
	if w.Raw(call.out.Buf); c.bytes > maxDebuggedBytes {
		panic(script.Abort{Reason: errors.New(string(errDebugHistoryFull))})
	}
}

// CheckACL implements script.ACLChecker.
func (c *debugExecutor) CheckACL(args [][]byte) (known, allowed bool) {
	return saga.Allows(c.env.Table, c.user, args, new([]command.KeyPos))
}

// sendToSaga passes the next command to the saga, or nil to end it, and waits for the result. It starts a saga if none
// is running, and returns false if the saga has ended.
func (c *debugExecutor) sendToSaga(call *debuggedCall) bool {
	if c.next = call; c.saga != nil {
		c.saga.proceed <- struct{}{}
		return <-c.saga.served
	}
	s := &debuggedSaga{proceed: make(chan struct{}, 1), served: make(chan bool, 1)}
	c.saga = s
	c.request.submit(&saga.Call{Cmd: c.env.Find(debuggedSpec.Name), Args: [][]byte{nil}, DB: c.db, Out: &s.out},
		func() { s.served <- false })
	return <-s.served
}

// takeSagaError clears the finished saga and returns the error that prevented it from committing, or nil.
func (c *debugExecutor) takeSagaError() error {
	v, _ := reply.Parse(c.saga.out.Buf)
	switch c.saga = nil; {
	case !v.IsError():
		return nil
	case c.syncMode && c.diverged:
		return errors.New(string(errDebugDiverged))
	}
	return errors.New(string(v.Bulk))
}

// undo rolls back the running saga, if there is one.
func (c *debugExecutor) undo() {
	if c.saga != nil {
		c.sendToSaga(nil)
		c.saga = nil
	}
}

// finish ends the saga after the script has returned. aborted is non-nil if the script was aborted. finish returns the
// cause of the abort, or the error that prevented a required commit.
func (c *debugExecutor) finish(aborted error) error {
	if c.commit = aborted == nil && c.syncMode && !c.disconnected.Load(); !c.commit || c.saga == nil {
		c.undo()
		return errors.Unwrap(aborted)
	}
	c.sendToSaga(nil)
	return c.takeSagaError()
}

// debugSagaProgram is the saga program of a debugged script. Like any program, it may be interrupted at a step and
// restarted.
func debugSagaProgram(t *saga.Tx) {
	c := &t.Call.Local.(*session.Session).Debugger.(*debugger).calls
	s, proxy := c.saga, saga.NewProxy(t, &c.req)
	for _, call := range c.history {
		replayed := reply.Writer{Proto: call.out.Proto}
		proxy.Call(call.args, &replayed)
		c.diverged = c.diverged || !bytes.Equal(replayed.Buf, call.out.Buf)
	}
	for c.next != nil && !(c.syncMode && c.diverged) {
		call := c.next
		call.out.Buf = nil
		proxy.Call(call.args, &call.out)
		if info, _ := c.env.Table.Resolve(call.args); c.syncMode || info != nil && info.Flags&command.ReadOnly == 0 {
			c.history = append(c.history, *call)
			c.bytes += call.size()
		}
		s.served <- true
		<-s.proceed
	}
	if t.Out.OK(); !c.commit || c.diverged {
		proxy.Undo()
	}
}
