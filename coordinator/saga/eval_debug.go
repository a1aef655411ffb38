package saga

import (
	"github.com/troupedb/troupe/coordinator/script"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

// Evaluates tells whether a command is EVAL, or one of its kin that runs a script and not a function.
func IsEval(cmd *command.Info) bool {
	return cmd.Spec == &evalSpec || cmd.Spec == &evalRoSpec || cmd.Spec == &evalshaSpec || cmd.Spec == &evalshaRoSpec
}

// Proxy carries out the commands of a script that runs outside of its saga, as one does that is debugged. It is for a program
// that an actor runs.
type Proxy struct{ c *scriptCaller }

// NewProxy returns the proxy of a script in this run of a program.
func NewProxy(t *Tx, req *script.Request) Proxy {
	t.beginScript(req)
	t.script.caller.running = &runningScript{} // which SCRIPT KILL does not know
	return Proxy{&t.script.caller}
}

// Call is redis.call: it appends the reply to w.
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

// Undo makes the saga undo all that it has done once the program has returned. Its reply is ErrUndone then.
func (p Proxy) Undo() { p.c.t.exec.(*run).undo = true }
