package peer

import "sync/atomic"

// barrier keeps a client's commands in order while a shard moves: if its node refuses one command, as the
// shard is not there yet, it must also refuse the later ones that are in flight, even if the shard has
// arrived meanwhile. So the requests of a stream carry a generation, which the sender increments after a
// refusal, and a shard that has refused a request refuses all of that generation and older ones. The
// barrier has the first generation that may pass for each shard.
type barrier []atomic.Uint64

func newBarrier(shards int) barrier { return make(barrier, shards) }

// holds tells whether requests of this generation are refused.
func (b barrier) blocks(shard int, generation uint64) bool { return generation < b[shard].Load() }

// raise notes that a request of this generation was refused.
func (b barrier) raise(shard int, generation uint64) {
	for {
		prev := b[shard].Load()
		if generation < prev || b[shard].CompareAndSwap(prev, generation+1) {
			return
		}
	}
}
