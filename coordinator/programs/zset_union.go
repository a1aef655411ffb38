package programs

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
)

var zunionSpec = command.Spec{
	Name:       "zunion",
	Number:     264,
	Group:      command.GroupSortedSet,
	Since:      "6.2.0",
	Summary:    "Returns the members that are in at least one of the given sorted sets, with aggregated scores",
	Complexity: "O(N)+O(M*log(M)), where N is the total size of all inputs and M is the size of the result",
	Arity:      -3,
	Flags:      command.ReadOnly | command.MovableKeys,
	ACL:        command.CatSortedSet,
	Keys: []command.KeySpec{
		{Access: command.RO | command.Access, Begin: command.Begin{Index: 1},
			Find: command.Find{ByCount: true, Step: 1, First: 1}},
	},
	Route: command.RouteSaga,
	Args: []command.Arg{
		{Name: "numkeys", Type: command.ArgInteger},
		{Name: "key", Type: command.ArgKey, Multiple: true},
		{Name: "weight", Type: command.ArgInteger, Token: "WEIGHTS", Optional: true, Multiple: true},
		{Name: "aggregate", Type: command.ArgOneOf, Token: "AGGREGATE", Optional: true, Args: []command.Arg{
			{Name: "sum", Type: command.ArgPureToken, Token: "SUM"},
			{Name: "min", Type: command.ArgPureToken, Token: "MIN"},
			{Name: "max", Type: command.ArgPureToken, Token: "MAX"},
			{Name: "count", Type: command.ArgPureToken, Token: "COUNT", Since: "8.8.0"},
		}},
		{Name: "withscores", Type: command.ArgPureToken, Token: "WITHSCORES", Optional: true},
	},
	History: aggregateHistory,
}

var zunionstoreSpec = command.Spec{
	Name:       "zunionstore",
	Number:     265,
	Group:      command.GroupSortedSet,
	Since:      "2.0.0",
	Summary:    "Runs ZUNION and stores the result in a key",
	Complexity: "O(N)+O(M*log(M)), where N is the total size of all inputs and M is the size of the result",
	Arity:      -4,
	Flags:      command.Write | command.DenyOOM | command.MovableKeys,
	ACL:        command.CatSortedSet,
	Keys: []command.KeySpec{
		{Access: command.OW | command.Update, Begin: command.Begin{Index: 1}, Find: command.Find{Step: 1}},
		{Access: command.RO | command.Access, Begin: command.Begin{Index: 2},
			Find: command.Find{ByCount: true, Step: 1, First: 1}},
	},
	Route: command.RouteSaga,
	Args: []command.Arg{
		{Name: "destination", Type: command.ArgKey},
		{Name: "numkeys", Type: command.ArgInteger},
		{Name: "key", Type: command.ArgKey, KeySpec: 1, Multiple: true},
		{Name: "weight", Type: command.ArgInteger, Token: "WEIGHTS", Optional: true, Multiple: true},
		{Name: "aggregate", Type: command.ArgOneOf, Token: "AGGREGATE", Optional: true, Args: []command.Arg{
			{Name: "sum", Type: command.ArgPureToken, Token: "SUM"},
			{Name: "min", Type: command.ArgPureToken, Token: "MIN"},
			{Name: "max", Type: command.ArgPureToken, Token: "MAX"},
			{Name: "count", Type: command.ArgPureToken, Token: "COUNT", Since: "8.8.0"},
		}},
	},
	History: aggregateHistory,
}

func zunion(t *saga.Tx)      { zsetAlgebra(t, zsetQuery{op: zsetUnion, numkeysAt: 1}) }
func zunionstore(t *saga.Tx) { zsetAlgebra(t, zsetQuery{op: zsetUnion, numkeysAt: 2}) }

// union reads and merges all inputs. The scores of a member are aggregated in input order, because floating-point sums
// depend on the order.
func (q *zsetQuery) union(t *saga.Tx) []zsetElement {
	q.readAll(t, q.inputs)
	total := 0
	for i := range q.inputs {
		if !q.inputs[i].repeat {
			total += int(q.inputs[i].size)
		}
	}
	t.Reserve(bucketBytes * bucketCount(total))
	merged := make([]zsetElement, 0, total)
	index := newElementIndex(t, total)
	for i := range q.inputs {
		in := &q.inputs[i]
		if in.repeat {
			for _, s := range in.log.scores {
				merged[s.index].score = q.aggregate(merged[s.index].score, in.weighted(s.score))
			}
			continue
		}
		if in.size == 0 {
			continue
		}
		in.each(func(member []byte, score float64) {
			at := len(merged)
			if bucket, tag := index.find(merged, member); *bucket == 0 {
				merged = append(merged, zsetElement{member, in.weighted(score)})
				*bucket = tag<<offsetBits | uint64(len(merged))
			} else {
				at = int(*bucket&(1<<offsetBits-1) - 1)
				merged[at].score = q.aggregate(merged[at].score, in.weighted(score))
			}
			in.log.record(at, score)
		})
	}
	return merged
}
