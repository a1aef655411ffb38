package programs

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// listCommands are the list commands that take several keys or that block.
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

// listEnd describes one end of a list: its keyword, its index and the commands that operate on it.
type listEnd struct {
	keyword, index []byte
	push, pop      string
}

var (
	leftEnd  = &listEnd{keyword: []byte("LEFT"), index: []byte("0"), push: "lpush", pop: "lpop"}
	rightEnd = &listEnd{keyword: []byte("RIGHT"), index: []byte("-1"), push: "rpush", pop: "rpop"}
)

// parseListEnd parses argument i as LEFT or RIGHT. On failure it writes the error reply.
func parseListEnd(t *saga.Tx, i int) (end *listEnd, ok bool) {
	switch {
	case engine.IsKeyword(t.Args[i], "LEFT"):
		return leftEnd, true
	case engine.IsKeyword(t.Args[i], "RIGHT"):
		return rightEnd, true
	}
	t.Out.Error(reply.ErrSyntax)
	return nil, false
}

// popFirstName is the name of the step that pops from a list, if the list exists, and includes the key in its reply.
const popFirstName = "~lpopfirst"

// listPop implements LMPOP and the blocking pops, which pop from the first of several lists that exists.
type listPop struct {
	keys  [][]byte
	end   *listEnd
	count []byte // nil pops one element and replies without an array
}

// args returns the arguments of the popFirstName step for key.
func (p *listPop) args(key []byte) [][]byte {
	args := [][]byte{nil, key, p.end.keyword, p.count}
	if p.count == nil {
		return args[:3]
	}
	return args
}

// try pops from the first non-empty list or writes an error reply. It reports whether it wrote a reply.
func (p *listPop) try(t *saga.Tx) bool {
	start, keys := len(t.Out.Buf), p.keys
	if len(keys) > 1 && (t.Mode().Coordinated() || t.Call.Resumed != nil) {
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
