package commands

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
	Name: "~debugged", Number: 601, Group: command.GroupScripting, Arity: 1, Flags: command.Internal, Route: command.RouteSaga,
}

// maxDebuggedBytes bounds the words and replies that a debugged script remembers of its commands.
const maxDebuggedBytes = 64 << 20

const (
	errDebugHistoryFull reply.Error = "ERR The script calls more commands than the debugger can remember; nothing was done"
	errDebugDiverged    reply.Error = "ERR The script had to give way to another command, and would not run the same way again; nothing was done"

	hintRepeated = "<hint> The script's writes are undone at each stop and repeated, and one had another result this time: " +
		"it depends on time or chance, or on keys that others have changed. SCRIPT DEBUG SYNC repeats nothing."
)

// debuggedCalls carries out the commands of a debugged script, in a saga that waits for them one by one.
//
// Where Redis forks, the saga is undone at each stop, so that it holds no key while a person thinks; the next one begins
// with the writes so far. With SYNC there is one saga, which is committed at the end.
//
// The script's goroutine and the saga's use it in turns.
type debugExecutor struct {
	*debugger
	env  *saga.Env
	db   int
	user *acl.User
	req  script.Request
	log  script.Log

	history  []debuggedCall // what a saga begins with
	bytes    int            // of history
	next     *debuggedCall  // what it does after that, nil: it ends
	commit   bool           // when it ends
	diverged bool           // a command of history has had another reply
	saga     *debuggedSaga  // nil: none is under way
}

type debuggedCall struct {
	args [][]byte
	out  reply.Writer
}

// size returns about how many bytes the call takes.
func (c *debuggedCall) size() int {
	const overhead = 32
	n := overhead + len(c.out.Buf)
	for _, arg := range c.args {
		n += overhead + len(arg)
	}
	return n
}

// debuggedSaga is how the script and one of its sagas take turns.
type debuggedSaga struct {
	out     reply.Writer
	proceed chan struct{} // the script has set next
	served  chan bool     // the saga has carried that out; false: it has ended, and out says how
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

// ask gives the saga its next command, or nil for its end, and waits. It begins one if there is none, and returns false if
// that has ended.
func (c *debugExecutor) sendToSaga(call *debuggedCall) bool {
	if c.next = call; c.saga != nil {
		c.saga.proceed <- struct{}{}
		return <-c.saga.served
	}
	s := &debuggedSaga{proceed: make(chan struct{}, 1), served: make(chan bool, 1)}
	c.saga = s
	c.request.submit(&saga.Call{Cmd: c.env.Find(debuggedSpec.Name), Args: [][]byte{nil}, DB: c.db, Out: &s.out}, func() { s.served <- false })
	return <-s.served
}

// failure forgets the saga, which has ended, and returns why it has not committed, or nil.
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

// undo undoes the saga, if there is one.
func (c *debugExecutor) undo() {
	if c.saga != nil {
		c.sendToSaga(nil)
		c.saga = nil
	}
}

// end ends the saga after the script, which was aborted if there is an error. It returns why nothing is kept that should be.
func (c *debugExecutor) finish(aborted error) error {
	if c.commit = aborted == nil && c.syncMode && !c.disconnected.Load(); !c.commit || c.saga == nil {
		c.undo()
		return errors.Unwrap(aborted)
	}
	c.sendToSaga(nil)
	return c.takeSagaError()
}

// serveDebugged is the program of a debugged script's saga. Like any it may be stopped at a step, and run again.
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
