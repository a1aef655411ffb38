package saga

import (
	"github.com/troupedb/troupe/shard/command"
)

// Plan is a program whose steps are known before it runs. No step depends on the reply of another, so all of them run
// in one round and no coroutine is needed, unless the plan has a FollowUp. The client's reply is built from their
// replies.
type Plan struct {
	// Fits reports whether the plan can execute the call. If it is nil, the plan fits every call.
	Fits func(*Call) bool
	// Steps returns the steps, or nil if it has already written the reply.
	Steps func(*Tx) []Step
	// AppendReplies appends the steps' replies to the client's reply, after whatever Steps has written.
	AppendReplies bool
	// IgnoresReplies means that the steps cannot fail and Reply does not read their replies, which can be discarded.
	IgnoresReplies bool
	// SingleKey names the engine command that is equivalent to a call with one key. It may be empty.
	SingleKey string
	// FollowUp, if not nil, returns further steps that the replies of the previous ones require. It is called until it
	// returns none. Such a plan needs a coroutine after all, but still shares its rounds with the other plans of a
	// batch.
	FollowUp func(t *Tx, previous []Step) []Step
	// Reply, if not nil, writes the rest of the client's reply.
	Reply func(*Tx, []Step)
}

// run executes the plan as a Program.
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
	if p.FollowUp != nil {
		for more := p.FollowUp(t, steps); len(more) > 0; more = p.FollowUp(t, more) {
			t.Do(more)
		}
	}
	if p.Reply != nil {
		p.Reply(t, steps)
	}
}

// SingleKeyCommand returns the command to execute for a call of cmd with argc arguments. If the call has a single key
// and cmd has an equivalent engine command (see Plan.SingleKey), it returns that command. Otherwise it returns cmd.
func (e *Env) SingleKeyCommand(cmd *command.Info, argc int) *command.Info {
	if single := e.registry.singleKey[cmd.ID]; single != nil && argc == 2 {
		return single
	}
	return cmd
}

// plan returns the plan that fits the call, or nil if there is none.
func (e *Env) plan(call *Call) *Plan {
	p := e.registry.plans[call.Cmd.ID]
	if p != nil && (p.Fits == nil || p.Fits(call)) {
		return p
	}
	return nil
}

// singleRoundPlan is like plan, but returns nil for a plan with a FollowUp.
func (e *Env) singleRoundPlan(call *Call) *Plan {
	if p := e.plan(call); p != nil && p.FollowUp == nil {
		return p
	}
	return nil
}

// HasPlan reports whether a plan may execute calls of cmd.
func (e *Env) HasPlan(cmd *command.Info) bool { return e.registry.plans[cmd.ID] != nil }
