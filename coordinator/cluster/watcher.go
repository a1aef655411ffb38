package cluster

import (
	"fmt"
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/catalog"
	"github.com/troupedb/troupe/coordinator/recovery"
)

// follower calls the hooks when the catalog has changed.
type catalogWatcher struct {
	c             *Cluster
	hooks         *Hooks
	last          *topology.Topology // the last one that the hooks got
	settingsEpoch uint64             // their epoch
	flushEpoch    *uint64            // that of the last flush of scripts, nil: not looked yet
	// suspected are the members that the hooks were last told to be silent, and silent the addresses that the transport
	// must not use.
	suspected  map[topology.MemberNumber]bool
	markedDown map[string]bool
	superseded bool // the hooks know
}

// Run calls the hooks from now on. When it returns, they have got the present state.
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

// extend calls Serve with the end of the lease, 0 if there is none. It holds only the lease's mutex, so that
// the last call has the last state.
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

// applied tells the lease that the node's shards follow the catalog up to an epoch.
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

// look calls the hooks for what has changed.
func (f *catalogWatcher) poll() {
	d := f.c.store.topology()
	if d == nil {
		return
	}
	f.syncSettings() // before a lease counts: it must not be used with older users
	if f.last == nil || d.Epoch > f.last.Epoch {
		if f.last == nil || d.ClusterID != f.last.ClusterID {
			origin, r := f.c.store.origin()
			if r.Count > 0 {
				f.c.membership.SetRecovery(r)
			}
			if err := f.c.nodeDir.recordCluster(&f.c.id, origin, r.Count, d.Shards()); err != nil {
				f.c.opts.Logger.Error("cannot note in --dir which cluster this node is in", "error", err)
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
		f.c.opts.Logger.Warn("another node has taken over this one's shards while it did not answer: its part in the cluster is over")
		f.hooks.Superseded()
	}
	f.syncScriptFlush()
}

// configure calls the hook if settings have changed.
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

// Functions returns the libraries of functions that this node's replica of the catalog has.
func (c *Cluster) Functions() (f *catalog.Functions) {
	c.store.read(func(s *catalog.State) { f = s.Functions() })
	return f
}

// flush calls the hook if scripts were flushed since this node became a member.
func (f *catalogWatcher) syncScriptFlush() {
	var epoch uint64
	f.c.store.read(func(s *catalog.State) { epoch = s.FlushEpoch() })
	if f.flushEpoch != nil && *f.flushEpoch != epoch {
		f.hooks.ScriptsFlushed()
	}
	f.flushEpoch = &epoch
}

// judge decides which members are suspected to be down. On the data path the word of gossip or the catalog is
// enough. For control messages only gossip counts, as a member needs them to come back. A member that has left
// and has no shards is not suspected: it still answers what it was asked, and gets nothing more.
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
	for i := range d.Members { // another member may have the address by now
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

// tell logs which members are down, and what was lost.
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
			log.Warn("a node is down: others have its shards now", "node", m.Name, "shards", shardCount(f.last, m.Number))
		case down && was != topology.Down && shardCount(d, m.Number) == 0:
			log.Warn("a node is down: it has no shards", "node", m.Name)
		case down && was != topology.Down && d.CanFailOver(m.Number):
			log.Warn("a node is down: one that has a copy takes over its shards", "node", m.Name, "shards", shardCount(d, m.Number))
		case down && was != topology.Down && m.DiskID != 0:
			log.Warn("a node is down: its shards are served again when it is back, with the data that it has on its disk",
				"node", m.Name, "shards", shardCount(d, m.Number))
		case down && was != topology.Down:
			log.Warn("a node is down: its shards are not served until it is back, or forgotten",
				"node", m.Name, "shards", shardCount(d, m.Number), "action", fmt.Sprintf("`troupe cluster remove %s`", m.Name))
		case !down && was == topology.Down:
			log.Warn("a node is up again", "node", m.Name)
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

// tellTaken logs the takeovers since the last directory.
func (f *catalogWatcher) logFailovers(d *topology.Topology) {
	name := func(n topology.MemberNumber) string {
		if m := d.Member(n); m != nil {
			return m.Name
		}
		return "" // it has left since
	}
	for _, t := range d.Failovers {
		if f.last != nil && !slices.Contains(f.last.Failovers, t) {
			f.c.opts.Logger.Warn("a node has taken over the shards of another one, of which it has a copy", "node", name(t.To), "from", name(t.From),
				"shards", t.Shards, "silent", time.Duration(t.UnresponsiveMillis)*time.Millisecond)
		}
	}
}

// tellMembers logs the changes of members since the last directory.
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
		case m.State == topology.Down || f.last.ClusterID != d.ClusterID: // the cluster was recovered
			log.Warn("a node that was down is no member any more", "node", m.Name)
		default:
			log.Warn("a node has left: its shards were handed over first", "node", m.Name)
		}
	}
	for i := range d.Members {
		if m := &d.Members[i]; !same(f.last, m) {
			log.Info("a node has joined the cluster", "node", m.Name)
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
