package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/membership"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/coordinator/cluster/join"
)

// joinRetryInterval is the minimum time between two attempts of a running node to rejoin.
const joinRetryInterval = 3 * time.Second

// waitLogDelay is how long a join waits for other nodes before that is logged, in milliseconds. An ordinary restart of
// the cluster takes less.
const waitLogDelay = 4000

// errClusterGone means that no live node belongs to the cluster that this node was joining, or that a recovery has
// replaced that cluster with a new one.
var errClusterGone = errors.New("the cluster no longer exists")

// joiner makes this node a member of a cluster, and makes it rejoin when the catalog no longer knows it.
type joiner struct {
	opts      *Options
	self      *localNode
	tasks     *taskGroup
	store     *store
	net       *nodeNetwork
	raft      *raftGroup
	lease     *leaseHolder
	proposer  *proposer
	data      *localData
	discovery *discovery
	recoverer *recoverer

	progress func(status string) // reports what the node is waiting for
	previous previousRun
	// unreadable is the error of Disk.Load for corrupt data that has not been salvaged yet, or nil.
	unreadable error
	// discardedRaftID is the Raft ID of the outdated log that this incarnation has discarded, or 0.
	discardedRaftID uint64
	// currentWait is what the node is waiting for, or nil. That is its disk, or what the leader has last told it.
	currentWait atomic.Pointer[catalog.JoinWait]
	// leaving prevents the node from rejoining automatically.
	leaving atomic.Bool
}

// joinOrBootstrap makes this node a member of a cluster, bootstrapping one if necessary.
func (j *joiner) joinOrBootstrap(ctx, searchCtx context.Context) error {
	for {
		bootstrap, err := j.discovery.run(ctx, searchCtx)
		if err != nil {
			return err
		}
		if err := j.load(); err != nil {
			return err
		}
		if err := j.salvageWhenSpared(ctx); err != nil {
			return err
		}
		if j.opts.Prepare != nil {
			slots, epochs := j.data.initialShards(bootstrap)
			if j.data.restored, err = j.opts.Prepare(ctx, slots, epochs); err != nil {
				return err
			}
		}
		if j.raft.runner() == nil {
			if err := j.raft.start(bootstrap); err != nil {
				return err
			}
		}
		if err := j.register(ctx, bootstrap); !errors.Is(err, errClusterGone) {
			return err
		}
		if err := j.raft.discard(); err != nil {
			return err
		}
		j.net.joining.Store(nil)
		if j.data.isOrphan() {
			j.net.joining.Store(&j.self.id.Cluster)
		}
		j.net.gossip.ResetClusterID()
	}
}

// register adds this node to the catalog, and waits until the local catalog state includes the node. It returns
// errClusterGone if the cluster no longer exists, in which case the node is free to join another.
func (j *joiner) register(ctx context.Context, bootstrap bool) error {
	machine := join.New(j.previous.exclusiveSince, j.opts.leaseNow())
	if bootstrap {
		machine = join.NewBootstrap()
	}
	for logged := ""; ; {
		changed := j.store.nextChange()
		step := machine.Observe(j.observe(), j.opts.leaseNow())
		if _, ok := step.(join.Request); ok {
			r, err := j.request(ctx, bootstrap, j.opts.PasswordHash)
			step = machine.OnResponse(r, err, j.opts.leaseNow())
		}
		var err error
		switch step := step.(type) {
		case join.Wait:
			j.currentWait.Store(step.Detail)
			status := j.describeWait(step, bootstrap, machine.Accepted())
			j.progress(status)
			if step.Detail != nil && step.Detail.Elapsed >= waitLogDelay && status != logged {
				logged = status
				j.opts.Logger.Warn("waiting to join the cluster", "reason", step.Detail.Reason.String(),
					"detail", status)
			}
			err = j.wait(ctx, changed, step.Until)
		case join.RollBack:
			err = j.withProgress(func() error { return j.data.rollBack(step.Limits) })
		case join.MoveAside:
			err = j.moveDataAside()
		case join.Joined:
			return nil
		case join.StartOver:
			if j.net.recoveredClusterNode() != nil {
				j.opts.Logger.Warn("cluster was recovered while this node was down, joining the recovered cluster")
			}
			return errClusterGone
		case join.ResetLog:
			err = j.resetLog()
		case join.Fail:
			return j.refusalError(ctx, step.Refusal)
		}
		if err != nil {
			return err
		}
	}
}

// resetLog replaces an outdated Raft log with an empty one, under a new Raft ID.
func (j *joiner) resetLog() error {
	j.opts.Logger.Warn("catalog log is an older copy: rejoining with an empty log", "dir", j.opts.Dir)
	clusterID := j.net.clusterID()
	j.net.joining.Store(&clusterID)
	j.discardedRaftID = j.self.id.RaftID
	if err := j.raft.discard(); err != nil {
		return err
	}
	return j.raft.start(false)
}

// observe returns what this node knows about the cluster.
func (j *joiner) observe() join.Observation {
	id, _ := j.store.cluster()
	self, isMember := j.store.selfMember()
	_, memberAlive := j.net.aliveNodes()
	return join.Observation{
		Epoch: j.store.epoch(), Leader: j.store.raftStatus().Leader, Log: j.raft.status().Log,
		Listed: isMember && self.Incarnation == j.self.incarnation, MemberAlive: memberAlive,
		HasData: id != "" || j.data.isOrphan(), Replaced: j.net.recoveredClusterNode() != nil,
	}
}

// wait returns when changed is closed or the lease clock reaches until. It fails if the node can no longer join.
func (j *joiner) wait(ctx context.Context, changed <-chan struct{}, until int64) error {
	if awaitChange(ctx, changed, time.Duration(until-j.opts.leaseNow())*time.Millisecond) != nil {
		return fmt.Errorf("join cluster: %w", ctx.Err())
	}
	return j.raft.stopped()
}

// describeWait tells the operator what the node is waiting for. It returns "" before the first request.
func (j *joiner) describeWait(w join.Wait, bootstrap, accepted bool) string {
	switch {
	case bootstrap:
		return "bootstrapping cluster " + j.opts.Cluster
	case errors.Is(w.Cause, join.ErrLogOutdated):
		return "--dir is an older copy: waiting to learn whether the catalog has a quorum without this node"
	case accepted:
		return "join accepted: waiting to receive the catalog"
	case w.Cause == nil:
		return ""
	case w.Detail != nil:
		return join.Explain(w.Detail, j.flagsToReachLeader())
	case errors.Is(w.Cause, catalog.PreviousMayServe):
		return "this node's previous process is unresponsive but may still be serving: waiting for its lease to expire"
	case errors.Is(w.Cause, catalog.FailoverPending):
		return "waiting for this node's previous shards to fail over to a replica"
	}
	return j.joinProgress(w.Cause)
}

// flagsToReachLeader returns the flags that direct a suggested command to a node that knows the catalog's leader, or ""
// if this node does. A node that has lost its Raft log learns of the leader only when it has joined.
func (j *joiner) flagsToReachLeader() string {
	if j.raft.status().Leader != 0 {
		return ""
	}
	return j.net.otherMemberFlags()
}

// refusalError explains a refusal that ends the node's start.
func (j *joiner) refusalError(ctx context.Context, refusal catalog.Refusal) error {
	switch refusal {
	case catalog.NameTaken:
		return j.nameRefusedError(ctx)
	case catalog.DiskMissing:
		return j.data.diskMissingError(j.net.otherMemberFlags())
	}
	return fmt.Errorf("the cluster refused this node: %w", refusal)
}

var errNoMemberReachable = errors.New("no member is reachable")

// request makes one attempt to bootstrap or join. The leader checks passwordHash unless it is empty. A refusal is part
// of the result, and not an error.
func (j *joiner) request(ctx context.Context, bootstrap bool, passwordHash string) (catalog.Result, error) {
	at := j.opts.Clock.UnixMilli()
	ctx, cancel := context.WithTimeout(ctx, j.raft.commitTimeout())
	defer cancel()
	if bootstrap {
		if j.net.clusterID() != "" {
			return catalog.Result{}, nil // An earlier attempt has succeeded.
		}
		initialSettings := j.opts.initialSettings()
		e := catalog.NewBootstrap(newID(), j.opts.Cluster, j.opts.Slots, j.net.selfMember(), at, initialSettings...)
		catalog.AddConfigured(e, j.opts.Configured)
		return j.proposer.proposeLocally(ctx, e)
	}
	entry := catalog.NewJoin(j.net.selfMember(), j.data.previousKeys, at)
	entry.GetJoin().PasswordHash = []byte(passwordHash)
	entry.GetJoin().DiscardedRaftId = j.discardedRaftID
	entry.GetJoin().Ended = j.endedIncarnation()
	// A node that is already serving was admitted when it started.
	entry.GetJoin().AllowEphemeral = j.opts.AllowEphemeral || j.self.serving.Load() != nil
	catalog.AddConfigured(entry, j.opts.Configured)
	catalog.AddStoredShards(entry, j.data.storedShards())
	if j.opts.Disk != nil {
		j.opts.Disk.RestartInfo().AddTo(entry)
	}
	if r, err := j.proposer.proposeOnce(ctx, entry, j.raft.commitTimeout()); err == nil {
		return r, nil
	}
	lastErr := errNoMemberReachable
	members := j.net.gossip.Members()
	// Skip nodes with a lower recovery count, because they are not part of the most recently recovered cluster.
	maxRecoveries := 0
	for _, m := range members {
		maxRecoveries = max(maxRecoveries, m.Recovery.Count)
	}
	for _, m := range members {
		if m.Status != membership.Alive || m.ClusterID == "" || m.ID == j.self.id.ID ||
			m.Recovery.Count < maxRecoveries {
			continue
		}
		clusterID := m.CurrentClusterID()
		j.net.joining.Store(&clusterID)
		r, err := j.proposer.proposeAt(ctx, net.JoinHostPort(m.Addr, strconv.Itoa(m.ActorPort)), kindJoin, entry)
		if err == nil {
			return r, nil
		}
		lastErr = err
	}
	return catalog.Result{}, lastErr
}

// joinProgress explains why the node is not a member yet.
func (j *joiner) joinProgress(err error) string {
	if advice := j.net.rejections.advice(); advice != "" {
		return "trying to join the cluster: " + advice
	}
	progress := j.raft.quorumProgress()
	namesMissingNodes := progress != ""
	if j.data.isOrphan() && j.self.dir.logSetAside.Load() {
		progress = j.self.dir.damagedLogAdvice()
	} else if j.data.isOrphan() {
		progress = fmt.Sprintf("--dir %s contains data but no catalog log: waiting for the other nodes of the "+
			"cluster. If they cannot form a quorum, `troupe cluster status` says how to continue", j.opts.Dir)
	}
	if progress == "" {
		progress = "trying to join the cluster: " + err.Error()
		if errors.Is(err, catalog.ErrNoLeader) {
			progress += ". Start the missing nodes, and check that every node's --dir is mounted. Only if they are " +
				"permanently lost, run `troupe cluster recover " + j.net.otherMemberFlags() + "`"
		}
	}
	if names, _ := j.net.aliveNodes(); len(names) < 2 && j.discovery.attempts != nil {
		errs := slices.DeleteFunc(flattenErrors(j.discovery.attempts.err()), func(err error) bool {
			return namesMissingNodes && errors.Is(err, membership.ErrNoNode)
		})
		if text := oneLineError(errors.Join(errs...)).Error(); text != "" {
			progress += " (" + text + ")"
		}
	}
	return progress
}

// moveDataAside moves data that the cluster has abandoned out of the way, so that the node can join empty.
func (j *joiner) moveDataAside() error {
	path, err := j.opts.Disk.MoveAside()
	if err != nil {
		return fmt.Errorf("cannot move aside the outdated data in --dir %s: %w", j.opts.Dir, err)
	}
	j.opts.Logger.Warn("outdated data moved aside: the cluster continued without this node", "dir", path)
	j.progress("this node's data is outdated and was moved to " + path)
	return nil
}

// awaitLease waits until the leader has acknowledged one of this node's heartbeats.
func (j *joiner) awaitLease(ctx context.Context) error {
	for {
		changed := j.store.nextChange()
		if err := j.raft.stopped(); err != nil {
			return err
		}
		select {
		case <-j.lease.granted:
			return nil
		case <-ctx.Done():
			return fmt.Errorf("wait for catalog leader: %w", ctx.Err())
		case <-changed:
		case <-time.After(progressInterval):
		}
		j.progress(j.raft.quorumProgress())
	}
}

// rejoin tries to join again when the catalog may no longer know this member or its incarnation.
func (j *joiner) rejoin() {
	if j.leaving.Load() {
		return
	}
	err := error(nil)
	if node := j.net.recoveredClusterNode(); node != nil {
		err = j.recoverer.joinRecoveredCluster(j.tasks.ctx, node)
	} else {
		var r catalog.Result
		r, err = j.request(j.tasks.ctx, false, "")
		err = cmp.Or(err, r.Err())
	}
	switch {
	case err == nil || j.tasks.ctx.Err() != nil || errors.Is(err, errNoMemberReachable):
		// Nothing to log: logQuorumChange already reports that no member is reachable.
	case errors.Is(err, catalog.DataAbandoned):
		if !j.leaving.Swap(true) {
			j.opts.Logger.Error(errRemoved.Error())
		}
	case errors.Is(err, catalog.StaleIncarnation) && j.awaitSuperseded(): // logged by catalogWatcher
	case errors.Is(err, catalog.StaleIncarnation):
		j.opts.Logger.Error("this process was superseded: it was failed over while unreachable, or another process "+
			"is using the same --name or --dir", "node", j.opts.Name)
	case errors.Is(err, catalog.NameTaken):
		j.opts.Logger.Error("another process has replaced this node: each node needs its own --name and --dir",
			"node", j.opts.Name)
	default:
		j.opts.Logger.Warn("cannot rejoin the cluster", "error", oneLineError(err))
	}
}

// supersededWait is how long a refused node waits for the catalog entry that explains the refusal.
const supersededWait = 2 * time.Second

// awaitSuperseded reports whether this incarnation has been superseded. It waits up to supersededWait, because a
// refusal can arrive before the catalog entry that caused it.
func (j *joiner) awaitSuperseded() bool {
	ctx, cancel := context.WithTimeout(j.tasks.ctx, supersededWait)
	defer cancel()
	return j.store.Await(ctx, func() bool { return j.store.superseded(j.self.incarnation) }) == nil
}
