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

// Faults are how often things go wrong.
type Faults struct {
	Drop, Duplicate, Slow float64 // of a message, each as its probability
	Panic                 float64 // of a coordinator, at a message that it takes or sends
	Stall                 float64 // of a shard, at a tick
	Lag                   float64 // of a directory on its way to a node, up to 2 s
	// What befalls nodes, each as the probability in a faultTick: a cut of links that
	// heals, a pause of a whole process, its crash, a move of a shard, a planned stop.
	Cut, Pause, Crash, Move, GracefulRestart float64
	Skew                                     int64 // how far clocks are off at most, milliseconds
	// SetBack makes the clock of a node whose process starts again show what it did at the
	// start before.
	SetBack bool
	MachineFaults
	MemberFaults
}

// Members are faults of whole worlds with copies, each as the probability in a faultTick.
type MemberFaults struct {
	// Second: a node fails, and another one soon after it (second.go). Each shard has three copies then.
	DoubleFailure float64
	// Twin: a member is started anew while its old process lives (twin.go). Also in whole worlds with disks.
	DuplicateProcess float64
	// Jump: a wall clock is set. Freeze: a machine is stopped with all of its clocks (clocks.go). Jump is for any world.
	ClockJump, Freeze float64
	// Full: a node has no room for copies for a while. It gets none, and may lose those that it has.
	OutOfMemory float64
	// Behind: a node is slow for a while to carry out what it gets for its copies (behind.go).
	ApplyLag float64
	// Closing makes a process that hears of its own takeover close its shards. Else it keeps them open until it ends.
	CloseOnFailover bool
	// Tight gives connections limits of held output that are reached all the time (outlet.go). Also in worlds with disks.
	TightLimits bool
}

// Options make a World.
type Options struct {
	Setup   *Setup
	Seed    uint64
	Nodes   int
	Clients int
	Calls   int   // of each client
	Think   int64 // at most, between two calls, milliseconds
	Faults  Faults
	// Disks: nodes keep their data on disks, and any number of them may crash.
	Disks bool
	// Copies: each node has a partner with all of its log, and one node fails at a time.
	Replicated bool
	// Whole: the catalog is the product's and its leader fails (catalog.go), and copies are made over links (partner.go).
	RealCatalog bool
	// Brief makes most calls on keys that end after a while.
	ExpiringKeys bool
	// Slices makes commands that handle more than one element go on in slices of two.
	Slices bool
	FaultPoint
	// Patience is how long any client may wait for a reply, in milliseconds, while its
	// node runs. 0: patience.
	ReplyTimeout int64
	// Trace, if not nil, is told what happens.
	Trace func(line string)
}

// Arrow is the one place where something goes wrong.
type FaultPoint struct {
	// CrashAt, if not 0, makes the coordinator crash, or with CrashNode the node of
	// it, that takes or sends the message of this number, counted from 1.
	CrashAt   int
	CrashNode bool
	CrashAll  bool  // with CrashNode: all nodes at the same time
	DownFor   int64 // how long the node is down then, milliseconds
	// CutAt cuts the link of the message of this number that crosses the network, in
	// both directions, for linkTime.
	CutAt int
	// Lasting makes that cut last for longer than anybody may wait. No node suspects another, as a third one reaches both.
	LastingCut bool
}

// Times in milliseconds.
const (
	startTime       = 1_700_000_000_000
	maxFastDelay    = 4   // of a message that is not slow
	maxSlowDelay    = 400 // longer than it takes to be sent again
	maxStall        = 300 // of a shard
	coordinatorTick = 100 // of coordinators
	shardTick       = 100 // of shards
	faultTick       = 100
	maxCut          = 6000
	shortCutTime    = 1500   // of the link that Options.CutAt cuts
	lastingCutTime  = 40_000 // the same, if it is Lasting
	maxPause        = 10000
	maxDowntime     = 5000 // between a crash and the next start of the process
	// convalescence is how long after a node was in trouble no other gets into any.
	recoveryTime = 4000
	// settleLimit is how long what is left may take to end once nothing goes wrong
	// any more and all nodes know of each other.
	settleLimit = 5000
	// forgetLimit is how long decisions may be kept that were kept for a node which was
	// down, and which nobody needs any more: their reminders have become rare.
	forgetLimit = 80e3
	// healLimit is how long it may take in a whole world, once nothing goes wrong any more, until all shards are open and have their copies.
	healLimit = 10e3
	// patience is how long any client may wait for a reply, faults or not.
	defaultReplyTimeout = 60e3
	// lifetime bounds a world.
	lifetime = 3600e3
)

// World is one run.
type World struct {
	schedule
	o       Options
	net     network
	control controlPlane
	nodes   []*node // by number, from 1 on
	clients []*client
	done    int // clients that have ended

	history     []*historyEntry
	running     *historyEntry // of the command that runs just now, nil: none does
	calls       map[engine.SagaID]*op
	lastEpoch   []uint64     // by shard: the epoch under which it was opened last
	clockBounds []clockBound // by shard
	ledger      *ledger      // nil: there are no blackouts
	errs        []string

	values       int // values that tell writes apart
	crashPoints  int
	peerMessages int

	faultsStopped bool  // nothing goes wrong any more
	awakeAt       int64 // from when on no node is paused either
	convergedAt   int64 // since when all nodes know of each other, 0: not yet
	lastUnblocked int64 // when last nothing was left that others have to wait for
	settledAt     int64 // when nothing of any saga was left, 0: not yet

	// Stats tell what the run has met.
	Stats Stats
}

// Stats count what runs have met.
type Stats struct {
	FaultStats
	DurabilityStats
	// What nodes have made of them.
	Downs, Ups, Moves, Moved, Refused, Fenced int
	// Sagas. Asks are questions of participants that did not hear from the coordinator.
	Messages, Wounds, Retries, Confirms, Commits, VoteRequests, Blocked, Handoffs int
	// Groups of several calls, those that were undone and done call by call, and those whose
	// members were told that it is unknown. Keys whose time has come, keys that sagas began
	// to share, and sagas that waited to have one alone whose time had come.
	Batches, UnknownBatched, Expired, SharedLocks, ExpiryUpgrades int
	// Orders to prepare that have what a script has done in its workspace.
	Workspaces int
	// Calls, and replies that say that the outcome is unknown, or that nothing was done.
	Ops, Unknown, Failed int
}

// Troubles count faults. OneWay are cuts that leave the other direction, Late are directories that
// came late, Skewed are nodes whose clocks are off.
type FaultStats struct {
	Dropped, Duplicated, Slowed, Stalls, Cuts, OneWay, Pauses, Crashes, Restarts, Panics, Late, Skewed int
	MembershipStats
	BackpressureStats
}

// Pressure counts inputs of clients and of streams that were not read at once; of those, for which limit; and commands that were not forwarded for a full stream.
type BackpressureStats struct{ ClientsStopped, PeersStopped, ForOutput, ForHeld, ForUncommitted, Withheld int }

// Membership counts what befalls the members of whole worlds.
type MembershipStats struct {
	// Links to partners that have broken. Second failures, and those of heirs and of the catalog's leaders. Copies that got the end of a log from another
	// one. Logs that a holder has taken over within its copy of their heir, and by themselves, as the heir had not shared them.
	BrokenLinks, SecondFailures, PromotedFailures, LeaderFailures, Extended, Held, Unshared int
	// Members that were started beside their old processes; processes that have said that they have led for longer than a lease; and those that
	// lived when the catalog put another one in their place.
	DuplicateProcesses, Outlasted, Outlived int
	// Processes that have closed their shards as they were taken over.
	SteppedDown int
	ResourceStats
	MaintenanceStats
	ApplyLagStats
}

// Lags count frames and questions that a partner has carried out later, how often it has stopped reading its link, and partners that were dropped for that or as holders that answer late.
// The others had to wait for a copy: answers to its owner, heirs, holders that were asked, and takers of shards that were handed over.
type ApplyLagStats struct{ Queued, ReadsPaused, TooSlow, LateResponses, LatePromotions, LateSurvivors, LateSwitchovers int }

// Strains count clocks that were set or stood still, reads that a frozen node has answered with what it had, copies that were not
// begun for lack of room, and those that were given up for that.
type ResourceStats struct{ Jumps, Freezes, Stale, SyncsRefused, ReplicasEvicted int }

// Changes count what planned stops meet in whole worlds.
type MaintenanceStats struct {
	// Failures during an exchange of roles, exchanges that were called off after their proposal, copies that began with what their node had handed
	// over, and rests that were ended without a next process.
	SwitchoverFaults, SwitchoversCancelled, Adopted, RestartsAbandoned int
}

// Disks count what was on disks: sagas that were prepared, and calls whose changes were not written, and
// that nobody has heard of. Takeovers are those of a process by its partner. Lent and Returned are shards of planned stops.
type DurabilityStats struct {
	Recovered, Discarded, Failovers, SwitchedOver, SwitchedBack int
	// Of whole worlds: leaders of the catalog, shards that were copied to partners, slots that were compared with their copies,
	// partners that the catalog has added and removed, blackouts, and how often the cluster has gone back to a mark.
	Elections, FullSyncs, Compared, Added, Removed, Blackouts, Truncations int
	StoreStats
}

func (s *Stats) add(o Stats) { add(reflect.ValueOf(s).Elem(), reflect.ValueOf(o)) }

func add(into, from reflect.Value) {
	for i := range into.NumField() {
		if f := into.Field(i); f.Kind() == reflect.Struct {
			add(f, from.Field(i))
		} else {
			f.SetInt(f.Int() + from.Field(i).Int())
		}
	}
}

// NewWorld prepares a run.
func NewWorld(o Options) *World {
	w := &World{
		schedule: schedule{rng: rand.New(rand.NewPCG(o.Seed, 0)), now: startTime},
		o:        o, calls: map[engine.SagaID]*op{}, lastEpoch: make([]uint64, o.Setup.shards), clockBounds: make([]clockBound, o.Setup.shards),
		nodes: make([]*node, o.Nodes+1),
	}
	w.net.w, w.control.w = w, w
	if o.ReplyTimeout == 0 {
		w.o.ReplyTimeout = defaultReplyTimeout
	}
	if o.Faults.Blackout > 0 {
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
	if w.o.Faults.Skew == 0 {
		return 0
	}
	w.Stats.Skewed++
	return w.between(-w.o.Faults.Skew, w.o.Faults.Skew)
}

// Run runs the world to its end and returns what is wrong with it.
func (w *World) Run() (errs []string) {
	defer func() {
		w.close() // which finds copies that differ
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
		if w.step(); w.o.Faults.TightLimits {
			w.checkLimits()
		}
	}
	if len(w.errs) == 0 {
		w.check()
	}
	return w.errs
}

// ended tells that the run is over: all clients have made their calls, nothing goes
// wrong any more, and what was left has ended, or has not in good time.
func (w *World) ended() bool {
	if w.done < len(w.clients) {
		if w.now > startTime+lifetime {
			w.reportStuck("for ever")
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
	case w.o.RealCatalog && w.now > w.awakeAt+healLimit && !w.healed():
		w.fail("not all shards are open and have their copies: %+v", w.control.topo)
	case w.convergedAt == 0:
		if w.now > startTime+2*lifetime {
			w.fail("the nodes do not come to know of each other")
		}
	case w.settled():
		if w.settledAt == 0 {
			w.settledAt = w.now
		}
		return w.now > w.settledAt+maxSlowDelay && w.allUnblocked() // what nobody waits for has arrived
	case w.now > w.convergedAt+forgetLimit, w.blocksOthers() && w.now > max(w.convergedAt, w.lastUnblocked)+settleLimit:
		w.reportLeaks()
	}
	return false
}

// hindered tells that something is left that others have to wait for.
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

// soothe ends all faults.
func (w *World) stopFaults() {
	w.faultsStopped = true
	w.net.heal()
	for _, n := range w.machines()[w.o.Nodes:] {
		n.retire()
	}
	for _, n := range w.nodes[1:] {
		if w.awakeAt = max(w.awakeAt, w.now, n.pausedUntil); n.p == nil {
			n.start()
		}
	}
}

// healed tells that all nodes serve, and that all shards have their copies.
func (w *World) healed() bool {
	return (!w.o.Replicated || w.fullyReplicated()) && !slices.ContainsFunc(w.nodes[1:], func(n *node) bool { return n.p == nil || !n.p.serving() })
}

// agreed tells that all nodes serve under the same directory and have streams.
func (w *World) converged() bool {
	for _, n := range w.nodes[1:] {
		if n.p == nil || !n.p.serving() || n.p.driver.refusesWrites() || n.p.env.Topology.Load().Epoch != w.control.topo.Epoch {
			return false
		}
		for _, o := range w.nodes[1:] {
			if o != n && n.p.connTo(o.number) == nil {
				return false
			}
		}
	}
	for i := range w.lastEpoch {
		if w.lastEpoch[i] != w.control.topo.Assignments[i].Epoch {
			return false
		}
	}
	return !w.control.unsettled() && (!w.o.RealCatalog || w.healed())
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
	if w.o.Trace != nil {
		w.o.Trace(fmt.Sprintf("%7d ", w.now-startTime) + fmt.Sprintf(format, args...))
	}
}

func (w *World) chance(p float64) bool { return !w.faultsStopped && p > 0 && w.rng.Float64() < p }

func (w *World) delay() int64 { return w.rng.Int64N(maxFastDelay) }

// settled tells that nothing of any saga is left.
func (w *World) settled() bool {
	if !w.converged() {
		return false
	}
	for _, n := range w.nodes[1:] {
		if n.p.sagas.Live() > 0 || n.p.moving() || n.p.conns.waits() {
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
		if n.p.conns.waits() {
			w.fail("node %d: output waits, or input is not read; the log is safe up to %d of %d", n.number, n.p.written, n.p.last())
		}
		if live := n.p.sagas.Live(); live > 0 {
			w.fail("node %d: %d sagas, or participants, live on", n.number, live)
		}
		for _, s := range n.p.shards {
			if s != nil && (s.engine.SagaCount() > 0 || s.engine.AnyLocked()) {
				w.fail("node %d, shard %d: %d sagas, locked %v", n.number, s.index, s.engine.SagaCount(), s.engine.AnyLocked())
			}
		}
		if n.p.moving() {
			w.fail("node %d: a move does not end", n.number)
		}
	}
	w.reportStuck("and all is calm")
}

func (w *World) reportStuck(how string) {
	for _, c := range w.clients {
		if c.op != nil && c.wait == nil {
			w.fail("client %d waits %s for the reply to %v", c.index, how, c.op)
		}
	}
	if len(w.errs) == 0 {
		w.fail("the world does not end")
	}
}
