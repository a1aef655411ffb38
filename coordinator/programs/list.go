package programs

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// The commands on several lists, and those that wait for an element.
var listCommands = []saga.Command{
	{Spec: &blmoveSpec, Run: blmove},
	{Spec: &blmpopSpec, Run: blmpop},
	{Spec: &blpopSpec, Run: blpop},
	{Spec: &brpopSpec, Run: brpop},
	{Spec: &brpoplpushSpec, Run: brpoplpush},
	{Spec: &lmoveSpec, Run: lmove, Repeat: lmoveMany},
	{Spec: &lmpopSpec, Run: lmpop},
	{Spec: &rpoplpushSpec, Run: rpoplpush, Repeat: rpoplpushMany},
}

// listEnd is one of a list's two ends: its word, and the commands that work there.
type listEnd struct {
	keyword, index []byte
	push, pop      string
}

var (
	leftEnd  = &listEnd{keyword: []byte("LEFT"), index: []byte("0"), push: "lpush", pop: "lpop"}
	rightEnd = &listEnd{keyword: []byte("RIGHT"), index: []byte("-1"), push: "rpush", pop: "rpop"}
)

// readEnd reads argument i, or writes the error.
func parseListEnd(t *saga.Tx, i int) (at *listEnd, ok bool) {
	switch {
	case engine.IsKeyword(t.Args[i], "LEFT"):
		return leftEnd, true
	case engine.IsKeyword(t.Args[i], "RIGHT"):
		return rightEnd, true
	}
	t.Out.Error(reply.ErrSyntax)
	return nil, false
}

// popFirstName is the step that pops from a list, if it is there, and answers
// with its key too.
const popFirstName = "~lpopfirst"

// listPop is what LMPOP and the blocking pops do: pop at one end of the first of
// several lists that is there.
type listPop struct {
	keys  [][]byte
	end   *listEnd
	count []byte // nil: one element, answered without an array
}

// args returns the arguments of popFirstName.
func (p *listPop) args(key []byte) [][]byte {
	args := [][]byte{nil, key, p.end.keyword, p.count}
	if p.count == nil {
		return args[:3]
	}
	return args
}

// try pops, or writes the error, and tells whether it has replied.
func (p *listPop) try(t *saga.Tx) bool {
	start, keys := len(t.Out.Buf), p.keys
	if len(keys) > 1 && t.Mode().Coordinated() {
		key, failed := firstNonEmpty(t, keys, "llen")
		if key != nil {
			t.DoLast(saga.Step{Cmd: t.Find(popFirstName), Args: p.args(key), Key: 1})
		}
		return failed || key != nil
	}
	args := p.args(nil)
	step := t.Steps(1)
	step[0] = saga.Step{Cmd: t.Find(popFirstName), Args: args, Key: 1}
	for _, key := range keys {
		args[1] = key
		t.DoAndReply(step)
		if len(t.Out.Buf) > start && !discardWrongType(t, start) {
			return true
		}
	}
	return false
}
