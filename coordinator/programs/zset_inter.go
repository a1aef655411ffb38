package programs

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/types/set"
)

var zinterSpec = command.Spec{
	Name:    "zinter",
	Number:  240,
	Group:   command.GroupSortedSet,
	Since:   "6.2.0",
	Summary: "Returns the members common to all the given sorted sets, with aggregated scores",
	Complexity: "Up to O(N*K)+O(M*log(M)), where N is the size of the smallest input, K is the number of inputs and " +
		"M is the size of the result",
	Arity: -3,
	Flags: command.ReadOnly | command.MovableKeys,
	ACL:   command.CatSortedSet,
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

var zinterstoreSpec = command.Spec{
	Name:    "zinterstore",
	Number:  242,
	Group:   command.GroupSortedSet,
	Since:   "2.0.0",
	Summary: "Runs ZINTER and stores the result in a key",
	Complexity: "Up to O(N*K)+O(M*log(M)), where N is the size of the smallest input, K is the number of inputs and " +
		"M is the size of the result",
	Arity: -4,
	Flags: command.Write | command.DenyOOM | command.MovableKeys,
	ACL:   command.CatSortedSet,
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

var zintercardSpec = command.Spec{
	Name:       "zintercard",
	Number:     241,
	Group:      command.GroupSortedSet,
	Since:      "7.0.0",
	Summary:    "Counts the members common to all the given sorted sets, up to an optional limit",
	Complexity: "Up to O(N*K), where N is the size of the smallest input and K is the number of inputs",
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
		{Name: "limit", Type: command.ArgInteger, Token: "LIMIT", Optional: true},
	},
}

func zinter(t *saga.Tx)      { zsetAlgebra(t, zsetQuery{op: zsetInter, numkeysAt: 1}) }
func zinterstore(t *saga.Tx) { zsetAlgebra(t, zsetQuery{op: zsetInter, numkeysAt: 2}) }
func zintercard(t *saga.Tx)  { zsetAlgebra(t, zsetQuery{op: zsetInter, numkeysAt: 1, card: true}) }

// inter reads the smallest input and looks up its members in the others.
func (q *zsetQuery) inter(t *saga.Tx) []zsetElement {
	if q.inputs[0].size == 0 {
		return nil
	}
	q.readAll(t, q.inputs[:1])
	return q.keepCommon(t, q.inputs[0].appendElements(nil))
}

// interCard returns the size of the intersection, but at most q.limit.
func (q *zsetQuery) interCard(t *saga.Tx) (n int64) {
	switch smallest := &q.inputs[0]; {
	case len(q.inputs) == 1:
		n = smallest.size
	case q.limit > 0 && q.limit < smallest.size && smallest.needsFetch():
		n = limitedCard(t, smallest.key, smallest.isSet, q.limit, func(members set.Members) int {
			chunk := zsetInput{isSet: true, entries: members}
			return len(q.keepCommon(t, chunk.appendElements(nil)))
		})
	default:
		n = int64(len(q.inter(t)))
	}
	if q.limit > 0 {
		n = min(n, q.limit)
	}
	return n
}

// keepCommon filters elements of the smallest input in place. It returns those that are in all other inputs, with their
// aggregated scores.
func (q *zsetQuery) keepCommon(t *saga.Tx, elements []zsetElement) []zsetElement {
	found := make([]int, len(elements))
	q.match(t, q.inputs[1:], elements, func(in *zsetInput, at int, score float64) {
		found[at]++
		elements[at].score = q.aggregate(elements[at].score, in.product(score))
	})
	kept := elements[:0]
	for i, e := range elements {
		if found[i] == len(q.inputs)-1 {
			kept = append(kept, e)
		}
	}
	return kept
}
