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

// Cluster is this node as a member of its cluster.
type Cluster struct {
	opts         Options
	id           identity
	incarnation  uint64
	nodeDir      *nodeDir
	previousKeys []catalog.KeyCount // what the last process had, as far as this node knows
	previous     previousRun
	store        *store
	raftRunner   atomic.Pointer[runner.Runner] // nil: there is none yet
	transport    *transport.Transport
	membership   *membership.Membership

	ctx                context.Context
	cancel             context.CancelFunc
	done               sync.WaitGroup
	hooks              atomic.Pointer[Hooks]
	heartbeats         chan pendingHeartbeat
	rejoinNeeded       chan struct{}
	rebalanceRequested atomic.Bool // somebody has asked to rebalance at once
	// leaving: the node must not join again by itself.
	leaving atomic.Bool
	// joining is the identity of the cluster that this node is becoming a member of.
	joining atomic.Pointer[string]

	nodes        addressBook
	joinAttempts *joinAttempts // to other members, after a restart
	election     bootstrapElection
	// recovering is held while this node joins a cluster that was recovered.
	recovering sync.Mutex

	reports reports

	leaseMu          sync.Mutex
	lease            catalog.Lease
	lastHeartbeatSeq uint64       // the newest heartbeat
	heartbeatTicker  *time.Ticker // to the next one
	firstLeaseOnce   sync.Once
	firstLease       chan struct{}
}

// Start makes the node a member. It returns once the node is one, and has a lease. While there is nobody to
// join, it waits until ctx ends.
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
		cancel(nil) // Stop waits for watchName
		c.Stop()
		return nil, err
	}
	return c, nil
}

// start is Start; end ends ctx.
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
	c.done.Go(c.leaderLoop) // of several nodes that come back together one has to judge the others' last processes
	discoveryCtx, stopDiscovery := context.WithCancel(c.ctx)
	defer stopDiscovery()
	if err := c.joinOrBootstrap(ctx, discoveryCtx); err != nil {
		return err
	}
	origin, _ := c.store.origin()
	if err := c.membership.SetClusterID(origin); err != nil {
		return fmt.Errorf("tell others of the cluster: %w", err)
	}
	c.membership.SetKnownAddrs(c.memberAddrs)
	c.done.Go(c.heartbeatLoop)
	if c.opts.Dir != "" {
		c.done.Go(c.recordKeyCounts)
	}
	return c.awaitLease(ctx)
}

// resume starts the replica of an existing log, and returns when that has applied what the log knows to be
// committed. It gives up a log without a cluster: the node ended before it was a member.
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
			return fmt.Errorf("read the node's log: %w", ctx.Err())
		case <-r.Done():
			return fmt.Errorf("the catalog's log in --dir %s: %w", c.opts.Dir, r.Err())
		case <-time.After(fastPollInterval):
		}
	}
	id, name := c.store.cluster()
	if id != "" && name != c.opts.Cluster {
		return fmt.Errorf("--dir %s is of a node of cluster %q: give --cluster %[2]s, or another --dir for cluster %q",
			c.opts.Dir, name, c.opts.Cluster)
	}
	if id != "" && c.opts.Isolated && len(c.Topology().Members) > 1 {
		return fmt.Errorf("--dir %s belongs to a cluster of several nodes: leave out --isolated, or give another --dir", c.opts.Dir)
	}
	if id != "" {
		return nil
	}
	return c.discardLog()
}

// alone tells whether the replica is the only voter. Then its whole log is committed once it leads.
func isSoleVoter(st *consensus.Status) bool {
	return len(st.Conf.Voters) == 1 && !st.Conf.Joint() && st.Conf.IsVoter(st.ID)
}

// resumeEvery is how often resume checks how far the log is read.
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
		return fmt.Errorf("start the catalog: %w", err)
	}
	c.store.initStatus(r.Status())
	c.raftRunner.Store(r)
	return nil
}

// raft returns the node's replica, nil before there is one.
func (c *Cluster) raft() *runner.Runner { return c.raftRunner.Load() }

// raftAfter returns the node's replica after r has ended: another one if the cluster is being recovered.
func (c *Cluster) currentRaft(r *runner.Runner) *runner.Runner {
	c.recovering.Lock()
	defer c.recovering.Unlock()
	if current := c.raft(); current != nil {
		return current
	}
	return r
}

// hasLease tells whether this node may serve.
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
			return fmt.Errorf("wait for the catalog's leader: %w", ctx.Err())
		case <-r.Done():
			if c.currentRaft(r) == r {
				return fmt.Errorf("the catalog has stopped: %w", r.Err())
			}
		case <-time.After(pollInterval):
			c.reportProgress(c.quorumProgress())
		}
	}
}

// now is the node's time for leases, in milliseconds.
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

// me describes this node, for its entry into the catalog.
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

// Directory returns the catalog as this node knows it, with the present leader and voters.
func (c *Cluster) Topology() *topology.Topology { return c.store.topology() }

// Name returns the node's name.
func (c *Cluster) Name() string { return c.opts.Name }

// Ports returns the ports for gossip and control messages.
func (c *Cluster) Ports() (gossip, actor int) {
	return c.membership.Self().GossipPort, c.transport.Port()
}

// TurnedAway counts what the ports for gossip and control messages have refused.
type RejectionStats struct {
	GossipInput  uint64 // malformed packets and streams of gossip
	GossipNodes  uint64 // attempts of nodes that do not belong here
	Control      uint64 // connections, frames and messages of control
	ControlLost  uint64 // control messages lost at this node
	ControlPanic uint64 // panics of handlers of control messages
}

// TurnedAway returns what was refused since the start.
func (c *Cluster) RejectionStats() RejectionStats {
	gossip := c.membership.Stats()
	return RejectionStats{
		GossipInput: gossip.BadInput, GossipNodes: gossip.Refused,
		Control: c.transport.Refused(), ControlLost: c.transport.Dropped(), ControlPanic: c.transport.Panics(),
	}
}

// Stop ends the node's membership in this process. For the others it has crashed, unless it has left before.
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
		c.opts.Logger.Warn("the node's part in the cluster has not ended well", "error", err)
	}
}
