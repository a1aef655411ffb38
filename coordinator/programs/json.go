package programs

import (
	"bytes"
	"slices"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/json"
)

var jsonCommands = []saga.Command{
	{Spec: &json.DebugHelpSpec, Run: jsonDebugHelp},
	{
		Spec: &jsonMgetSpec, Run: jsonMget, SharesLocks: alwaysShared,
		Plan: &saga.Plan{Fits: hasFewDistinctKeys, Steps: jsonMgetSteps, AppendReplies: true},
	},
	{Spec: &jsonMsetSpec, Run: jsonMset},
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

// Each step of JSON.MGET carries and parses the path. What a path has beyond ordinaryPathBytes may therefore add up to
// only maxRepeatedPathBytes.
const (
	ordinaryPathBytes    = 256
	maxRepeatedPathBytes = 1 << 20

	errPathRepeated reply.Error = "ERR the path is too long for this many keys" + reply.Undone
)

// maxComparedKeys is the number of keys up to which comparing all pairs is cheaper than a map.
const maxComparedKeys = 32

func hasFewDistinctKeys(c *saga.Call) bool {
	keys := c.Args[1 : len(c.Args)-1]
	for i, key := range keys {
		isSame := func(other []byte) bool { return bytes.Equal(key, other) }
		if i == maxComparedKeys || slices.ContainsFunc(keys[:i], isSame) {
			return false
		}
	}
	return true
}

func jsonMgetSteps(t *saga.Tx) []saga.Step { return beginJSONMget(t, t.Args[1:len(t.Args)-1]) }

// beginJSONMget writes the header of the reply and returns a step for each key, or it writes an error and returns nil.
func beginJSONMget(t *saga.Tx, keys [][]byte) []saga.Step {
	get, path := t.Find(json.GetStep), t.Args[len(t.Args)-1]
	if (len(path)-ordinaryPathBytes)*(len(keys)-1) > maxRepeatedPathBytes {
		t.Out.Error(errPathRepeated)
		return nil
	}
	steps := t.Steps(len(keys))
	for i := range steps {
		s := &steps[i]
		s.Cmd, s.Args, s.Key = get, t.StepArgs(nil, keys[i], path), 1
	}
	t.Out.Array(len(t.Args) - 2)
	return steps
}

// jsonMget reads a repeated key only once, because each step may do work in proportion to its document.
func jsonMget(t *saga.Tx) {
	keys, stepOf := t.Args[1:len(t.Args)-1], map[string]int{}
	var distinct [][]byte
	for _, key := range keys {
		if _, seen := stepOf[string(key)]; !seen {
			stepOf[string(key)] = len(distinct)
			distinct = append(distinct, key)
		}
	}
	steps := beginJSONMget(t, distinct)
	if steps == nil {
		return
	}
	out := reply.Writer{Proto: t.Out.Proto}
	t.LimitReply(&out)
	t.DoIn(&out, steps)
	for _, key := range keys {
		t.Out.Raw(steps[stepOf[string(key)]].Reply)
	}
	t.Out.Errs += out.Errs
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
		Find: command.Find{Last: -1, Step: json.MsetWidth},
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

const errValuesTogether reply.Error = "ERR the values together exceed a limit of the JSON document" + reply.Undone

// jsonMset checks all values against the documents as they are, and only then sets them, with one step for each key.
func jsonMset(t *saga.Tx) {
	if (len(t.Args)-1)%json.MsetWidth != 0 {
		t.Out.Error(reply.WrongArity(t.Cmd.FullName))
		return
	}
	checks, stepOf := make([]saga.Step, 0, len(t.Args)/json.MsetWidth), map[string]int{}
	for args := range slices.Chunk(t.Args[1:], json.MsetWidth) {
		if i, seen := stepOf[string(args[0])]; seen {
			checks[i].Args = append(checks[i].Args, args...)
			continue
		}
		stepOf[string(args[0])] = len(checks)
		checks = append(checks, saga.Step{Cmd: t.Find(json.CheckStep), Args: append([][]byte{nil}, args...), Key: 1})
	}
	t.Do(checks)
	if replyWithFirstError(t, checks) {
		return
	}
	sets := make([]saga.Step, len(checks))
	for i, check := range checks {
		sets[i] = saga.Step{Cmd: t.Find(json.SetStep), Args: check.Args, Key: 1}
	}
	t.Do(sets)
	for i := range sets {
		// A step that has passed its check fails only if several values exceed a limit together.
		if v, _ := reply.Parse(sets[i].Reply); v.IsError() {
			t.AbortAtLimit(errValuesTogether)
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
