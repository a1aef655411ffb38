package partner

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"net"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/coordinator/placement"
	"github.com/troupedb/troupe/gateway/netloop"
	"github.com/troupedb/troupe/gateway/partner/takeover"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/changelog"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/replay"
)

// Catalog is what the cluster agrees on about the copies of this node's log. See cluster.Cluster.
type Catalog interface {
	AddReplica(ctx context.Context, at directory.Replica, has []directory.StoredShard) error
	DropReplica(ctx context.Context, at directory.Replica, alone, retained bool) error
	Cover(ctx context.Context, has []directory.StoredShard) error
	HandOver(ctx context.Context, to directory.Replica, shards []directory.StoredShard, lent bool) error
}

// Options make Partners.
type Options struct {
	Catalog  Catalog
	Log      *changelog.Log
	Topology *directory.Store
	Shards   []*shard.Handle
	// Wake makes all append to Log who have something to say there.
	Wake func(context.Context) error
	// Dial opens a link to a member.
	Dial func(ctx context.Context, m *directory.Member) (net.Conn, error)
	// Links starts the driver whose only loop reads the links. Its handler is a Handler.
	Links func() netloop.Driver
	// Load is that of shard.Copy.
	Load func() uint64
	// Outcomes returns the sagas that have committed on this node and may still be asked for.
	Outcomes func() []changelog.Saga
	// Suspected tells whether gossip suspects that a member is down.
	Suspected func(directory.MemberNumber) bool
	Memory    Memory
	// Alone tells whether this node reaches no other one.
	Alone  func() bool
	Disk   Disk
	Logger *slog.Logger
	Retry  time.Duration // 0: firstRetry
}

// Partners are those who have copies of this node's shards, and the copies that it has of others'.
type Partners struct {
	o      Options
	ctx    context.Context
	cancel context.CancelFunc
	done   sync.WaitGroup
	links  func() netloop.Driver // reads them, and is started by the first

	started atomic.Bool
	tally
	backlog backlog
	// swap is held while a copy is taken, or goes over to another link.
	swap sync.Mutex

	mu     sync.Mutex
	theirs map[directory.Replica]*remoteReplica      // who get this node's log
	ours   map[directory.IncarnationID]*localReplica // of others' logs
	parted map[int]parted                            // shards that this node has handed over
	// partedBytes is what updateAccounts has charged for parted.
	partedBytes int64
	// rested are partners that rest, or have not had a link since. The backlog is kept for them.
	restarting map[directory.MemberNumber]directory.IncarnationID
	// followed is the last directory that Follow got. The node has taken all that this gives it.
	followed *directory.Topology
}

// tally counts how copies came to what they have.
type tally struct {
	fullSyncs atomic.Uint64 // shards of this node that were copied to a partner
	adopted   atomic.Uint64 // copies that began with what this node had as their owner
	resumed   atomic.Uint64 // links that went on from where a partner was
	lapsed    atomic.Uint64 // links that could not
	read      atomic.Uint64 // see Peek
}

// Stats returns the present figures.
func (t *tally) Stats() session.ReplicationStats {
	return session.ReplicationStats{FullSyncs: t.fullSyncs.Load(), Adopted: t.adopted.Load(), Resumed: t.resumed.Load(), Lapsed: t.lapsed.Load(), Read: t.read.Load()}
}

// New returns Partners that have no links yet.
func New(o Options) *Partners {
	o.Retry = cmp.Or(o.Retry, firstRetry)
	p := &Partners{o: o, theirs: map[directory.Replica]*remoteReplica{}, ours: map[directory.IncarnationID]*localReplica{}, parted: map[int]parted{}}
	p.restarting = map[directory.MemberNumber]directory.IncarnationID{}
	p.links = sync.OnceValue(func() netloop.Driver {
		p.started.Store(true)
		return o.Links()
	})
	p.ctx, p.cancel = context.WithCancel(context.Background())
	if o.Disk.Dir != "" {
		p.done.Go(keeper{p}.run)
	}
	return p
}

// Loops returns the event loop that reads the replication links, if it has been started.
func (p *Partners) Loops() []netloop.PostFunc {
	if !p.started.Load() {
		return nil
	}
	return netloop.Loops(p.links())
}

// Stop ends all links, and frees the copies. Nothing that waits for a partner may leave the node after that.
func (p *Partners) Stop() {
	p.cancel()
	p.mu.Lock()
	replicas := p.ours
	p.ours = nil
	for _, was := range p.parted {
		was.ks.Close()
	}
	p.parted = nil
	p.mu.Unlock()
	for _, c := range replicas { // the order has no effect
		c.drop()
	}
	p.done.Wait()
	if p.started.Load() {
		p.links().Close()
	}
}

// Follow gives the log to those who are to have it by a directory, and frees copies that are not needed. Calls must not
// overlap.
func (p *Partners) Follow(d *directory.Topology) {
	p.choose(d)
	p.tidy(d)
}

// Sever ends the links of a process that is no member any more. Call it before its shards close: the log says so, and a partner that has not heard yet
// that it takes over would drop them from its copy.
func (p *Partners) CloseLinks() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, one := range p.theirs { // the order has no effect
		if l := one.link.Load(); l != nil {
			l.fail(errClosed)
		}
	}
}

// choose begins to give the log to new partners. Those who are not to have it any more keep it until the others have all.
func (p *Partners) choose(d *directory.Topology) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ctx.Err() != nil {
		return
	}
	wanted, ready := wantedBy(d, p.theirs), true
	maps.DeleteFunc(p.restarting, func(n directory.MemberNumber, was directory.IncarnationID) bool {
		m := d.Member(n)
		return m == nil || !m.Restarting && m.IncarnationID == was || !wanted[directory.Replica{Member: n, IncarnationID: m.IncarnationID}]
	})
	for at, stays := range wanted { // the order has no effect
		m, one := d.Member(at.Member), p.theirs[at]
		if m.Restarting {
			p.restarting[at.Member] = at.IncarnationID
		}
		if one == nil && m.State != directory.Down {
			one = p.begin(*m, at, !stays)
			p.theirs[at] = one
		}
		ready = ready && (!stays || one != nil && one.is(inSync))
	}
	for at, one := range p.theirs {
		m := d.Member(at.Member)
		stays, known := wanted[at]
		over := m == nil || m.IncarnationID != at.IncarnationID || m.State == directory.Down || one.guest && (stays || !known)
		if over || !known && placement.CanDropReplica(d, m, ready) {
			one.cancel()
		}
		one.stir()
	}
}

// wantedBy returns who is to get this node's log; false: as a guest. For each partner that is astray it has one more of the ring.
func wantedBy(d *directory.Topology, theirs map[directory.Replica]*remoteReplica) map[directory.Replica]bool {
	wanted := map[directory.Replica]bool{}
	if d.LocalMember() == nil {
		return wanted
	}
	for _, a := range d.Assignments {
		if preferred := d.Member(a.PreferredPrimary); a.Primary == d.Self && preferred != nil && preferred.State == directory.Up {
			wanted[directory.Replica{Member: preferred.Number, IncarnationID: preferred.IncarnationID}] = false
		}
	}
	missing := d.ReplicationFactor - 1
	for _, n := range placement.Replicas(d.Members, d.Self, len(d.Members)) {
		if missing <= 0 {
			break
		}
		m := d.Member(n)
		at := directory.Replica{Member: n, IncarnationID: m.IncarnationID}
		if wanted[at] = true; theirs[at] == nil || !theirs[at].astray() || m.Restarting {
			missing--
		}
	}
	return wanted
}

// ended forgets a partner.
func (p *Partners) ended(one *remoteReplica) {
	p.mu.Lock()
	delete(p.theirs, one.at)
	p.mu.Unlock()
	if p.ctx.Err() == nil {
		p.choose(p.o.Topology.Load())
	}
}

// keptFor is how long a copy is kept whose link has ended, and that the catalog does not count. It may be about to.
const keptFor = 10 * time.Second

// recalledFor is how long a copy is kept that is takeover.Recalled: far longer than two takeovers take.
const recalledFor = time.Minute

// tidy frees what is not needed by a new directory.
func (p *Partners) tidy(d *directory.Topology) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.followed = d; d.LocalMember() == nil {
		return
	}
	for _, c := range p.ours { // the order has no effect
		p.done.Go(func() { c.part(d) })
	}
	p.prune(d)
}

// followedEpoch returns the epoch of the last directory that Follow got.
func (p *Partners) followedEpoch() uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.followed == nil {
		return 0
	}
	return p.followed.Epoch
}

// Expire frees what was kept for a while only, as no other directory may come for long. Call it only while the node has its lease: else
// the catalog may count a copy, and the node not know.
func (p *Partners) Expire() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if d := p.followed; d != nil && d.LocalMember() != nil {
		p.prune(d)
	}
}

// prune frees copies of processes that nobody will take over from, and shards that nobody goes on with. The caller holds p.mu.
func (p *Partners) prune(d *directory.Topology) {
	me := d.LocalMember()
	for n, was := range p.parted {
		if a := d.Assignments[n]; time.Since(was.at) > keptFor && a.PreferredPrimary != d.Self || a.Epoch > was.epoch+1 {
			delete(p.parted, n)
			p.done.Go(was.ks.Close)
		}
	}
	for process, c := range p.ours {
		m := d.Member(c.of.Member)
		switch {
		case takeover.Needed(d, process), takeover.Recalled(d, process) && !c.endedFor(recalledFor):
		case m != nil && m.IncarnationID == process && (m.HasInSyncReplica(me) || m.HasStaleReplica(me) || !c.endedFor(keptFor)):
		case m == nil && !c.endedFor(keptFor), !d.IncarnationEnded(process) && d.ByIncarnation(process) == nil:
		default:
			delete(p.ours, process)
			p.done.Go(c.drop)
		}
	}
}

// Tick is called several times a second. It returns the size of all backlogs in bytes.
func (p *Partners) Tick() (backlogBytes int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.updateAccounts()
	for _, c := range p.ours {
		backlogBytes += c.tail.size()
	}
	needed := p.o.Log.Last()
	for _, one := range p.theirs { // the order has no effect
		one.tick()
		if l := one.link.Load(); l != nil {
			needed = min(needed, l.has())
		} else if had := one.had.Load(); had > 0 {
			needed = min(needed, had)
		}
	}
	if len(p.restarting) == 0 && len(lentBy(p.o.Topology.Load(), 0)) == 0 {
		p.backlog.trim(needed)
	}
	return backlogBytes + p.backlog.size()
}

// Collect frees what the owners of copies have deleted, for up to budget. Links are read in between.
func (p *Partners) Collect(budget time.Duration) {
	p.mu.Lock()
	replicas := slices.Collect(maps.Values(p.ours))
	p.mu.Unlock()
	for end := time.Now().Add(budget); len(replicas) > 0 && time.Now().Before(end); runtime.Gosched() {
		replicas = slices.DeleteFunc(replicas, func(c *localReplica) bool { return !c.collect() })
	}
}

// take makes c the copy of a process's log, with all that an earlier link has brought; false: there are none any more.
func (p *Partners) take(c *localReplica) bool {
	p.swap.Lock()
	defer p.swap.Unlock()
	if before := p.copyOf(c.of.IncarnationID); before != nil {
		c.goOn(before)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ours != nil {
		p.ours[c.of.IncarnationID] = c
	}
	return p.ours != nil
}

// Accept takes the log of another member's process from a link. It goes on with an earlier copy, if there is one: the process opens
// another link only when the catalog does not count that any more.
func (p *Partners) Accept(from *directory.Member, sock net.Conn) {
	c := newLocalReplica(directory.Replica{Member: from.Number, IncarnationID: from.IncarnationID}, sock, p)
	if !p.take(c) {
		c.drop()
		sock.Close()
		return
	}
	err := p.o.Wake(p.ctx) // this node may have to take over, and has something to say in its log then
	if err == nil {
		err = read(p.links(), sock, c)
	}
	if err != nil {
		p.o.Logger.Debug("a link for a copy cannot be read", "of", from.Name, "error", err)
		c.ended(err)
		sock.Close()
	}
}

// Hand returns the copies of shards that a process has handed over to this one, which goes on to give it its log.
func (p *Partners) Hand(process directory.IncarnationID, shards []int) (map[int]replay.Shard, error) {
	p.swap.Lock()
	defer p.swap.Unlock()
	c := p.copyOf(process)
	if c == nil {
		return nil, nil
	}
	handed, err := c.hand(shards)
	c.mu.Lock()
	f := c.disk.files
	c.mu.Unlock()
	_ = keeper{p}.flush(f) // this node's log must not outlive the data that it changes; the next write tells of an error
	return handed, err
}

// Peek is that of session.Copying.
func (p *Partners) Peek(shard int, f func(*keyspace.Keyspace) bool) bool {
	d := p.o.Topology.Load()
	a, me := &d.Assignments[shard], d.LocalMember()
	primary := d.Member(a.Primary)
	if me == nil || primary == nil || !primary.HasInSyncReplica(me) {
		return false
	}
	c := p.copyOf(primary.IncarnationID)
	if c == nil || !c.mu.TryLock() {
		return false
	}
	defer c.mu.Unlock()
	if c.busy || c.over || c.end.Load() != nil {
		return false
	}
	if ks := c.standby.ReadableKeyspace(shard, a.Epoch); ks == nil || !f(ks) {
		return false
	}
	p.read.Add(1)
	return true
}

// copyOf returns the copy of a process's log, nil if there is none.
func (p *Partners) copyOf(process directory.IncarnationID) *localReplica {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.ours[process]
}
