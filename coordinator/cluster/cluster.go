package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/coordinator/cluster/recovery"
)

// retryInterval is the delay before a request to another node is repeated. The request may have been lost, or refused
// for a reason whose end this node cannot observe.
const retryInterval = 100 * time.Millisecond

// Cluster represents this node's membership in a cluster. Its state is divided among the components below. Each
// component depends only on the ones listed before it.
type Cluster struct {
	SharedState

	opts       *Options
	self       *localNode
	tasks      *taskGroup
	store      *store
	net        *nodeNetwork
	raft       *raftGroup
	lease      *leaseHolder
	planner    *planner
	reports    *reports
	sealer     *sealer
	proposer   *proposer
	leader     *leader
	data       *localData
	discovery  *discovery
	recoverer  *recoverer
	joiner     *joiner
	observer   *observer
	heartbeats *heartbeatSender

	pointHandler recovery.Handler // see RecoveryPoints.Register
	// backupHandler is set by Backups.Register.
	backupHandler func(context.Context, []byte) ([]byte, error)
}

// localNode holds this process's identity, and its connection to the rest of the node.
type localNode struct {
	id          identity
	incarnation uint64
	dir         *nodeDir
	serving     atomic.Pointer[servingNode] // nil until Cluster.Run has delivered the first snapshot
}

// taskGroup tracks the goroutines that must end when the node stops.
type taskGroup struct {
	ctx    context.Context // done once the node is stopping
	cancel context.CancelFunc
	wg     sync.WaitGroup
}

// start runs f on a goroutine that Cluster.Stop waits for.
func (t *taskGroup) start(f func()) { t.wg.Go(f) }

// Start joins or bootstraps a cluster, and returns once the node is a member and the leader has acknowledged one of its
// heartbeats. The lease takes effect when Run delivers the topology. While the node can neither join nor bootstrap,
// Start waits until ctx is done.
func Start(ctx context.Context, opts Options) (*Cluster, error) {
	if err := opts.checkAndSetDefaults(); err != nil {
		return nil, err
	}
	id, dir, err := openNodeDir(&opts)
	if err != nil {
		return nil, err
	}
	c := newCluster(&opts, &localNode{id: id, incarnation: uint64(opts.Clock.Now().UnixNano()), dir: dir})
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	if err := c.start(ctx, cancel); err != nil {
		if nameErr := (*nameTakenError)(nil); errors.As(context.Cause(ctx), &nameErr) {
			err = nameErr
		}
		cancel(nil) // End watchName, because Stop waits for it.
		c.Stop()
		return nil, err
	}
	return c, nil
}

// newCluster connects the components, but starts none of them.
func newCluster(opts *Options, self *localNode) *Cluster {
	c := &Cluster{opts: opts, self: self, tasks: &taskGroup{}, store: newStore(self.id.ID)}
	c.tasks.ctx, c.tasks.cancel = context.WithCancel(context.Background())
	progress := func(status string) {
		if opts.Progress != nil && status != "" {
			opts.Progress(PendingNode{c}, status)
		}
	}
	c.net = &nodeNetwork{opts: c.opts, self: c.self, tasks: c.tasks, store: c.store}
	c.raft = &raftGroup{opts: c.opts, self: c.self, store: c.store, net: c.net}
	c.lease = &leaseHolder{
		opts: c.opts, self: c.self,
		renew:   opts.Clock.NewTicker(heartbeatInterval),
		granted: make(chan struct{}), rejoinNeeded: make(chan struct{}, 1),
	}
	c.planner = &planner{opts: c.opts, tasks: c.tasks, queries: make(chan struct{}, maxPlanQueries)}
	c.reports = &reports{
		opts: c.opts, self: c.self, store: c.store, net: c.net, raft: c.raft, planner: c.planner,
		heartbeats: map[string]lastHeartbeat{}, partitioned: map[string]uint64{},
	}
	c.sealer = &sealer{opts: c.opts, self: c.self, tasks: c.tasks, store: c.store, net: c.net, raft: c.raft}
	c.proposer = &proposer{
		opts: c.opts, self: c.self, tasks: c.tasks, store: c.store, net: c.net, raft: c.raft,
		reports: c.reports, sealer: c.sealer,
	}
	c.SharedState = SharedState{c.proposer.propose}
	c.leader = &leader{
		opts: c.opts, self: c.self, tasks: c.tasks, store: c.store, net: c.net, raft: c.raft,
		lease: c.lease, planner: c.planner, reports: c.reports, proposer: c.proposer,
		inbox: make(chan pendingHeartbeat, maxPendingHeartbeats), confirmed: make(chan confirmation, 1),
		planned: make(chan *catalog.Plan, 1),
	}
	c.data = &localData{opts: c.opts, self: c.self, tasks: c.tasks, store: c.store, raft: c.raft}
	c.discovery = &discovery{opts: c.opts, self: c.self, store: c.store, net: c.net, progress: progress}
	c.recoverer = &recoverer{
		opts: c.opts, self: c.self, store: c.store, net: c.net, raft: c.raft, lease: c.lease,
		reports: c.reports, data: c.data,
	}
	c.joiner = &joiner{
		opts: c.opts, self: c.self, tasks: c.tasks, store: c.store, net: c.net, raft: c.raft,
		lease: c.lease, proposer: c.proposer, data: c.data, discovery: c.discovery, recoverer: c.recoverer,
		progress: progress,
	}
	c.observer = &observer{tasks: c.tasks, store: c.store, net: c.net}
	c.heartbeats = &heartbeatSender{
		opts: c.opts, self: c.self, tasks: c.tasks, net: c.net, raft: c.raft, lease: c.lease,
		leader: c.leader, joiner: c.joiner, observer: c.observer,
	}
	return c
}

// start implements Start. cancel is the cancel function of ctx, and aborts the startup with a cause.
func (c *Cluster) start(ctx context.Context, cancel context.CancelCauseFunc) (err error) {
	c.joiner.previous.ended, err = c.self.dir.recordIncarnation(c.self.incarnation, c.opts.Clock.BootID())
	if err != nil {
		return err
	}
	if c.opts.Dir != "" {
		c.data.previousKeys = c.self.dir.readKeys()
	}
	if err := c.net.startTransport(); err != nil {
		return err
	}
	c.sealer.start()
	c.planner.start()
	c.handleMessages()
	c.joiner.previous.exclusiveSince = c.opts.leaseNow() + 1 // Round up to the next millisecond.
	if err := c.raft.resume(ctx); err != nil {
		return err
	}
	origin, _ := c.store.origin()
	if origin == "" { // Without a catalog, the node has no vote, and its data decides which clusters it may join.
		if err := c.joiner.load(); err != nil {
			return err
		}
		if c.joiner.unreadable != nil { // Only a catalog can show that the data is not needed.
			return c.joiner.unreadable
		}
	}
	if c.data.isOrphan() {
		origin = c.self.id.Cluster
		c.net.joining.Store(&c.self.id.Cluster)
	}
	if err := c.net.startGossip(origin); err != nil {
		return err
	}
	c.handleRequests()
	c.tasks.start(func() { c.joiner.watchName(ctx, cancel) })
	// Run the leader's loop before joining. If all nodes restart together, one of them must act as leader to mark the
	// previous incarnations down, or none could rejoin.
	c.tasks.start(c.leader.run)
	discoveryCtx, stopDiscovery := context.WithCancel(c.tasks.ctx)
	defer stopDiscovery()
	if err := c.joiner.joinOrBootstrap(ctx, discoveryCtx); err != nil {
		return err
	}
	origin, _ = c.store.origin()
	if err := c.net.gossip.SetClusterID(origin); err != nil {
		return fmt.Errorf("advertise cluster ID: %w", err)
	}
	c.net.gossip.SetKnownAddrs(func() []string { return append(c.net.memberAddrs(), c.opts.Join...) })
	c.tasks.start(c.heartbeats.run)
	if err := c.self.dir.removeDamagedLog(); err != nil {
		return err
	}
	if c.opts.Disk != nil {
		c.data.notePreviousLog()
		c.opts.Disk.Admit() // This syncs, so the heartbeats must be running.
	}
	if c.opts.Dir != "" {
		c.tasks.start(c.data.recordKeyCounts)
	}
	if c.opts.Isolated {
		// There is no lease to wait for. Recording the term, which otherwise precedes the first lease, makes the
		// topology newer than topology.SingleNode.
		_, err := c.Propose(ctx, catalog.NewLead(c.raft.status().Term))
		return err
	}
	return c.joiner.awaitLease(ctx)
}

// SecondCluster returns the result of membership.Membership.SecondCluster.
func (c *Cluster) SecondCluster() string { return c.net.gossip.SecondCluster() }

// handleMessages routes one-way messages from other nodes to the components.
func (c *Cluster) handleMessages() {
	t := c.net.transport
	t.Handle(kindRaft, c.raft.handleMessage)
	t.Handle(kindHeartbeat, c.leader.handleHeartbeat)
	t.Handle(kindHeartbeatAck, c.lease.handleAck)
	t.Handle(kindUnreachable, c.proposer.handleUnreachable)
	t.Handle(kindUnreadable, c.reports.handleUnreadable)
	t.Handle(kindLoading, c.reports.handleLoading)
	t.Handle(kindSuspect, c.leader.handleSuspect)
}

// handleRequests routes requests from other nodes to the components. Gossip must be running, but Raft may not be.
func (c *Cluster) handleRequests() {
	t := c.net.transport
	t.HandleRequest(kindJoin, c.proposer.handleJoin)
	t.HandleRequest(kindLeaderPropose, c.proposer.handlePropose)
	t.HandleRequest(kindElect, c.discovery.handleBootstrapVote)
	t.HandleRequest(kindCheckName, c.net.handleCheckName)
	t.HandleRequest(kindTakeOver, c.leader.handleTakeOver)
	t.HandleRequest(kindPortCheck, c.proposer.handlePortCheck)
	t.HandleRequest(kindDurableOffset, c.proposer.handleDurableOffset)
	t.HandleRequest(kindSeal, c.sealer.handleSeal)
	t.HandleRequest(kindReport, c.reports.handleRequest)
	t.HandleRequest(kindResume, c.reports.handleResume)
	t.HandleRequest(kindRebalance, c.leader.handleRebalance)
	t.HandleRequest(kindCheckLog, c.recoverer.handleCheckLog)
	t.HandleRequest(kindForwardRecover, c.recoverer.handleRecover)
	t.HandleRequest(kindCheckMembership, c.recoverer.handleCheckMembership)
	t.HandleRequest(kindRecoveryPoint, RecoveryPoints{c}.handleRequest)
	t.HandleRequest(kindPing, c.net.handlePing)
	t.HandleRequest(kindProbeDisk, c.data.handleProbeDisk)
	t.HandleRequest(kindBackup, Backups{c}.handleRequest)
}

// Run connects the cluster to a node that is ready to serve. s has applied the current state by the time Run returns.
func (c *Cluster) Run(s Subscriber, r Reporter) {
	watcher := &catalogWatcher{
		opts: c.opts, self: c.self, tasks: c.tasks, store: c.store, net: c.net, lease: c.lease,
		joiner: c.joiner, subscriber: s, markedDown: map[string]bool{},
	}
	watcher.publish()
	c.self.serving.Store(&servingNode{s, r})
	c.lease.publish()
	c.tasks.start(watcher.run)
	c.tasks.start(watcher.stopIfBlocked)
	c.observer.start()
	c.tasks.start(func() { c.raft.watchFailure(c.tasks.ctx, s.Stop) })
	c.tasks.start(func() { recovery.RunLeader(c.tasks.ctx, RecoveryPoints{c}, c.opts.Logger) })
	if c.opts.Witness {
		w := &witness{opts: c.opts, self: c.self, tasks: c.tasks, store: c.store, net: c.net}
		c.tasks.start(func() { w.run(s) })
	}
}

// Withdraw ends this node's heartbeats, its gossip and its part in Raft, without waiting for its disk. It is for a node
// that has been replaced and may take indefinitely to reach Stop. Such a node would otherwise confirm the leases of a
// quorum that cannot commit.
func (c *Cluster) Withdraw() {
	if r := c.raft.runner(); r != nil {
		c.tasks.start(r.Stop)
	}
	c.tasks.cancel()
	if err := c.net.gossip.Shutdown(); err != nil {
		c.opts.Logger.Warn("cannot stop gossip", "error", err)
	}
}

// Stop shuts down this node's cluster services. Unless the node has left first, the other members see it as crashed.
func (c *Cluster) Stop() {
	c.tasks.cancel()
	errs := []error{c.sealer.stop()}
	if c.net.gossip != nil {
		errs = append(errs, c.net.gossip.Shutdown())
	}
	if r := c.raft.runner(); r != nil {
		r.Stop()
	}
	c.tasks.wg.Wait()
	errs = append(errs, c.planner.stop())
	if c.net.transport != nil {
		c.net.transport.Stop()
	}
	c.lease.renew.Stop() // Until now, an acknowledgement could have restarted it.
	errs = append(errs, c.self.dir.close())
	if err := errors.Join(errs...); err != nil {
		c.opts.Logger.Warn("cluster shutdown failed", "error", err)
	}
}

// await is like store.Await, but also returns errStopped once the node is stopping.
func (c *Cluster) await(ctx context.Context, done func() bool) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(c.tasks.ctx, func() { cancel(errStopped) })()
	return c.store.Await(ctx, done)
}
