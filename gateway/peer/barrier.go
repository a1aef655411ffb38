package peer

import "sync/atomic"

// barrier keeps a client's commands in order while a shard moves. If a node refuses a command because the shard has not
// arrived yet, it must also refuse the later commands that are in flight, even if the shard arrives in the meantime.
//
// Each request therefore carries a generation, which the sender increments after a refusal. Once a shard has refused a
// request, it refuses all requests of that generation or older. For each shard, the barrier stores the lowest
// generation that may pass.
type barrier []atomic.Uint64

func newBarrier(shards int) barrier { return make(barrier, shards) }

// blocks reports whether requests of the given generation must be refused for the shard.
func (b barrier) blocks(shard int, generation uint64) bool { return generation < b[shard].Load() }

// raise records that a request of the given generation was refused for the shard.
func (b barrier) raise(shard int, generation uint64) {
	for {
		prev := b[shard].Load()
		if generation < prev || b[shard].CompareAndSwap(prev, generation+1) {
			return
		}
	}
}
