package programs

import (
	"bytes"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var smoveSpec = command.Spec{
	Name:       "smove",
	Number:     202,
	Group:      command.GroupSet,
	Since:      "1.0.0",
	Summary:    "Moves a member from one set to another",
	Complexity: "O(1)",
	Arity:      4,
	Flags:      command.Write | command.Fast,
	ACL:        command.CatSet,
	Keys: []command.KeySpec{
		{Access: command.RW | command.Access | command.Delete, Begin: command.Begin{Index: 1},
			Find: command.Find{Step: 1}},
		{Access: command.RW | command.Insert, Begin: command.Begin{Index: 2}, Find: command.Find{Step: 1}},
	},
	Route: command.RouteSaga,
	Args: []command.Arg{
		{Name: "source", Type: command.ArgKey},
		{Name: "destination", Type: command.ArgKey, KeySpec: 1},
		{Name: "member", Type: command.ArgString},
	},
}

func smove(t *saga.Tx) {
	source, destination, member := t.Args[1], t.Args[2], t.Args[3]
	steps := t.Steps(2)
	steps[0] = saga.Step{Cmd: t.Find("sismember"), Args: t.StepArgs(engine.InternalLookup, source, member), Key: 1}
	steps[1] = saga.Step{Cmd: t.Find("scard"), Args: t.StepArgs(engine.InternalLookup, destination), Key: 1}
	t.Do(steps)
	isMember, destSize := steps[0].Reply, steps[1].Reply
	if !checkStepReply(t, isMember) {
		return
	}
	if destSize[0] == '-' { // a destination of the wrong type is ignored if the source does not exist
		if sets, ok := measureSets(t, t.Args[1:2]); ok && sets[0].size == 0 {
			t.Out.Int(0)
			return
		}
		checkStepReply(t, destSize)
		return
	}
	v, _ := reply.Parse(isMember)
	if v.Int == 1 && !bytes.Equal(source, destination) {
		steps = t.Steps(2)
		steps[0] = saga.Step{Cmd: t.Find("srem"), Args: t.StepArgs(nil, source, member), Key: 1}
		steps[1] = saga.Step{Cmd: t.Find("sadd"), Args: t.StepArgs(nil, destination, member), Key: 1}
		t.DoAtPrepare(steps)
	}
	t.Out.Int(v.Int)
}
