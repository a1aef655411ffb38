package programs

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/zset"
)

var zrangestoreSpec = command.Spec{
	Name:       "zrangestore",
	Number:     252,
	Group:      command.GroupSortedSet,
	Since:      "6.2.0",
	Summary:    "Runs ZRANGE and stores the result in a key",
	Complexity: "O(log(N)+M), where N is the size of the sorted set and M is the number of members stored",
	Arity:      -5,
	Flags:      command.Write | command.DenyOOM,
	ACL:        command.CatSortedSet,
	Keys: []command.KeySpec{
		{Access: command.OW | command.Update, Begin: command.Begin{Index: 1}, Find: command.Find{Step: 1}},
		{Access: command.RO | command.Access, Begin: command.Begin{Index: 2}, Find: command.Find{Step: 1}},
	},
	Route: command.RouteSaga,
	Args: []command.Arg{
		{Name: "dst", Type: command.ArgKey},
		{Name: "src", Type: command.ArgKey, KeySpec: 1},
		{Name: "min", Type: command.ArgString},
		{Name: "max", Type: command.ArgString},
		{Name: "sortby", Type: command.ArgOneOf, Optional: true, Args: []command.Arg{
			{Name: "byscore", Type: command.ArgPureToken, Token: "BYSCORE"},
			{Name: "bylex", Type: command.ArgPureToken, Token: "BYLEX"},
		}},
		{Name: "rev", Type: command.ArgPureToken, Token: "REV", Optional: true},
		{Name: "limit", Type: command.ArgBlock, Token: "LIMIT", Optional: true, Args: []command.Arg{
			{Name: "offset", Type: command.ArgInteger},
			{Name: "count", Type: command.ArgInteger},
		}},
	},
}

// zrangestore reads the range on the source key's shard, which also validates the arguments, and then stores it.
func zrangestore(t *saga.Tx) {
	v, rest := reply.Parse(selectRangeEntries(t))
	if v.IsError() {
		t.Out.Error(reply.Error(v.Bulk))
		return
	}
	t.Reserve(v.Len / 2 * zsetElementBytes)
	elements := make([]zsetElement, v.Len/2)
	for i := range elements {
		var member, score reply.Value
		member, rest = reply.Parse(rest)
		score, rest = reply.Parse(rest)
		elements[i] = zsetElement{member: member.Bulk, score: zset.ScoreOf(score.Bulk)}
	}
	storeZset(t, t.Args[1], t.Cmd.Name, elements)
}
