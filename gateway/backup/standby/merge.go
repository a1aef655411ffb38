package standby

import (
	"bytes"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/storage/archive"
)

// maxSteps limits the steps of one transaction, which has a step on every shard for each change.
const maxSteps = 1 << 15

// maxDefinitionBytes limits the operations on definitions in one transaction, because every shard gets a copy.
const maxDefinitionBytes = 2 * keyspace.MaxDefinitionBytes

const (
	errTooManyIndexes reloadError = "a restore point has too many changes of search indexes"
	errKeyPatterns    reloadError = "the source's key patterns have changed"
	errUnevenSwap     reloadError = "only some of the source's shards have swapped databases"
	errTooManyFlushes reloadError = "a restore point has too many flushes or swaps"
)

// rangeOps holds what is left of the plain operations of one range.
type rangeOps struct {
	*archive.Range
	rest []byte
	next keyspace.Op // the first operation in rest, after takeKeys
	size int         // the length of next

	definitionBytes int // of the operations that have been taken
}

// merge turns the operations of all ranges into one sequence of changes for shards with the given slots.
//
// The ranges have no key in common, so their operations on keys can be interleaved in any way. A swap of databases is
// in every range, and is applied once, when all of them have reached it. A flush is only in the ranges that had keys in
// the database and that the command covered, so it applies only to their slots. Equal flushes are still combined,
// because a shard can drop a whole database much faster than a part of it.
func merge(ranges []archive.Range, ops [][]byte, slots *topology.Slots) (changes []change, _ error) {
	all := make([]rangeOps, len(ranges))
	for i := range all {
		all[i] = rangeOps{Range: &ranges[i], rest: ops[i]}
	}
	for {
		keys, ended := change{changeKeys}, true
		for i := range all {
			var err error
			if keys, err = all[i].takeKeys(keys, slots.KeyPatterns()); err != nil {
				return nil, err
			}
			ended = ended && len(all[i].rest) == 0
		}
		if len(keys) > 1 {
			changes = append(changes, keys)
		}
		if ended {
			return changes, nil
		}
		c := takeFlush(all)
		if c == nil {
			c = takeSwap(all)
		}
		switch {
		case c == nil:
			return nil, errUnevenSwap
		case len(changes)*slots.Shards() > maxSteps:
			return nil, errTooManyFlushes
		}
		changes = append(changes, c)
	}
}

// takeKeys moves the operations up to the next flush or swap to dst.
func (r *rangeOps) takeKeys(dst change, patterns *topology.KeyPatterns) (change, error) {
	for ; len(r.rest) > 0; r.rest = r.rest[r.size:] {
		r.size = r.next.Parse(r.rest) // The archive's reader emits only whole operations.
		switch r.next.Scope {
		case keyspace.OnDatabases:
			return dst, nil
		case keyspace.OnKeyPatterns:
			next, err := topology.DecodeKeyPatterns(string(r.next.Payload))
			if err != nil || !next.SameActive(patterns) {
				return nil, errKeyPatterns
			}
		case keyspace.OnDefinitions:
			r.definitionBytes += r.size
			if r.definitionBytes > maxDefinitionBytes {
				return nil, errTooManyIndexes
			}
			fallthrough
		default:
			dst = append(dst, r.rest[:r.size]...)
		}
	}
	r.next = keyspace.Op{}
	return dst, nil
}

// takeFlush takes the flush of the lowest database from the ranges in which it comes next. FLUSHALL visits the
// databases in that order. The result is nil if no range continues with a flush.
func takeFlush(all []rangeOps) change {
	lowest := keyspace.Databases
	for i := range all {
		if db, ok := all[i].next.Flushes(); ok {
			lowest = min(lowest, db)
		}
	}
	if lowest == keyspace.Databases {
		return nil
	}
	slots := make([]byte, slot.Count/8)
	for i := range all {
		r := &all[i]
		if db, ok := r.next.Flushes(); ok && db == lowest {
			for s := r.First; s < r.First+r.Slots; s++ {
				slots[s/8] |= 1 << (s % 8)
			}
			r.rest = r.rest[r.size:]
		}
	}
	return slices.Concat(change{changeFlush, byte(lowest)}, slots)
}

// takeSwap takes the swap that comes next in all ranges. The result is nil if there is none.
func takeSwap(all []rangeOps) change {
	a, b, ok := all[0].next.Swaps()
	differs := func(r rangeOps) bool { return !bytes.Equal(r.next.Payload, all[0].next.Payload) }
	if !ok || slices.ContainsFunc(all, differs) {
		return nil
	}
	for i := range all {
		all[i].rest = all[i].rest[all[i].size:]
	}
	return change{changeSwap, byte(a), byte(b)}
}

// flushEverything returns the changes that delete all keys and definitions.
func flushEverything() []change { return []change{{changeFlushAll}} }
