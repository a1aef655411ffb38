package saga

import (
	"github.com/troupedb/troupe/coordinator/script"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

// IsEval reports whether cmd is EVAL, EVALSHA or one of their read-only variants.
func IsEval(cmd *command.Info) bool {
	return cmd.Spec == &evalSpec || cmd.Spec == &evalRoSpec || cmd.Spec == &evalshaSpec || cmd.Spec == &evalshaRoSpec
}

// Proxy executes commands for a script that runs outside its saga, as a script does under the debugger. It may be used
// only by a program that runs as an actor.
type Proxy struct{ c *scriptCaller }

// NewProxy returns a Proxy that runs the commands of the script req within t.
func NewProxy(t *Tx, req *script.Request) Proxy {
	t.beginScript(req)
	t.script.caller.running = &runningScript{} // It is not registered, so SCRIPT KILL cannot see it.
	return Proxy{&t.script.caller}
}

// Call implements redis.call and appends the reply to w.
func (p Proxy) Call(args [][]byte, w *reply.Writer) {
	defer func() {
		r := recover()
		if abort, ok := r.(script.Abort); ok {
			repanic(abort)
		}
		if r != nil {
			panic(r)
		}
	}()
	p.c.Call(args, w, true)
}

// Undo makes the saga roll back once the program returns. The client then gets ErrRolledBack.
func (p Proxy) Undo() { p.c.t.exec.(*run).undo = true }
