package saga

import (
	"github.com/troupedb/troupe/coordinator/script"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/command/acl"
	"github.com/troupedb/troupe/shard/reply"
)

// Rules are what a call may do beyond the command that its gateway has checked.
type Policy struct {
	// Gate tells why a command with these flags must not run now (memory, replicas), "" if it
	// may. Scripts call it before their first write, on any goroutine. Nil: it always may.
	Admit func(command.Flag) reply.Error
	// User restricts the commands that scripts call and the keys that SORT looks up. Nil: all are allowed.
	User *acl.User
	// Ran, if not nil, stands for Env.Ran: the call's client is at another node.
	OnScriptCalls func(calls []ScriptCall)
}

// maxDenials is how many denials of one call ACL LOG hears of, at most.
const maxDenials = 1024

var deniedInScript = [...]reply.Error{
	acl.DeniedCommand: "ERR The user executing the script can't run this command or subcommand",
	acl.DeniedKey:     "ERR The user executing the script can't access at least one of the keys mentioned in the command arguments",
	acl.DeniedChannel: "ERR The user executing the script can't publish to the channel mentioned in the command",
}

// denied returns the error of a command that the script's user may not run, else "".
func (c *scriptCaller) checkPermission(info *command.Info, args [][]byte) reply.Error {
	user, client := c.t.Call.User, c.t.Call.Local
	if user == nil {
		return ""
	}
	d := user.Check(info, args, &c.t.script.keys)
	switch log := c.t.env.OnDenied; {
	case d.Reason == acl.Allowed:
	case client == nil: // the client's own node runs the script again, and logs this
		panic(script.Abort{Reason: &unwinding{escalate{}}})
	case len(c.t.deferred) < maxDenials: // not at once, as the script may be undone and run again
		c.t.Defer(func() { log(client, user, d) })
	}
	return deniedInScript[d.Reason]
}

// CheckACL implements script.ACLChecker.
func (c *scriptCaller) CheckACL(args [][]byte) (known, allowed bool) {
	return Allows(c.t.env.Table, c.t.Call.User, args, &c.t.script.keys)
}

// Allows answers redis.acl_check_cmd for a user, nil: one who may do everything. Of a command with a wrong number of words
// only the name is checked. keys is memory for the check.
func Allows(table *command.Table, user *acl.User, args [][]byte, keys *[]command.KeyPos) (known, allowed bool) {
	info, err := table.Resolve(args)
	switch {
	case info == nil || user == nil:
		return info != nil, true
	case err != "":
		return true, user.MayRun(info, args)
	default:
		return true, user.Check(info, args, keys).Reason == acl.Allowed
	}
}
