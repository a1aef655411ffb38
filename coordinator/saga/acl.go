package saga

import (
	"github.com/troupedb/troupe/coordinator/script"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/command/acl"
	"github.com/troupedb/troupe/shard/reply"
)

// Policy restricts the commands and keys that a call uses indirectly. The gateway has already checked the top-level
// command.
type Policy struct {
	// Admit returns the reason why a command with the given flags must not run now, such as a lack of memory or
	// replicas, or "" if it may run. A script calls Admit for each command up to and including its first write, on any
	// goroutine. If Admit is nil, all commands are admitted.
	Admit func(command.Flag) reply.Error
	// User restricts the commands that scripts call and the keys that SORT looks up. If it is nil, everything is
	// allowed.
	User *acl.User
	// OnScriptCalls, if not nil, replaces Env.OnScriptCalls. It is set when the client is connected to another node.
	OnScriptCalls func(calls []ScriptCall)
}

// maxDenials is the maximum number of denials that one call reports to ACL LOG.
const maxDenials = 1024

var deniedInScript = [...]reply.Error{
	acl.DeniedCommand: "ERR The user executing the script can't run this command or subcommand",
	acl.DeniedKey: "ERR The user executing the script can't access at least one of the keys mentioned in the " +
		"command arguments",
	acl.DeniedChannel: "ERR The user executing the script can't publish to the channel mentioned in the command",
}

// checkPermission returns the error for a command that the script's user may not run, or "" if it is allowed.
func (c *scriptCaller) checkPermission(info *command.Info, args [][]byte) reply.Error {
	user, client := c.t.Call.User, c.t.Call.Local
	if user == nil {
		return ""
	}
	denial := user.Check(info, args, &c.t.script.keys)
	switch log := c.t.env.OnDenied; {
	case denial.Reason == acl.Allowed:
	case client == nil: // The client's own node runs the script again and logs the denial.
		panic(script.Abort{Reason: &unwinding{escalate{}}})
	case len(c.t.deferred) < maxDenials: // Defer logging, because the script may be rolled back and run again.
		c.t.Defer(func() { log(client, user, denial) })
	}
	return deniedInScript[denial.Reason]
}

// CheckACL implements script.ACLChecker.
func (c *scriptCaller) CheckACL(args [][]byte) (known, allowed bool) {
	return Allows(c.t.env.Table, c.t.Call.User, args, &c.t.script.keys)
}

// Allows implements redis.acl_check_cmd. A nil user may do everything. If the command has the wrong number of
// arguments, only its name is checked. keys is scratch space.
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
