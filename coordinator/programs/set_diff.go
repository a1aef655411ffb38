package programs

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/types/set"
)

var sdiffSpec = command.Spec{
	Name:       "sdiff",
	Number:     187,
	Group:      command.GroupSet,
	Since:      "1.0.0",
	Summary:    "Returns the members of the first set that are in none of the other sets",
	Complexity: "O(N), where N is the total number of members in all sets",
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

var sdiffstoreSpec = command.Spec{
	Name:       "sdiffstore",
	Number:     188,
	Group:      command.GroupSet,
	Since:      "1.0.0",
	Summary:    "Runs SDIFF and stores the result in a key",
	Complexity: "O(N), where N is the total number of members in all sets",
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

func sdiff(t *saga.Tx) {
	if len(t.Args) == 2 {
		replyWithSet(t)
		return
	}
	if members, ok := difference(t, t.Args[1:]); ok {
		writeMembers(t, members)
	}
}

func sdiffstore(t *saga.Tx) {
	if members, ok := difference(t, t.Args[2:]); ok {
		storeMembers(t, members)
	}
}

// difference returns the members of the first set that are in no other set, in their original order. If a key holds
// another type, it writes the error and ok is false.
func difference(t *saga.Tx, keys [][]byte) (members set.Members, ok bool) {
	if hasRepeats(keys[1:]) {
		keys = append(keys[:1:1], distinctKeys(keys[1:])...)
	}
	sets, ok := measureSets(t, keys)
	if !ok || sets[0].size == 0 {
		return noMembers, ok
	}
	first, others, sum := sets[0], sets[1:1], int64(0)
	for _, other := range sets[1:] {
		if bytes.Equal(other.key, first.key) {
			return noMembers, true
		}
		if other.size > 0 {
			others = append(others, other)
			sum += other.size
		}
	}
	members = first.readAll(t)
	// Choose between reading the other sets and looking up the first set's members in them. Reading and indexing a
	// member costs about twice as much as looking one up, and one pass of lookups is needed either way.
	longMembers := len(others) > fewLookups && sum*lookupBytesPerElement < int64(len(others))*int64(len(members))
	if longMembers || 2*sum < int64(len(others)-1)*first.size {
		return subtractByReading(t, members, others), true
	}
	// Larger sets go first, because they are likely to remove more members.
	slices.SortStableFunc(others, func(a, b setInput) int { return cmp.Compare(b.size, a.size) })
	for i := range others {
		if r := members.Parse(); r.Remaining == 0 {
			break
		}
		members = others[i].filter(t, set.DiffStep, members)
	}
	return members, true
}

// subtractByReading reads the other sets in full and subtracts them from members in one pass. It is the cheaper
// strategy when there are many other sets and they are small compared with the first.
func subtractByReading(t *saga.Tx, members set.Members, others []setInput) set.Members {
	total := totalMembers(others)
	readSets(t, others, total)
	excluded := set.NewBuilder(nil, total)
	t.Reserve(bucketBytes * bucketCount(total))
	index := newMemberIndex(t, total)
	for i := range others {
		index.addAll(&excluded, others[i].members)
	}
	r := members.Parse()
	kept := set.NewBuilder(nil, r.Remaining)
	for r.Remaining > 0 {
		member, encoded := r.Next()
		if bucket, _ := index.find(excluded.Bytes(), member, encoded); *bucket == 0 {
			kept.Add(encoded)
		}
	}
	return kept.End('*')
}
