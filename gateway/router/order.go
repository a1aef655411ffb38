package router

import (
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
)

// This file decides which commands of a pipeline may be in flight together. A command depends on an earlier one if:
//
//   - they have a key in common;
//   - it enqueues work, and the earlier one writes in another way (see saga.Effects); or
//   - one of them is a barrier. A barrier is a command whose effects are unbounded or that may block. Under
//     pipeline-order strict, every command is a barrier.
//
// PUBLISH depends on all earlier commands, but only barriers depend on it; see Router.HoldPublish.
//
// Invariant: a command takes effect after all commands on which it depends. Therefore it starts only if each of those
// has completed, or has been sent over the same peer connection. In the second case the command follows them: it is
// marked as ordered, and the other node returns it unexecuted unless they have run (see peer/burst.go).

// awaitsRecoveryPoint reports whether a command must not be sent to other nodes yet. While this node holds its output
// for a recovery point, its new writes lie after that point. A write that depends on one of them could still reach
// another node before that node's position, and a rollback would then keep only the later write. Commands that have run
// inline are not recorded in the wave, so every write is taken to be dependent.
func (l *Loop) awaitsRecoveryPoint(cmd *command.Info) bool {
	return l.env.Log.HoldsRecords() && !cmd.CannotWrite()
}

// path is the way by which a command reaches its keys. A positive value is the number of the node to which the command
// is sent whole. For a set of commands, it is the path that all of them share.
type path int64

const (
	// noPath is the path of the empty set.
	noPath path = 0
	// unordered is the path of a command that cannot follow others or be followed. Such a command is held, waits at a
	// shard of this node, or runs as a saga, which may be restarted.
	unordered path = -1
)

// pathTo returns the path to the primary of a slot.
func pathTo(topo *topology.Topology, keySlot uint16) path {
	if primary := topo.Assignments[topo.Shard(keySlot)].Primary; primary != topo.Self && primary != 0 {
		return path(primary)
	}
	return unordered
}

// join returns the path of the union of two sets of commands.
func (p path) join(q path) path {
	switch {
	case p == noPath:
		return q
	case q == noPath || q == p:
		return p
	}
	return unordered
}

// access describes a command for the purpose of ordering it.
type access struct {
	keys    [][]byte
	effects saga.Effects
	path    path
	slot    uint16 // the slot of one of the keys, unless path is unordered
	call    bool   // it is not a single-key command
	blocks  bool   // it may block its client
	remote  bool   // it is a call that is known to have a key on another node
}

// wave summarizes the commands that a client has started or held since it last had none running. Commands are not
// removed when they complete, because a whole wave starts before the first reply arrives.
type wave struct {
	strict bool // every command is a barrier
	closed bool // no command from the client's input may join the wave
	size   int
	// chained is the number of calls that run after the wave's first call, in the same batch.
	chained int
	// combined is the number of combined reads, which no command can follow; see combine.go.
	combined int

	all, updates, barriers path   // the paths of these sets of commands
	forwarded, exclusive   keySet // the keys of the commands that were sent to other nodes, and of all others
	// returnable is true if a node may return one of the forwarded commands and still run later ones on its keys,
	// unless they are ordered. Without calls and ordered commands that cannot happen; see peer/barrier.go.
	returnable bool
}

// verdict is a wave's decision on whether a command may start.
type verdict uint8

const (
	mustWait verdict = iota
	mayStart
	mayFollow // it may start, but must be marked as ordered
)

func (w *wave) isBarrier(a *access) bool {
	return w.strict || a.blocks || a.effects&saga.Unbounded != 0
}

// admit returns the verdict for a command that comes after all commands of the wave.
func (w *wave) admit(a *access) verdict {
	after := w.barriers
	if w.isBarrier(a) {
		after = w.all
	} else if a.effects&saga.Enqueues != 0 {
		after = after.join(w.updates)
	}
	v := mayStart
	if after != noPath {
		if after == unordered || after != a.path {
			return mustWait
		}
		v = mayFollow
	}
	// A wave is routed with one topology, so forwarded commands that have a key in common have the same path.
	checksForwarded := a.call || w.returnable && a.path != unordered
	for _, key := range a.keys {
		switch {
		case w.exclusive.mayContain(key):
			return mustWait
		case !checksForwarded || !w.forwarded.mayContain(key):
		case a.path == unordered:
			return mustWait
		default:
			v = mayFollow
		}
	}
	if v == mayFollow && w.combined > 0 {
		return mustWait
	}
	return v
}

// add records a command that has started with verdict v, or that is held.
func (w *wave) add(a *access, v verdict) {
	w.size++
	w.all = w.all.join(a.path)
	if w.isBarrier(a) {
		w.barriers = w.barriers.join(a.path)
		return // Every later command depends on it, whatever its keys.
	}
	if a.effects&saga.Updates != 0 {
		w.updates = w.updates.join(a.path)
	}
	keys := &w.exclusive
	if a.path != unordered {
		keys, w.returnable = &w.forwarded, w.returnable || a.call || v == mayFollow
	}
	for _, key := range a.keys {
		keys.add(key)
	}
}

// addUnordered records a command that has not been forwarded, whatever its path was going to be.
func (w *wave) addUnordered(a access) {
	a.path = unordered
	w.add(&a, mayStart)
}
