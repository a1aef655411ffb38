package cluster

import (
	"fmt"
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/coordinator/catalog"
	"github.com/troupedb/troupe/coordinator/marks"
)

// follower calls the hooks when the catalog has changed.
type follower struct {
	c        *Cluster
	hooks    *Hooks
	last     *directory.Topology // the last one that the hooks got
	settings uint64              // their epoch
	flushed  *uint64             // that of the last flush of scripts, nil: not looked yet
	// suspected are the members that the hooks were last told to be silent, and silent the addresses that the transport
	// must not use.
	suspected map[directory.MemberNumber]bool
	silent    map[string]bool
	deposed   bool // the hooks know
}

// Run calls the hooks from now on. When it returns, they have got the present state.
func (c *Cluster) Run(h Hooks) {
	h.complete()
	f := &follower{
		c: c, hooks: &h, settings: ^uint64(0), suspected: map[directory.MemberNumber]bool{}, silent: map[string]bool{},
	}
	f.look()
	c.hooks.Store(&h)
	c.extend()
	c.done.Go(f.run)
	c.done.Go(func() { marks.Lead(c.ctx, RecoveryPoints{c}, c.o.Logger) })
	if c.o.Witness {
		c.done.Go(func() { c.witnessLoop(h.Deposed) })
	}
}

// extend calls Serve with the end of the lease, 0 if there is none. It holds only the lease's mutex, so that
// the last call has the last state.
func (c *Cluster) extend() {
	c.leaseMu.Lock()
	defer c.leaseMu.Unlock()
	until, ok := c.lease.Until()
	if !ok {
		until = 0
	}
	if hooks := c.hooks.Load(); hooks != nil {
		hooks.Serve(time.Duration(until) * time.Millisecond)
	}
}

// applied tells the lease that the node's shards follow the catalog up to an epoch.
func (c *Cluster) applied(epoch uint64) {
	c.leaseMu.Lock()
	c.lease.Applied(epoch)
	c.leaseMu.Unlock()
	c.extend()
}

func (f *follower) run() {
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
			f.look()
		}
	}
}

// look calls the hooks for what has changed.
func (f *follower) look() {
	d := f.c.store.topology()
	if d == nil {
		return
	}
	f.configure() // before a lease counts: it must not be used with older users
	if f.last == nil || d.Epoch > f.last.Epoch {
		if f.last == nil || d.ClusterID != f.last.ClusterID {
			origin, r := f.c.store.origin()
			if r.Count > 0 {
				f.c.membership.SetRecovery(r)
			}
			if err := f.c.nodeDir.settle(&f.c.id, origin, r.Count, d.Shards()); err != nil {
				f.c.o.Logger.Error("cannot note in --dir which cluster this node is in", "error", err)
			}
		}
		if f.expelled(d) {
			f.c.o.Logger.Error(errGivenUp.Error())
		}
		f.hooks.Functions(f.c.Functions())
		f.hooks.Follow(d)
		f.c.applied(d.Epoch)
		f.tell(d)
		f.last = d
	}
	f.judge(d)
	if !f.deposed && f.c.superseded() {
		f.deposed = true
		f.c.o.Logger.Warn("another node has taken over this one's shards while it did not answer: its part in the cluster is over")
		f.hooks.Deposed()
	}
	f.flush()
}

// configure calls the hook if settings have changed.
func (f *follower) configure() {
	var pairs []string
	var epoch uint64
	f.c.store.with(func(s *catalog.State) {
		if epoch = s.SettingsEpoch(); epoch != f.settings {
			s.EachSetting(func(name, value string) { pairs = append(pairs, name, value) })
		}
	})
	if epoch != f.settings {
		f.settings = epoch
		f.hooks.Settings(pairs)
	}
}

// Functions returns the libraries of functions that this node's replica of the catalog has.
func (c *Cluster) Functions() (f *catalog.Functions) {
	c.store.with(func(s *catalog.State) { f = s.Functions() })
	return f
}

// flush calls the hook if scripts were flushed since this node became a member.
func (f *follower) flush() {
	var epoch uint64
	f.c.store.with(func(s *catalog.State) { epoch = s.FlushEpoch() })
	if f.flushed != nil && *f.flushed != epoch {
		f.hooks.Flushed()
	}
	f.flushed = &epoch
}

// judge decides which members are suspected to be down. On the data path the word of gossip or the catalog is
// enough. For control messages only gossip counts, as a member needs them to come back. A member that has left
// and has no shards is not suspected: it still answers what it was asked, and gets nothing more.
func (f *follower) judge(d *directory.Topology) {
	silent, suspected := map[string]bool{}, map[directory.MemberNumber]bool{}
	for i := range d.Members {
		if m := &d.Members[i]; m.Number != d.Self {
			gone := f.c.nodes.gone(m.ID)
			done := f.c.nodes.left(m.ID) && owned(d, m.Number) == 0
			suspected[m.Number] = gone && !done || m.State == directory.Down
			silent[f.c.actorAddr(m)] = gone
		}
	}
	for i := range d.Members { // another member may have the address by now
		if m := &d.Members[i]; m.Number == d.Self || !f.c.nodes.gone(m.ID) {
			silent[f.c.actorAddr(m)] = false
		}
	}
	for addr := range f.silent {
		if !silent[addr] {
			f.c.transport.MarkUp(addr)
			delete(f.silent, addr)
		}
	}
	for addr, yes := range silent {
		if yes && !f.silent[addr] {
			f.c.transport.MarkDown(addr)
			f.silent[addr] = true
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
func (f *follower) tell(d *directory.Topology) {
	log := f.c.o.Logger
	for i := range d.Members {
		m := &d.Members[i]
		was := directory.Up
		if f.last != nil {
			if before := f.last.Member(m.Number); before != nil && before.ID == m.ID {
				was = before.State
			}
		}
		switch down := m.State == directory.Down; {
		case down && was != directory.Down && owned(d, m.Number) == 0 && f.last != nil && owned(f.last, m.Number) > 0:
			log.Warn("a node is down: others have its shards now", "node", m.Name, "shards", owned(f.last, m.Number))
		case down && was != directory.Down && owned(d, m.Number) == 0:
			log.Warn("a node is down: it has no shards", "node", m.Name)
		case down && was != directory.Down && d.CanFailOver(m.Number):
			log.Warn("a node is down: one that has a copy takes over its shards", "node", m.Name, "shards", owned(d, m.Number))
		case down && was != directory.Down && m.DiskID != 0:
			log.Warn("a node is down: its shards are served again when it is back, with the data that it has on its disk",
				"node", m.Name, "shards", owned(d, m.Number))
		case down && was != directory.Down:
			log.Warn("a node is down: its shards are not served until it is back, or forgotten",
				"node", m.Name, "shards", owned(d, m.Number), "action", fmt.Sprintf("`troupe cluster forget %s`", m.Name))
		case !down && was == directory.Down:
			log.Warn("a node is up again", "node", m.Name)
		}
	}
	f.tellMembers(d)
	f.logFailovers(d)
	var known []directory.Loss
	if f.last != nil {
		known = f.last.Losses
	}
	f.c.logLosses(known, d.Losses)
}

// tellTaken logs the takeovers since the last directory.
func (f *follower) logFailovers(d *directory.Topology) {
	name := func(n directory.MemberNumber) string {
		if m := d.Member(n); m != nil {
			return m.Name
		}
		return "" // it has left since
	}
	for _, t := range d.Failovers {
		if f.last != nil && !slices.Contains(f.last.Failovers, t) {
			f.c.o.Logger.Warn("a node has taken over the shards of another one, of which it has a copy", "node", name(t.To), "from", name(t.From),
				"shards", t.Shards, "silent", time.Duration(t.UnresponsiveMillis)*time.Millisecond)
		}
	}
}

// tellMembers logs the changes of members since the last directory.
func (f *follower) tellMembers(d *directory.Topology) {
	if f.last == nil {
		return
	}
	log := f.c.o.Logger
	same := func(d *directory.Topology, m *directory.Member) bool {
		o := d.Member(m.Number)
		return o != nil && o.ID == m.ID
	}
	for i := range f.last.Members {
		switch m := &f.last.Members[i]; {
		case same(d, m) || m.Number == f.last.Self:
		case m.State == directory.Down || f.last.ClusterID != d.ClusterID: // the cluster was recovered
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

func owned(d *directory.Topology, n directory.MemberNumber) (shards int) {
	for _, p := range d.Assignments {
		if p.Primary == n {
			shards++
		}
	}
	return shards
}
