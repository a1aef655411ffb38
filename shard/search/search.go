package search

import (
	"cmp"
	"errors"
	"runtime"

	"github.com/troupedb/troupe/shard/definitions"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/search/call"
	"github.com/troupedb/troupe/shard/search/document"
	"github.com/troupedb/troupe/shard/search/index"
	"github.com/troupedb/troupe/shard/search/schema"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/txn"
)

// After one of these errors, the search has to start again or to fail on all nodes. Any other error is a reply.Error.
var (
	// ErrOutdated means that the node can no longer show the snapshot. A new search can start at once.
	ErrOutdated = errors.New("search: the snapshot is gone")
	// ErrNotReady means that the node does not serve exactly the shards that it has in the search's era.
	ErrNotReady = errors.New("search: the node's shards are changing")
	// ErrInDoubt means that a transaction that has changed a covered key is in doubt.
	ErrInDoubt = errors.New("search: a writer is in doubt")
	// ErrSlow means that the search would delay the rest of its batch, and must run by itself.
	ErrSlow = errors.New("search: too slow for a batch")
	// ErrDefinitionsDiffer means that shards have different definitions.
	ErrDefinitionsDiffer = errors.New("search: the definitions differ")
)

// Caller runs a search, at first on a goroutine that must not block.
type Caller interface {
	// Detach is called before the search blocks or takes long. It may panic instead of returning.
	Detach()
	// Ended returns a channel that is closed once the result is no longer needed. It may be nil.
	Ended() <-chan struct{}
}

// Target selects what a search reads.
type Target struct {
	Index string // its name or an alias
	Era   uint64 // see Layout
	// Locked means that the caller has locked all keys, and has called keyspace.IndexSource.Expose on each shard.
	Locked bool
	// Batched means that other searches wait until the search has ended.
	Batched bool
	// InfoOnly means that the caller needs no complete index, and calls no method that reads entries. It
	// gets the latest definition, even while queries use the one from before FT.ALTER.
	InfoOnly bool
}

// Search reads one node's share of an index. Begin pins a version, Plan returns the node's statistics, and ReadAt
// moves on to the snapshot of the whole cluster, after which the Search is a call.Reader. It is not safe for concurrent
// use.
type Search struct {
	node   *Node
	caller Caller
	target Target

	pin     *pin
	summary *summary
	index   *servedIndex // nil if there is no such index
	version txn.Version  // All writers up to this version have ended.

	view       index.View
	expansions index.Expansions // for view
	requests   []*index.Request
	statistics []index.Statistics
	load       load
	supervision
}

// NewSearch returns a search that has not begun. The caller must call End, even after an error or a panic.
func (n *Node) NewSearch(caller Caller, target Target) *Search {
	s := &Search{node: n, caller: caller, target: target}
	s.budget.Supervisor = s
	return s
}

// End frees what the node keeps for the search.
func (s *Search) End() {
	s.unpin()
	s.memory.Resize(s.node.opts.Memory, 0)
}

func (s *Search) unpin() {
	if s.pin != nil {
		s.node.unpin(s.pin)
	}
}

// Begin pins the node's version, and waits until all writes that have been acknowledged are in the index.
func (s *Search) Begin() error {
	err := s.pinVersion()
	if err != nil || s.index == nil || len(s.index.backfills) == 0 || s.target.InfoOnly {
		return err
	}
	// Under the lock on all keys, all other clients would wait too. That is accepted only for a backfill that the
	// search's own transaction has started, because a retry would start it again.
	if s.target.Locked && !s.index.backfills[0].uncommitted.Load() {
		return s.backfillError()
	}
	if s.target.Batched {
		return ErrSlow
	}
	// The index may lack values that were replaced during the backfill, so the pin must be from after it.
	deadline := s.node.opts.Clock.Elapsed() + backfillWait
	for err == nil && s.index != nil && len(s.index.backfills) > 0 {
		err = s.completeBackfills(deadline)
		if err == nil || errors.Is(err, ErrOutdated) {
			err = s.pinVersion()
		}
	}
	return err
}

func (s *Search) pinVersion() error {
	s.unpin()
	s.pin, s.summary = s.node.pin()
	if !s.summary.ready || s.summary.Era != s.target.Era {
		return ErrNotReady
	}
	if err := s.awaitWriters(s.pin.version); err != nil {
		return err
	}
	if s.summary.disagree {
		return ErrDefinitionsDiffer
	}
	s.index = s.summary.indexes[definitions.Resolve(s.summary.definitions, s.target.Index)]
	if s.index != nil && s.index.previous != nil && !s.target.InfoOnly {
		s.index = s.index.previous
	}
	return nil
}

// awaitWriters waits until no write can commit at or before version. Under the lock on all keys, the only open writers
// belong to the search's own transaction.
func (s *Search) awaitWriters(version txn.Version) error {
	s.version = version
	last := s.node.closeVersion(version)
	for tries := 0; !s.target.Locked; tries++ {
		changed, err := s.node.watchWriters(last)
		if err = cmp.Or(s.check(), err); err != nil || changed == nil {
			return err
		}
		if tries < maxSpins { // Most writers are commands on other event loops.
			runtime.Gosched()
			continue
		}
		s.caller.Detach()
		select {
		case <-changed:
		case <-s.caller.Ended():
		case <-s.node.stopped.Done():
		}
	}
	return s.check()
}

// check returns an error unless the search can continue. It must follow each wait, and each acquisition of a lock.
func (s *Search) check() error {
	select {
	case <-s.caller.Ended():
		return ErrNotReady
	default:
	}
	switch {
	case s.node.Versions.Load().Era != s.target.Era, s.node.stopped.Err() != nil:
		return ErrNotReady
	case s.pin.revoked.Load():
		return ErrOutdated
	}
	return nil
}

// Version returns the version that Begin has pinned.
func (s *Search) Version() txn.Version { return s.pin.version }

// Digest returns a checksum of all definitions, which must be equal on all nodes.
func (s *Search) Digest() uint64 { return s.summary.definitions.Digest() }

// Definitions returns all definitions.
func (s *Search) Definitions() *keyspace.Definitions { return s.summary.definitions }

// Definition returns the index's definition, or nil if there is no such index. The methods below require one.
func (s *Search) Definition() (def *schema.Index, encoded string) {
	if s.index == nil {
		return nil, ""
	}
	return s.index.def, s.index.encoded
}

// CountQuery counts a use of the index. Only one node must do so for each call.
func (s *Search) CountQuery() { s.index.queries.Add(1) }

// Info describes the node's share of the index.
func (s *Search) Info() (call.Info, error) {
	if err := s.applyPosted(); err != nil {
		return call.Info{}, err
	}
	info := s.status().Info
	cursors := s.node.Cursors.Counts()
	info.Cursors = cursors[s.index.def.ID]
	for _, x := range s.summary.indexes {
		info.AllCursors += cursors[x.def.ID]
	}
	err := s.Inspect(func(x *index.Index) error {
		info.Size = x.Size()
		return nil
	})
	return info, err
}

func (s *Search) status() IndexStatus {
	s.node.mu.Lock()
	defer s.node.mu.Unlock()
	return s.index.statusLocked()
}

// Plan returns the node's statistics for each request of a call. now is in Unix milliseconds.
func (s *Search) Plan(c call.Call, now int64) ([]index.Statistics, error) {
	s.requests, s.timeout = c.Requests(), s.target.Timeout(c.Timeout())
	if err := s.takeView(); err != nil {
		return nil, err
	}
	s.view.Now = now
	statistics := make([]index.Statistics, len(s.requests))
	err := s.Inspect(func(x *index.Index) (err error) {
		for i := 0; i < len(statistics) && err == nil; i++ {
			statistics[i], err = x.Statistics(s.requests[i], s.view, &s.budget)
		}
		return err
	})
	return statistics, err
}

// ReadAt prepares the search for reading. snapshot and now are the latest version and time of all nodes, and statistics
// has the sums of their results of Plan.
func (s *Search) ReadAt(snapshot txn.Version, now int64, statistics []index.Statistics) error {
	err := s.check()
	if err == nil && snapshot != s.version {
		if err = s.awaitWriters(snapshot); err == nil {
			err = s.takeView()
		}
	}
	s.view.Now, s.statistics, s.firstPause = now, statistics, 0
	return err
}

func (s *Search) takeView() error {
	if err := s.applyPosted(); err != nil {
		return err
	}
	return s.Inspect(func(*index.Index) error {
		s.view = s.index.viewAt(s.version)
		s.expansions, s.view.Expansions = index.Expansions{}, &s.expansions
		return nil
	})
}

// applyPosted ensures that the index has the updates of the writers that have ended.
func (s *Search) applyPosted() error {
	x := s.index
	for posted := x.queue.posted.Load(); x.queue.taken.Load() < posted; {
		if x.queue.size() > maxInlineUpdateBytes {
			s.caller.Detach()
		}
		s.acquire(x.mu.TryLock, x.mu.Lock)
		x.applyPosted(sliceBytes)
		x.mu.Unlock()
		s.endSlice()
	}
	return s.check()
}

// Match implements call.Reader.
func (s *Search) Match(request int) (result index.Result, err error) {
	err = s.Inspect(func(x *index.Index) (err error) {
		result, err = x.Match(s.requests[request], s.view, s.statistics[request], &s.budget)
		return err
	})
	return result, err
}

// Inspect implements call.Reader.
func (s *Search) Inspect(f func(*index.Index) error) error {
	defer s.unlockIndex()
	if err := s.lockIndex(); err != nil {
		return err
	}
	return f(s.index.entries)
}

// Load implements call.Reader.
func (s *Search) Load(hit index.Hit, f func(document.Document) error) error {
	l := &s.load
	if l.run == nil {
		l.run = s.loadFrom
	}
	l.key, l.use = append(l.key[:0], hit.Key...), f
	if err := s.visit(slot.ShardIn(s.summary.topo.Slots, l.key), l.run); err != nil {
		return err
	}
	return s.budget.Spend(loadWork)
}

// load holds the arguments of Search.Load, so that it allocates nothing for each document.
type load struct {
	key []byte
	use func(document.Document) error
	run func(*source) error // Search.loadFrom
}

func (s *Search) loadFrom(src *source) error {
	doc, ok := src.valueAt(s.load.key, s.version)
	if !ok {
		return ErrOutdated
	}
	return s.load.use(doc)
}

// loadWork is the cost of finding a document; see work.Slice.
const loadWork = 10

// Now implements call.Reader.
func (s *Search) Now() int64 { return s.view.Now }

// View implements call.Reader.
func (s *Search) View() index.View { return s.view }
