package programs

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/zset"
)

var zmpopSpec = command.Spec{
	Name:    "zmpop",
	Number:  244,
	Group:   command.GroupSortedSet,
	Since:   "7.0.0",
	Summary: "Pops the lowest- or highest-scoring members from the first non-empty sorted set",
	Complexity: "O(K) + O(M*log(N)), where K is the number of keys, N is the size of the sorted set and M is the " +
		"number of members removed",
	Arity: -4,
	Flags: command.Write | command.MovableKeys,
	ACL:   command.CatSortedSet,
	Keys: []command.KeySpec{
		{Access: command.RW | command.Access | command.Delete, Begin: command.Begin{Index: 1},
			Find: command.Find{ByCount: true, Step: 1, First: 1}},
	},
	Route: command.RouteSaga,
	Args: []command.Arg{
		{Name: "numkeys", Type: command.ArgInteger},
		{Name: "key", Type: command.ArgKey, Multiple: true},
		{Name: "where", Type: command.ArgOneOf, Args: []command.Arg{
			{Name: "min", Type: command.ArgPureToken, Token: "MIN"},
			{Name: "max", Type: command.ArgPureToken, Token: "MAX"},
		}},
		{Name: "count", Type: command.ArgInteger, Token: "COUNT", Optional: true},
	},
}

var bzmpopSpec = command.Spec{
	Name:    "bzmpop",
	Number:  14,
	Group:   command.GroupSortedSet,
	Since:   "7.0.0",
	Summary: "Blocking variant of ZMPOP",
	Complexity: "O(K) + O(M*log(N)), where K is the number of keys, N is the size of the sorted set and M is the " +
		"number of members removed",
	Arity: -5,
	Flags: command.Write | command.Blocking | command.MovableKeys,
	ACL:   command.CatSortedSet,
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
			{Name: "min", Type: command.ArgPureToken, Token: "MIN"},
			{Name: "max", Type: command.ArgPureToken, Token: "MAX"},
		}},
		{Name: "count", Type: command.ArgInteger, Token: "COUNT", Optional: true},
	},
}

func zmpop(t *saga.Tx) {
	pop, ok := parseZmpop(t, 1)
	if !ok || pop.try(t) {
		return
	}
	t.Out.NullArray()
}

func bzmpop(t *saga.Tx) {
	pop, ok := parseZmpop(t, 2)
	if ok {
		pop.popOrBlock(t, 1)
	}
}

// parseZmpop parses "numkeys key ... MIN|MAX [COUNT n]" starting at the given argument. On failure it writes the error
// reply.
func parseZmpop(t *saga.Tx, at int) (p zsetPop, ok bool) {
	n, ok := num.ParseInt(t.Args[at])
	if !ok || n < 1 {
		t.Out.Error(reply.ErrNumKeys)
		return p, false
	}
	first := at + 1
	if n >= int64(len(t.Args)-first) {
		t.Out.Error(reply.ErrSyntax)
		return p, false
	}
	p = zsetPop{step: "~zmpop", keys: t.Args[first : first+int(n)], count: []byte("1")}
	rest := t.Args[first+int(n):]
	switch {
	case engine.IsKeyword(rest[0], zset.MinArg):
		p.end = zset.MinArg
	case engine.IsKeyword(rest[0], zset.MaxArg):
		p.end = zset.MaxArg
	default:
		t.Out.Error(reply.ErrSyntax)
		return p, false
	}
	if len(rest) == 1 {
		return p, true
	}
	if len(rest) < 3 || !engine.IsKeyword(rest[1], "COUNT") {
		t.Out.Error(reply.ErrSyntax)
		return p, false
	}
	if count, ok := num.ParseInt(rest[2]); !ok || count < 1 {
		t.Out.Error(errPopCount)
		return p, false
	}
	if len(rest) > 3 {
		t.Out.Error(reply.ErrSyntax)
		return p, false
	}
	p.count = rest[2]
	return p, true
}
