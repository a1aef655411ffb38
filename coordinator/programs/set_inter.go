package programs

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/set"
)

var sinterSpec = command.Spec{
	Name:       "sinter",
	Number:     196,
	Group:      command.GroupSet,
	Since:      "1.0.0",
	Summary:    "Returns the members common to all the given sets",
	Complexity: "Up to O(N*M), where N is the size of the smallest set and M is the number of sets",
	Arity:      -2,
	Flags:      command.ReadOnly,
	ACL:        command.CatSet,
	Keys: []command.KeySpec{
		{Access: command.RO | command.Access, Begin: command.Begin{Index: 1}, Find: command.Find{Last: -1, Step: 1}},
	},
	Tips:  []string{"nondeterministic_output_order"},
	Route: command.RouteSaga,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey, Multiple: true},
	},
}

var sintercardSpec = command.Spec{
	Name:       "sintercard",
	Number:     197,
	Group:      command.GroupSet,
	Since:      "7.0.0",
	Summary:    "Counts the members common to all the given sets, up to an optional limit",
	Complexity: "Up to O(N*M), where N is the size of the smallest set and M is the number of sets",
	Arity:      -3,
	Flags:      command.ReadOnly | command.MovableKeys,
	ACL:        command.CatSet,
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

var sinterstoreSpec = command.Spec{
	Name:       "sinterstore",
	Number:     198,
	Group:      command.GroupSet,
	Since:      "1.0.0",
	Summary:    "Runs SINTER and stores the result in a key",
	Complexity: "Up to O(N*M), where N is the size of the smallest set and M is the number of sets",
	Arity:      -3,
	Flags:      command.Write | command.DenyOOM,
	ACL:        command.CatSet,
	Keys: []command.KeySpec{
		{Access: command.OW | command.Update, Begin: command.Begin{Index: 1}, Find: command.Find{Step: 1}},
		{Access: command.RO | command.Access, Begin: command.Begin{Index: 2}, Find: command.Find{Last: -1, Step: 1}},
	},
	Route: command.RouteSaga,
	Args: []command.Arg{
		{Name: "destination", Type: command.ArgKey},
		{Name: "key", Type: command.ArgKey, KeySpec: 1, Multiple: true},
	},
}

const (
	errSetTooManyKeys   reply.Error = "ERR Number of keys can't be greater than number of args"
	errSetNegativeLimit reply.Error = "ERR LIMIT can't be negative"
)

func sinter(t *saga.Tx) {
	if len(t.Args) == 2 {
		replyWithSet(t)
		return
	}
	if sets, ok := setsBySize(t, t.Args[1:]); ok {
		writeMembers(t, intersection(t, sets))
	}
}

func sinterstore(t *saga.Tx) {
	if sets, ok := setsBySize(t, t.Args[2:]); ok {
		storeMembers(t, intersection(t, sets))
	}
}

func sintercard(t *saga.Tx) {
	keys, limit, ok := parseIntercard(t)
	if !ok {
		return
	}
	sets, ok := setsBySize(t, keys)
	if !ok {
		return
	}
	n := int64(0)
	switch {
	case len(sets) == 0:
	case len(sets) == 1:
		n = sets[0].size
	case limit > 0 && limit < sets[0].size && sets[0].members == nil:
		n = limitedCard(t, sets[0].key, true, limit, func(members set.Members) int {
			return filterAll(t, members, sets[1:]).Parse().Remaining
		})
	default:
		n = int64(intersection(t, sets).Parse().Remaining)
	}
	if limit > 0 {
		n = min(n, limit)
	}
	t.Out.Int(n)
}

// parseIntercard parses numkeys, the keys and LIMIT, where 0 means no limit. On failure it writes the error reply.
func parseIntercard(t *saga.Tx) (keys [][]byte, limit int64, ok bool) {
	n, ok := num.ParseInt(t.Args[1])
	if !ok || n < 1 {
		t.Out.Error(reply.ErrNumKeys)
		return nil, 0, false
	}
	if n > int64(len(t.Args)-2) {
		t.Out.Error(errSetTooManyKeys)
		return nil, 0, false
	}
	keys, rest := t.Args[2:2+n], t.Args[2+n:]
	for ; len(rest) > 0; rest = rest[2:] {
		if len(rest) == 1 || !engine.IsKeyword(rest[0], "LIMIT") {
			t.Out.Error(reply.ErrSyntax)
			return nil, 0, false
		}
		if limit, ok = num.ParseInt(rest[1]); !ok || limit < 0 {
			t.Out.Error(errSetNegativeLimit)
			return nil, 0, false
		}
	}
	return keys, limit, true
}

// setsBySize returns the distinct sets at keys, ordered by size and then by key. It returns no sets if any of them is
// empty. If a key holds another type, it writes the error and ok is false.
func setsBySize(t *saga.Tx, keys [][]byte) (sets []setInput, ok bool) {
	sets, ok = measureSets(t, distinctKeys(keys))
	if !ok || slices.ContainsFunc(sets, func(in setInput) bool { return in.size == 0 }) {
		return nil, ok
	}
	slices.SortFunc(sets, func(a, b setInput) int {
		return cmp.Or(cmp.Compare(a.size, b.size), bytes.Compare(a.key, b.key))
	})
	return sets, true
}

// intersection returns the members of the first set that are in all other sets, in their original order. The result is
// empty if there are no sets.
func intersection(t *saga.Tx, sets []setInput) set.Members {
	if len(sets) == 0 {
		return noMembers
	}
	return filterAll(t, sets[0].readAll(t), sets[1:])
}

// filterAll returns the members that are in all of the given sets.
func filterAll(t *saga.Tx, members set.Members, sets []setInput) set.Members {
	for i := range sets {
		if r := members.Parse(); r.Remaining == 0 {
			break
		}
		members = sets[i].filter(t, set.InterStep, members)
	}
	return members
}

// intercardChunk is how many members of the smallest input limitedCard tests per round. The first round tests at most
// twice the limit, because that is often enough.
const intercardChunk = 1000

// limitedCard counts the members of the set or sorted set at key that are also in the other inputs, and stops early
// once the count reaches limit. countCommon returns how many of the given members are in all other inputs.
func limitedCard(t *saga.Tx, key []byte, isSet bool, limit int64, countCommon func(set.Members) int) (n int64) {
	cursor, count, tested := zero, min(intercardChunk, 2*limit), 0
	for {
		scan, args := "sscan", [][]byte{nil, key, cursor, []byte("COUNT"), num.AppendInt(nil, count)}
		if !isSet {
			scan, args = "zscan", append(args, []byte("NOSCORES"))
		}
		_, b := reply.Parse(fetchInput(t, scan, args...))
		next, b := reply.Parse(b)
		n += int64(countCommon(b))
		if cursor = next.Bulk; n >= limit || string(cursor) == "0" {
			return n
		}
		tested += set.Members(b).Parse().Remaining
		t.Mode().RestartIfLarge(tested)
		count = intercardChunk
	}
}
