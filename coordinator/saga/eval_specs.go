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
	Summary:    "Runs a Lua script",
	Complexity: "That of the script",
	Arity:      -3,
	Flags:      command.NoScript | command.Stale | command.SkipMonitor | command.MayReplicate | command.NoMandatoryKeys | command.MovableKeys,
	ACL:        command.CatScripting,
	Keys: []command.KeySpec{
		{Access: command.RW | command.Access | command.Update, Begin: command.Begin{Index: 2}, Find: command.Find{ByCount: true, Step: 1, First: 1}, Notes: "What a script does with its keys cannot be known: the worst is assumed"},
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
	Summary:    "Runs a Lua script that the server knows by its SHA1",
	Complexity: "That of the script",
	Arity:      -3,
	Flags:      command.NoScript | command.Stale | command.SkipMonitor | command.MayReplicate | command.NoMandatoryKeys | command.MovableKeys | command.BySHA,
	ACL:        command.CatScripting,
	Keys: []command.KeySpec{
		{Access: command.RW | command.Access | command.Update, Begin: command.Begin{Index: 2}, Find: command.Find{ByCount: true, Step: 1, First: 1}},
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
	Summary:    "Runs a Lua script that may not write",
	Complexity: "That of the script",
	Arity:      -3,
	Flags:      command.ReadOnly | command.NoScript | command.Stale | command.SkipMonitor | command.NoMandatoryKeys | command.MovableKeys,
	ACL:        command.CatScripting,
	Keys: []command.KeySpec{
		{Access: command.RO | command.Access, Begin: command.Begin{Index: 2}, Find: command.Find{ByCount: true, Step: 1, First: 1}, Notes: "What a script reads of its keys cannot be known: all of it is assumed"},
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
	Summary:    "Runs a Lua script, known by its SHA1, that may not write",
	Complexity: "That of the script",
	Arity:      -3,
	Flags:      command.ReadOnly | command.NoScript | command.Stale | command.SkipMonitor | command.NoMandatoryKeys | command.MovableKeys | command.BySHA,
	ACL:        command.CatScripting,
	Keys: []command.KeySpec{
		{Access: command.RO | command.Access, Begin: command.Begin{Index: 2}, Find: command.Find{ByCount: true, Step: 1, First: 1}},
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
	Summary:    "Runs a function of a library",
	Complexity: "That of the function",
	Arity:      -3,
	Flags:      command.NoScript | command.Stale | command.SkipMonitor | command.MayReplicate | command.NoMandatoryKeys | command.MovableKeys,
	ACL:        command.CatScripting,
	Keys: []command.KeySpec{
		{Access: command.RW | command.Access | command.Update, Begin: command.Begin{Index: 2}, Find: command.Find{ByCount: true, Step: 1, First: 1}, Notes: "What a function does with its keys cannot be known: the worst is assumed"},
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
	Summary:    "Runs a function that may not write",
	Complexity: "That of the function",
	Arity:      -3,
	Flags:      command.ReadOnly | command.NoScript | command.Stale | command.SkipMonitor | command.NoMandatoryKeys | command.MovableKeys,
	ACL:        command.CatScripting,
	Keys: []command.KeySpec{
		{Access: command.RO | command.Access, Begin: command.Begin{Index: 2}, Find: command.Find{ByCount: true, Step: 1, First: 1}, Notes: "What a function reads of its keys cannot be known: all of it is assumed"},
	},
	Route: command.RouteSaga,
	Args: []command.Arg{
		{Name: "function", Type: command.ArgString},
		{Name: "numkeys", Type: command.ArgInteger},
		{Name: "key", Type: command.ArgKey, Optional: true, Multiple: true},
		{Name: "arg", Type: command.ArgString, Optional: true, Multiple: true},
	},
}
