package programs

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/str"
)

var stringCommands = []saga.Command{
	{Spec: &lcsSpec, Run: lcs, SharesLocks: alwaysShared},
	{Spec: &mgetSpec, Plan: &saga.Plan{Steps: mget, AppendReplies: true}},
	{Spec: &msetSpec, Plan: &saga.Plan{
		Steps: mset, IgnoresReplies: true, Reply: func(t *saga.Tx, _ []saga.Step) { t.Out.OK() },
	}},
	{Spec: &msetexSpec, Run: msetex},
	{Spec: &msetnxSpec, Run: msetnx},
}

var mgetSpec = command.Spec{
	Name:       "mget",
	Number:     138,
	Group:      command.GroupString,
	Since:      "1.0.0",
	Summary:    "Returns the values of multiple string keys",
	Complexity: "O(N), where N is the number of keys",
	Arity:      -2,
	Flags:      command.ReadOnly | command.Fast,
	ACL:        command.CatString,
	Keys: []command.KeySpec{
		{Access: command.RO | command.Access, Begin: command.Begin{Index: 1}, Find: command.Find{Last: -1, Step: 1}},
	},
	Tips:  []string{"request_policy:multi_shard"},
	Route: command.RouteSaga,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey, Multiple: true},
	},
}

func mget(t *saga.Tx) []saga.Step {
	get := t.Find("~get")
	steps := t.Steps(len(t.Args) - 1)
	for i := range steps {
		s := &steps[i]
		s.Cmd, s.Args, s.Key = get, t.Args[i:i+2], 1
	}
	t.Out.Array(len(steps))
	return steps
}

var msetSpec = command.Spec{
	Name:       "mset",
	Number:     140,
	Group:      command.GroupString,
	Since:      "1.0.1",
	Summary:    "Sets multiple string keys atomically",
	Complexity: "O(N), where N is the number of keys",
	Arity:      -3,
	Flags:      command.Write | command.DenyOOM,
	ACL:        command.CatString,
	Keys: []command.KeySpec{
		{Access: command.OW | command.Update, Begin: command.Begin{Index: 1}, Find: command.Find{Last: -1, Step: 2}},
	},
	Tips:  []string{"request_policy:multi_shard", "response_policy:all_succeeded"},
	Route: command.RouteSaga,
	Args: []command.Arg{
		{Name: "data", Type: command.ArgBlock, Multiple: true, Args: []command.Arg{
			{Name: "key", Type: command.ArgKey},
			{Name: "value", Type: command.ArgString},
		}},
	},
}

func mset(t *saga.Tx) []saga.Step {
	if len(t.Args)%2 == 0 {
		t.Out.Error(reply.WrongArity(t.Cmd.FullName))
		return nil
	}
	return setAll(t, "~set", t.Args)
}

// setAll returns one step of the given name for each of the key-value pairs that follow args[0].
func setAll(t *saga.Tx, name string, args [][]byte) []saga.Step {
	set := t.Find(name)
	steps := t.Steps(len(args) / 2)
	for i := range steps {
		s := &steps[i]
		s.Cmd, s.Args, s.Key = set, args[2*i:2*i+3], 1
	}
	return steps
}

// countExisting returns how many of the key-value pairs that follow args[0] name an existing key.
func countExisting(t *saga.Tx, args [][]byte) int64 {
	exists := t.Find("~exists")
	steps := t.Steps(len(args) / 2)
	for i := range steps {
		s := &steps[i]
		s.Cmd, s.Args, s.Key = exists, t.StepArgs(engine.InternalLookup, args[2*i+1]), 1
	}
	t.Do(steps)
	return saga.SumReplies(steps)
}

var msetnxSpec = command.Spec{
	Name:       "msetnx",
	Number:     141,
	Group:      command.GroupString,
	Since:      "1.0.1",
	Summary:    "Sets multiple string keys, provided that none of them exists",
	Complexity: "O(N), where N is the number of keys",
	Arity:      -3,
	Flags:      command.Write | command.DenyOOM,
	ACL:        command.CatString,
	Keys: []command.KeySpec{
		{Access: command.OW | command.Insert, Begin: command.Begin{Index: 1}, Find: command.Find{Last: -1, Step: 2}},
	},
	Route: command.RouteSaga,
	Args: []command.Arg{
		{Name: "data", Type: command.ArgBlock, Multiple: true, Args: []command.Arg{
			{Name: "key", Type: command.ArgKey},
			{Name: "value", Type: command.ArgString},
		}},
	},
}

func msetnx(t *saga.Tx) {
	if len(t.Args)%2 == 0 {
		t.Out.Error(reply.WrongArity(t.Cmd.FullName))
		return
	}
	if countExisting(t, t.Args) > 0 {
		t.Out.Int(0)
		return
	}
	t.DoAtPrepare(setAll(t, "~set", t.Args))
	t.Out.Int(1)
}

var lcsSpec = command.Spec{
	Name:       "lcs",
	Number:     121,
	Group:      command.GroupString,
	Since:      "7.0.0",
	Summary:    "Returns the longest common subsequence of two strings",
	Complexity: "O(N*M), where N and M are the lengths of the strings",
	Arity:      -3,
	Flags:      command.ReadOnly,
	ACL:        command.CatString,
	Keys: []command.KeySpec{
		{Access: command.RO | command.Access, Begin: command.Begin{Index: 1}, Find: command.Find{Last: 1, Step: 1}},
	},
	Route: command.RouteSaga,
	Args: []command.Arg{
		{Name: "key1", Type: command.ArgKey},
		{Name: "key2", Type: command.ArgKey},
		{Name: "len", Type: command.ArgPureToken, Token: "LEN", Optional: true},
		{Name: "idx", Type: command.ArgPureToken, Token: "IDX", Optional: true},
		{Name: "min-match-len", Type: command.ArgInteger, Token: "MINMATCHLEN", Optional: true},
		{Name: "withmatchlen", Type: command.ArgPureToken, Token: "WITHMATCHLEN", Optional: true},
	},
}

const errLCSType reply.Error = "ERR The specified keys must contain string values"

// lcs fetches both strings and compares them itself. A slow comparison first restarts off the event loop, so that no
// shard is kept busy.
func lcs(t *saga.Tx) {
	sources, ok := readSources(t, t.Args[1:3])
	if !ok {
		t.Out.Error(errLCSType)
		return
	}
	defer sources.release()
	sources.load(t)
	a, b := sources.values[0], sources.values[1]
	if l, ok := str.NewLCS(a, b, t.Args[3:], t.Env().Shards.Config().MaxBulkLen, t.Out); ok {
		t.Mode().RestartIfLarge(l.Cost())
		t.Reserve(l.Memory())
		l.Write(t.Out)
	}
}
