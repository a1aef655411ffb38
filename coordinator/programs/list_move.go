package programs

import (
	"bytes"
	"slices"
	"strconv"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var lmoveSpec = command.Spec{
	Name:       "lmove",
	Number:     125,
	Group:      command.GroupList,
	Since:      "6.2.0",
	Summary:    "Pops an element from one list and pushes it onto another",
	Complexity: "O(1)",
	Arity:      5,
	Flags:      command.Write | command.DenyOOM | command.Enqueues,
	ACL:        command.CatList,
	Keys: []command.KeySpec{
		{Access: command.RW | command.Access | command.Delete, Begin: command.Begin{Index: 1},
			Find: command.Find{Step: 1}},
		{Access: command.RW | command.Insert, Begin: command.Begin{Index: 2}, Find: command.Find{Step: 1}},
	},
	Route: command.RouteSaga,
	Args: []command.Arg{
		{Name: "source", Type: command.ArgKey},
		{Name: "destination", Type: command.ArgKey, KeySpec: 1},
		{Name: "wherefrom", Type: command.ArgOneOf, Args: []command.Arg{
			{Name: "left", Type: command.ArgPureToken, Token: "LEFT"},
			{Name: "right", Type: command.ArgPureToken, Token: "RIGHT"},
		}},
		{Name: "whereto", Type: command.ArgOneOf, Args: []command.Arg{
			{Name: "left", Type: command.ArgPureToken, Token: "LEFT"},
			{Name: "right", Type: command.ArgPureToken, Token: "RIGHT"},
		}},
	},
}

var rpoplpushSpec = command.Spec{
	Name:       "rpoplpush",
	Number:     174,
	Group:      command.GroupList,
	Since:      "1.2.0",
	Summary:    "Pops the tail of one list and pushes it onto the head of another",
	Complexity: "O(1)",
	Arity:      3,
	Flags:      command.Write | command.DenyOOM | command.Enqueues,
	ACL:        command.CatList,
	Keys: []command.KeySpec{
		{Access: command.RW | command.Access | command.Delete, Begin: command.Begin{Index: 1},
			Find: command.Find{Step: 1}},
		{Access: command.RW | command.Insert, Begin: command.Begin{Index: 2}, Find: command.Find{Step: 1}},
	},
	Route: command.RouteSaga,
	Args: []command.Arg{
		{Name: "source", Type: command.ArgKey},
		{Name: "destination", Type: command.ArgKey, KeySpec: 1},
	},
	Deprecated: "6.2.0",
	ReplacedBy: "`LMOVE` from `RIGHT` to `LEFT`",
}

func lmove(t *saga.Tx) {
	if m, ok := parseListMove(t); ok {
		m.run(t)
	}
}

func rpoplpush(t *saga.Tx) {
	m := listMove{rightEnd, leftEnd}
	m.run(t)
}

// listMove moves an element from the list in argument 1 to the list in argument 2.
type listMove struct{ from, to *listEnd }

// parseListMove parses the two list ends in arguments 3 and 4. On failure it writes the error reply.
func parseListMove(t *saga.Tx) (m listMove, ok bool) {
	if m.from, ok = parseListEnd(t, 3); !ok {
		return m, false
	}
	m.to, ok = parseListEnd(t, 4)
	return m, ok
}

// run performs the move without blocking.
func (m *listMove) run(t *saga.Tx) {
	if !m.try(t) {
		t.Out.Null()
	}
}

// try moves an element or writes an error, and reports whether it wrote a reply. It writes nothing if the source does
// not exist, or if a resumed call finds that the source holds another type.
func (m *listMove) try(t *saga.Tx) bool {
	src, dst := t.Args[1], t.Args[2]
	if bytes.Equal(src, dst) {
		return m.rotate(t)
	}
	// Under a coordinator, the destination's type is checked in the same round as the source, so that the writes cannot
	// fail and need no round of their own. Otherwise the push itself finds a wrong type.
	steps := t.Steps(2)
	steps[0] = saga.Step{Cmd: t.Find("lindex"), Args: t.StepArgs(engine.InternalLookup, src, m.from.index), Key: 1}
	if t.Mode().Coordinated() {
		steps[1] = saga.Step{Cmd: t.Find("llen"), Args: t.StepArgs(engine.InternalLookup, dst), Key: 1}
	} else {
		steps = steps[:1]
	}
	t.Do(steps)
	switch element, _ := reply.Parse(steps[0].Reply); {
	case element.IsError() && t.Call.Resumed != nil, element.Null():
		return false
	case element.IsError():
		t.Out.Error(reply.Error(element.Bulk))
	case len(steps) == 1 || checkStepReply(t, steps[1].Reply):
		m.move(t, element.Bulk)
	}
	return true
}

// move pushes before it pops, to emit keyspace events in the same order as Redis.
func (m *listMove) move(t *saga.Tx, val []byte) {
	steps := t.Steps(2)
	steps[0] = saga.Step{Cmd: t.Find(m.to.push), Args: t.StepArgs(nil, t.Args[2], val), Key: 1}
	steps[1] = saga.Step{Cmd: t.Find(m.from.pop), Args: t.StepArgs(nil, t.Args[1]), Key: 1}
	if !t.Mode().Coordinated() {
		t.Do(steps[:1])
		if !checkStepReply(t, steps[0].Reply) {
			return
		}
		steps = steps[1:]
	}
	t.DoAtPrepare(steps)
	t.Out.Bulk(val)
}

// rotate performs a move whose source and destination are the same list.
func (m *listMove) rotate(t *saga.Tx) bool {
	start := len(t.Out.Buf)
	step := t.Steps(1)
	args := t.StepArgs(nil, t.Args[1], m.from.keyword, m.to.keyword)
	step[0] = saga.Step{Cmd: t.Find("~lrotate"), Args: args, Key: 1}
	t.DoAndReply(step)
	return len(t.Out.Buf) > start && !discardWrongType(t, start)
}

func lmoveMany(t *saga.Tx, n int, replied func()) {
	m, ok := parseListMove(t)
	if ok {
		m.moveMany(t, n, replied)
		return
	}
	replied()
	for range n - 1 {
		_, _ = parseListMove(t) // writes the same error for each remaining call
		replied()
	}
}

func rpoplpushMany(t *saga.Tx, n int, replied func()) {
	m := listMove{rightEnd, leftEnd}
	m.moveMany(t, n, replied)
}

// moveMany performs the move n times and writes n replies. Once the source is empty, the replies are null.
func (m *listMove) moveMany(t *saga.Tx, n int, replied func()) {
	src, dst := t.Args[1], t.Args[2]
	first, last := "0", strconv.Itoa(n-1)
	if m.from == rightEnd {
		first, last = strconv.Itoa(-n), "-1"
	}
	steps := t.Steps(2)
	steps[0] = saga.Step{
		Cmd: t.Find("lrange"), Args: [][]byte{engine.InternalLookup, src, []byte(first), []byte(last)}, Key: 1,
	}
	steps[1] = saga.Step{Cmd: t.Find("llen"), Args: [][]byte{engine.InternalLookup, dst}, Key: 1} // checks the type
	t.Do(steps)
	elements, _ := reply.Parse(steps[0].Reply)
	length, _ := reply.Parse(steps[1].Reply)
	var vals [][]byte
	errReply := reply.Error("")
	switch {
	case elements.IsError():
		errReply = reply.Error(elements.Bulk)
	case elements.Len > 0 && length.IsError():
		errReply = reply.Error(length.Bulk)
	default:
		reply.Elements(steps[0].Reply, func(v reply.Value) { vals = append(vals, v.Bulk) })
	}
	if m.from == rightEnd {
		slices.Reverse(vals)
	}
	steps = t.Steps(2 * len(vals))
	for i, val := range vals {
		steps[2*i] = saga.Step{Cmd: t.Find(m.to.push), Args: [][]byte{nil, dst, val}, Key: 1}
		steps[2*i+1] = saga.Step{Cmd: t.Find(m.from.pop), Args: [][]byte{nil, src}, Key: 1}
	}
	if len(steps) > 0 {
		t.DoAtPrepare(steps)
	}
	for i := range n {
		switch {
		case errReply != "":
			t.Out.Error(errReply)
		case i < len(vals):
			t.Out.Bulk(vals[i])
		default:
			t.Out.Null()
		}
		replied()
	}
}
