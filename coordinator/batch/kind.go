package batch

import (
	"slices"

	"github.com/zeebo/xxh3"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
)

// kind classifies batches. Reads are batched separately, because they share their locks and finish sooner than writes.
type kind uint8

const (
	planReads     kind = iota // read-only calls whose steps are known in advance (see saga.Plan)
	planWrites                // write calls whose steps are known in advance
	programReads              // read-only calls that run a saga.Program
	programWrites             // write calls that run a saga.Program and do not conflict with each other
	repeatedCalls             // calls with identical arguments
	scriptCalls               // scripts and functions
	searches                  // calls that run node steps, which cannot share a round with other steps
	numKinds
	unbatched = numKinds
)

// formsGroups reports whether the calls of this kind that use a hot key are batched apart from the others.
func (k kind) formsGroups() bool { return k == planWrites || k == scriptCalls }

// groupKind returns the kind of group that the call can join, or unbatched. Unlike kindOf, it changes nothing.
func (b *Batcher[C]) groupKind(call *saga.Call) kind {
	if ok, readOnly := b.env.CanBatch(call); ok && !readOnly {
		return planWrites
	}
	if _, ok := b.env.ScriptKeys(call); ok && *b.unbatchable.counter(call) == 0 && !b.env.Monitored.Load() {
		return scriptCalls
	}
	return unbatched
}

// kindOf returns the kind of batch that the call can join, or unbatched.
func (b *Batcher[C]) kindOf(call *saga.Call) kind {
	if ok, readOnly := b.env.CanBatch(call); ok {
		if readOnly {
			return planReads
		}
		return planWrites
	}
	if _, ok := b.env.ScriptKeys(call); ok {
		if remaining := b.unbatchable.counter(call); *remaining > 0 {
			*remaining--
			return unbatched
		}
		if b.env.Monitored.Load() { // MONITOR would show a script twice if its batch were split.
			return unbatched
		}
		return scriptCalls
	}
	if b.env.CanRepeat(call) {
		h := hashArgs(call)
		repeated := h == b.lastHash
		b.lastHash = h
		if repeated {
			return repeatedCalls
		}
	}
	switch ok, readOnly := b.env.CanInterleave(call); {
	case !ok:
		return unbatched
	case b.env.ReadsSnapshot(call.Cmd):
		return searches
	case readOnly:
		return programReads
	}
	return programWrites
}

// hashArgs returns a hash of the call's arguments. Like the other hashes of this package, it needs no secret seed,
// because a collision only makes batches smaller or later.
func hashArgs(call *saga.Call) (hash uint64) {
	for _, arg := range call.Args {
		hash = xxh3.HashSeed(arg, hash)
	}
	return hash
}

// argBytes returns the total size of a call's arguments, including those of its queued commands.
func argBytes(call *saga.Call) (n int) {
	for _, arg := range call.Args {
		n += len(arg)
	}
	for i := range call.Queue {
		for _, arg := range call.Queue[i].Args {
			n += len(arg)
		}
	}
	return n
}

// usedKeys holds the hashes of all keys used by a batch's calls.
type usedKeys []usedKey

type usedKey struct {
	hash   uint64
	writes bool
}

// add appends the keys of a call.
func (u usedKeys) add(call *saga.Call) usedKeys {
	var scratch [8]command.KeyPos
	// On error, the call replies with that error and uses no keys.
	keys, _ := command.Keys(call.Cmd, call.Args, scratch[:0])
	for _, k := range keys {
		u = append(u, usedKey{xxh3.Hash(call.Args[k.Pos]), k.Access&command.RO == 0})
	}
	return u
}

// compatibleWith reports whether the call is free of conflicts with the batch. They conflict if both use the same key
// and at least one of them writes it.
func (u usedKeys) compatibleWith(call *saga.Call) bool {
	var scratch [8]usedKey
	for _, k := range usedKeys(scratch[:0]).add(call) {
		if slices.ContainsFunc(u, func(other usedKey) bool {
			return other.hash == k.hash && (other.writes || k.writes)
		}) {
			return false
		}
	}
	return true
}

// unbatchableScripts temporarily excludes a script from batching after it has forced a batch to be split. Each counter,
// indexed by script hash, is the number of calls that must still run unbatched.
type unbatchableScripts [256]uint16

// unbatchedCalls is the value to which a script's counter is set after a split. For a script that can never be batched,
// it limits the cost of failed batches to a few percent.
const unbatchedCalls = 4096

// unbatchedHotCalls replaces unbatchedCalls for the batch of a group, whose calls are many times slower by themselves.
const unbatchedHotCalls = 16

func (u *unbatchableScripts) counter(call *saga.Call) *uint16 {
	return &u[uint8(xxh3.Hash(call.Args[1]))]
}
