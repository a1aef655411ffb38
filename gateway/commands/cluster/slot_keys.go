package cluster

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/types/generic"
)

const (
	countKeysName = "~countkeysinslot"
	getKeysName   = "~getkeysinslot"
)

// The internal commands ~countkeysinslot <slot> and ~getkeysinslot <slot> <count> implement the CLUSTER subcommands of
// the same names.
var (
	countKeysSpec = command.Spec{
		Name: countKeysName, Number: 267, Group: command.GroupCluster, Arity: 2, Flags: command.Internal,
		Route: command.RouteBroadcast,
	}
	getKeysSpec = command.Spec{
		Name: getKeysName, Number: 280, Group: command.GroupCluster, Arity: 3, Flags: command.Internal,
		Route: command.RouteBroadcast,
	}
)

func programHandler(program string) session.LocalHandler {
	return func(s *session.Session, r *session.LocalCall) { handler.RunProgram(s, r, program) }
}

// countKeysInSlot counts the keys in a slot by running a step on the slot's shard. Like every saga program, it does not
// see other transactions' uncommitted changes.
func countKeysInSlot(t *saga.Tx) {
	keySlot, ok := num.ParseInt(t.Args[1])
	switch {
	case !ok:
		t.Out.Error(reply.ErrNotInteger)
	case keySlot < 0 || keySlot >= slot.Count:
		t.Out.Error(errInvalidSlot)
	default:
		t.DoAndReply(slotStep(t, generic.SlotLenName, uint16(keySlot), nil, t.Args[1]))
	}
}

func getKeysInSlot(t *saga.Tx) {
	keySlot, okSlot := num.ParseInt(t.Args[1])
	count, okCount := num.ParseInt(t.Args[2])
	switch {
	case !okSlot || !okCount:
		t.Out.Error(reply.ErrNotInteger)
	case keySlot < 0 || keySlot >= slot.Count || count < 0:
		t.Out.Error(errInvalidSlotCount)
	default:
		t.DoAndReply(slotStep(t, generic.SlotKeysName, uint16(keySlot), nil, t.Args[1], t.Args[2]))
	}
}

func slotStep(t *saga.Tx, name string, keySlot uint16, args ...[]byte) []saga.Step {
	steps := t.Steps(1)
	steps[0] = saga.Step{Cmd: t.Find(name), Args: args, Shard: t.Slots().Shard(keySlot)}
	return steps
}
