package saga

import "github.com/troupedb/troupe/shard/command"

var evalCommands = []Command{
	{Spec: &evalSpec, Run: eval, Dynamic: true, LoopSafe: true, Workspace: true},
	{Spec: &evalRoSpec, Run: eval, Dynamic: true, LoopSafe: true, Workspace: true},
	{Spec: &evalshaSpec, Run: evalSHA, Dynamic: true, LoopSafe: true, Workspace: true},
	{Spec: &evalshaRoSpec, Run: evalSHA, Dynamic: true, LoopSafe: true, Workspace: true},
	{Spec: &fcallSpec, Run: fcall, Dynamic: true, LoopSafe: true, Workspace: true},
	{Spec: &fcallRoSpec, Run: fcall, Dynamic: true, LoopSafe: true, Workspace: true},
}

var evalSpec = command.Spec{
	Name:       "eval",
	Number:     78,
	Group:      command.GroupScripting,
	Since:      "2.6.0",
	Summary:    "Executes a Lua script",
	Complexity: "Depends on the script",
	Arity:      -3,
	Flags: command.NoScript | command.Stale | command.SkipMonitor | command.MayReplicate |
		command.NoMandatoryKeys | command.MovableKeys,
	ACL: command.CatScripting,
	Keys: []command.KeySpec{
		{Access: command.RW | command.Access | command.Update, Begin: command.Begin{Index: 2},
			Find:  command.Find{ByCount: true, Step: 1, First: 1},
			Notes: "How a script uses its keys is not known in advance, so read and write access is assumed"},
	},
	Route: command.RouteSaga,
	Args: []command.Arg{
		{Name: "script", Type: command.ArgString},
		{Name: "numkeys", Type: command.ArgInteger},
		{Name: "key", Type: command.ArgKey, Optional: true, Multiple: true},
		{Name: "arg", Type: command.ArgString, Optional: true, Multiple: true},
	},
}

var evalshaSpec = command.Spec{
	Name:       "evalsha",
	Number:     80,
	Group:      command.GroupScripting,
	Since:      "2.6.0",
	Summary:    "Executes a cached Lua script identified by its SHA1 digest",
	Complexity: "Depends on the script",
	Arity:      -3,
	Flags: command.NoScript | command.Stale | command.SkipMonitor | command.MayReplicate |
		command.NoMandatoryKeys | command.MovableKeys | command.BySHA,
	ACL: command.CatScripting,
	Keys: []command.KeySpec{
		{Access: command.RW | command.Access | command.Update, Begin: command.Begin{Index: 2},
			Find: command.Find{ByCount: true, Step: 1, First: 1}},
	},
	Route: command.RouteSaga,
	Args: []command.Arg{
		{Name: "sha1", Type: command.ArgString},
		{Name: "numkeys", Type: command.ArgInteger},
		{Name: "key", Type: command.ArgKey, Optional: true, Multiple: true},
		{Name: "arg", Type: command.ArgString, Optional: true, Multiple: true},
	},
}

var evalRoSpec = command.Spec{
	Name:       "eval_ro",
	Number:     79,
	Group:      command.GroupScripting,
	Since:      "7.0.0",
	Summary:    "Executes a Lua script in read-only mode",
	Complexity: "Depends on the script",
	Arity:      -3,
	Flags: command.ReadOnly | command.NoScript | command.Stale | command.SkipMonitor | command.NoMandatoryKeys |
		command.MovableKeys,
	ACL: command.CatScripting,
	Keys: []command.KeySpec{
		{Access: command.RO | command.Access, Begin: command.Begin{Index: 2}, Find: command.Find{ByCount: true, Step: 1,
			First: 1}, Notes: "How a script uses its keys is not known in advance, so full read access is assumed"},
	},
	Route: command.RouteSaga,
	Args: []command.Arg{
		{Name: "script", Type: command.ArgString},
		{Name: "numkeys", Type: command.ArgInteger},
		{Name: "key", Type: command.ArgKey, Optional: true, Multiple: true},
		{Name: "arg", Type: command.ArgString, Optional: true, Multiple: true},
	},
}

var evalshaRoSpec = command.Spec{
	Name:       "evalsha_ro",
	Number:     81,
	Group:      command.GroupScripting,
	Since:      "7.0.0",
	Summary:    "Executes a cached Lua script, identified by its SHA1 digest, in read-only mode",
	Complexity: "Depends on the script",
	Arity:      -3,
	Flags: command.ReadOnly | command.NoScript | command.Stale | command.SkipMonitor | command.NoMandatoryKeys |
		command.MovableKeys | command.BySHA,
	ACL: command.CatScripting,
	Keys: []command.KeySpec{
		{Access: command.RO | command.Access, Begin: command.Begin{Index: 2},
			Find: command.Find{ByCount: true, Step: 1, First: 1}},
	},
	Route: command.RouteSaga,
	Args: []command.Arg{
		{Name: "sha1", Type: command.ArgString},
		{Name: "numkeys", Type: command.ArgInteger},
		{Name: "key", Type: command.ArgKey, Optional: true, Multiple: true},
		{Name: "arg", Type: command.ArgString, Optional: true, Multiple: true},
	},
}

var fcallSpec = command.Spec{
	Name:       "fcall",
	Number:     510,
	Group:      command.GroupScripting,
	Since:      "7.0.0",
	Summary:    "Calls a library function",
	Complexity: "Depends on the function",
	Arity:      -3,
	Flags: command.NoScript | command.Stale | command.SkipMonitor | command.MayReplicate |
		command.NoMandatoryKeys | command.MovableKeys,
	ACL: command.CatScripting,
	Keys: []command.KeySpec{
		{Access: command.RW | command.Access | command.Update, Begin: command.Begin{Index: 2},
			Find:  command.Find{ByCount: true, Step: 1, First: 1},
			Notes: "How a function uses its keys is not known in advance, so read and write access is assumed"},
	},
	Route: command.RouteSaga,
	Args: []command.Arg{
		{Name: "function", Type: command.ArgString},
		{Name: "numkeys", Type: command.ArgInteger},
		{Name: "key", Type: command.ArgKey, Optional: true, Multiple: true},
		{Name: "arg", Type: command.ArgString, Optional: true, Multiple: true},
	},
}

var fcallRoSpec = command.Spec{
	Name:       "fcall_ro",
	Number:     511,
	Group:      command.GroupScripting,
	Since:      "7.0.0",
	Summary:    "Calls a library function in read-only mode",
	Complexity: "Depends on the function",
	Arity:      -3,
	Flags: command.ReadOnly | command.NoScript | command.Stale | command.SkipMonitor | command.NoMandatoryKeys |
		command.MovableKeys,
	ACL: command.CatScripting,
	Keys: []command.KeySpec{
		{Access: command.RO | command.Access, Begin: command.Begin{Index: 2}, Find: command.Find{ByCount: true, Step: 1,
			First: 1}, Notes: "How a function uses its keys is not known in advance, so full read access is assumed"},
	},
	Route: command.RouteSaga,
	Args: []command.Arg{
		{Name: "function", Type: command.ArgString},
		{Name: "numkeys", Type: command.ArgInteger},
		{Name: "key", Type: command.ArgKey, Optional: true, Multiple: true},
		{Name: "arg", Type: command.ArgString, Optional: true, Multiple: true},
	},
}
