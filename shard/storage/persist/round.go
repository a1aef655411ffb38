package persist

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/slot"
)

const (
	// maxPasses limits how often a round returns to the shards that it has not covered, and passDelay is the pause
	// before it does. Together they outlast a promotion, during which no inventory can be taken.
	maxPasses = 100
	passDelay = 50 * time.Millisecond
)

// errNotCovered means that some data would still depend on segments that a round is about to remove.
var errNotCovered = errors.New("persist: the checkpoints do not cover all shards")

// round writes the checkpoints of one round. It covers one shard at a time, so that a switchover or a split costs only
// the work that was done for that shard.
//
// Invariant: for each covered shard, there was a period after the round's start in which the shard did not pass from
// one log to another. All data that the node had of the shard throughout that period either has a checkpoint from that
// period, or is an arrival that starts at or after neededFrom. Open repeats whatever has happened to the data since.
type round struct {
	store        *Store
	shards       *shard.List
	holder       CopyHolder
	commandCount func() uint64

	written    []checkpoint // those of the covered shards
	neededFrom uint64       // the offset from which the journal must be kept
}

// write covers all shards. After an error, the caller must discard r.written.
func (r *round) write(ctx context.Context) error {
	if !r.holder.RepeatQueues() {
		return errNotCovered
	}
	// This includes the numbers that are not in use, because a replica can learn of a split before the node does.
	pending := make([]int, slot.Count)
	for n := range pending {
		pending[n] = n
	}
	for range maxPasses {
		var err error
		pending, err = r.pass(ctx, pending)
		if err != nil || len(pending) == 0 {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(passDelay):
		}
	}
	return errNotCovered
}

// pass tries to cover the given shards, and returns those that need another pass.
func (r *round) pass(ctx context.Context, shards []int) (pending []int, err error) {
	inventory, ok := r.holder.Inventory()
	if !ok {
		return shards, nil
	}
	for _, n := range shards {
		before := len(r.written)
		neededFrom, err := r.cover(ctx, n, &inventory)
		switch {
		case err == nil && !inventory.Transferred(n):
			r.neededFrom = min(r.neededFrom, neededFrom)
		case err == nil, errors.Is(err, errNotCovered), errors.Is(err, shard.ErrShardMoved):
			r.discardFrom(before)
			pending = append(pending, n)
		default:
			return nil, err
		}
	}
	return pending, nil
}

// cover writes a checkpoint of each copy of shard n, including the node's own. It returns the offset from which the
// shard's arrivals need the journal, or math.MaxUint64 if there are none.
func (r *round) cover(ctx context.Context, n int, inventory *Inventory) (neededFrom uint64, err error) {
	s, arrivals := r.store, inventory.Arrivals[n]
	if inventory.Transferred(n) {
		return 0, errNotCovered
	}
	if handles := r.shards.All(); n < len(handles) {
		switch state := handles[n].State(); {
		case !state.Closed:
			c, err := s.checkpointShard(ctx, handles[n], r.commandCount)
			if err != nil {
				return 0, err
			}
			r.written = append(r.written, c)
		case state.ImportedBytes > 0:
			s.log.Flush() // The store notes the start of the move when it writes that record.
			arrivals = append(slices.Clip(arrivals), Arrival{Log: OwnLog, Shard: n, Position: s.log.Last()})
		}
	}
	for _, source := range inventory.Copies[n] {
		c, err := s.checkpointCopy(ctx, source)
		if err != nil {
			return 0, err
		}
		r.written = append(r.written, c)
	}
	neededFrom = math.MaxUint64
	for _, a := range arrivals {
		neededFrom = min(neededFrom, s.startOf(a))
	}
	return neededFrom, nil
}

// discardFrom removes the checkpoints in r.written from index i onward.
func (r *round) discardFrom(i int) {
	for _, c := range r.written[i:] {
		_ = r.store.opts.FS.Remove(c.tempName()) // Otherwise the next round or Open removes it.
	}
	r.written = r.written[:i]
}
