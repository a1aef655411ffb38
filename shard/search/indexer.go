package search

import (
	"runtime"
	"runtime/debug"
	"sync"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/troupedb/troupe/actors/system"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/index"
)

// indexer is the actor that does the background work of a node's indexes. It applies posted updates, removes unused
// entries and links vectors into their graphs. It starts when it is first needed.
type indexer struct {
	node  *Node
	start sync.Once
	pid   *actor.PID
	awake atomic.Bool // An upkeep message is in the mailbox.
}

// upkeep asks the indexer for one slice of work on each index.
type upkeep struct{}

func (ix *indexer) wake() {
	if ix.awake.Load() || ix.node.stopped.Err() != nil {
		return
	}
	ix.awake.Store(true)
	root := ix.node.opts.System.Root
	ix.start.Do(func() {
		ix.pid = root.SpawnPrefix(actor.PropsFromFunc(ix.receive, system.AlwaysRestart()), "indexer")
	})
	root.Send(ix.pid, upkeep{})
}

func (ix *indexer) receive(ctx actor.Context) {
	if _, ok := ctx.Message().(upkeep); !ok {
		return
	}
	ix.awake.Store(false)
	for _, x := range ix.node.indexesInNeed() {
		x.needsUpkeep.Store(false)
		hasMore := x.maintain(x.planLink())
		if hasMore {
			x.needsUpkeep.Store(true)
			ix.wake()
		}
		runtime.Gosched()
	}
}

// Tick starts the background work that has become necessary. It should be called about every 100 ms.
func (n *Node) Tick() {
	n.tickSaving()
	if len(n.indexesInNeed()) > 0 {
		n.indexer.wake()
	}
}

func (n *Node) indexesInNeed() (list []*sharedIndex) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, x := range n.indexes {
		if x.needsUpkeep.Load() {
			list = append(list, x)
		}
	}
	return list
}

// planLink finds the neighbors of one new vector, which needs only the read lock. It returns nil if there is none.
func (x *sharedIndex) planLink() *index.Link {
	x.mu.RLock()
	defer x.mu.RUnlock()
	if x.failure != nil {
		return nil
	}
	return x.entries.PlanLink()
}

// entriesPerSlice is the number of entries whose removal takes about one work.Slice.
const entriesPerSlice = 16

// maintain does one slice of work, and reports whether more can be done at once. link may be nil.
func (x *sharedIndex) maintain(link *index.Link) (hasMore bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	defer x.node.containPanic(&x.failure)
	hadUpdates := !x.queue.isEmpty() // They may add vectors.
	x.applyPosted(sliceBytes)
	if x.failure != nil {
		return hadUpdates
	}
	if link != nil {
		x.entries.ApplyLink(link)
	}
	x.trimChanges()
	x.collect(entriesPerSlice)
	if x.garbage.IsEmpty() {
		x.estimates.correct(x.entries.Size())
	}
	if len(x.changes) > 0 { // A later tick trims them.
		x.needsUpkeep.Store(true)
	}
	return hadUpdates || link != nil || !x.garbage.IsEmpty()
}

const errIndexing reply.Error = "ERR Internal error while indexing; see the log, and create the index again"

// containPanic logs a panic and turns it into an error. It must be deferred.
func (n *Node) containPanic(err *error) {
	if p := recover(); p != nil {
		*err = errIndexing
		n.opts.System.Logger().Error("panic while indexing", "panic", p, "stack", string(debug.Stack()))
	}
}
