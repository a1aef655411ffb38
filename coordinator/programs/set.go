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

// checkStepReply reports whether the step reply b indicates success. If b is an error, it is forwarded to the client.
func checkStepReply(t *saga.Tx, b []byte) bool {
	if b[0] != '-' {
		return true
	}
	v, _ := reply.Parse(b)
	t.Out.Error(reply.Error(v.Bulk))
	return false
}

// setInput is one input of a set operation.
type setInput struct {
	key     []byte
	size    int64
	members set.Members // nil until fetched from the shard
}

// The step that fetches a set's size returns the members instead if there are no more of them than one of these limits.
var (
	// If the command might not need the members, fetching them may save a step inline, or a round under a coordinator.
	maxEagerMembersInline, maxEagerMembers = []byte("16"), []byte("512")
	// maxEagerMembersFullRead applies if the command reads them all anyway. A limit is needed even then, because other
	// clients' calls may be waiting on the same round.
	maxEagerMembersFullRead = []byte("16384")
)

// measureSets returns the sets at keys with their sizes, and with their members if they are small. If a key holds
// another type, it writes the error and ok is false.
func measureSets(t *saga.Tx, keys [][]byte) (sets []setInput, ok bool) {
	if t.Mode().Coordinated() {
		return querySets(t, maxEagerMembers, keys)
	}
	return querySets(t, maxEagerMembersInline, keys)
}

// openSets returns the sets at keys with their sizes, for a command that will read them in full. It also fetches the
// members of every set within maxEagerMembersFullRead. If a key holds another type, it writes the error and ok is
// false.
func openSets(t *saga.Tx, keys [][]byte) (sets []setInput, ok bool) {
	return querySets(t, maxEagerMembersFullRead, keys)
}

// readSets fetches the members of every set that has not been read yet, in one round unless the sets are large. total
// is the combined size of the sets.
func readSets(t *saga.Tx, sets []setInput, total int) {
	chunked := t.Mode().RestartIfLarge(total)
	var steps []saga.Step
	for i := range sets {
		switch in := &sets[i]; {
		case in.members != nil:
		case chunked:
			in.members = readSet(t, in.key, int(in.size))
		default:
			steps = append(steps, saga.Step{Cmd: t.Find("smembers"), Args: [][]byte{nil, in.key}, Key: 1})
		}
	}
	if len(steps) == 0 {
		return
	}
	fetchInputs(t, steps)
	for i := range sets {
		if sets[i].members == nil {
			sets[i].members, steps = steps[0].Reply, steps[1:]
		}
	}
}

// totalMembers returns the combined size of the sets.
func totalMembers(sets []setInput) (n int) {
	for i := range sets {
		n += int(sets[i].size)
	}
	return n
}

// querySets returns the sets at keys with their sizes, and with their members if there are at most limit.
func querySets(t *saga.Tx, limit []byte, keys [][]byte) (sets []setInput, ok bool) {
	cmd, steps := t.Find(set.SmallMembersStep), t.Steps(len(keys))
	for i, key := range keys {
		steps[i] = saga.Step{Cmd: cmd, Args: t.StepArgs(nil, key, limit), Key: 1}
	}
	fetchInputs(t, steps)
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

// noMembers is the empty result of a set operation.
var noMembers = set.Members("*0\r\n")

// readAll returns the members of the set, fetching them if necessary.
func (in *setInput) readAll(t *saga.Tx) set.Members {
	if in.members != nil {
		return in.members
	}
	if t.Mode().RestartIfLarge(int(in.size)) {
		return readSet(t, in.key, int(in.size))
	}
	return fetchInput(t, "smembers", nil, in.key)
}

// typicalMemberBytes is the estimated size of a member in a reply.
const typicalMemberBytes = 16

// filter returns the members that are in this set if step is set.InterStep, and those that are not if step is
// set.DiffStep.
func (in *setInput) filter(t *saga.Tx, step string, members set.Members) set.Members {
	if in.members == nil {
		// The replies of whole steps would accumulate, one for each input.
		if t.Mode().RestartIfLarge(members.Parse().Remaining) || t.Mark() > maxChunkBytes {
			return filterInChunks(t, step, in.key, members)
		}
		return fetchInput(t, step, nil, in.key, members)
	}
	index := newMemberIndex(t, int(in.size))
	index.indexInPlace(in.members)
	r := members.Parse()
	kept := set.NewBuilder(make([]byte, 0, len(members)), r.Remaining)
	for r.Remaining > 0 {
		member, encoded := r.Next()
		if bucket, _ := index.find(in.members, member, encoded); (*bucket != 0) == (step == set.InterStep) {
			kept.Add(encoded)
		}
	}
	return kept.End('*')
}

// writeMembers replies with the result of a set operation.
func writeMembers(t *saga.Tx, members set.Members) {
	r := members.Parse()
	t.Out.Set(r.Remaining)
	t.Out.Raw(r.Rest())
}

// storeMembers stores the result of a set operation in the destination key and replies with its size.
func storeMembers(t *saga.Tx, members set.Members) {
	n := members.Parse().Remaining
	t.Out.Int(int64(n))
	if t.Mode().RestartIfLarge(n) {
		writer := chunkedSetWriter{t: t, key: t.Args[1]}
		members.EachChunk(t.Env().Chunks.PerStep, maxChunkBytes, writer.add)
		return
	}
	steps := t.Steps(1)
	steps[0] = saga.Step{
		Cmd: t.Find(set.StoreStep), Args: [][]byte{nil, t.Args[1], members, []byte(t.Cmd.Name)}, Key: 1,
	}
	t.DoAtPrepare(steps)
}

// replyWithSet replies with all members of the command's only set.
func replyWithSet(t *saga.Tx) {
	steps := t.Steps(1)
	steps[0] = saga.Step{Cmd: t.Find("smembers"), Args: [][]byte{nil, t.Args[1]}, Key: 1}
	t.DoAndReply(steps)
}
