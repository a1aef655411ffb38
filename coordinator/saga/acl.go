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

// checkPermission returns the error for a command that the script's user may not run, or "" if it is allowed.
func (c *scriptCaller) checkPermission(info *command.Info, args [][]byte) reply.Error {
	user, client := c.t.Call.User, c.t.Call.Local
	if user == nil {
		return ""
	}
	denial := user.Check(info, args, &c.t.script.keys)
	switch log := c.t.env.OnDenied; {
	case denial.Reason == acl.Allowed:
		return ""
	case c.t.Call.Delegation != nil: // The client's own node runs the script again and logs the denial.
		panic(script.Abort{Reason: &unwinding{needsClient{}}})
	case len(c.t.deferred) < maxDenials: // Defer logging, because the script may be rolled back and run again.
		c.t.Defer(func() { log(client, user, denial) })
	}
	return reply.Error("ERR ACL failure in script: " + denial.Message(user.Name))
}

// CheckACL implements script.ACLChecker.
func (c *scriptCaller) CheckACL(args [][]byte) script.ACLVerdict {
	return CheckACL(c.t.env.Table, c.t.Call.User, args, &c.t.script.keys)
}

// CheckACL implements redis.acl_check_cmd. A nil user may do everything. keys is scratch space.
func CheckACL(table *command.Table, user *acl.User, args [][]byte, keys *[]command.KeyPos) script.ACLVerdict {
	switch info, err := table.Resolve(args); {
	case info == nil:
		return script.ACLUnknownCommand
	case err != "":
		return script.ACLWrongArity
	case user != nil && user.Check(info, args, keys).Reason != acl.Allowed:
		return script.ACLDenied
	}
	return script.ACLAllowed
}
