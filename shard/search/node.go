package search

import (
	"container/list"
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/actors/system"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/search/call"
	"github.com/troupedb/troupe/shard/search/cursor"
	"github.com/troupedb/troupe/shard/search/schema"
	"github.com/troupedb/troupe/shard/txn"
)

// Options configures a Node.
type Options struct {
	System *system.System
	Shards *shard.List
	Memory *engine.Memory
	Clock  *clock.Clock
}

// Node holds the indexes of one node. It is safe for concurrent use.
type Node struct {
	Versions engine.VersionCounter
	Cursors  cursor.Table
	Settings atomic.Pointer[call.Settings] // for the calls that this node coordinates

	opts       Options
	indexer    indexer
	layout     atomic.Pointer[Layout]
	savedBytes atomic.Int64 // the size of the saved values of all sources
	// ticksOfSaving counts the ticks for which sources still save values, if no search runs in the meantime.
	ticksOfSaving atomic.Int32
	stopped       context.Context
	stop          context.CancelFunc

	mu      sync.Mutex
	indexes map[string]*sharedIndex // by their encoded definitions
	served  map[int]*source         // by shard
	summary *summary                // nil if it is out of date
	pins    list.List               // of *pin, oldest first
	writers list.List               // of *registration, oldest first
	opened  uint64                  // the number of writers that have opened
	// lastFailure is the time of the latest indexing failure. Each has its own, so that FT.INFO can tell their order.
	lastFailure int64
}

// NewNode returns a node without sources. SetTopology must precede the first search.
func NewNode(opts Options) *Node {
	n := &Node{opts: opts, indexes: map[string]*sharedIndex{}, served: map[int]*source{}}
	n.stopped, n.stop = context.WithCancel(context.Background())
	n.indexer.node = n
	n.Settings.Store(&call.DefaultSettings)
	return n
}

// Stop ends the background work, and fails the searches that are waiting.
func (n *Node) Stop() { n.stop() }

// Attach implements keyspace.Indexer.
func (n *Node) Attach(ks *keyspace.Keyspace) {
	if s, ok := ks.IndexSource.(*source); ok && s.node == n {
		return
	}
	ks.DetachIndexes()
	s := &source{node: n, ks: ks}
	ks.IndexSource = s
	s.adoptDefinitions(false)
	s.updateObserver()
}

// Layout is what searches need to know about a topology. It is computed once, so that they do no work for each shard.
type Layout struct {
	Era uint64 // see txn.Version
	// Primaries has one shard of each node that serves any.
	Primaries []int
	// IsLocal is set if this node serves all shards.
	IsLocal bool

	topo *topology.Topology
}

// Layout returns the layout of a topology.
func (n *Node) Layout(topo *topology.Topology) *Layout {
	if l := n.layout.Load(); l != nil && l.topo == topo {
		return l
	}
	l, seen := &Layout{Era: topo.LayoutVersion(), topo: topo}, map[topology.MemberNumber]bool{}
	for i := range topo.Assignments {
		if primary := topo.Assignments[i].Primary; !seen[primary] {
			l.Primaries, seen[primary] = append(l.Primaries, i), true
		}
	}
	l.IsLocal = len(l.Primaries) == 1 && topo.IsLocal(0)
	return l
}

// SetTopology must be called before any shard is opened or closed for topo.
func (n *Node) SetTopology(topo *topology.Topology) {
	l := n.Layout(topo)
	n.Versions.Raise(txn.Version{Era: l.Era})
	n.mu.Lock()
	defer n.mu.Unlock()
	if previous := n.layout.Load(); previous != nil &&
		previous.topo.KeyPatterns().Generation() != topo.KeyPatterns().Generation() {
		n.revokePinsLocked() // A key may get another slot without a new era.
	}
	n.layout.Store(l)
	n.summary = nil
}

// summary describes the sources that the node serves at one moment. It is immutable.
type summary struct {
	*Layout
	sources     []*source             // by shard; nil for those of other nodes
	ready       bool                  // Each shard that the topology assigns to the node is open and available.
	disagree    bool                  // The shards have different definitions.
	definitions *keyspace.Definitions // of any of the shards
	indexes     map[string]*servedIndex
}

// servedIndex is an index with its parts in the shards that the node serves.
type servedIndex struct {
	*sharedIndex
	parts     []*part
	backfills []incompletePart
	// previous is the index from before FT.ALTER, for as long as queries use that instead.
	previous *servedIndex
}

type incompletePart struct {
	*part
	shard int
}

// summarizeLocked returns the current summary. The caller must hold n.mu.
func (n *Node) summarizeLocked() *summary {
	if n.summary != nil {
		return n.summary
	}
	sum := &summary{Layout: n.layout.Load(), ready: len(n.served) > 0, indexes: map[string]*servedIndex{}}
	sum.sources = make([]*source, len(sum.topo.Assignments))
	digests, indexes := map[uint64]bool{}, servedIndexes{}
	for i := range sum.sources {
		switch s, isLocal := n.served[i], sum.topo.IsLocal(i); {
		case s == nil || !isLocal:
			sum.ready = sum.ready && s == nil && !isLocal
		default:
			sum.ready = sum.ready && s.serving.available && s.serving.epoch == sum.topo.Assignments[i].Epoch
			sum.sources[i], sum.definitions, digests[s.definitions.Digest()] = s, s.definitions, true
			indexes.add(i, s)
		}
	}
	for name, encoded := range indexesOf(sum.definitions) {
		if x := indexes[n.indexes[encoded]]; x != nil {
			x.previous, sum.indexes[name] = sum.indexes[name], x
		}
	}
	sum.disagree, n.summary = len(digests) > 1, sum
	return sum
}

type servedIndexes map[*sharedIndex]*servedIndex

func (indexes servedIndexes) add(shard int, s *source) {
	for _, p := range s.parts {
		served := indexes[p.index]
		if served == nil {
			served = &servedIndex{sharedIndex: p.index}
			indexes[p.index] = served
		}
		served.parts = append(served.parts, p)
		if !p.complete {
			served.backfills = append(served.backfills, incompletePart{p, shard})
		}
	}
}

// acquireIndex returns the index with an encoded definition, which exists until each caller has released it.
func (n *Node) acquireIndex(encoded string) (*sharedIndex, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	x := n.indexes[encoded]
	if x == nil {
		def, err := schema.Decode(encoded)
		if err != nil {
			return nil, err
		}
		x = newSharedIndex(n, def, encoded)
		n.indexes[encoded] = x
	}
	x.users++
	return x, nil
}

func (n *Node) releaseIndex(x *sharedIndex) {
	n.mu.Lock()
	defer n.mu.Unlock()
	x.users--
	if x.users == 0 {
		delete(n.indexes, x.encoded)
	}
}

// Decode is like schema.Decode, but reuses the definition of an index that the node has.
func (n *Node) Decode(encoded []byte) (*schema.Index, error) {
	n.mu.Lock()
	x := n.indexes[string(encoded)]
	n.mu.Unlock()
	if x == nil {
		return schema.Decode(string(encoded))
	}
	return x.def, nil
}

// IndexStatus describes a node's share of an index.
type IndexStatus struct {
	Name   string
	Fields []schema.Field
	// Bytes is what the index adds to the size of the shards that the node serves.
	Bytes     int64
	call.Info // without Size and Cursors
}

// Indexes describes the indexes of the shards that the node serves, in the order of their names. It does not wait for
// any index or shard.
func (n *Node) Indexes() (list []IndexStatus) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.indexes) == 0 || n.layout.Load() == nil {
		return nil
	}
	indexes := n.summarizeLocked().indexes
	for _, name := range slices.Sorted(maps.Keys(indexes)) {
		list = append(list, indexes[name].statusLocked())
	}
	return list
}

// statusLocked adds up the parts. The caller must hold Node.mu.
func (x *servedIndex) statusLocked() IndexStatus {
	status := IndexStatus{Name: x.def.Name, Fields: x.def.Fields, Info: call.Info{Queries: int(x.queries.Load())}}
	for _, p := range x.parts {
		status.Bytes += p.bytes.Load()
		status.Documents += int(p.count.Load())
		status.Scanned += min(int(p.scanned.Load()), p.toScan)
		status.ToScan += p.toScan
		status.Failures.Add(p.failures)
		if !p.complete {
			status.Backfills++
		}
	}
	if x.previous != nil {
		inUse := x.previous.statusLocked()
		status.Altering, status.Documents, status.Queries = 1, inUse.Documents, inUse.Queries
		status.Bytes += inUse.Bytes
	}
	return status
}
