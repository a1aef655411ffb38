package batch

import (
	"bytes"
	"slices"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/reply"
)

const (
	// MaxCalls is the maximum number of calls in a batch, except as described at manyShards.
	MaxCalls = 64
	// MaxCallBytes limits the size of a call's arguments, because a larger call gains nothing from batching.
	MaxCallBytes = 16 << 10
	// maxBytes is the soft limit on the size of a batch's arguments or replies.
	maxBytes = 256 << 10
	// A batch of scripts is full once it has maxScriptBytes of arguments, so that its writes fit into one round. Unless
	// it belongs to a group, it is also limited to maxScriptKeys, which keeps it from conflicting with most others.
	maxScriptKeys  = 256
	maxScriptBytes = saga.MaxWorkspaceBytes / 2
)

// Batch is a list of calls of one kind that run as one saga.
type Batch[C Client] struct {
	batcher *Batcher[C]
	queue   *queue[C]
	saga    Saga

	call    saga.Call   // the call that executes the batch
	calls   saga.Batch  // the clients' calls
	members []member[C] // the recipient of each call's reply
	args    argbuf.List // the memory of the calls' arguments
	out     reply.Writer
	pinned  bool // Host.RunAlone has been given one of the calls, so the memory must not be reused.

	keys         usedKeys // for programWrites
	declaredKeys int      // for scriptCalls
	hash         uint64   // the argument hash, for repeatedCalls
}

// member identifies the recipient of the reply to one call of a batch.
type member[C Client] struct {
	client C
	ticket uint64
}

// open makes b an empty batch for the queue, which is set up for the given call.
func (b *Batch[C]) open(q *queue[C], call *saga.Call) {
	env := b.batcher.env
	b.queue, b.keys, b.declaredKeys = q, b.keys[:0], 0
	b.out = reply.Writer{Buf: b.out.Buf[:0], Proto: call.Out.Proto}
	b.call = b.calls.Reset(env, call.DB, call.Now, &b.out)
	b.calls.Hot = q.serial
	switch q.kind {
	case programReads, programWrites, searches:
		b.calls.SetInterleaved()
	case repeatedCalls:
		b.calls.SetRepeated(env, &b.call)
		b.hash = hashArgs(call)
	case scriptCalls:
		b.calls.SetScripts(env, &b.call)
	}
}

// fits reports whether a call of the batch's kind can be added.
func (b *Batch[C]) fits(call *saga.Call) bool {
	if len(b.members) >= b.queue.maxCalls || b.args.Size() >= maxBytes || b.call.DB != call.DB ||
		b.out.Proto != call.Out.Proto {
		return false
	}
	switch b.queue.kind {
	case programWrites:
		return b.keys.compatibleWith(call)
	case repeatedCalls:
		first := &b.calls.Calls[0]
		return first.Cmd == call.Cmd && slices.EqualFunc(first.Args[1:], call.Args[1:], bytes.Equal)
	case scriptCalls:
		return (b.declaredKeys < maxScriptKeys || b.queue.serial) && b.args.Size() < maxScriptBytes
	}
	return true
}

// add adds a copy of the call.
func (b *Batch[C]) add(m member[C], call *saga.Call) {
	switch b.members = append(b.members, m); b.queue.kind {
	case programWrites:
		b.keys = b.keys.add(call)
	case scriptCalls:
		keys, _ := b.batcher.env.ScriptKeys(call)
		b.declaredKeys += keys
	}
	b.calls.Delegated = b.calls.Delegated || call.Delegation != nil
	b.calls.FollowsUp = b.calls.FollowsUp || b.batcher.env.FollowsUp(call)
	n := len(b.calls.Calls)
	b.calls.Calls = slices.Grow(b.calls.Calls, 1)[:n+1] // This reuses the Queue of the element's previous call.
	// The calls can share the batch's writer, because it is still empty and all calls use the same protocol version.
	call.CloneInto(&b.calls.Calls[n], &b.args, &b.out)
}

// Call returns the call that executes the batch. It is valid until End.
func (b *Batch[C]) Call() *saga.Call { return &b.call }

// FirstClient returns the client of the batch's first call.
func (b *Batch[C]) FirstClient() C { return b.members[0].client }

// Reply gives each client its part of the reply of a batch that has succeeded.
func (b *Batch[C]) Reply(out []byte) {
	from := 0
	for i, m := range b.members {
		to := b.calls.Ends[i]
		if to == saga.RunSeparately {
			b.runAlone(i, nil)
			continue
		}
		m.client.Done(m.ticket, out[from:to:to])
		from = to
	}
	if b.queue.serial {
		b.batcher.env.GroupedCalls.Add(uint64(len(b.members)))
	}
	b.queue.adjustLimit(len(b.members), len(out), b.batcher.env.Shards.Len())
}

// Fail gives every client the same error reply.
func (b *Batch[C]) Fail(errorReply []byte) {
	for _, m := range b.members {
		m.client.Done(m.ticket, errorReply)
	}
}

// Reject is like Fail for a batch that has had no effect. It returns the delegated calls to their clients' nodes.
func (b *Batch[C]) Reject(errorReply []byte) {
	for i := range b.calls.Calls {
		if d := b.calls.Calls[i].Delegation; d != nil {
			d.Returned = true
		}
	}
	b.Fail(errorReply)
}

// Split runs each call by itself. The batch must have had no effect (B2).
func (b *Batch[C]) Split() {
	ordered := b.queue.kind == repeatedCalls || b.queue.kind == scriptCalls
	for i, m := range b.members {
		switch {
		case !ordered:
			b.runAlone(i, nil)
		case b.nextCallOf(m.client, 0) == i:
			b.runInOrder(i)
		}
	}
}

// Escalate splits a batch whose program cannot continue as a batch. If the cause is a script, that script is not
// batched for a while.
func (b *Batch[C]) Escalate() {
	if calls := b.calls.Calls; b.queue.kind == scriptCalls {
		remaining := b.batcher.unbatchable.counter(&calls[min(len(b.calls.Ends), len(calls)-1)])
		*remaining = unbatchedCalls
		if b.queue.serial {
			*remaining = unbatchedHotCalls
		}
	}
	b.Split()
}

// runAlone runs call i as a saga of its own.
func (b *Batch[C]) runAlone(i int, then func()) {
	b.pinned = true
	b.batcher.host.RunAlone(b.members[i].client, b.members[i].ticket, &b.calls.Calls[i], then)
}

// runInOrder runs call i and the later calls of its client, one at a time (B3).
func (b *Batch[C]) runInOrder(i int) {
	b.runAlone(i, func() {
		if next := b.nextCallOf(b.members[i].client, i+1); next >= 0 {
			b.runInOrder(next)
		}
	})
}

// nextCallOf returns the index of the client's first call at or after from, or -1 if there is none.
func (b *Batch[C]) nextCallOf(client C, from int) int {
	for i := from; i < len(b.members); i++ {
		if b.members[i].client == client {
			return i
		}
	}
	return -1
}

// Ending describes the end of a batch's saga.
type Ending struct {
	Now int64 // in Unix milliseconds
	// SpannedNodes means that the saga has locked keys on another node, and Waited that it has had to wait for a lock.
	SpannedNodes, Waited bool
	// Position is the log position of the decision if the saga used two-phase commit, and 0 otherwise.
	Position uint64
	// Reusable means that nothing refers to the Saga any more. Memory is the size of its buffers in bytes.
	Reusable bool
	Memory   int
}

// End tells the Batcher that the batch's saga has ended.
func (b *Batch[C]) End(e Ending) {
	b.queue.end(b, e.Now, e.Position)
	if e.SpannedNodes && b.queue.kind.formsGroups() {
		b.batcher.hot.sample(b, e)
	}
	free := &b.batcher.free
	memory := e.Memory + b.calls.Memory() + b.args.Size()
	if !e.Reusable || b.pinned || len(*free) >= maxFreeBatches || memory > maxFreeBytes {
		return
	}
	b.members = slices.Delete(b.members, 0, len(b.members))
	b.calls.Release()
	b.args.Reset()
	*free = append(*free, b)
}
