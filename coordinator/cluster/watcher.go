package cluster

import (
	"fmt"
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/catalog"
	"github.com/troupedb/troupe/coordinator/recovery"
)

// catalogWatcher calls the hooks when the catalog changes.
type catalogWatcher struct {
	c             *Cluster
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

// Run starts calling the hooks. They have received the current state by the time it returns.
func (c *Cluster) Run(h Hooks) {
	h.setDefaults()
	f := &catalogWatcher{
		c: c, hooks: &h, settingsEpoch: ^uint64(0), suspected: map[topology.MemberNumber]bool{}, markedDown: map[string]bool{},
	}
	f.poll()
	c.hooks.Store(&h)
	c.publishLease()
	c.done.Go(f.run)
	c.done.Go(func() { recovery.RunLeader(c.ctx, RecoveryPoints{c}, c.opts.Logger) })
	if c.opts.Witness {
		c.done.Go(func() { c.witnessLoop(h.Superseded) })
	}
}

// publishLease calls the LeaseChanged hook with the lease's expiry, or 0 if there is no lease. It holds leaseMu during
// the call, so that the last call always reflects the latest state.
func (c *Cluster) publishLease() {
	c.leaseMu.Lock()
	defer c.leaseMu.Unlock()
	until, ok := c.lease.Until()
	if !ok {
		until = 0
	}
	if hooks := c.hooks.Load(); hooks != nil {
		hooks.LeaseChanged(time.Duration(until) * time.Millisecond)
	}
}

// setAppliedEpoch records in the lease that the node's shards reflect the catalog up to epoch.
func (c *Cluster) setAppliedEpoch(epoch uint64) {
	c.leaseMu.Lock()
	c.lease.Applied(epoch)
	c.leaseMu.Unlock()
	c.publishLease()
}

func (f *catalogWatcher) run() {
	reminder := time.NewTicker(lossReminderInterval)
	defer reminder.Stop()
	for {
		select {
		case <-reminder.C:
			if f.last != nil {
				f.c.logLosses(nil, f.last.Losses)
			}
		case <-f.c.ctx.Done():
			return
		case <-f.c.store.changed:
			f.poll()
		}
	}
}

// poll calls the hooks for everything that has changed.
func (f *catalogWatcher) poll() {
	d := f.c.store.topology()
	if d == nil {
		return
	}
	f.syncSettings() // Settings go first, so that a lease is never used with outdated ACL users.
	if f.last == nil || d.Epoch > f.last.Epoch {
		if f.last == nil || d.ClusterID != f.last.ClusterID {
			origin, r := f.c.store.origin()
			if r.Count > 0 {
				f.c.membership.SetRecovery(r)
			}
			if err := f.c.nodeDir.recordCluster(&f.c.id, origin, r.Count, d.Shards()); err != nil {
				f.c.opts.Logger.Error("cannot record cluster ID in --dir", "error", err)
			}
		}
		if f.wasRemoved(d) {
			f.c.opts.Logger.Error(errRemoved.Error())
		}
		f.hooks.Functions(f.c.Functions())
		f.hooks.TopologyChanged(d)
		f.c.setAppliedEpoch(d.Epoch)
		f.logChanges(d)
		f.last = d
	}
	f.updateSuspicion(d)
	if !f.superseded && f.c.superseded() {
		f.superseded = true
		f.c.opts.Logger.Warn("this node was failed over while it was unresponsive and can no longer serve")
		f.hooks.Superseded()
	}
	f.syncScriptFlush()
}

// syncSettings calls the Settings hook if the settings have changed.
func (f *catalogWatcher) syncSettings() {
	var pairs []string
	var epoch uint64
	f.c.store.read(func(s *catalog.State) {
		if epoch = s.SettingsEpoch(); epoch != f.settingsEpoch {
			s.EachSetting(func(name, value string) { pairs = append(pairs, name, value) })
		}
	})
	if epoch != f.settingsEpoch {
		f.settingsEpoch = epoch
		f.hooks.Settings(pairs)
	}
}

// Functions returns the function libraries in this node's catalog state.
func (c *Cluster) Functions() (f *catalog.Functions) {
	c.store.read(func(s *catalog.State) { f = s.Functions() })
	return f
}

// syncScriptFlush calls the ScriptsFlushed hook if the script cache has been flushed since the previous poll.
func (f *catalogWatcher) syncScriptFlush() {
	var epoch uint64
	f.c.store.read(func(s *catalog.State) { epoch = s.FlushEpoch() })
	if f.flushEpoch != nil && *f.flushEpoch != epoch {
		f.hooks.ScriptsFlushed()
	}
	f.flushEpoch = &epoch
}

// updateSuspicion decides which members are suspected of being down. For the data path, either gossip or the catalog is
// enough. For control messages only gossip counts, because a member that is marked down needs them to recover. A member
// that has left gossip and has no shards is not suspected, because it still responds to outstanding requests and
// receives no new ones.
func (f *catalogWatcher) updateSuspicion(d *topology.Topology) {
	unresponsive, suspected := map[string]bool{}, map[topology.MemberNumber]bool{}
	for i := range d.Members {
		if m := &d.Members[i]; m.Number != d.Self {
			down := f.c.nodes.unresponsive(m.ID)
			drained := f.c.nodes.left(m.ID) && shardCount(d, m.Number) == 0
			suspected[m.Number] = down && !drained || m.State == topology.Down
			unresponsive[f.c.actorAddr(m)] = down
		}
	}
	for i := range d.Members { // A live member may have reused the address.
		if m := &d.Members[i]; m.Number == d.Self || !f.c.nodes.unresponsive(m.ID) {
			unresponsive[f.c.actorAddr(m)] = false
		}
	}
	for addr := range f.markedDown {
		if !unresponsive[addr] {
			f.c.transport.MarkUp(addr)
			delete(f.markedDown, addr)
		}
	}
	for addr, yes := range unresponsive {
		if yes && !f.markedDown[addr] {
			f.c.transport.MarkDown(addr)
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
	log := f.c.opts.Logger
	for i := range d.Members {
		m := &d.Members[i]
		was := topology.Up
		if f.last != nil {
			if before := f.last.Member(m.Number); before != nil && before.ID == m.ID {
				was = before.State
			}
		}
		switch down := m.State == topology.Down; {
		case down && was != topology.Down && shardCount(d, m.Number) == 0 && f.last != nil && shardCount(f.last, m.Number) > 0:
			log.Warn("node down: its shards have been reassigned", "node", m.Name, "shards", shardCount(f.last, m.Number))
		case down && was != topology.Down && shardCount(d, m.Number) == 0:
			log.Warn("node down: no shards affected", "node", m.Name)
		case down && was != topology.Down && d.CanFailOver(m.Number):
			log.Warn("node down: failing over to a replica", "node", m.Name, "shards", shardCount(d, m.Number))
		case down && was != topology.Down && m.DiskID != 0:
			log.Warn("node down: its shards are unavailable until it restarts from disk",
				"node", m.Name, "shards", shardCount(d, m.Number))
		case down && was != topology.Down:
			log.Warn("node down: its shards are unavailable until it returns or is removed",
				"node", m.Name, "shards", shardCount(d, m.Number), "action", fmt.Sprintf("`troupe cluster remove %s`", m.Name))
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
	f.c.logLosses(known, d.Losses)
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
			f.c.opts.Logger.Warn("failover complete", "node", name(t.To), "from", name(t.From),
				"shards", t.Shards, "silent", time.Duration(t.UnresponsiveMillis)*time.Millisecond)
		}
	}
}

// logMembershipChanges logs the members that have joined or left since the last topology.
func (f *catalogWatcher) logMembershipChanges(d *topology.Topology) {
	if f.last == nil {
		return
	}
	log := f.c.opts.Logger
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
