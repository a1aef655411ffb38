package peer

import "sync/atomic"

// barrier keeps a client's commands in order while a shard moves. If a node refuses a command because the shard has not
// arrived yet, it must also refuse the later commands that are in flight, even if the shard arrives in the meantime.
//
// Each request therefore carries a generation, which the sender increments after a refusal. Once a shard has refused a
// request, it refuses all requests of that generation or older.
type barrier struct {
	lowest atomic.Uint64 // the lowest generation that may pass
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
