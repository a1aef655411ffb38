package peer

import (
	"hash/maphash"
	"sync/atomic"

	"github.com/troupedb/troupe/shard/engine"
)

// barrier keeps a client's commands in order while a shard moves. If a node refuses a command because the shard has not
// arrived yet, it must also refuse the later commands that are in flight, even if the shard arrives in the meantime.
//
// Each request therefore carries a generation, which the sender increments after a refusal. Once a shard has refused a
// request, it refuses all requests of that generation or older.
//
// If the shard has refused a request only because its key is in doubt, the barrier is raised for that key alone. Such a
// request is resent again and again, and would otherwise take the requests for all other keys with it each time.
type barrier struct {
	lowest atomic.Uint64 // the lowest generation that may pass

	// These fields are guarded by the shard's mailbox lock.
	lowestByKey  map[keyHash]uint64 // the lowest generation that may pass, for keys that have been in doubt
	lowestForAll uint64             // the maximum of lowestByKey
}

// maxBarrierKeys limits the number of keys for which a barrier is raised individually.
const maxBarrierKeys = 1024

// keyHash identifies a key. A collision only causes a request to be resent.
type keyHash uint64

var keySeed = maphash.MakeSeed()

func hashKey(r *engine.Request) keyHash {
	return keyHash(maphash.Bytes(keySeed, r.Args[r.Key]) + uint64(r.DB))
}

// blocks reports whether requests of the given generation must be refused.
func (b *barrier) blocks(generation uint64) bool { return generation < b.lowest.Load() }

// raise records that a request of the given generation was refused.
func (b *barrier) raise(generation uint64) {
	for {
		prev := b.lowest.Load()
		if generation < prev || b.lowest.CompareAndSwap(prev, generation+1) {
			return
		}
	}
}

// admit reports whether a request may pass. Otherwise it marks the request as refused, and as in doubt if the barrier
// is raised only for its key. The caller must hold the shard's mailbox lock.
func (b *barrier) admit(r *engine.Request, generation uint64) bool {
	if b.blocks(generation) {
		r.Refused = true
	} else if generation < b.lowestForAll && generation < b.lowestByKey[hashKey(r)] {
		r.Refused, r.InDoubt = true, true
	}
	return !r.Refused
}

// raiseFor records that r, a request of the given generation, was refused. The caller must hold the shard's mailbox
// lock.
func (b *barrier) raiseFor(r *engine.Request, generation uint64) {
	if !r.InDoubt {
		b.raise(generation)
		return
	}
	if b.lowestByKey == nil {
		b.lowestByKey = map[keyHash]uint64{}
	}
	key := hashKey(r)
	b.lowestByKey[key] = max(b.lowestByKey[key], generation+1)
	b.lowestForAll = max(b.lowestForAll, generation+1)
	if len(b.lowestByKey) > maxBarrierKeys {
		b.raise(b.lowestForAll - 1) // This covers all the keys, and costs the others one more round trip.
		b.lowestByKey = nil
	}
}

// barriers holds a connection's barrier for each shard. Only the connection's event loop may use it.
type barriers struct {
	byShard []*barrier
	newest  uint64 // the highest generation that has arrived
}

func newBarriers(shards int) barriers {
	byShard, storage := make([]*barrier, shards), make([]barrier, shards)
	for i := range byShard {
		byShard[i] = &storage[i]
	}
	return barriers{byShard: byShard}
}

// forRequest returns the barrier that a request for the given shard must pass. The barrier of a shard that is newer
// than the connection starts out raised, because the shard's parent may be refusing earlier requests for the same keys.
func (bs *barriers) forRequest(shard int, generation uint64) *barrier {
	bs.newest = max(bs.newest, generation)
	for len(bs.byShard) <= shard {
		b := &barrier{}
		b.raise(bs.newest)
		bs.byShard = append(bs.byShard, b)
	}
	return bs.byShard[shard]
}
