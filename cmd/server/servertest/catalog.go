package servertest

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/coordinator/cluster"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/coordinator/cluster/functions"
	"github.com/troupedb/troupe/coordinator/cluster/replication"
	"github.com/troupedb/troupe/coordinator/script"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/shard/keyspace"
)

// Catalog is the catalog of nodes whose topology the test makes by hand. It applies their entries to a real
// catalog.State without Raft, and delivers everything but the topology to them. The zero value is ready to use.
type Catalog struct {
	mu      sync.Mutex
	state   *catalog.State // nil until the first node joins
	index   uint64         // of the last entry
	members []*member
	lag     time.Duration
	failure error
}

// Install makes the node that is started with cfg use c.
func (c *Catalog) Install(cfg *server.Config) { cfg.Test.JoinCatalog = c.join }

// SetLag makes later changes reach each node that much later than the node before it. By default, all nodes have
// applied a change when its proposal returns.
func (c *Catalog) SetLag(lag time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lag = lag
}

// FailWith makes later proposals fail with err, or succeed again if err is nil.
func (c *Catalog) FailWith(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.failure = err
}

// Snapshot returns the current state, without a topology.
func (c *Catalog) Snapshot() (s cluster.Snapshot) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s.ReadSharedState(c.state)
	return s
}

// Script returns the body of a stored script.
func (c *Catalog) Script(sha string) (body string, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.state.Script(sha)
}

// Propose is like cluster.Cluster.Propose. The epoch of the result is 0, because callers wait for the topology to reach
// it.
func (c *Catalog) Propose(_ context.Context, e *catalog.Entry) (catalog.Result, error) {
	c.mu.Lock()
	r, err := c.apply(e)
	members, lag := slices.Clone(c.members), c.lag
	c.mu.Unlock()
	for i, m := range members {
		if lag == 0 {
			m.deliver()
		} else {
			time.AfterFunc(time.Duration(i)*lag, m.deliver)
		}
	}
	r.Epoch = 0
	return r, err
}

// apply applies an entry to the state. The caller must hold c.mu.
func (c *Catalog) apply(e *catalog.Entry) (catalog.Result, error) {
	if c.failure != nil {
		return catalog.Result{}, c.failure
	}
	c.index++
	r := c.state.Apply(c.index, e.Encode())
	return r, r.Err()
}

// bootstrapID is the ID of the cluster and of its only member in the catalog's own topology, which no node sees.
var bootstrapID = strings.Repeat("1", 40)

func (c *Catalog) join(node *server.Node, settings []string) (server.TestCatalog, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.state == nil {
		c.state = catalog.New()
		founder := catalog.Member{RaftID: 1, Member: topology.Member{ID: bootstrapID, Incarnation: 1}}
		e := catalog.NewBootstrap(bootstrapID, "test", topology.EvenSlots(1), founder, 0, settings...)
		if _, err := c.apply(e); err != nil {
			return nil, err
		}
	}
	m := &member{Catalog: c, SharedState: cluster.SharedState{Commit: c.Propose}, node: node}
	m.libraries = functions.NewStore(m, node.Server.Scripts, slog.Default())
	c.members = append(c.members, m)
	return m, nil
}

// member implements server.TestCatalog for one node.
type member struct {
	*Catalog
	cluster.SharedState
	fixedTopology
	node      *server.Node
	libraries *functions.Store

	delivering sync.Mutex
	subscriber cluster.Subscriber // nil unless the node is running
	applied    cluster.Snapshot
}

func (m *member) Run(s cluster.Subscriber) {
	m.subscribe(s)
	m.deliver()
}

func (m *member) Stop() { m.subscribe(nil) }

func (m *member) subscribe(s cluster.Subscriber) {
	m.delivering.Lock()
	defer m.delivering.Unlock()
	m.subscriber = s
}

// deliver has the node apply the current state. All snapshots have the topology that the node started with.
func (m *member) deliver() {
	m.delivering.Lock()
	defer m.delivering.Unlock()
	if m.subscriber == nil {
		return
	}
	next := m.Snapshot()
	next.Topology = cmp.Or(m.applied.Topology, m.Topology())
	m.subscriber.Apply(m.applied, next)
	m.applied = next
}

func (m *member) Topology() *topology.Topology  { return m.node.Server.Topology.Load() }
func (m *member) Functions() *catalog.Functions { return m.Snapshot().Functions }
func (m *member) Origin() (string, int)         { return bootstrapID, 0 }

func (m *member) Leads() bool {
	topo := m.Topology()
	return topo.Leader == topo.Self
}

func (m *member) Status(context.Context) (*control.ClusterStatus, error) {
	return control.StatusOf(m.Topology()), nil
}

func (m *member) SwapFunctions(ctx context.Context, prev, next *script.Functions) (bool, error) {
	return m.libraries.SwapFunctions(ctx, prev, next)
}

// fixedTopology has the methods of a cluster without replicas, disks or control messages. The methods that would change
// the topology, and Flusher, panic because the embedded Cluster is nil.
type fixedTopology struct{ control.Cluster }

func (fixedTopology) FlushDisks(context.Context) error                    { return nil }
func (fixedTopology) ReplicationStats() replication.Stats                 { return replication.Stats{} }
func (fixedTopology) HasRecoveryPoint() bool                              { return false }
func (fixedTopology) SecondCluster() string                               { return "" }
func (fixedTopology) ViewReplica(int, func(*keyspace.Keyspace) bool) bool { return false }
func (fixedTopology) Links() []control.PeerLink                           { return nil }
func (fixedTopology) Isolated() bool                                      { return false }
func (fixedTopology) JoinCommand() string                                 { return "troupe" }
func (fixedTopology) RecentSplits() []control.SplitStatus                 { return nil }
func (fixedTopology) LastAbort() (move uint64, cause string)              { return 0, "" }
func (fixedTopology) RejectionStats() cluster.RejectionStats              { return cluster.RejectionStats{} }
func (fixedTopology) CatalogLog() (index, bytes uint64)                   { return 0, 0 }

func (fixedTopology) Send(context.Context, *topology.Member, []byte) ([]byte, error) {
	return nil, errors.ErrUnsupported
}

// CatalogOf returns the Catalog that was installed in a node.
func CatalogOf(node *server.Node) *Catalog { return node.Server.Membership.Cluster().(*member).Catalog }

func (fixedTopology) CheckRestore(context.Context, *catalog.SlotSizes) error    { return nil }
func (fixedTopology) PlaceForRestore(context.Context, *catalog.SlotSizes) error { return nil }

// Configure does nothing, because the nodes are not members of the catalog, so each keeps its own startup values.
func (*member) Configure(context.Context, []string) error { return nil }
