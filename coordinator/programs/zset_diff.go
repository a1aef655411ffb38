package programs

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
)

var zdiffSpec = command.Spec{
	Name:    "zdiff",
	Number:  237,
	Group:   command.GroupSortedSet,
	Since:   "6.2.0",
	Summary: "Returns the members of the first sorted set that are in none of the others",
	Complexity: "Up to O(L + (N-K)log(N)), where L is the total size of all inputs, N is the size of the first and K " +
		"is the size of the result",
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
		{Name: "withscores", Type: command.ArgPureToken, Token: "WITHSCORES", Optional: true},
	},
}

var zdiffstoreSpec = command.Spec{
	Name:    "zdiffstore",
	Number:  238,
	Group:   command.GroupSortedSet,
	Since:   "6.2.0",
	Summary: "Runs ZDIFF and stores the result in a key",
	Complexity: "Up to O(L + (N-K)log(N)), where L is the total size of all inputs, N is the size of the first and K " +
		"is the size of the result",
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
	},
}

func zdiff(t *saga.Tx)      { zsetAlgebra(t, zsetQuery{op: zsetDiff, numkeysAt: 1}) }
func zdiffstore(t *saga.Tx) { zsetAlgebra(t, zsetQuery{op: zsetDiff, numkeysAt: 2}) }

// diff reads the first input and looks up its members in the others.
func (q *zsetQuery) diff(t *saga.Tx) []zsetElement {
	if q.inputs[0].size == 0 {
		return nil
	}
	q.readAll(t, q.inputs[:1])
	elements := q.inputs[0].appendElements(nil)
	excluded := make([]bool, len(elements))
	q.match(t, q.inputs[1:], elements, func(_ *zsetInput, at int, _ float64) { excluded[at] = true })
	kept := elements[:0]
	for i, e := range elements {
		if !excluded[i] {
			kept = append(kept, e)
		}
	}
	return kept
}
