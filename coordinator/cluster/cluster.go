package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/actors/membership"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/actors/transport"
	"github.com/troupedb/troupe/coordinator/catalog"
	"github.com/troupedb/troupe/coordinator/consensus"
	"github.com/troupedb/troupe/coordinator/consensus/runner"
)

// Cluster represents this node's membership in a cluster.
type Cluster struct {
	opts         Options
	id           identity
	incarnation  uint64
	nodeDir      *nodeDir
	previousKeys []catalog.KeyCount // the key counts that the previous incarnation recorded
	previous     previousRun
	store        *store
	raftRunner   atomic.Pointer[runner.Runner] // nil until Raft is started
	transport    *transport.Transport
	membership   *membership.Membership

	ctx                context.Context
	cancel             context.CancelFunc
	done               sync.WaitGroup
	hooks              atomic.Pointer[Hooks]
	heartbeats         chan pendingHeartbeat
	rejoinNeeded       chan struct{}
	rebalanceRequested atomic.Bool // an immediate rebalance has been requested
	// leaving prevents the node from rejoining automatically.
	leaving atomic.Bool
	// joining is the ID of the cluster that this node is trying to join.
	joining atomic.Pointer[string]

	nodes        addressBook
	joinAttempts *joinAttempts // attempts to contact the other members after a restart
	election     bootstrapElection
	// recovering is held while this node recovers the cluster or joins a recovered one.
	recovering sync.Mutex

	reports reports

	leaseMu          sync.Mutex
	lease            catalog.Lease
	lastHeartbeatSeq uint64
	heartbeatTicker  *time.Ticker
	firstLeaseOnce   sync.Once
	firstLease       chan struct{}
}

// Start joins or bootstraps a cluster, and returns once the node is a member and holds a lease. If there is no node to
// join, it waits until ctx is done.
func Start(ctx context.Context, o Options) (*Cluster, error) {
	if err := o.check(); err != nil {
		return nil, err
	}
	c := &Cluster{
		opts: o, incarnation: uint64(time.Now().UnixNano()),
		heartbeats: make(chan pendingHeartbeat, maxPendingHeartbeats), rejoinNeeded: make(chan struct{}, 1), firstLease: make(chan struct{}),
		reports: newReports(), heartbeatTicker: time.NewTicker(heartbeatInterval),
	}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	if err := c.start(ctx, cancel); err != nil {
		if taken := (*nameTakenError)(nil); errors.As(context.Cause(ctx), &taken) {
			err = taken
		}
		cancel(nil) // Stop waits for watchName.
		c.Stop()
		return nil, err
	}
	return c, nil
}

// start implements Start. cancel cancels ctx.
func (c *Cluster) start(ctx context.Context, cancel context.CancelCauseFunc) error {
	var err error
	if c.id, c.nodeDir, err = openNodeDir(&c.opts); err != nil {
		return err
	}
	c.store = newStore(c.id.ID)
	if c.previous.ended, err = c.nodeDir.recordIncarnation(c.incarnation); err != nil {
		return err
	}
	if c.opts.Dir != "" {
		c.previousKeys = c.nodeDir.readKeys()
	}
	if err := c.startTransport(); err != nil {
		return err
	}
	c.previous.exclusiveSince = time.Now()
	if err := c.resumeLog(ctx); err != nil {
		return err
	}
	if c.isOrphan() {
		c.joining.Store(&c.id.Cluster)
	}
	if err := c.startMembership(); err != nil {
		return err
	}
	c.registerHandlers()
	c.done.Go(func() { c.watchName(ctx, cancel) })
	// If all nodes restart together, one must lead before it has rejoined, to mark the previous incarnations down.
	c.done.Go(c.leaderLoop)
	discoveryCtx, stopDiscovery := context.WithCancel(c.ctx)
	defer stopDiscovery()
	if err := c.joinOrBootstrap(ctx, discoveryCtx); err != nil {
		return err
	}
	origin, _ := c.store.origin()
	if err := c.membership.SetClusterID(origin); err != nil {
		return fmt.Errorf("advertise cluster ID: %w", err)
	}
	c.membership.SetKnownAddrs(c.memberAddrs)
	c.done.Go(c.heartbeatLoop)
	if c.opts.Dir != "" {
		c.done.Go(c.recordKeyCounts)
	}
	return c.awaitLease(ctx)
}

// resumeLog starts Raft on an existing log, and returns once the entries known to be committed have been applied. It
// discards a log that contains no cluster, which means that the node stopped before it became a member.
func (c *Cluster) resumeLog(ctx context.Context) error {
	if len(c.nodeDir.log.Groups()) == 0 {
		return nil
	}
	if err := c.startRaft(false); err != nil {
		return err
	}
	r := c.raft()
	commit := r.Status().Commit
	for st := r.Status(); st.Applied < commit || isSoleVoter(&st) && !st.Settled; st = r.Status() {
		select {
		case <-ctx.Done():
			return fmt.Errorf("replay catalog log: %w", ctx.Err())
		case <-r.Done():
			return fmt.Errorf("catalog log in --dir %s: %w", c.opts.Dir, r.Err())
		case <-time.After(fastPollInterval):
		}
	}
	id, name := c.store.cluster()
	if id != "" && name != c.opts.Cluster {
		return fmt.Errorf("--dir %s belongs to cluster %q: use --cluster %[2]s, or a different --dir for cluster %q",
			c.opts.Dir, name, c.opts.Cluster)
	}
	if id != "" && c.opts.Isolated && len(c.Topology().Members) > 1 {
		return fmt.Errorf("--dir %s belongs to a multi-node cluster: remove --isolated, or use a different --dir", c.opts.Dir)
	}
	if id != "" {
		return nil
	}
	return c.discardLog()
}

// isSoleVoter reports whether this node is the only voter, in which case its whole log commits as soon as it becomes
// leader.
func isSoleVoter(st *consensus.Status) bool {
	return len(st.Conf.Voters) == 1 && !st.Conf.Joint() && st.Conf.IsVoter(st.ID)
}

// fastPollInterval is the polling interval for short waits, such as for the log to be replayed.
const fastPollInterval = 5 * time.Millisecond

func (c *Cluster) startRaft(bootstrap bool) error {
	id := c.id.RaftID
	r, err := runner.Start(runner.Config{
		Log: c.nodeDir.log, Bootstrap: bootstrap,
		Node: consensus.Config{
			ID: id, Machine: c.store, Seed: c.incarnation,
			Warn: func(format string, args ...any) { c.opts.Logger.Warn("catalog: " + fmt.Sprintf(format, args...)) },
			Info: func(format string, args ...any) { c.opts.Logger.Info("catalog: " + fmt.Sprintf(format, args...)) },
		},
		Send:    func(to uint64, msg []byte) { c.sendRaft(id, to, msg) },
		Observe: c.store.setStatus,
	})
	if err != nil {
		return fmt.Errorf("start catalog: %w", err)
	}
	c.store.initStatus(r.Status())
	c.raftRunner.Store(r)
	return nil
}

// raft returns the node's Raft runner, or nil if it has not been started.
func (c *Cluster) raft() *runner.Runner { return c.raftRunner.Load() }

// currentRaft returns the node's Raft runner after r has stopped. It waits for any recovery in progress, which replaces
// the runner. If nothing replaced r, it returns r.
func (c *Cluster) currentRaft(r *runner.Runner) *runner.Runner {
	c.recovering.Lock()
	defer c.recovering.Unlock()
	if current := c.raft(); current != nil {
		return current
	}
	return r
}

// hasLease reports whether this node may serve.
func (c *Cluster) hasLease() bool {
	c.leaseMu.Lock()
	defer c.leaseMu.Unlock()
	return c.lease.Valid(c.now())
}

func (c *Cluster) awaitLease(ctx context.Context) error {
	for {
		r := c.raft()
		select {
		case <-c.firstLease:
			return nil
		case <-ctx.Done():
			return fmt.Errorf("wait for catalog leader: %w", ctx.Err())
		case <-r.Done():
			if c.currentRaft(r) == r {
				return fmt.Errorf("catalog stopped: %w", r.Err())
			}
		case <-time.After(pollInterval):
			c.reportProgress(c.quorumProgress())
		}
	}
}

// now returns the time on the lease clock, in milliseconds.
func (c *Cluster) now() int64 { return clock.Now().Milliseconds() }

func (c *Cluster) clusterID() (id string) {
	id, _ = c.store.cluster()
	if to := c.joining.Load(); id == "" && to != nil {
		return *to
	}
	return id
}

func (c *Cluster) epoch() (epoch uint64) {
	c.store.read(func(s *catalog.State) { epoch = s.Epoch() })
	return epoch
}

// selfMember returns this node's description for a bootstrap or join entry.
func (c *Cluster) selfMember() catalog.Member {
	capabilities := topology.Capabilities{Commands: c.opts.Commands, Witness: c.opts.Witness}
	if c.opts.Disk != nil {
		capabilities.DiskID = c.opts.Disk.ID()
	}
	return catalog.Member{RaftID: c.id.RaftID, Member: topology.Member{
		ID: c.id.ID, Name: c.opts.Name, Zone: c.opts.Zone, Host: c.opts.Host, Incarnation: c.incarnation, Capabilities: capabilities,
		ClientPort: c.opts.ClientPort, Endpoints: c.opts.Endpoints, GossipPort: c.membership.Self().GossipPort,
		ActorPort: c.transport.Port(), PeerPort: c.opts.PeerPort,
	}}
}

// Topology returns this node's view of the catalog, including the current leader and voters.
func (c *Cluster) Topology() *topology.Topology { return c.store.topology() }

// Name returns the node's name.
func (c *Cluster) Name() string { return c.opts.Name }

// Ports returns the ports for gossip and control messages.
func (c *Cluster) Ports() (gossip, actor int) {
	return c.membership.Self().GossipPort, c.transport.Port()
}

// RejectionStats counts the traffic that the gossip and control ports have rejected.
type RejectionStats struct {
	GossipInput  uint64 // invalid gossip packets and connections
	GossipNodes  uint64 // join attempts by nodes that do not belong to this cluster
	Control      uint64 // refused control connections, frames and messages
	ControlLost  uint64 // control messages that this node dropped
	ControlPanic uint64 // panics in control message handlers
}

// RejectionStats returns the counts of rejected traffic since Start.
func (c *Cluster) RejectionStats() RejectionStats {
	gossip := c.membership.Stats()
	return RejectionStats{
		GossipInput: gossip.BadInput, GossipNodes: gossip.Refused,
		Control: c.transport.Refused(), ControlLost: c.transport.Dropped(), ControlPanic: c.transport.Panics(),
	}
}

// Stop shuts down this node's cluster services. Unless the node has left first, the other members see it as crashed.
func (c *Cluster) Stop() {
	c.cancel()
	var errs []error
	if c.membership != nil {
		errs = append(errs, c.membership.Shutdown())
	}
	if r := c.raft(); r != nil {
		r.Stop()
	}
	c.done.Wait()
	if c.transport != nil {
		c.transport.Stop()
	}
	if c.nodeDir != nil {
		errs = append(errs, c.nodeDir.close())
	}
	if err := errors.Join(errs...); err != nil {
		c.opts.Logger.Warn("cluster shutdown failed", "error", err)
	}
}
