package cluster

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
)

// lossReminderInterval is how often a node logs a reminder of the data losses that no operator has acknowledged.
const lossReminderInterval = 10 * time.Minute

// maxIdentityWait is how long a serving node waits for its identity file before it applies a topology, which its lease
// depends on. The file needs to be current only for a node that loses its catalog or is downgraded; see
// localData.shardsInRanges and nodeDir.checkVersion.
const maxIdentityWait = 100 * time.Millisecond

// maxFinalApplyTime is how long a node that has been failed over may take to apply that topology before it is stopped.
const maxFinalApplyTime = time.Second

// catalogWatcher publishes a Snapshot whenever the catalog or gossip changes.
type catalogWatcher struct {
	opts   *Options
	self   *localNode
	tasks  *taskGroup
	store  *store
	net    *nodeNetwork
	lease  *leaseHolder
	joiner *joiner

	subscriber Subscriber
	applied    Snapshot        // the last snapshot that the subscriber has applied
	markedDown map[string]bool // the addresses that are marked down in the transport
	superseded atomic.Bool     // the subscriber has been told that it is superseded
	// identitySaved is closed when the last write of the identity file has ended. It is nil before the first.
	identitySaved chan struct{}
}

func (w *catalogWatcher) run() {
	reminder := w.opts.Clock.NewTicker(lossReminderInterval)
	defer reminder.Stop()
	for {
		changed := w.store.nextChange()
		w.publish()
		select {
		case <-reminder.C:
			if topo := w.applied.Topology; topo != nil {
				w.logLosses(nil, topo.Losses)
			}
		case <-w.tasks.ctx.Done():
			return
		case <-changed:
		}
	}
}

// publish has the subscriber apply the current state.
func (w *catalogWatcher) publish() {
	topo := w.store.topology()
	if topo == nil {
		return
	}
	prev, next := w.applied, w.applied
	isNewer := prev.Topology == nil || topo.Epoch > prev.Topology.Epoch
	// The rest is read after the topology, so that a lease is never used with outdated ACL users.
	w.store.read(next.ReadSharedState)
	if isNewer {
		next.Topology = topo
		w.recordCluster(prev.Topology, topo)
		if w.handleRemoval(prev.Topology, topo) {
			w.opts.Logger.Error(errRemoved.Error())
		}
	}
	next.Suspected = w.updateSuspicion(topo)
	w.subscriber.Apply(prev, next)
	w.applied = next
	if isNewer {
		w.lease.setAppliedEpoch(topo.Epoch)
		w.logChanges(prev.Topology, topo)
	}
	if w.isSuperseded() {
		w.stopSuperseded()
	}
}

func (w *catalogWatcher) isSuperseded() bool { return w.store.superseded(w.self.incarnation) }

func (w *catalogWatcher) stopSuperseded() {
	if !w.superseded.Swap(true) {
		w.opts.Logger.Warn("this node was failed over while it was unresponsive and can no longer serve")
		w.subscriber.Stop(ErrSuperseded)
	}
}

// stopIfBlocked stops a node that has been failed over, but cannot apply that topology. Whatever has made the node
// unresponsive, such as a hung disk, often blocks its subscriber too.
func (w *catalogWatcher) stopIfBlocked() {
	if w.store.Await(w.tasks.ctx, w.isSuperseded) != nil {
		return
	}
	select {
	case <-time.After(maxFinalApplyTime):
		w.stopSuperseded()
	case <-w.tasks.ctx.Done():
	}
}

// settingPairs returns the cluster's settings as name-value pairs.
func settingPairs(s *catalog.State) (pairs []string) {
	s.EachSetting(func(name, value string) { pairs = append(pairs, name, value) })
	return pairs
}

// recordCluster updates gossip and the node's directory if the cluster's ID, its version or its mapping of keys to
// shards has changed since last, which may be nil.
func (w *catalogWatcher) recordCluster(last, topo *topology.Topology) {
	if last != nil && topo.ClusterID == last.ClusterID && topo.SameRanges(last.Slots) &&
		topo.KeyPatterns().Version() == last.KeyPatterns().Version() && topo.ClusterVersion == last.ClusterVersion {
		return
	}
	origin, r := w.store.origin()
	if r.Count > 0 {
		w.net.gossip.SetRecovery(r)
	}
	if w.opts.Dir == "" || !w.self.id.setCluster(origin, r.Count, topo) {
		return
	}
	id, previous, saved := w.self.id, w.identitySaved, make(chan struct{})
	w.identitySaved = saved
	w.tasks.start(func() {
		defer close(saved)
		if previous != nil {
			<-previous
		}
		if err := w.self.dir.writeIdentity(id); err != nil {
			w.opts.Logger.Error("cannot record cluster ID in --dir", "error", err)
		}
	})
	var timeout <-chan time.Time
	if last != nil {
		timeout = time.After(maxIdentityWait)
	}
	select {
	case <-saved:
	case <-timeout:
	}
}

// updateSuspicion decides which members are suspected of being down. On the data path, a member is suspected if either
// gossip or the catalog considers it down. For control messages, only gossip counts, because a member that the catalog
// has marked down needs those messages to be marked up again. Gossip does not make a member suspect if that member has
// announced its departure and has no shards, because it still responds to outstanding requests and receives no new
// requests.
func (w *catalogWatcher) updateSuspicion(topo *topology.Topology) map[topology.MemberNumber]bool {
	unresponsive, suspected := map[string]bool{}, map[topology.MemberNumber]bool{}
	for i := range topo.Members {
		if m := &topo.Members[i]; m.Number != topo.Self {
			down := w.net.nodes.unresponsive(m.ID)
			drained := w.net.nodes.left(m.ID) && topo.ShardCount(m.Number) == 0
			suspected[m.Number] = down && !drained || m.State == topology.Down
			unresponsive[w.net.actorAddr(m)] = down
		}
	}
	for i := range topo.Members { // A live member may have reused an unresponsive member's address.
		if m := &topo.Members[i]; m.Number == topo.Self || !w.net.nodes.unresponsive(m.ID) {
			unresponsive[w.net.actorAddr(m)] = false
		}
	}
	for addr := range w.markedDown {
		if !unresponsive[addr] {
			w.net.transport.MarkUp(addr)
			delete(w.markedDown, addr)
		}
	}
	for addr, down := range unresponsive {
		if down && !w.markedDown[addr] {
			w.net.transport.MarkDown(addr)
			w.markedDown[addr] = true
		}
	}
	return suspected
}

// logChanges logs changes in the members' states, as well as failovers and data losses.
func (w *catalogWatcher) logChanges(last, topo *topology.Topology) {
	log := w.opts.Logger
	for i := range topo.Members {
		m := &topo.Members[i]
		prevState := topology.Up
		if last != nil {
			if before := last.Member(m.Number); before != nil && before.ID == m.ID {
				prevState = before.State
			}
		}
		switch down := m.State == topology.Down; {
		case down && prevState != topology.Down && m.Restarting && !m.BadDisk && topo.ShardCount(m.Number) == 0 &&
			(last == nil || last.ShardCount(m.Number) == 0):
			log.Info("node stopped after handing off its shards", "node", m.Name)
		case down && prevState != topology.Down && topo.ShardCount(m.Number) == 0 && last != nil &&
			last.ShardCount(m.Number) > 0:
			log.Warn("node down: its shards have been reassigned", "node", m.Name,
				"shards", last.ShardCount(m.Number))
		case down && prevState != topology.Down && topo.ShardCount(m.Number) == 0:
			log.Warn("node down: no shards affected", "node", m.Name)
		case down && prevState != topology.Down && topo.CanFailOver(m.Number) && m.Stop == topology.NotStopping:
			log.Warn("node down: failing over to a replica", "node", m.Name, "shards", topo.ShardCount(m.Number))
		case down && prevState != topology.Down && m.DiskID != 0:
			log.Warn("node down: its shards are unavailable until it restarts from disk",
				"node", m.Name, "shards", topo.ShardCount(m.Number))
		case down && prevState != topology.Down:
			log.Warn("node down: its shards are unavailable until it returns or is removed",
				"node", m.Name, "shards", topo.ShardCount(m.Number),
				"action", "its data is not on disk, so check `troupe cluster status` before you restart or remove it")
		case !down && prevState == topology.Down:
			log.Info("node up", "node", m.Name)
		}
	}
	if last != nil && topo.ClusterVersion > last.ClusterVersion {
		log.Info("cluster version raised: nodes can no longer be downgraded", "version", topo.ClusterVersion)
	}
	w.logMembershipChanges(last, topo)
	w.logFailovers(last, topo)
	w.logQuarantine(last, topo)
	var known []topology.Loss
	if last != nil {
		known = last.Losses
	}
	w.logLosses(known, topo.Losses)
}

// logQuarantine logs a change of the quarantine since the last topology.
func (w *catalogWatcher) logQuarantine(last, topo *topology.Topology) {
	switch q, log := topo.Quarantine, w.opts.Logger; {
	case last == nil || q == last.Quarantine:
	case q.Member == 0:
		log.Warn("quarantine ended", "node", last.NameOf(last.Quarantine.Member))
	case q.Forced:
		log.Warn("slow node was not relieved in time: continuing without its copies", "node", topo.NameOf(q.Member))
	default:
		log.Warn("slow node quarantined: moving its shards and replicas to other nodes", "node", topo.NameOf(q.Member))
	}
}

// logFailovers logs the failovers that have occurred since the last topology.
func (w *catalogWatcher) logFailovers(last, topo *topology.Topology) {
	for _, failover := range topo.Failovers {
		if last == nil || slices.Contains(last.Failovers, failover) {
			continue
		}
		// The failed node is looked up in the previous topology, because removing it can be what caused the failover.
		log := w.opts.Logger.With(
			"node", topo.NameOf(failover.To), "from", last.NameOf(failover.From), "shards", failover.Shards)
		if failover.UnresponsiveMillis > 0 {
			log = log.With("unresponsive_for", time.Duration(failover.UnresponsiveMillis)*time.Millisecond)
		}
		log.Warn("failover complete")
	}
}

// logMembershipChanges logs the members that have joined or left since the last topology.
func (w *catalogWatcher) logMembershipChanges(last, topo *topology.Topology) {
	if last == nil {
		return
	}
	log := w.opts.Logger
	hasMember := func(topo *topology.Topology, m *topology.Member) bool {
		other := topo.Member(m.Number)
		return other != nil && other.ID == m.ID
	}
	for i := range last.Members {
		switch m := &last.Members[i]; {
		case hasMember(topo, m) || m.Number == last.Self:
		case m.State == topology.Down || last.ClusterID != topo.ClusterID: // A recovery changes the cluster ID.
			log.Warn("node removed from the cluster", "node", m.Name)
		default:
			log.Info("node left the cluster after draining", "node", m.Name)
		}
	}
	for i := range topo.Members {
		if m := &topo.Members[i]; !hasMember(last, m) {
			log.Info("node joined the cluster", "node", m.Name)
		}
	}
}

// errRemoved means that the cluster removed this node while it was running with data on its disk.
var errRemoved = errors.New("this node was removed from the cluster: restart it to move its outdated data aside and " +
	"rejoin empty")

// handleRemoval reports whether this node has just been removed from the catalog while it has shards on its disk. If
// so, it also stops the node from rejoining automatically, which would discard those shards.
func (w *catalogWatcher) handleRemoval(last, topo *topology.Topology) bool {
	return w.opts.Disk != nil && last != nil && topo.Self == 0 && last.ShardCount(last.Self) > 0 &&
		!w.joiner.leaving.Swap(true)
}

// logLosses logs the losses that have been added or acknowledged since the previous list.
func (w *catalogWatcher) logLosses(previous, current []topology.Loss) {
	for _, loss := range current {
		if !slices.Contains(previous, loss) {
			w.opts.Logger.Error("data lost", "id", loss.ID, "kind", loss.Kind.String(), "node", loss.Node,
				"shards", loss.Shards, "keys", loss.Keys, "at", time.UnixMilli(loss.At).Format(time.RFC3339),
				"action", fmt.Sprintf(
					"check or restore the data, then run `troupe cluster acknowledge-loss %d`", loss.ID))
		}
	}
	for _, loss := range previous {
		if !slices.Contains(current, loss) {
			w.opts.Logger.Warn("data loss acknowledged", "id", loss.ID)
		}
	}
}
