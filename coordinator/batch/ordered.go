package batch

import (
	"github.com/troupedb/troupe/coordinator/saga"
)

// A client's pipelined calls must run in order if they may use the same keys, so each call normally waits for the reply
// to the previous one. Identical calls and scripts are exceptions, because they can run sequentially within one batch.

// CanAddOrdered reports whether the call can join the same batch as the client's previous call and run after it. The
// result is valid only until the loop runs anything else. Before calling AddOrdered, the caller must check that none of
// the client's other pending calls use the same keys.
func (b *Batcher[C]) CanAddOrdered(client C, call *saga.Call) bool {
	batch := b.collectingFor(client, b.orderedKind(call))
	return batch != nil && batch.fits(call) && b.accepts(call)
}

// collectingFor returns the batch of the given kind that has a call of the client and accepts more, or nil.
func (b *Batcher[C]) collectingFor(client C, k kind) *Batch[C] {
	if k == unbatched {
		return nil
	}
	for q := range b.allQueues {
		if q.kind == k && q.collecting != nil && q.collecting.nextCallOf(client, 0) >= 0 {
			return q.collecting
		}
	}
	return nil
}

// AddOrdered appends the call to the batch that holds the client's previous call. CanAddOrdered must have just returned
// true for it.
func (b *Batcher[C]) AddOrdered(client C, ticket uint64, call *saga.Call) {
	b.collectingFor(client, b.orderedKind(call)).add(member[C]{client, ticket}, call)
}

// orderedKind returns the kind of batch in which the call can run after its client's earlier calls, or unbatched if
// there is none.
func (b *Batcher[C]) orderedKind(call *saga.Call) kind {
	switch _, isScript := b.env.ScriptKeys(call); {
	case b.env.CanRepeat(call):
		return repeatedCalls
	case isScript && *b.unbatchable.counter(call) == 0:
		return scriptCalls
	}
	return unbatched
}
