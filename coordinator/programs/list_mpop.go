package programs

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var lmpopSpec = command.Spec{
	Name:       "lmpop",
	Number:     126,
	Group:      command.GroupList,
	Since:      "7.0.0",
	Summary:    "Pops elements from the first non-empty list",
	Complexity: "O(N+M), where N is the number of keys and M is the number of elements returned",
	Arity:      -4,
	Flags:      command.Write | command.MovableKeys,
	ACL:        command.CatList,
	Keys: []command.KeySpec{
		{Access: command.RW | command.Access | command.Delete, Begin: command.Begin{Index: 1},
			Find: command.Find{ByCount: true, Step: 1, First: 1}},
	},
	Route: command.RouteSaga,
	Args: []command.Arg{
		{Name: "numkeys", Type: command.ArgInteger},
		{Name: "key", Type: command.ArgKey, Multiple: true},
		{Name: "where", Type: command.ArgOneOf, Args: []command.Arg{
			{Name: "left", Type: command.ArgPureToken, Token: "LEFT"},
			{Name: "right", Type: command.ArgPureToken, Token: "RIGHT"},
		}},
		{Name: "count", Type: command.ArgInteger, Token: "COUNT", Optional: true},
	},
}

var blmpopSpec = command.Spec{
	Name:       "blmpop",
	Number:     10,
	Group:      command.GroupList,
	Since:      "7.0.0",
	Summary:    "Blocking variant of LMPOP",
	Complexity: "O(N+M), where N is the number of keys and M is the number of elements returned",
	Arity:      -5,
	Flags:      command.Write | command.Blocking | command.MovableKeys,
	ACL:        command.CatList,
	Keys: []command.KeySpec{
		{Access: command.RW | command.Access | command.Delete, Begin: command.Begin{Index: 2},
			Find: command.Find{ByCount: true, Step: 1, First: 1}},
	},
	Route: command.RouteSaga,
	Args: []command.Arg{
		{Name: "timeout", Type: command.ArgDouble},
		{Name: "numkeys", Type: command.ArgInteger},
		{Name: "key", Type: command.ArgKey, Multiple: true},
		{Name: "where", Type: command.ArgOneOf, Args: []command.Arg{
			{Name: "left", Type: command.ArgPureToken, Token: "LEFT"},
			{Name: "right", Type: command.ArgPureToken, Token: "RIGHT"},
		}},
		{Name: "count", Type: command.ArgInteger, Token: "COUNT", Optional: true},
	},
}

const errPopCount reply.Error = "ERR count should be greater than 0"

func lmpop(t *saga.Tx) {
	p, ok := parseListPop(t, 1)
	if ok && !p.try(t) {
		t.Out.NullArray()
	}
}

func blmpop(t *saga.Tx) {
	if p, ok := parseListPop(t, 2); ok {
		p.popOrBlock(t, 1)
	}
}

// parseListPop parses "numkeys key ... LEFT|RIGHT [COUNT n]" starting at argument i. On failure it writes the error
// reply.
func parseListPop(t *saga.Tx, i int) (p listPop, ok bool) {
	n, ok := num.ParseInt(t.Args[i])
	if !ok || n < 1 {
		t.Out.Error(reply.ErrNumKeys)
		return p, false
	}
	rest := t.Args[i+1:]
	if n >= int64(len(rest)) {
		t.Out.Error(reply.ErrSyntax)
		return p, false
	}
	p.keys = rest[:n]
	if p.end, ok = parseListEnd(t, i+1+int(n)); !ok {
		return p, false
	}
	return p, p.parseCount(t, rest[n+1:])
}

// parseCount parses the optional COUNT after LEFT or RIGHT. On failure it writes the error reply.
func (p *listPop) parseCount(t *saga.Tx, opts [][]byte) bool {
	p.count = []byte("1")
	if len(opts) == 0 {
		return true
	}
	if len(opts) < 2 || !engine.IsKeyword(opts[0], "COUNT") {
		t.Out.Error(reply.ErrSyntax)
		return false
	}
	if n, ok := num.ParseInt(opts[1]); !ok || n < 1 {
		t.Out.Error(errPopCount)
		return false
	}
	if len(opts) > 2 {
		t.Out.Error(reply.ErrSyntax)
		return false
	}
	p.count = opts[1]
	return true
}
