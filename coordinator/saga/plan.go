package saga

import (
	"github.com/troupedb/troupe/shard/command"
)

// Plan is a program whose steps are known before it runs. None depends on another's reply, so all
// run at once, and the client's reply is made of theirs. Its sagas need no coroutine, and one round
// of steps.
type Plan struct {
	// Fits tells whether the plan can carry out the call; nil: always.
	Fits func(*Call) bool
	// Steps returns the steps; nil: it has replied already.
	Steps func(*Tx) []Step
	// Into appends the steps' replies to the client's, after what Steps has written.
	AppendReplies bool
	// One names the engine command that does the same as a call on one key; "": there is none.
	SingleKey string
	// Reply writes the rest of the client's reply; nil: there is none.
	Reply func(*Tx, []Step)
}

// run is the plan as a program.
func (p *Plan) run(t *Tx) {
	steps := p.Steps(t)
	switch {
	case steps == nil:
		return
	case p.AppendReplies:
		t.DoAndReply(steps)
	default:
		t.Do(steps)
	}
	if p.Reply != nil {
		p.Reply(t, steps)
	}
}

// OnOneKey returns the command as which a call of so many words is to run: an engine command if it
// is on one key and does no more than that, else cmd itself.
func (r *registry) SingleKeyCommand(cmd *command.Info, argc int) *command.Info {
	if one := r.singleKey[cmd.ID]; one != nil && argc == 2 {
		return one
	}
	return cmd
}

// plan returns the plan of a call, nil if there is none.
func (e *Env) plan(call *Call) *Plan {
	p := e.plans[call.Cmd.ID]
	if p != nil && (p.Fits == nil || p.Fits(call)) {
		return p
	}
	return nil
}

// HasPlan tells whether calls of a command may be carried out by a plan.
func (r *registry) HasPlan(cmd *command.Info) bool { return r.plans[cmd.ID] != nil }
