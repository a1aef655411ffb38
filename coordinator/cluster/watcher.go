package cluster

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/catalog"
)

// lossReminderInterval is how often a node logs the unacknowledged data losses again.
const lossReminderInterval = 10 * time.Minute

// catalogWatcher calls the hooks when the catalog changes.
type catalogWatcher struct {
	opts   *Options
	self   *localNode
	tasks  *taskGroup
	store  *store
	net    *network
	lease  *leaseHolder
	joiner *joiner

	hooks         *Hooks
	last          *topology.Topology // the last topology that was passed to the hooks
	settingsEpoch uint64             // epoch of the last settings that were passed to the hooks
	flushEpoch    *uint64            // epoch of the last script flush, or nil before the first poll
	// suspected holds the suspicion state last reported to the hooks for each member. markedDown holds the addresses
	// that are marked down in the transport.
	suspected  map[topology.MemberNumber]bool
	markedDown map[string]bool
	superseded bool // the Superseded hook has been called
}

func (f *catalogWatcher) run() {
	reminder := time.NewTicker(lossReminderInterval)
	defer reminder.Stop()
	for {
		select {
		case <-reminder.C:
			if f.last != nil {
				f.logLosses(nil, f.last.Losses)
			}
		case <-f.tasks.ctx.Done():
			return
		case <-f.store.changed:
			f.poll()
		}
	}
}

// poll calls the hooks for everything that has changed.
func (f *catalogWatcher) poll() {
	d := f.store.topology()
	if d == nil {
		return
	}
	f.syncSettings() // Settings go first, so that a lease is never used with outdated ACL users.
	if f.last == nil || d.Epoch > f.last.Epoch {
		if f.last == nil || d.ClusterID != f.last.ClusterID {
			origin, r := f.store.origin()
			if r.Count > 0 {
				f.net.gossip.SetRecovery(r)
			}
			if err := f.self.dir.recordCluster(&f.self.id, origin, r.Count, d.Shards()); err != nil {
				f.opts.Logger.Error("cannot record cluster ID in --dir", "error", err)
			}
		}
		if f.wasRemoved(d) {
			f.opts.Logger.Error(errRemoved.Error())
		}
		f.hooks.Functions(f.store.functions())
		f.hooks.TopologyChanged(d)
		f.lease.setAppliedEpoch(d.Epoch)
		f.logChanges(d)
		f.last = d
	}
	f.updateSuspicion(d)
	if !f.superseded && f.store.superseded(f.self.incarnation) {
		f.superseded = true
		f.opts.Logger.Warn("this node was failed over while it was unresponsive and can no longer serve")
		f.hooks.Superseded()
	}
	f.syncScriptFlush()
}

// syncSettings calls the Settings hook if the settings have changed.
func (f *catalogWatcher) syncSettings() {
	var pairs []string
	var epoch uint64
	f.store.read(func(s *catalog.State) {
		if epoch = s.SettingsEpoch(); epoch != f.settingsEpoch {
			s.EachSetting(func(name, value string) { pairs = append(pairs, name, value) })
		}
	})
	if epoch != f.settingsEpoch {
		f.settingsEpoch = epoch
		f.hooks.Settings(pairs)
	}
}

// syncScriptFlush calls the ScriptsFlushed hook if the script cache has been flushed since the previous poll.
func (f *catalogWatcher) syncScriptFlush() {
	var epoch uint64
	f.store.read(func(s *catalog.State) { epoch = s.FlushEpoch() })
	if f.flushEpoch != nil && *f.flushEpoch != epoch {
		f.hooks.ScriptsFlushed()
	}
	f.flushEpoch = &epoch
}

// updateSuspicion decides which members are suspected of being down. On the data path, a member is suspected if either
// gossip or the catalog considers it down. For control messages only gossip counts, because a member that the catalog
// has marked down needs those messages to recover. A member that has left gossip and has no shards is not suspected,
// because it still responds to outstanding requests and receives no new ones.
func (f *catalogWatcher) updateSuspicion(d *topology.Topology) {
	unresponsive, suspected := map[string]bool{}, map[topology.MemberNumber]bool{}
	for i := range d.Members {
		if m := &d.Members[i]; m.Number != d.Self {
			down := f.net.nodes.unresponsive(m.ID)
			drained := f.net.nodes.left(m.ID) && shardCount(d, m.Number) == 0
			suspected[m.Number] = down && !drained || m.State == topology.Down
			unresponsive[f.net.actorAddr(m)] = down
		}
	}
	for i := range d.Members { // A live member may have reused the address.
		if m := &d.Members[i]; m.Number == d.Self || !f.net.nodes.unresponsive(m.ID) {
			unresponsive[f.net.actorAddr(m)] = false
		}
	}
	for addr := range f.markedDown {
		if !unresponsive[addr] {
			f.net.transport.MarkUp(addr)
			delete(f.markedDown, addr)
		}
	}
	for addr, yes := range unresponsive {
		if yes && !f.markedDown[addr] {
			f.net.transport.MarkDown(addr)
			f.markedDown[addr] = true
		}
	}
	for i := range d.Members {
		n := d.Members[i].Number
		if was, known := f.suspected[n]; n != d.Self && (!known || was != suspected[n]) {
			f.hooks.Suspect(n, suspected[n])
		}
	}
	f.suspected = suspected
}

// logChanges logs changes in the members' states, as well as failovers and data losses.
func (f *catalogWatcher) logChanges(d *topology.Topology) {
	log := f.opts.Logger
	for i := range d.Members {
		m := &d.Members[i]
		was := topology.Up
		if f.last != nil {
			if before := f.last.Member(m.Number); before != nil && before.ID == m.ID {
				was = before.State
			}
		}
		switch down := m.State == topology.Down; {
		case down && was != topology.Down && shardCount(d, m.Number) == 0 && f.last != nil &&
			shardCount(f.last, m.Number) > 0:
			log.Warn("node down: its shards have been reassigned", "node", m.Name,
				"shards", shardCount(f.last, m.Number))
		case down && was != topology.Down && shardCount(d, m.Number) == 0:
			log.Warn("node down: no shards affected", "node", m.Name)
		case down && was != topology.Down && d.CanFailOver(m.Number):
			log.Warn("node down: failing over to a replica", "node", m.Name, "shards", shardCount(d, m.Number))
		case down && was != topology.Down && m.DiskID != 0:
			log.Warn("node down: its shards are unavailable until it restarts from disk",
				"node", m.Name, "shards", shardCount(d, m.Number))
		case down && was != topology.Down:
			log.Warn("node down: its shards are unavailable until it returns or is removed",
				"node", m.Name, "shards", shardCount(d, m.Number),
				"action", fmt.Sprintf("`troupe cluster remove %s`", m.Name))
		case !down && was == topology.Down:
			log.Warn("node up", "node", m.Name)
		}
	}
	f.logMembershipChanges(d)
	f.logFailovers(d)
	var known []topology.Loss
	if f.last != nil {
		known = f.last.Losses
	}
	f.logLosses(known, d.Losses)
}

// logFailovers logs the failovers that have occurred since the last topology.
func (f *catalogWatcher) logFailovers(d *topology.Topology) {
	name := func(n topology.MemberNumber) string {
		if m := d.Member(n); m != nil {
			return m.Name
		}
		return "" // The member has since been removed.
	}
	for _, t := range d.Failovers {
		if f.last != nil && !slices.Contains(f.last.Failovers, t) {
			f.opts.Logger.Warn("failover complete", "node", name(t.To), "from", name(t.From),
				"shards", t.Shards, "unresponsive_for", time.Duration(t.UnresponsiveMillis)*time.Millisecond)
		}
	}
}

// logMembershipChanges logs the members that have joined or left since the last topology.
func (f *catalogWatcher) logMembershipChanges(d *topology.Topology) {
	if f.last == nil {
		return
	}
	log := f.opts.Logger
	same := func(d *topology.Topology, m *topology.Member) bool {
		o := d.Member(m.Number)
		return o != nil && o.ID == m.ID
	}
	for i := range f.last.Members {
		switch m := &f.last.Members[i]; {
		case same(d, m) || m.Number == f.last.Self:
		case m.State == topology.Down || f.last.ClusterID != d.ClusterID: // A recovery changes the cluster ID.
			log.Warn("node removed from the cluster", "node", m.Name)
		default:
			log.Warn("node left the cluster after draining", "node", m.Name)
		}
	}
	for i := range d.Members {
		if m := &d.Members[i]; !same(f.last, m) {
			log.Info("node joined the cluster", "node", m.Name)
		}
	}
}

func shardCount(d *topology.Topology, n topology.MemberNumber) (shards int) {
	for _, p := range d.Assignments {
		if p.Primary == n {
			shards++
		}
	}
	return shards
}

// errRemoved means that the cluster removed this node while it was running with data on its disk.
var errRemoved = errors.New("this node was removed from the cluster: restart it to move its outdated data aside and " +
	"rejoin empty")

// wasRemoved reports whether a running node with shards on its disk has just been removed from the catalog. It also
// stops the node from rejoining automatically, which would discard those shards.
func (f *catalogWatcher) wasRemoved(d *topology.Topology) bool {
	return f.opts.Disk != nil && f.last != nil && d.Self == 0 && shardCount(f.last, f.last.Self) > 0 &&
		!f.joiner.leaving.Swap(true)
}

// logLosses logs the losses that have been added or acknowledged between before and current.
func (f *catalogWatcher) logLosses(before, current []topology.Loss) {
	for _, loss := range current {
		if !slices.Contains(before, loss) {
			f.opts.Logger.Error("data lost", "id", loss.ID, "kind", loss.Kind.String(), "node", loss.Node,
				"shards", loss.Shards, "keys", loss.Keys, "at", time.UnixMilli(loss.At).Format(time.RFC3339),
				"action", fmt.Sprintf(
					"check or restore the data, then run `troupe cluster acknowledge-loss %d`", loss.ID))
		}
	}
	for _, loss := range before {
		if !slices.Contains(current, loss) {
			f.opts.Logger.Warn("data loss acknowledged", "id", loss.ID)
		}
	}
}
