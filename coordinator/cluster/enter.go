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

	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/actors/membership"
	"github.com/troupedb/troupe/coordinator/catalog"
)

// askAgain is how long an accepted node waits for the catalog before it asks again.
const askAgain = 3 * time.Second

// goneAfter is after what time without a member of the cluster a node that has none of its data gives it up. That is
// longer than gossip may take a busy node for gone.
const goneAfter = 5 * time.Second

// errGone: no node is left that remembers the cluster which this node was to join.
var errGone = errors.New("the cluster has gone")

// become makes this node a member of a cluster, which it founds if there is none.
func (c *Cluster) become(ctx, background context.Context) error {
	for {
		bootstrap, err := c.meet(ctx, background)
		if err != nil {
			return err
		}
		if c.o.Prepare != nil {
			if c.before.brought, err = c.o.Prepare(ctx, c.initialEpochs(bootstrap)); err != nil {
				return err
			}
		}
		if c.raft() == nil {
			if err := c.startRaft(bootstrap); err != nil {
				return err
			}
		}
		if err := c.enter(ctx, bootstrap); !errors.Is(err, errGone) {
			return err
		}
		if err := c.giveUpLog(); err != nil {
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
func (c *Cluster) giveUpLog() error {
	c.raft().Stop()
	c.raftRunner.Store(nil)
	c.store.reset()
	renewed, err := c.nodeDir.renew(c.id)
	c.id.RaftID = renewed.RaftID // others read the rest already
	return err
}

// enter makes this node a member in the catalog, and waits until its own replica shows that. It returns errGone if that
// has become impossible, and this node is free to join another cluster.
func (c *Cluster) enter(ctx context.Context, bootstrap bool) error {
	var accepted time.Time
	seen := time.Now() // when a member of the cluster was last seen
	for {
		if c.successor() != nil {
			c.o.Logger.Warn("the cluster was recovered while this node was away: it joins that")
			return errGone
		}
		if _, withCluster := c.present(); withCluster || bootstrap {
			seen = time.Now()
		} else if id, _ := c.store.cluster(); id == "" && time.Since(seen) > goneAfter && !c.isOrphan() {
			return errGone
		}
		if m, ok := c.store.member(); ok && m.Incarnation == c.incarnation {
			return nil
		}
		news := "the cluster takes this node in: waiting for its catalog"
		if bootstrap {
			news = "founding cluster " + c.o.Cluster
		}
		if accepted.IsZero() || time.Since(accepted) > askAgain {
			var refusal catalog.Refusal
			switch err := c.tryEnter(ctx, bootstrap, c.o.Settings); {
			case err == nil:
				accepted = time.Now()
			case errors.Is(err, catalog.NameTaken):
				return c.nameTaken()
			case errors.Is(err, catalog.GivenUp):
				if err := c.moveDataAside(); err != nil {
					return err
				}
				continue
			case errors.Is(err, errTruncate):
				return err
			case errors.Is(err, catalog.TruncationRequired):
				continue
			case errors.Is(err, catalog.OthersUnheard):
				news = "this machine was started anew: waiting to see whether the other nodes have ended too"
			case errors.Is(err, catalog.HandedFirst):
				news = "shards were handed over to this node just before it ended: looking for them on its disk"
			case errors.Is(err, catalog.DiskMissing):
				return c.diskMissingError()
			case errors.Is(err, catalog.MayServe):
				news = "the process that this node had before does not answer, and may still serve for a moment: waiting for its end"
			case errors.Is(err, catalog.FailoverPending):
				news = "another node is about to take over what this one had before: waiting for that"
			case errors.As(err, &refusal) && refusal != catalog.NoCluster:
				return fmt.Errorf("the cluster does not take this node: %w", refusal)
			case !bootstrap:
				news = c.joinProgress(err)
			}
		}
		c.say(news)
		r := c.raft()
		select {
		case <-ctx.Done():
			return fmt.Errorf("join the cluster: %w", ctx.Err())
		case <-r.Done():
			if c.currentRaft(r) == r {
				return fmt.Errorf("the catalog has stopped: %w", r.Err())
			}
		case <-time.After(waitEvery):
		}
	}
}

var errNobody = errors.New("no member answers")

// tryEnter asks once. settings are those of the cluster that it founds, or that it expects of the one it joins.
func (c *Cluster) tryEnter(ctx context.Context, bootstrap bool, settings []string) error {
	var sought []int
	if !bootstrap {
		sought = c.claimHanded(ctx)
	}
	at := time.Now().UnixMilli()
	ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
	defer cancel()
	if bootstrap {
		if c.clusterID() != "" {
			return nil // it is carried out
		}
		all := slices.Concat(settings, c.o.initialSettings())
		r, err := c.proposeHere(ctx, catalog.NewBootstrap(newID(), c.o.Cluster, c.o.Shards, c.me(), at, all...))
		return errors.Join(err, r.Err())
	}
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(time.Until(c.before.since.Add(catalog.MinRestartTime * time.Millisecond))):
	}
	join := catalog.NewJoin(c.me(), c.had, at, settings...)
	join.GetJoin().Ended = c.lastEnded()
	catalog.Keep(join, c.storedShardsAfterSearch(sought))
	if c.o.Disk != nil {
		c.o.Disk.RestartInfo().AddTo(join)
	}
	if r, err := c.proposeOnce(ctx, join); err == nil {
		return c.handleJoinResult(r)
	}
	last := errNobody
	members := c.membership.Members()
	newest := 0 // older ones do not know yet that the cluster was recovered, or are not in it
	for _, m := range members {
		newest = max(newest, m.Recovery.Count)
	}
	for _, m := range members {
		if m.Status != membership.Alive || m.ClusterID == "" || m.ID == c.id.ID || m.Recovery.Count < newest {
			continue
		}
		now := m.CurrentClusterID()
		c.joining.Store(&now)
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
	news := c.quorumNews()
	if c.isOrphan() {
		news = fmt.Sprintf("the catalog's log is missing in --dir %s, where data is: waiting for another node of the cluster, which has it. "+
			"If there is none any more, `troupe cluster recover` goes on with the data of this one", c.o.Dir)
	}
	if news == "" {
		news = "asking to join the cluster: " + err.Error()
		if strings.Contains(news, errNoLeader.Error()) {
			news += ". If they are gone for good, run `troupe cluster recover --host HOST --port PORT` against one that is left"
		}
	}
	if names, _ := c.present(); len(names) < 2 && c.calls != nil && c.calls.err() != nil {
		news += " (" + words(c.calls.err()).Error() + ")"
	}
	return news
}

// quorumNews says which nodes are missing for the catalog to have a leader, "": it has one, or this node does not
// know.
func (c *Cluster) quorumNews() string {
	st, here := c.store.group(), []string{}
	if id, _ := c.store.cluster(); st.Leader != 0 || len(st.Conf.Voters) == 0 || id == "" {
		return ""
	}
	var away []string
	c.store.with(func(s *catalog.State) {
		for _, id := range st.Conf.Voters {
			m := s.ByRaftID(id)
			switch {
			case m == nil:
				away = append(away, "one that has left")
			case c.restartedWithoutState(m):
				away = append(away, m.Name+", which was started again without its --dir")
			case m.ID == c.id.ID || c.nodes.alive(m.ID):
				here = append(here, m.Name)
			default:
				away = append(away, c.describe(&m.Member))
			}
		}
	})
	quorum := len(st.Conf.Voters)/2 + 1
	if len(here) >= quorum {
		news := "waiting for the catalog to elect its leader"
		if missing := c.missing(); missing != "" { // others may know that it needs one of them
			news += ", perhaps for " + missing
		}
		return news
	}
	slices.Sort(away)
	return fmt.Sprintf("the catalog needs %d of its %d voters, and %s not here: %s. If that is for good, `troupe cluster recover` goes on without",
		quorum, len(st.Conf.Voters), are(len(away)), strings.Join(away, "; "))
}

// forgot tells whether a member runs again without any memory of the cluster.
func (c *Cluster) restartedWithoutState(m *catalog.Member) bool {
	now, ok := c.nodes.of(m.ID)
	return ok && now.Status == membership.Alive && now.Incarnation != m.Incarnation && now.ClusterID == ""
}

func are(n int) string {
	if n == 1 {
		return "one is"
	}
	return fmt.Sprintf("%d are", n)
}

func (c *Cluster) describe(m *directory.Member) string {
	return fmt.Sprintf("%s at %s", m.Name, net.JoinHostPort(m.Host, strconv.Itoa(m.GossipPort)))
}
