package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/troupedb/troupe/actors/membership"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/catalog"
)

// joinRetryInterval is how long a node whose join was accepted waits to receive the catalog before it retries.
const joinRetryInterval = 3 * time.Second

// clusterGoneTimeout is how long a node without any of a cluster's data waits for one of its members before giving up
// on it. It is longer than gossip may mistake a busy node for a failed one.
const clusterGoneTimeout = 5 * time.Second

// errClusterGone means that no remaining node knows the cluster that this node was joining.
var errClusterGone = errors.New("the cluster no longer exists")

// joinOrBootstrap makes this node a member of a cluster, bootstrapping one if necessary.
func (c *Cluster) joinOrBootstrap(ctx, background context.Context) error {
	for {
		bootstrap, err := c.discover(ctx, background)
		if err != nil {
			return err
		}
		if c.opts.Prepare != nil {
			if c.previous.restoredData, err = c.opts.Prepare(ctx, c.initialEpochs(bootstrap)); err != nil {
				return err
			}
		}
		if c.raft() == nil {
			if err := c.startRaft(bootstrap); err != nil {
				return err
			}
		}
		if err := c.register(ctx, bootstrap); !errors.Is(err, errClusterGone) {
			return err
		}
		if err := c.discardLog(); err != nil {
			return err
		}
		c.joining.Store(nil)
		if c.isOrphan() {
			c.joining.Store(&c.id.Cluster)
		}
		c.membership.ResetClusterID()
	}
}

// discardLog stops Raft and discards its log, when the node cannot join the cluster that the log was for. The next log
// gets a new Raft ID.
func (c *Cluster) discardLog() error {
	c.raft().Stop()
	c.raftRunner.Store(nil)
	c.store.reset()
	renewed, err := c.nodeDir.resetLog(c.id)
	c.id.RaftID = renewed.RaftID // Other goroutines may be reading the remaining fields.
	return err
}

// register adds this node to the catalog, and waits until the local catalog state includes it. It returns
// errClusterGone if that has become impossible and the node is free to join another cluster.
func (c *Cluster) register(ctx context.Context, bootstrap bool) error {
	var accepted time.Time
	seen := time.Now() // when a member of the cluster was last seen
	for {
		if c.recoveredClusterNode() != nil {
			c.opts.Logger.Warn("cluster was recovered while this node was down, joining the recovered cluster")
			return errClusterGone
		}
		if _, hasCluster := c.aliveNodes(); hasCluster || bootstrap {
			seen = time.Now()
		} else if id, _ := c.store.cluster(); id == "" && time.Since(seen) > clusterGoneTimeout && !c.isOrphan() {
			return errClusterGone
		}
		if m, ok := c.store.selfMember(); ok && m.Incarnation == c.incarnation {
			return nil
		}
		progress := "join accepted: waiting to receive the catalog"
		if bootstrap {
			progress = "bootstrapping cluster " + c.opts.Cluster
		}
		if accepted.IsZero() || time.Since(accepted) > joinRetryInterval {
			var refusal catalog.Refusal
			switch err := c.tryRegister(ctx, bootstrap, c.opts.Settings); {
			case err == nil:
				accepted = time.Now()
			case errors.Is(err, catalog.NameTaken):
				return c.newNameTakenError()
			case errors.Is(err, catalog.DataAbandoned):
				if err := c.moveDataAside(); err != nil {
					return err
				}
				continue
			case errors.Is(err, errTruncate):
				return err
			case errors.Is(err, catalog.TruncationRequired):
				continue
			case errors.Is(err, catalog.AwaitingPeers):
				progress = "this machine has rebooted: waiting to learn whether the other nodes also lost power"
			case errors.Is(err, catalog.UnclaimedShards):
				progress = "this node received shards just before it stopped: searching for them on disk"
			case errors.Is(err, catalog.DiskMissing):
				return c.diskMissingError()
			case errors.Is(err, catalog.PreviousMayServe):
				progress = "this node's previous process is unresponsive but may still be serving: waiting for its lease to expire"
			case errors.Is(err, catalog.FailoverPending):
				progress = "waiting for this node's previous shards to fail over to a replica"
			case errors.As(err, &refusal) && refusal != catalog.NoCluster:
				return fmt.Errorf("the cluster refused this node: %w", refusal)
			case !bootstrap:
				progress = c.joinProgress(err)
			}
		}
		c.reportProgress(progress)
		r := c.raft()
		select {
		case <-ctx.Done():
			return fmt.Errorf("join cluster: %w", ctx.Err())
		case <-r.Done():
			if c.currentRaft(r) == r {
				return fmt.Errorf("catalog stopped: %w", r.Err())
			}
		case <-time.After(pollInterval):
		}
	}
}

var errNoMemberReachable = errors.New("no member is reachable")

// tryRegister makes one attempt to bootstrap or join. settings are the initial settings of a new cluster, or those that
// an existing cluster must have.
func (c *Cluster) tryRegister(ctx context.Context, bootstrap bool, settings []string) error {
	var searched []int
	if !bootstrap {
		searched = c.claimSwitchoverShards(ctx)
	}
	at := time.Now().UnixMilli()
	ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
	defer cancel()
	if bootstrap {
		if c.clusterID() != "" {
			return nil // An earlier attempt has succeeded.
		}
		all := slices.Concat(settings, c.opts.extraSettings())
		r, err := c.proposeLocally(ctx, catalog.NewBootstrap(newID(), c.opts.Cluster, c.opts.Shards, c.selfMember(), at, all...))
		return errors.Join(err, r.Err())
	}
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(time.Until(c.previous.exclusiveSince.Add(catalog.MinRestartTime * time.Millisecond))):
	}
	join := catalog.NewJoin(c.selfMember(), c.previousKeys, at, settings...)
	join.GetJoin().Ended = c.endedIncarnation()
	catalog.AddStoredShards(join, c.storedShardsAfterSearch(searched))
	if c.opts.Disk != nil {
		c.opts.Disk.RestartInfo().AddTo(join)
	}
	if r, err := c.proposeOnce(ctx, join); err == nil {
		return c.handleJoinResult(r)
	}
	last := errNoMemberReachable
	members := c.membership.Members()
	newest := 0 // Skip nodes with fewer recoveries; they missed the latest one or are not part of it.
	for _, m := range members {
		newest = max(newest, m.Recovery.Count)
	}
	for _, m := range members {
		if m.Status != membership.Alive || m.ClusterID == "" || m.ID == c.id.ID || m.Recovery.Count < newest {
			continue
		}
		clusterID := m.CurrentClusterID()
		c.joining.Store(&clusterID)
		r, err := c.proposeAt(ctx, net.JoinHostPort(m.Addr, strconv.Itoa(m.ActorPort)), kindJoin, join)
		if err == nil {
			return c.handleJoinResult(r)
		}
		last = err
	}
	return last
}

// joinProgress explains why the node is not a member yet.
func (c *Cluster) joinProgress(err error) string {
	progress := c.quorumProgress()
	if c.isOrphan() {
		progress = fmt.Sprintf("--dir %s contains data but no catalog log: waiting for another node of the cluster. If none remains, run `troupe cluster recover` to continue with this node's data", c.opts.Dir)
	}
	if progress == "" {
		progress = "trying to join the cluster: " + err.Error()
		if strings.Contains(progress, errNoLeader.Error()) {
			progress += ". If they are permanently lost, run `troupe cluster recover --host HOST --port PORT` against a surviving node"
		}
	}
	if names, _ := c.aliveNodes(); len(names) < 2 && c.joinAttempts != nil && c.joinAttempts.err() != nil {
		progress += " (" + oneLineError(c.joinAttempts.err()).Error() + ")"
	}
	return progress
}

// quorumProgress describes the nodes that the catalog needs in order to elect a leader. It returns "" if there is a
// leader or this node does not know the voters.
func (c *Cluster) quorumProgress() string {
	st, present := c.store.raftStatus(), []string{}
	if id, _ := c.store.cluster(); st.Leader != 0 || len(st.Conf.Voters) == 0 || id == "" {
		return ""
	}
	var absent []string
	c.store.read(func(s *catalog.State) {
		for _, id := range st.Conf.Voters {
			m := s.ByRaftID(id)
			switch {
			case m == nil:
				absent = append(absent, "a node that has left")
			case c.restartedWithoutState(m):
				absent = append(absent, m.Name+", which was restarted without its --dir")
			case m.ID == c.id.ID || c.nodes.alive(m.ID):
				present = append(present, m.Name)
			default:
				absent = append(absent, c.describe(&m.Member))
			}
		}
	})
	quorum := len(st.Conf.Voters)/2 + 1
	if len(present) >= quorum {
		progress := "waiting for a catalog leader to be elected"
		// Other nodes may have a newer configuration that needs one of these.
		if missing := c.unresponsiveMembers(); missing != "" {
			progress += "; the election may need " + missing
		}
		return progress
	}
	slices.Sort(absent)
	return fmt.Sprintf("the catalog needs %d of its %d voters, but %s missing: %s. If that is permanent, run `troupe cluster recover`",
		quorum, len(st.Conf.Voters), countWithVerb(len(absent)), strings.Join(absent, "; "))
}

// restartedWithoutState reports whether a member has restarted without any record of the cluster.
func (c *Cluster) restartedWithoutState(m *catalog.Member) bool {
	node, ok := c.nodes.lookup(m.ID)
	return ok && node.Status == membership.Alive && node.Incarnation != m.Incarnation && node.ClusterID == ""
}

func countWithVerb(n int) string {
	if n == 1 {
		return "one is"
	}
	return fmt.Sprintf("%d are", n)
}

func (c *Cluster) describe(m *topology.Member) string {
	return fmt.Sprintf("%s at %s", m.Name, net.JoinHostPort(m.Host, strconv.Itoa(m.GossipPort)))
}
