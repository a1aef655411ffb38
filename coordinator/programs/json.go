package programs

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/json"
)

var jsonCommands = []saga.Command{
	{Spec: &jsonDebugSpec},
	{Spec: &jsonDebugHelpSpec, Run: jsonDebugHelp},
	{Spec: &jsonMgetSpec, Plan: &saga.Plan{Steps: jsonMget, AppendReplies: true}},
	{Spec: &jsonMsetSpec, Run: jsonMset},
}

var jsonDebugSpec = command.Spec{
	Name:       "json.debug",
	Number:     770,
	Group:      command.GroupModule,
	Module:     command.JSONModule,
	Since:      "1.0.0",
	Summary:    "Inspects JSON documents",
	Complexity: "Depends on the subcommand",
	Arity:      -2,
	Flags:      command.ReadOnly | command.Module,
	ACL:        json.ReadCategories,
	Subs:       []*command.Spec{&jsonDebugHelpSpec, &json.DebugMemorySpec},
}

var jsonDebugHelpSpec = command.Spec{
	Name:       "help",
	Number:     771,
	Group:      command.GroupModule,
	Module:     command.JSONModule,
	Since:      "1.0.0",
	Summary:    "Describes the JSON.DEBUG subcommands",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.ReadOnly | command.Module,
	ACL:        json.ReadCategories,
	Route:      command.RouteSaga,
}

func jsonDebugHelp(t *saga.Tx) {
	t.Out.Array(2)
	t.Out.BulkString("MEMORY <key> [path] - reports memory usage")
	t.Out.BulkString("HELP                - this message")
}

// RedisJSON declares only the first key of JSON.MGET. Troupe declares all, so that they are locked and checked by ACLs.
var jsonMgetSpec = command.Spec{
	Name:       "json.mget",
	Number:     773,
	Group:      command.GroupModule,
	Module:     command.JSONModule,
	Since:      "1.0.0",
	Summary:    "Returns the JSON values at one path in several keys",
	Complexity: "O(N), where N is the total size of the documents",
	Arity:      -3,
	Flags:      command.ReadOnly | command.Module,
	ACL:        json.ReadCategories,
	Keys: []command.KeySpec{
		{Access: command.RO | command.Access, Begin: command.Begin{Index: 1}, Find: command.Find{Last: -2, Step: 1}},
	},
	Route: command.RouteSaga,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey, Multiple: true},
		{Name: "path", Type: command.ArgString},
	},
}

func jsonMget(t *saga.Tx) []saga.Step {
	get, keys, path := t.Find(json.GetStep), t.Args[1:len(t.Args)-1], t.Args[len(t.Args)-1]
	steps := t.Steps(len(keys))
	for i := range steps {
		s := &steps[i]
		s.Cmd, s.Args, s.Key = get, t.StepArgs(nil, keys[i], path), 1
	}
	t.Out.Array(len(steps))
	return steps
}

var jsonMsetSpec = command.Spec{
	Name:       "json.mset",
	Number:     774,
	Group:      command.GroupModule,
	Module:     command.JSONModule,
	Since:      "2.6.0",
	Summary:    "Sets or adds JSON values in several keys atomically",
	Complexity: "O(N), where N is the total size of the documents and the new values",
	Arity:      -4,
	Flags:      command.Write | command.DenyOOM | command.Module,
	ACL:        json.WriteCategories,
	Keys: []command.KeySpec{{
		Access: command.RW | command.Access | command.Update, Begin: command.Begin{Index: 1},
		Find: command.Find{Last: -1, Step: jsonMsetWidth},
	}},
	Route: command.RouteSaga,
	Args: []command.Arg{
		{Name: "triplet", Type: command.ArgBlock, Multiple: true, Args: []command.Arg{
			{Name: "key", Type: command.ArgKey},
			{Name: "path", Type: command.ArgString},
			{Name: "value", Type: command.ArgString},
		}},
	},
}

// jsonMsetWidth is the number of arguments for each value of JSON.MSET.
const jsonMsetWidth = 3

// jsonMset checks all values against the documents as they are, and only then sets them in order. As in RedisJSON, a
// value is skipped if an earlier one has created or removed its place.
func jsonMset(t *saga.Tx) {
	if (len(t.Args)-1)%jsonMsetWidth != 0 {
		t.Out.Error(reply.WrongArity(t.Cmd.FullName))
		return
	}
	checks := t.Steps(len(t.Args) / jsonMsetWidth)
	for i := range checks {
		s := &checks[i]
		s.Cmd, s.Args, s.Key = t.Find(json.CheckStep), t.Args[i*jsonMsetWidth:][:1+jsonMsetWidth], 1
	}
	t.Do(checks)
	if replyWithFirstError(t, checks) {
		return
	}
	sets := make([]saga.Step, 0, len(checks))
	for _, check := range checks {
		condition, _ := reply.Parse(check.Reply)
		if condition.Null() {
			continue
		}
		args := check.Args
		if len(condition.Bulk) > 0 {
			args = t.StepArgs(nil, args[1], args[2], args[3], condition.Bulk)
		}
		sets = append(sets, saga.Step{Cmd: t.Find(json.SetStep), Args: args, Key: 1})
	}
	t.Do(sets)
	for i := range sets {
		// A step that has passed its check fails only if several values exceed a limit together.
		if v, _ := reply.Parse(sets[i].Reply); v.IsError() {
			t.AbortForRoom()
		}
	}
	t.Out.OK()
}

// replyWithFirstError replies with the first error among the replies of the steps, and reports whether there is one.
func replyWithFirstError(t *saga.Tx, steps []saga.Step) bool {
	for i := range steps {
		if v, _ := reply.Parse(steps[i].Reply); v.IsError() {
			t.Out.Error(reply.Error(v.Bulk))
			return true
		}
	}
	return false
}
