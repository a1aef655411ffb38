package programs

import (
	"encoding/binary"
	"strings"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// LongRead is the name of an internal command that reruns a single-key read when the read is too slow for an event
// loop. It takes the original command's arguments and produces the reply in chunks. See saga.ChunkLimits.
const LongRead = "~longread"

var longReadSpec = command.Spec{
	Name: LongRead, Number: 469, Group: command.GroupGeneric, Arity: -2, Flags: command.ReadOnly | command.Internal,
	Keys: command.Key1(command.RO | command.Access), Route: command.RouteSaga,
}

var readCommands = []saga.Command{{Spec: &longReadSpec, Run: longRead, SharesLocks: alwaysShared}}

func longRead(t *saga.Tx) {
	t.Mode().RestartIfOnEventLoop()
	chunk := reply.Writer{Proto: t.Out.Proto}
	limit := num.AppendInt(nil, int64(t.Env().Chunks.PerStep))
	args := append([][]byte{nil, t.Args[1], zero, limit, []byte(strings.ToLower(string(t.Args[0])))}, t.Args[1:]...)
	for next := uint64(1); next != 0; {
		chunk.Buf = nil
		steps := []saga.Step{{Cmd: t.Find(engine.ReadSlice), Args: args, Key: 1}}
		t.DoIn(&chunk, steps)
		next = binary.LittleEndian.Uint64(steps[0].Reply)
		t.Out.Raw(steps[0].Reply[engine.SliceHeaderSize:])
		args[2] = num.AppendInt(nil, int64(next))
	}
	t.Out.Errs += chunk.Errs
}
