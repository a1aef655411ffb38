package engine

import (
	"sync/atomic"

	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/txn"
)

// This file connects a shard to the search indexes of its node; see docs/internals/search.md.

// VersionCounter holds the version at which a node's writes commit. It never falls, and is safe for concurrent use. The
// zero value holds the zero version.
type VersionCounter struct{ current atomic.Pointer[txn.Version] }

// Load returns the current version.
func (c *VersionCounter) Load() txn.Version {
	if v := c.current.Load(); v != nil {
		return *v
	}
	return txn.Version{}
}

// Raise sets the counter to v, unless it is higher.
func (c *VersionCounter) Raise(v txn.Version) {
	for {
		current := c.current.Load()
		if current != nil && !v.After(*current) || c.current.CompareAndSwap(current, new(v)) {
			return
		}
	}
}

// Version returns the value of the node's VersionCounter.
func (e *Engine) Version() txn.Version { return e.outbox.versions.Load() }

// indexingExceedsBudget reports whether a write must be abandoned, because indexing its key would take too long.
func (e *Engine) indexingExceedsBudget(r *Request, k *keyspace.Key) bool {
	return r.MaxElements > 0 && r.Key > 0 && r.Cmd.Flags&command.Write != 0 && !e.KS.Journaling() &&
		e.KS.IndexSource.KeyWork(k, argbuf.Size(r.Args)) > InlineElements
}

// IndexingWork estimates the elements that the commit of a saga has to index. Saga 0 is an inline transaction.
func (e *Engine) IndexingWork(saga SagaID) int {
	if !e.KS.Indexed {
		return 0
	}
	return e.KS.IndexSource.CommitWork(uint64(saga))
}

// indexChanges indexes the logged changes that belong to no branch. That must precede their replies, because a search
// that follows a reply raises the counter.
func (o *outbox) indexChanges() {
	if o.ks.Indexed {
		o.ks.IndexSource.Commit(0, o.versions.Load())
	}
}

// indexBranch tells the indexes how a branch has ended. It must be called before the branch's locks are released, so
// that the next write of its keys does not get a lower version.
func (e *Engine) indexBranch(b *branch, committed bool) {
	e.updateStandbyAvailability()
	if committed {
		e.outbox.versions.Raise(b.version)
	}
	switch {
	case !e.KS.Indexed:
	case committed:
		e.KS.IndexSource.Commit(uint64(b.saga), b.version)
	default:
		e.KS.IndexSource.Abort(uint64(b.saga))
	}
}

// IndexInlineTxn indexes the changes of an inline transaction, which must have been logged.
func (e *Engine) IndexInlineTxn(version txn.Version) {
	e.updateStandbyAvailability()
	if e.KS.Indexed {
		e.KS.IndexSource.Commit(0, version)
	}
}

// updateAvailability tells the indexes whether searches may read the shard. A sealed shard is unavailable, because
// another node may already be serving it.
func (e *Engine) updateAvailability() {
	switch source, a := e.KS.IndexSource, &e.assignment; {
	case source == nil:
	case a.closed:
		source.StopServing()
	default:
		source.Serve(e.branches.shard, a.epoch, !a.sealing && (e.cfg == nil || !e.awaitsPoint()))
	}
}

// updateStandbyAvailability is called after a transaction, which may have changed the result of awaitsPoint.
func (e *Engine) updateStandbyAvailability() {
	if e.cfg != nil && e.cfg.Standby {
		e.updateAvailability()
	}
}
