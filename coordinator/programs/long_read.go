package programs

import (
	"bytes"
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
	limit := num.AppendInt(nil, int64(t.Env().Chunks.PerStep))
	args := append([][]byte{nil, t.Args[1], zero, limit, []byte(strings.ToLower(string(t.Args[0])))}, t.Args[1:]...)
	part, more := readSlice(t, args)
	if text, isText := bytes.CutPrefix(part, []byte(engine.UnsizedBulk)); isText {
		joinText(t, args, text, more)
		return
	}
	t.Out.Raw(part)
	for more {
		part, more = readSlice(t, args)
		t.Out.Raw(part)
	}
}

// joinText replies with a string that begins with first, and continues with the remaining parts.
func joinText(t *saga.Tx, args [][]byte, first []byte, more bool) {
	parts, size := [][]byte{first}, len(first)
	room := t.Env().Shards.ReplyRoom()
	for more {
		var part []byte
		part, more = readSlice(t, args)
		reserveText(t, len(part))
		parts, size = append(parts, part), size+len(part)
		t.CheckReplyLimit(size - int(t.Env().Shards.Config().MaxBulkLen)) // A reply may exceed its limit by one value.
		if size > room {
			t.AbortAtLimit(reply.ErrTooLarge)
		}
	}
	t.Out.BulkParts(parts, size)
}

// readSlice runs the step engine.ReadSlice, and advances the cursor in its arguments.
func readSlice(t *saga.Tx, args [][]byte) (part []byte, more bool) {
	out := reply.Writer{Proto: t.Out.Proto}
	steps := []saga.Step{{Cmd: t.Find(engine.ReadSlice), Args: args, Key: 1}}
	t.DoIn(&out, steps)
	t.Out.Errs += out.Errs
	next := binary.LittleEndian.Uint64(steps[0].Reply)
	args[2] = num.AppendInt(nil, int64(next))
	return steps[0].Reply[engine.SliceHeaderSize:], next != 0
}
