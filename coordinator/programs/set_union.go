package programs

import (
	"bytes"
	"slices"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/bulk"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/set"
)

var sunionSpec = command.Spec{
	Name:       "sunion",
	Number:     214,
	Group:      command.GroupSet,
	Since:      "1.0.0",
	Summary:    "Returns the members that are in at least one of the given sets",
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

var sunionstoreSpec = command.Spec{
	Name:       "sunionstore",
	Number:     215,
	Group:      command.GroupSet,
	Since:      "1.0.0",
	Summary:    "Runs SUNION and stores the result in a key",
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

func sunion(t *saga.Tx) {
	if len(t.Args) == 2 {
		replyWithSet(t)
		return
	}
	if sets, ok := openSets(t, distinctKeys(t.Args[1:])); ok {
		writeUnion(t, t.Out, sets)
	}
}

func sunionstore(t *saga.Tx) {
	dst, keys := t.Args[1], t.Args[2:]
	sets, ok := openSets(t, distinctKeys(keys))
	switch {
	case !ok:
	case t.Mode().RestartIfLarge(totalMembers(sets)) &&
		!slices.ContainsFunc(keys, func(key []byte) bool { return bytes.Equal(key, dst) }):
		// The first chunk overwrites the destination, which is why the destination must not be one of the sources.
		union := chunkedSetWriter{t: t, key: dst} // the destination set removes duplicates
		for i := range sets {
			sets[i].eachChunk(t, union.add)
		}
		t.Out.Int(union.size)
	default:
		var union reply.Writer
		writeUnion(t, &union, sets)
		storeMembers(t, union.Buf)
	}
}

// maxSortedUnion is the largest union of integers that is returned sorted. Up to about this size, Redis builds the
// union as an intset.
const maxSortedUnion = 1024

// writeUnion writes the union of the sets. A small union of integers is written in ascending order. Otherwise members
// appear set by set, with the largest set last because the last set does not need to be indexed.
func writeUnion(t *saga.Tx, w *reply.Writer, sets []setInput) {
	total, largestSize, largest := 0, 0, 0
	readSets(t, sets, totalMembers(sets))
	for i := range sets {
		r := sets[i].members.Parse()
		total += r.Remaining
		if r.Remaining > largestSize {
			largestSize, largest = r.Remaining, i
		}
	}
	if total <= maxSortedUnion && writeSortedUnion(w, sets, total) {
		return
	}
	found := set.NewBuilder(bulk.Reserve(w.Buf, len(sets[largest].members)), total)
	t.Reserve(bucketBytes * bucketCount(total-largestSize))
	index := newMemberIndex(t, total-largestSize)
	for i := range sets {
		if i != largest {
			index.addAll(&found, sets[i].members)
		}
	}
	index.appendMissing(&found, sets[largest].members)
	w.Buf = found.End(setTypeByte(w))
}

// setTypeByte returns the RESP type byte for a set reply.
func setTypeByte(w *reply.Writer) byte {
	if w.Resp3() {
		return '~'
	}
	return '*'
}

// writeSortedUnion writes the union in ascending order if all members are integers, and reports whether it did. total
// is the number of members before duplicates are removed.
func writeSortedUnion(w *reply.Writer, sets []setInput, total int) bool {
	var ints []int64
	for i := range sets {
		for r := sets[i].members.Parse(); r.Remaining > 0; {
			member, _ := r.Next()
			n, ok := num.ParseInt(member)
			if !ok {
				return false
			}
			if ints == nil {
				ints = make([]int64, 0, total)
			}
			ints = append(ints, n)
		}
	}
	slices.Sort(ints)
	ints = slices.Compact(ints)
	w.Set(len(ints))
	for _, n := range ints {
		w.BulkInt(n)
	}
	return true
}
