package engine

import (
	"encoding/binary"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
)

// Slice tells a command that reads much to reply with a part only. Who asks for all parts, one after the other, has the whole
// reply. A command that does not look at it replies with all at once. Nil: the whole reply is wanted.
type Slice struct {
	From        uint64 // where the part begins, 0: with the reply
	MaxElements int    // about how many elements it has
	Next        uint64 // where the next part begins, 0: there is none
}

// Begins tells whether the part has the head of the reply.
func (s *Slice) IsFirst() bool { return s == nil || s.From == 0 }

// Window returns which of n elements, that have places, are in the part.
func (s *Slice) Window(n int) (first, count int) {
	if s == nil {
		return 0, n
	}
	first = int(s.From)
	if count = min(s.MaxElements, n-first); first+count < n {
		s.Next = uint64(first + count)
	}
	return first, count
}

// ReadSlice is the name of the step that runs a command for a part of its reply: ~readslice <key> <from> <most> <command> <key> …
// Before the part the answer has SliceHead bytes: Slice.Next, little endian.
const (
	ReadSlice       = "~readslice"
	SliceHeaderSize = 8
)

var readSliceSpec = command.Spec{
	Name: ReadSlice, Number: 468, Group: command.GroupGeneric, Arity: -6, Flags: command.ReadOnly | command.Internal,
	Keys: command.Key1(command.RO | command.Access), Route: command.RouteSingle,
}

// ReadSliceOf returns the command ReadSlice for a table's handlers, which it finds by the names of their commands.
func NewReadSliceCommand(commands []Command) Command {
	byName := make(map[string]Handler, len(commands))
	for _, c := range commands {
		byName[c.Spec.Name] = c.Run
	}
	return Command{Spec: &readSliceSpec, Run: func(c *Ctx) {
		from, _ := num.ParseInt(c.Args[2]) // both are a program's
		maxElements, _ := num.ParseInt(c.Args[3])
		run, start := byName[string(c.Args[4])], len(c.Out.Buf)
		c.Args, c.Slice = c.Args[4:], &Slice{From: uint64(from), MaxElements: int(maxElements)}
		c.Out.Buf = append(c.Out.Buf, make([]byte, SliceHeaderSize)...)
		run(c)
		binary.LittleEndian.PutUint64(c.Out.Buf[start:], c.Slice.Next)
		if c.Slice = nil; from != 0 {
			c.KS.UncountHit()
		}
	}}
}
