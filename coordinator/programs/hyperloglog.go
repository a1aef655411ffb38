package programs

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/hll"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/hyperloglog"
)

var hyperloglogCommands = []saga.Command{
	{
		Spec: &pfcountSpec,
		Plan: &saga.Plan{Fits: func(c *saga.Call) bool {
			return len(c.Args) == 2
		}, Steps: pfcountOne, AppendReplies: true},
		Run:         pfcount,
		SharesLocks: func(args [][]byte) bool { return len(args) > 2 },
	},
	{Spec: &pfmergeSpec, Run: pfmerge},
	{Spec: &pfselftestSpec, Run: pfselftest},
}

var pfcountSpec = command.Spec{
	Name:       "pfcount",
	Number:     361,
	Group:      command.GroupHyperLogLog,
	Since:      "2.8.9",
	Summary:    "Estimates the number of distinct elements in the union of HyperLogLogs",
	Complexity: "O(1) for one key, whose count is cached; O(N) with a large constant for N keys",
	Arity:      -2,
	Flags:      command.ReadOnly | command.MayReplicate,
	ACL:        command.CatHyperLogLog,
	Keys: []command.KeySpec{{
		Access: command.RW | command.Access, Begin: command.Begin{Index: 1}, Find: command.Find{Last: -1, Step: 1},
		Notes: "RW because it may change the internal representation of the key, and propagate to replicas",
	}},
	Route: command.RouteSaga,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey, Multiple: true},
	},
}

// pfcountOne returns the step that counts a single key on its shard, where the count is cached.
func pfcountOne(t *saga.Tx) []saga.Step {
	steps := t.Steps(1)
	steps[0] = saga.Step{Cmd: t.Find("~pfcount"), Args: t.Args, Key: 1}
	return steps
}

func pfcount(t *saga.Tx) {
	if len(t.Args) == 2 {
		t.DoAndReply(pfcountOne(t))
		return
	}
	if union, ok := unionSketches(t, t.Args[1:]); ok {
		t.Out.Int(union.Count())
	}
}

var pfmergeSpec = command.Spec{
	Name:       "pfmerge",
	Number:     363,
	Group:      command.GroupHyperLogLog,
	Since:      "2.8.9",
	Summary:    "Merges HyperLogLogs into a destination key",
	Complexity: "O(N) with a large constant, where N is the number of keys",
	Arity:      -2,
	Flags:      command.Write | command.DenyOOM,
	ACL:        command.CatHyperLogLog,
	Keys: []command.KeySpec{
		{Access: command.RW | command.Access | command.Insert, Begin: command.Begin{Index: 1},
			Find: command.Find{Step: 1}},
		{Access: command.RO | command.Access, Begin: command.Begin{Index: 2}, Find: command.Find{Last: -1, Step: 1}},
	},
	Route: command.RouteSaga,
	Args: []command.Arg{
		{Name: "destkey", Type: command.ArgKey},
		{Name: "sourcekey", Type: command.ArgKey, KeySpec: 1, Optional: true, Multiple: true},
	},
}

func pfmerge(t *saga.Tx) {
	if union, ok := unionSketches(t, t.Args[1:]); ok {
		steps := t.Steps(1)
		steps[0] = saga.Step{Cmd: t.Find("~pfmerge"), Args: t.StepArgs(nil, t.Args[1], union.Sketch()), Key: 1}
		t.DoAtPrepare(steps)
		t.Out.OK()
	}
}

// unionSketches returns the union of the sketches at keys. If a key does not hold a valid sketch, it writes
// the error reply and returns false.
func unionSketches(t *saga.Tx, keys [][]byte) (*hll.Union, bool) {
	getString, keys := t.Find("~getstring"), distinctKeys(keys)
	steps := t.Steps(len(keys))
	for i := range steps {
		steps[i].Cmd, steps[i].Args, steps[i].Key = getString, t.StepArgs(nil, keys[i]), 1
	}
	t.Do(steps)
	union := &hll.Union{Scratch: t.Buffer(hll.DenseSize)}
	for i := range steps {
		v, _ := reply.Parse(steps[i].Reply)
		switch {
		case v.IsError():
			t.Out.Error(reply.Error(v.Bulk))
			return nil, false
		case v.Null():
		case !hll.Valid(v.Bulk):
			t.Out.Error(hyperloglog.ErrNotSketch)
			return nil, false
		case union.Add(v.Bulk) != nil:
			t.Out.Error(hyperloglog.ErrCorrupted)
			return nil, false
		}
	}
	return union, true
}

var pfselftestSpec = command.Spec{
	Name:       "pfselftest",
	Number:     366,
	Group:      command.GroupHyperLogLog,
	Since:      "2.8.9",
	Summary:    "Tests the accuracy of the HyperLogLog implementation",
	Complexity: "O(1), a few milliseconds",
	Arity:      1,
	Flags:      command.Admin,
	ACL:        command.CatHyperLogLog,
	Route:      command.RouteSaga,
	SysCmd:     true,
}

func pfselftest(t *saga.Tx) {
	if err := hll.SelfTest(uint64(t.Call.Now)); err != nil {
		t.Out.Error(reply.Error("TESTFAILED " + err.Error()))
		return
	}
	t.Out.OK()
}
