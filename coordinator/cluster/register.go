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

// askAgain is how long an accepted node waits for the catalog before it asks again.
const joinRetryInterval = 3 * time.Second

// goneAfter is after what time without a member of the cluster a node that has none of its data gives it up. That is
// longer than gossip may take a busy node for gone.
const clusterGoneTimeout = 5 * time.Second

// errGone: no node is left that remembers the cluster which this node was to join.
var errClusterGone = errors.New("the cluster has gone")

// become makes this node a member of a cluster, which it founds if there is none.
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

// giveUpLog ends a replica that knows of no cluster. The next one has another raft id.
func (c *Cluster) discardLog() error {
	c.raft().Stop()
	c.raftRunner.Store(nil)
	c.store.reset()
	renewed, err := c.nodeDir.resetLog(c.id)
	c.id.RaftID = renewed.RaftID // others read the rest already
	return err
}

// enter makes this node a member in the catalog, and waits until its own replica shows that. It returns errGone if that
// has become impossible, and this node is free to join another cluster.
func (c *Cluster) register(ctx context.Context, bootstrap bool) error {
	var accepted time.Time
	seen := time.Now() // when a member of the cluster was last seen
	for {
		if c.recoveredClusterNode() != nil {
			c.opts.Logger.Warn("the cluster was recovered while this node was away: it joins that")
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
		progress := "the cluster takes this node in: waiting for its catalog"
		if bootstrap {
			progress = "founding cluster " + c.opts.Cluster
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
				progress = "this machine was started anew: waiting to see whether the other nodes have ended too"
			case errors.Is(err, catalog.UnclaimedShards):
				progress = "shards were handed over to this node just before it ended: looking for them on its disk"
			case errors.Is(err, catalog.DiskMissing):
				return c.diskMissingError()
			case errors.Is(err, catalog.PreviousMayServe):
				progress = "the process that this node had before does not answer, and may still serve for a moment: waiting for its end"
			case errors.Is(err, catalog.FailoverPending):
				progress = "another node is about to take over what this one had before: waiting for that"
			case errors.As(err, &refusal) && refusal != catalog.NoCluster:
				return fmt.Errorf("the cluster does not take this node: %w", refusal)
			case !bootstrap:
				progress = c.joinProgress(err)
			}
		}
		c.reportProgress(progress)
		r := c.raft()
		select {
		case <-ctx.Done():
			return fmt.Errorf("join the cluster: %w", ctx.Err())
		case <-r.Done():
			if c.currentRaft(r) == r {
				return fmt.Errorf("the catalog has stopped: %w", r.Err())
			}
		case <-time.After(pollInterval):
		}
	}
}

var errNoMemberReachable = errors.New("no member answers")

// tryEnter asks once. settings are those of the cluster that it founds, or that it expects of the one it joins.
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
			return nil // it is carried out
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
	newest := 0 // older ones do not know yet that the cluster was recovered, or are not in it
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

// enteringNews says why the node is no member yet.
func (c *Cluster) joinProgress(err error) string {
	progress := c.quorumProgress()
	if c.isOrphan() {
		progress = fmt.Sprintf("the catalog's log is missing in --dir %s, where data is: waiting for another node of the cluster, which has it. "+
			"If there is none any more, `troupe cluster recover` goes on with the data of this one", c.opts.Dir)
	}
	if progress == "" {
		progress = "asking to join the cluster: " + err.Error()
		if strings.Contains(progress, errNoLeader.Error()) {
			progress += ". If they are gone for good, run `troupe cluster recover --host HOST --port PORT` against one that is left"
		}
	}
	if names, _ := c.aliveNodes(); len(names) < 2 && c.joinAttempts != nil && c.joinAttempts.err() != nil {
		progress += " (" + oneLineError(c.joinAttempts.err()).Error() + ")"
	}
	return progress
}

// quorumNews says which nodes are missing for the catalog to have a leader, "": it has one, or this node does not
// know.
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
				absent = append(absent, "one that has left")
			case c.restartedWithoutState(m):
				absent = append(absent, m.Name+", which was started again without its --dir")
			case m.ID == c.id.ID || c.nodes.alive(m.ID):
				present = append(present, m.Name)
			default:
				absent = append(absent, c.describe(&m.Member))
			}
		}
	})
	quorum := len(st.Conf.Voters)/2 + 1
	if len(present) >= quorum {
		progress := "waiting for the catalog to elect its leader"
		if missing := c.unresponsiveMembers(); missing != "" { // others may know that it needs one of them
			progress += ", perhaps for " + missing
		}
		return progress
	}
	slices.Sort(absent)
	return fmt.Sprintf("the catalog needs %d of its %d voters, and %s not here: %s. If that is for good, `troupe cluster recover` goes on without",
		quorum, len(st.Conf.Voters), countWithVerb(len(absent)), strings.Join(absent, "; "))
}

// forgot tells whether a member runs again without any memory of the cluster.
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
