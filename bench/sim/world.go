package sim

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// Faults sets how often each kind of fault occurs.
type Faults struct {
	Drop, Duplicate, Slow float64 // probabilities per message
	Panic                 float64 // probability that a coordinator panics, per message received or sent
	Stall                 float64 // probability that a shard stalls, per tick
	Lag                   float64 // probability that a topology is delayed by up to 2 s
	// Probabilities per faultTick of a temporary link cut, a process pause, a process crash, a shard move and a
	// graceful restart.
	Cut, Pause, Crash, Move, GracefulRestart float64
	Skew                                     int64 // the largest clock offset, in milliseconds
	// RewindClock resets a node's clock at each restart to the time that it showed at the previous start.
	RewindClock bool
	MachineFaults
	MemberFaults
}

// MemberFaults are the faults of worlds with the real catalog and replication. The float64 fields are probabilities per
// faultTick.
type MemberFaults struct {
	// DoubleFailure makes one node fail and another soon afterward. It raises the replication factor to 3.
	DoubleFailure float64
	// DuplicateProcess restarts a member while its old process is still alive. It also works with disks instead of
	// replication.
	DuplicateProcess float64
	// ClockJump makes a wall clock jump, and works in any world. Freeze stops a machine along with all of its clocks.
	ClockJump, Freeze float64
	// OutOfMemory leaves a node temporarily without memory for replicas. The node accepts no full syncs and may lose
	// the replicas that it hosts.
	OutOfMemory float64
	// ApplyLag makes a node temporarily slow to apply what its replicas receive.
	ApplyLag float64
	// CloseOnFailover makes a process close its shards when it learns that it has been failed over. Otherwise it keeps
	// them open until it exits.
	CloseOnFailover bool
	// TightLimits sets the limits on held output so low that connections reach them constantly. It also works in worlds
	// with disks.
	TightLimits bool
}

// Options configures a World.
type Options struct {
	Setup     *Setup
	Seed      uint64
	Nodes     int
	Clients   int
	Calls     int   // per client
	ThinkTime int64 // the longest pause between two calls, in milliseconds
	Faults    Faults
	// Disks makes nodes keep their data on disk. Any number of them may then crash at once.
	Disks bool
	// Replicated gives each node a replica of its whole log. Only one node fails at a time.
	Replicated bool
	// RealCatalog runs the production catalog, whose leader may fail, and replicates over simulated links.
	RealCatalog bool
	// ExpiringKeys makes most calls use keys with a TTL.
	ExpiringKeys bool
	// Chunked makes commands that handle more than one element proceed in chunks of two.
	Chunked bool
	FaultPoint
	// ReplyTimeout is how many milliseconds a client may wait for a reply while its node is running. Zero means
	// defaultReplyTimeout.
	ReplyTimeout int64
	// Trace, if not nil, receives a line for each event.
	Trace func(line string)
}

// FaultPoint injects a single fault at a specific message.
type FaultPoint struct {
	// CrashAt, if not 0, crashes a coordinator at the CrashAt-th message that any coordinator sends or receives. With
	// CrashNode, it crashes the coordinator's whole node.
	CrashAt   int
	CrashNode bool
	CrashAll  bool  // with CrashNode, crashes all nodes at once
	DownFor   int64 // how long the node stays down, in milliseconds
	// CutAt, if not 0, cuts a link at the CutAt-th inter-node message. The link that carries that message is cut in
	// both directions for shortCutTime.
	CutAt int
	// LastingCut makes the CutAt cut last longer than any client may wait. Neither node suspects the other, because a
	// third node can reach both.
	LastingCut bool
}

// Times in milliseconds.
const (
	startTime       = 1_700_000_000_000
	maxFastDelay    = 4   // for a message that is not slow
	maxSlowDelay    = 400 // longer than the retransmission interval
	maxStall        = 300
	coordinatorTick = 100
	shardTick       = 100
	faultTick       = 100
	maxCut          = 6000
	shortCutTime    = 1500   // duration of the cut that Options.CutAt triggers
	lastingCutTime  = 40_000 // duration of that cut with Options.LastingCut
	maxPause        = 10000
	maxDowntime     = 5000 // between a crash and the restart
	// recoveryTime is how long other nodes are protected from faults after one node was unhealthy.
	recoveryTime = 4000
	// settleLimit is how long outstanding work may take to finish once faults have stopped and the nodes have
	// converged.
	settleLimit = 5000
	// forgetLimit is how long saga outcomes that were retained for a down node may linger once they are no longer
	// needed. It is long because the retry interval for those outcomes has backed off by then.
	forgetLimit = 80e3
	// healLimit is the time allowed, after faults have stopped, for all shards to be open and fully replicated. It
	// applies only with the real catalog.
	healLimit = 10e3
	// defaultReplyTimeout is how long a client may wait for a reply, with or without faults.
	defaultReplyTimeout = 60e3
	// lifetime bounds the duration of a run.
	lifetime = 3600e3
)

// World is one simulation run.
type World struct {
	schedule
	opts    Options
	net     network
	control controlPlane
	nodes   []*node // by member number, starting at 1
	clients []*client
	done    int // the number of clients that have finished

	history     []*historyEntry
	running     *historyEntry // the entry of the command that is executing, or nil
	calls       map[engine.SagaID]*op
	lastEpoch   []uint64     // the epoch at which each shard was last opened
	clockBounds []clockBound // by shard
	ledger      *ledger      // nil in worlds without cluster-wide power losses
	errs        []string

	values       int // unique values handed out so far
	crashPoints  int
	peerMessages int

	faultsStopped bool
	awakeAt       int64 // when the last pause ends after faults have stopped
	convergedAt   int64 // when the nodes converged, or 0
	lastUnblocked int64 // the last time that blocksOthers returned false
	settledAt     int64 // when no trace of any saga was left, or 0

	// Stats counts the situations that the run has exercised.
	Stats Stats
}

// Stats counts the situations that runs have exercised.
type Stats struct {
	FaultStats
	DurabilityStats
	// These fields count the cluster's reactions to faults: nodes declared down and up, shard moves started and
	// completed, commands refused by a shard, and requests rejected for lack of a lease.
	Downs, Ups, Moves, Moved, Refused, Fenced int
	// These fields count saga activity. VoteRequests are sent by participants that have lost contact with their
	// coordinator.
	Messages, Wounds, Retries, Confirms, Commits, VoteRequests, Blocked, Handoffs int
	// These fields count, in order: batches of several calls, batched calls with an unknown outcome, expired keys, keys
	// whose locks became shared, and sagas that waited for an exclusive lock on an expired key.
	Batches, UnknownBatched, Expired, SharedLocks, ExpiryUpgrades int
	// Workspaces counts the prepare requests that carry the writes of a script's workspace.
	Workspaces int
	// Ops counts calls. Unknown and Failed count the replies that reported an unknown outcome and no effect,
	// respectively.
	Ops, Unknown, Failed int
}

// FaultStats counts injected faults. OneWay counts cuts in a single direction, Late counts delayed topologies, and
// Skewed counts nodes with clock skew.
type FaultStats struct {
	Dropped, Duplicated, Slowed, Stalls, Cuts, OneWay, Pauses, Crashes, Restarts, Panics, Late, Skewed int
	MembershipStats
	BackpressureStats
}

// BackpressureStats counts backpressure events. ClientsStopped and PeersStopped count inputs that were not read
// immediately, and the For fields break these down by the limit that was reached. Withheld counts commands that were
// not forwarded because a peer connection was full.
type BackpressureStats struct{ ClientsStopped, PeersStopped, ForOutput, ForHeld, ForUncommitted, Withheld int }

// MembershipStats counts what happened to members in worlds with the real catalog.
type MembershipStats struct {
	// BrokenLinks counts broken replication links. SecondFailures counts the second failures of double failures, and
	// PromotedFailures and LeaderFailures count those that hit a promoted node or the leader. Extended counts replicas
	// that received the tail of a log from another replica. Held and Unshared count logs that a surviving replica
	// recovered. A Held log was merged into its replica of the promoted node. An Unshared log was recovered separately,
	// because the promoted node had not shared it.
	BrokenLinks, SecondFailures, PromotedFailures, LeaderFailures, Extended, Held, Unshared int
	// DuplicateProcesses counts members that were restarted while their old process was alive. Outlasted counts joining
	// processes that had been the leader for longer than a lease. Outlived counts processes that were still alive when
	// the catalog replaced them.
	DuplicateProcesses, Outlasted, Outlived int
	// SteppedDown counts processes that closed their shards because they had been failed over.
	SteppedDown int
	ResourceStats
	MaintenanceStats
	ApplyLagStats
}

// ApplyLagStats counts the effects of slow replicas. Queued counts frames and queries that were applied late.
// ReadsPaused counts how often a replica stopped reading its link. TooSlow counts replicas that were removed for
// lagging or that responded too late during a failover. The Late fields count the operations that had to wait for a
// replica to catch up: responses to its primary, promotions, queries to surviving replicas, and switchovers.
type ApplyLagStats struct {
	Queued, ReadsPaused, TooSlow                                  int
	LateResponses, LatePromotions, LateSurvivors, LateSwitchovers int
}

// ResourceStats counts, in order: clock jumps, freezes, stale reads served after a freeze, full syncs refused for lack
// of memory, and replicas removed for lack of memory.
type ResourceStats struct{ Jumps, Freezes, Stale, SyncsRefused, ReplicasEvicted int }

// MaintenanceStats counts the events of graceful restarts in worlds with the real catalog.
type MaintenanceStats struct {
	// These fields count, in order: faults during a switchover, switchovers cancelled after their proposal, replicas
	// seeded from handed-over data, and graceful restarts that expired without a new process.
	SwitchoverFaults, SwitchoversCancelled, Adopted, RestartsAbandoned int
}

// DurabilityStats counts, in order: recovered prepared sagas, unacknowledged calls whose changes were lost, failovers,
// and shards that were switched over and switched back for graceful restarts.
type DurabilityStats struct {
	Recovered, Discarded, Failovers, SwitchedOver, SwitchedBack int
	// These fields count, in order: leader elections, full syncs of shards, slots compared with a replica, replicas
	// added to and removed from in-sync sets, cluster-wide power losses, and rollbacks to a recovery point. They are
	// used only with the real catalog.
	Elections, FullSyncs, Compared, Added, Removed, Blackouts, Truncations int
	StoreStats
}

func (s *Stats) add(o Stats) { addFields(reflect.ValueOf(s).Elem(), reflect.ValueOf(o)) }

func addFields(into, from reflect.Value) {
	for i := range into.NumField() {
		if f := into.Field(i); f.Kind() == reflect.Struct {
			addFields(f, from.Field(i))
		} else {
			f.SetInt(f.Int() + from.Field(i).Int())
		}
	}
}

// NewWorld returns a world that is ready to run.
func NewWorld(o Options) *World {
	w := &World{
		schedule: schedule{rng: rand.New(rand.NewPCG(o.Seed, 0)), now: startTime},
		opts:     o, calls: map[engine.SagaID]*op{}, lastEpoch: make([]uint64, o.Setup.shards),
		clockBounds: make([]clockBound, o.Setup.shards),
		nodes:       make([]*node, o.Nodes+1),
	}
	w.net.w, w.control.w = w, w
	if o.ReplyTimeout == 0 {
		w.opts.ReplyTimeout = defaultReplyTimeout
	}
	if o.Faults.ClusterPowerLoss > 0 {
		w.ledger = newLedger(w)
	}
	for i := 1; i <= o.Nodes; i++ {
		w.nodes[i] = &node{w: w, number: topology.MemberNumber(i), clocks: clocks{skew: w.skew()}, boot: 1}
		if o.RealCatalog && o.Faults.Skew > 0 {
			w.nodes[i].drift = w.between(-maxDrift, maxDrift)
		}
		if o.Disks || o.Replicated {
			w.nodes[i].disk = vfs.NewMemory()
		}
		w.nodes[i].start()
	}
	w.control.bootstrap()
	for i := range o.Clients {
		w.clients = append(w.clients, &client{w: w, index: i, remaining: o.Calls})
	}
	return w
}

func (w *World) skew() int64 {
	if w.opts.Faults.Skew == 0 {
		return 0
	}
	w.Stats.Skewed++
	return w.between(-w.opts.Faults.Skew, w.opts.Faults.Skew)
}

// Run runs the simulation to its end and returns the violations that it found.
func (w *World) Run() (errs []string) {
	defer func() {
		w.close() // Closing also detects diverged replicas.
		errs = w.errs
	}()
	w.every(faultTick, w.injectFaults)
	w.every(faultTick, w.control.tick)
	if w.ledger != nil {
		w.every(recoveryPointInterval, w.control.catalog.startRecoveryPoint)
	}
	for _, c := range w.clients {
		w.after(w.delay(), c.next)
	}
	for len(w.errs) == 0 && !w.ended() {
		if w.step(); w.opts.Faults.TightLimits {
			w.checkLimits()
		}
	}
	if len(w.errs) == 0 {
		w.check()
	}
	return w.errs
}

// ended reports whether the run is over: all clients have made their calls, faults have stopped, and all outstanding
// work has finished. It fails the run if that takes too long.
func (w *World) ended() bool {
	if w.done < len(w.clients) {
		if w.now > startTime+lifetime {
			w.reportStuck("at the end of the run's lifetime")
		}
		return false
	}
	if !w.faultsStopped {
		w.stopFaults()
	}
	if w.convergedAt == 0 && w.converged() {
		w.convergedAt = w.now
	}
	switch {
	case w.opts.RealCatalog && w.now > w.awakeAt+healLimit && !w.healed():
		w.fail("not all shards are open and fully replicated: %+v", w.control.topo)
	case w.convergedAt == 0:
		if w.now > startTime+2*lifetime {
			w.fail("the nodes do not converge")
		}
	case w.settled():
		if w.settledAt == 0 {
			w.settledAt = w.now
		}
		// Leave time for fire-and-forget messages to arrive.
		return w.now > w.settledAt+maxSlowDelay && w.allUnblocked()
	case w.now > w.convergedAt+forgetLimit, w.blocksOthers() && w.now > max(w.convergedAt, w.lastUnblocked)+settleLimit:
		w.reportLeaks()
	}
	return false
}

// blocksOthers reports whether any remaining saga, lock or shard move could make a new call wait. It also returns true
// until the nodes have converged.
func (w *World) blocksOthers() bool {
	if !w.converged() {
		return true
	}
	for _, n := range w.nodes[1:] {
		if n.p.sagas.Live() > 0 || n.p.moving() {
			return true
		}
		for _, s := range n.p.shards {
			if s != nil && s.engine.AnyLocked() {
				return true
			}
		}
	}
	w.lastUnblocked = w.now
	return false
}

// stopFaults stops injecting faults, heals all links and restarts all nodes that are down.
func (w *World) stopFaults() {
	w.faultsStopped = true
	w.net.heal()
	for _, n := range w.machines()[w.opts.Nodes:] {
		n.retire()
	}
	for _, n := range w.nodes[1:] {
		if w.awakeAt = max(w.awakeAt, w.now, n.pausedUntil); n.p == nil {
			n.start()
		}
	}
}

// healed reports whether all nodes are serving and all shards are fully replicated.
func (w *World) healed() bool {
	return (!w.opts.Replicated || w.fullyReplicated()) &&
		!slices.ContainsFunc(w.nodes[1:], func(n *node) bool { return n.p == nil || !n.p.serving() })
}

// converged reports whether all nodes are serving with the same topology and are connected to each other.
func (w *World) converged() bool {
	for _, n := range w.nodes[1:] {
		if n.p == nil || !n.p.serving() || n.p.driver.refusesWrites() ||
			n.p.env.Topology.Load().Epoch != w.control.topo.Epoch {
			return false
		}
		for _, other := range w.nodes[1:] {
			if other != n && n.p.connTo(other.number) == nil {
				return false
			}
		}
	}
	for i := range w.lastEpoch {
		if w.lastEpoch[i] != w.control.topo.Assignments[i].Epoch {
			return false
		}
	}
	return !w.control.unsettled() && (!w.opts.RealCatalog || w.healed())
}

func (w *World) close() {
	for _, n := range w.machines() {
		if n.p != nil {
			n.p.close()
		}
		for _, sagas := range n.sagas {
			sagas.Abandon()
		}
	}
}

func (w *World) fail(format string, args ...any) {
	w.errs = append(w.errs, fmt.Sprintf(format, args...))
}

func (w *World) trace(format string, args ...any) {
	if w.opts.Trace != nil {
		w.opts.Trace(fmt.Sprintf("%7d ", w.now-startTime) + fmt.Sprintf(format, args...))
	}
}

func (w *World) chance(p float64) bool { return !w.faultsStopped && p > 0 && w.rng.Float64() < p }

func (w *World) delay() int64 { return w.rng.Int64N(maxFastDelay) }

// settled reports whether the nodes have converged and no trace of any saga is left.
func (w *World) settled() bool {
	if !w.converged() {
		return false
	}
	for _, n := range w.nodes[1:] {
		if n.p.sagas.Live() > 0 || n.p.moving() || n.p.conns.hasPending() {
			return false
		}
		for _, s := range n.p.shards {
			if s != nil && (s.engine.SagaCount() > 0 || s.engine.AnyLocked() || w.now <= s.stalledUntil) {
				return false
			}
		}
	}
	return true
}

func (w *World) reportLeaks() {
	for _, n := range w.nodes[1:] {
		if n.p.conns.hasPending() {
			w.fail("node %d: held output or unread input remains; the log is committed up to %d of %d",
				n.number, n.p.written, n.p.last())
		}
		if live := n.p.sagas.Live(); live > 0 {
			w.fail("node %d: %d sagas or participants are still live", n.number, live)
		}
		for _, s := range n.p.shards {
			if s != nil && (s.engine.SagaCount() > 0 || s.engine.AnyLocked()) {
				w.fail("node %d, shard %d: %d sagas, locked %v",
					n.number, s.index, s.engine.SagaCount(), s.engine.AnyLocked())
			}
		}
		if n.p.moving() {
			w.fail("node %d: a shard move never finishes", n.number)
		}
	}
	w.reportStuck("after faults have stopped")
}

func (w *World) reportStuck(when string) {
	for _, c := range w.clients {
		if c.op != nil && c.wait == nil {
			w.fail("client %d is still waiting, %s, for the reply to %v", c.index, when, c.op)
		}
	}
	if len(w.errs) == 0 {
		w.fail("the simulation does not terminate")
	}
}
