package programs

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/set"
)

var setCommands = []saga.Command{
	{Spec: &sdiffSpec, Run: sdiff, SharesLocks: alwaysShared},
	{Spec: &sdiffstoreSpec, Run: sdiffstore},
	{Spec: &sinterSpec, Run: sinter, SharesLocks: alwaysShared},
	{Spec: &sintercardSpec, Run: sintercard, SharesLocks: alwaysShared},
	{Spec: &sinterstoreSpec, Run: sinterstore},
	{Spec: &smoveSpec, Run: smove},
	{Spec: &sunionSpec, Run: sunion, SharesLocks: alwaysShared},
	{Spec: &sunionstoreSpec, Run: sunionstore},
}

// setReplied tells whether b is a step's answer and not an error, which it
// passes on.
func checkStepReply(t *saga.Tx, b []byte) bool {
	if b[0] != '-' {
		return true
	}
	v, _ := reply.Parse(b)
	t.Out.Error(reply.Error(v.Bulk))
	return false
}

// setInput is a set that a command reads.
type setInput struct {
	key     []byte
	size    int64
	members set.Members // nil: they are at its shard
}

// Up to fewMembers of a set travel at once, instead of their number, if another command may do without them, and up to
// mostMembers if not, where calls of other clients wait too.
var maxEagerMembers, maxEagerMembersFullRead = []byte("512"), []byte("16384")

// measureSets returns the sets at keys. If steps travel, small ones are brought with the first round. ok is false, and the
// error is written, if a key holds another type.
func measureSets(t *saga.Tx, keys [][]byte) (sets []setInput, ok bool) {
	if t.Mode().Coordinated() {
		return querySets(t, set.SmallMembersStep, maxEagerMembers, keys)
	}
	return querySets(t, "scard", nil, keys)
}

// openSets returns the sets at keys, which will all be read, or writes the error. Those that are not large have their members.
func openSets(t *saga.Tx, keys [][]byte) (sets []setInput, ok bool) {
	return querySets(t, set.SmallMembersStep, maxEagerMembersFullRead, keys)
}

// readSets brings the members of sets that have none yet, all in one round if the sets are not large. total is their size.
func readSets(t *saga.Tx, sets []setInput, total int) {
	long := t.Mode().NeedsSlicing(total)
	var steps []saga.Step
	for i := range sets {
		switch in := &sets[i]; {
		case in.members != nil:
		case long:
			in.members = readSet(t, in.key, int(in.size))
		default:
			steps = append(steps, saga.Step{Cmd: t.Find("smembers"), Args: [][]byte{nil, in.key}, Key: 1})
		}
	}
	if len(steps) == 0 {
		return
	}
	t.Do(steps)
	for i := range sets {
		if sets[i].members == nil {
			sets[i].members, steps = steps[0].Reply, steps[1:]
		}
	}
}

// sizeOf returns how many members sets have together.
func totalMembers(sets []setInput) (n int) {
	for i := range sets {
		n += int(sets[i].size)
	}
	return n
}

// askSets runs a command on each of keys that replies with the members of a set or their number. most is its argument behind
// the key, nil: it has none.
func querySets(t *saga.Tx, name string, limit []byte, keys [][]byte) (sets []setInput, ok bool) {
	argc := 2
	if limit != nil {
		argc = 3
	}
	cmd, args := t.Find(name), make([][]byte, 0, argc*len(keys))
	steps := t.Steps(len(keys))
	for i, key := range keys {
		args = append(args, nil, key, limit)[:argc*(i+1)]
		steps[i] = saga.Step{Cmd: cmd, Args: args[argc*i : argc*(i+1) : argc*(i+1)], Key: 1}
	}
	t.Do(steps)
	sets = make([]setInput, len(keys))
	for i := range steps {
		b := steps[i].Reply
		if !checkStepReply(t, b) {
			return nil, false
		}
		v, _ := reply.Parse(b)
		sets[i] = setInput{key: keys[i], size: v.Int}
		if b[0] != ':' {
			sets[i].size, sets[i].members = int64(v.Len), b
		}
	}
	return sets, true
}

// noMembers is the outcome of set algebra that is empty.
var noMembers = set.Members("*0\r\n")

// all returns the members of the set.
func (in *setInput) readAll(t *saga.Tx) set.Members {
	if in.members != nil {
		return in.members
	}
	if t.Mode().NeedsSlicing(int(in.size)) {
		return readSet(t, in.key, int(in.size))
	}
	return t.DoOne(t.Find("smembers"), nil, in.key)
}

// memberBytes is about how many bytes a member has in a reply.
const typicalMemberBytes = 16

// filter returns those of members that filter, a step of package set, leaves at the set.
func (in *setInput) filter(t *saga.Tx, filter string, members set.Members) set.Members {
	if in.members == nil {
		if t.Mode().NeedsSlicing(members.Parse().Left) {
			return filterInChunks(t, filter, in.key, members)
		}
		return t.DoOne(t.Find(filter), nil, in.key, members)
	}
	index := newMemberIndex(t, int(in.size))
	index.indexInPlace(in.members)
	r := members.Parse()
	left := set.NewBuilder(make([]byte, 0, len(members)), r.Left)
	for r.Left > 0 {
		member, encoded := r.Next()
		if bucket, _ := index.find(in.members, member, encoded); (*bucket != 0) == (filter == set.InterStep) {
			left.Add(encoded)
		}
	}
	return left.End('*')
}

// writeMembers replies with the outcome of a command.
func writeMembers(t *saga.Tx, members set.Members) {
	r := members.Parse()
	t.Out.Set(r.Left)
	t.Out.Raw(r.Rest())
}

// storeMembers makes the outcome of a STORE command the value of its
// destination, and replies with its size.
func storeMembers(t *saga.Tx, members set.Members) {
	n := members.Parse().Left
	t.Out.Int(int64(n))
	if t.Mode().NeedsSlicing(n) {
		to := chunkedSetWriter{t: t, key: t.Args[1]}
		members.EachChunk(t.Env().Slices.PerStep, maxChunkBytes, to.add)
		return
	}
	steps := t.Steps(1)
	steps[0] = saga.Step{
		Cmd: t.Find(set.StoreStep), Args: [][]byte{nil, t.Args[1], members, []byte(t.Cmd.Name)}, Key: 1,
	}
	t.DoAtPrepare(steps)
}

// wholeSet replies with the only set of a command, as it is.
func replyWithSet(t *saga.Tx) {
	steps := t.Steps(1)
	steps[0] = saga.Step{Cmd: t.Find("smembers"), Args: [][]byte{nil, t.Args[1]}, Key: 1}
	t.DoAndReply(steps)
}
