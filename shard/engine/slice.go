package engine

import (
	"encoding/binary"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
)

// Slice requests one part of a command's large reply. Concatenating all parts in order yields the whole reply. A
// command that does not support slicing returns its whole reply at once. A nil *Slice also requests the whole reply.
type Slice struct {
	From        uint64 // cursor at which the part starts; 0 for the first part
	MaxElements int    // approximate number of elements in the part
	Next        uint64 // cursor of the next part; 0 if there is none
}

// UnsizedBulk begins the first part of a reply that is a single string of unknown length. The parts then hold only the
// bytes of that string, and the coordinator adds the header and the line break.
const UnsizedBulk = "$?\r\n"

// IsFirst reports whether this is the first part, which includes the reply's header.
func (s *Slice) IsFirst() bool { return s == nil || s.From == 0 }

// Window returns the index range that this part covers in a reply of n elements. It sets Next if more elements follow.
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

// ReadSlice is the name of the step that runs a command for one part of its reply: ~readslice <key> <from> <max>
// <command> <key> … The step's reply starts with SliceHeaderSize bytes that hold Slice.Next in little-endian order.
const (
	ReadSlice       = "~readslice"
	SliceHeaderSize = 8
)

var readSliceSpec = command.Spec{
	Name: ReadSlice, Number: 468, Group: command.GroupGeneric, Arity: -6, Flags: command.ReadOnly | command.Internal,
	Keys: command.Key1(command.RO | command.Access), Route: command.RouteSingle,
}

// NewReadSliceCommand returns the ReadSlice command, which dispatches to the given commands by name.
func NewReadSliceCommand(commands []Command) Command {
	byName := make(map[string]Handler, len(commands))
	for _, c := range commands {
		byName[c.Spec.Name] = c.Run
	}
	return Command{Spec: &readSliceSpec, Run: func(c *Ctx) {
		from, _ := num.ParseInt(c.Args[2]) // both numbers come from a saga program and are valid
		maxElements, _ := num.ParseInt(c.Args[3])
		c.Name = string(c.Args[4])
		run, start := byName[c.Name], len(c.Out.Buf)
		c.Args, c.Slice = c.Args[4:], &Slice{From: uint64(from), MaxElements: int(maxElements)}
		c.Out.Buf = append(c.Out.Buf, make([]byte, SliceHeaderSize)...)
		run(c)
		binary.LittleEndian.PutUint64(c.Out.Buf[start:], c.Slice.Next)
		c.Slice = nil
		if from != 0 && !c.engine.abandoned {
			c.KS.UncountHit()
		}
	}}
}
