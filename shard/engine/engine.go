package engine

import (
	"slices"

	"github.com/troupedb/troupe/actors/invariants"
	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/rng"
	"github.com/troupedb/troupe/shard/engine/stamps"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/locks"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// Effects receives the side effects of a shard's commands. Its methods are called under the shard's mailbox lock, so
// they must not block or call back into the shard.
type Effects interface {
	// Notify publishes a keyspace event.
	Notify(Event)
}

// Event is a keyspace event. It owns its memory.
type Event struct {
	DB   int
	Name string
	Key  []byte
	// Subkeys holds the hash fields that the event is about. It is empty unless subkey notifications are enabled.
	Subkeys [][]byte
}

// Engine is the state machine of one shard. It is not safe for concurrent use, except where a field or method says
// otherwise.
//
// Each component below owns one kind of state and does not know about the others. The methods of Engine implement the
// rules that involve several of them.
type Engine struct {
	// The fields that most commands write share the first cache line, because each such line has to move whenever
	// another event loop runs a command on the shard. Other fields are written only if they change.
	KS *keyspace.Keyspace
	// Changes counts changes to keys.
	Changes uint64
	// Commands counts executed commands, including saga steps.
	Commands  uint64
	stamps    stamps.Table
	abandoned bool // see Abandoned
	dormant   bool // see CheckDormant

	Stats Stats // safe for concurrent use
	// LockUpgradeWaits counts how often a saga had to wait to upgrade its shared lock on an expired key; see
	// upgradeExpiredLocks.
	LockUpgradeWaits uint64

	// State of the running command or task that few commands use.
	ctx         Ctx // for requests without Request.Scratch
	timing      Timing
	fieldExpiry fieldExpiryEvents

	// State that every command uses.
	assignment     assignment
	clock          shardClock
	dormantSince   int64 // in Unix milliseconds; see CheckDormant
	cfg            *Config
	handlers       []Handler
	plainHandlers  []Handler                          // the original handlers, saved by BeginFeed
	lookupNotifier func(k *keyspace.Key, missed bool) // see keyspace.Keyspace.OnNewOrMiss
	held           *heldValue                         // see heldSlot
	rand           *rng.Rand
	nextSample     uint64 // the value of Commands at which a command is added to samples
	samples        *commandSamples

	// Sagas and their locks.
	branches branchTable
	yielded  yieldedWork

	// Clients that watch, block on or cache keys.
	watches  watchTable
	blocked  blockedClients
	tracking trackingTable

	// Outgoing changes, and data transfers into or out of the shard.
	outbox    outbox
	transfers transfers

	// The shard's share of the node's totals. keyCounts must come last; see PrefetchFields.
	memory    memoryAccount
	counters  shardCounters
	keyCounts shardKeyCounts
}

// Options configures a new Engine.
type Options struct {
	FirstSlot, Slots int
	Seed             uint64 // seeds the key hash function and the random number generator
	Handlers         []Handler
	Makers           *keyspace.Makers // needed only by a shard that takes part in two-phase commit
	Effects          Effects
	Config           *Config
	Shadow           Shadow           // nil except in tests
	Tracking         *Tracking        // nil disables client-side caching
	Changelog        *changelog.Shard // nil if the node has no log
	// Clock reads the node's clock in Unix milliseconds. It limits the times in requests, unless it is nil.
	Clock func() int64
	// Closed creates the shard in the closed state. It does not serve until Open is called.
	Closed bool
	Memory *Memory // the node's memory accounting; optional
	// Counters receives the shard's counts when the shard is closed. It may be nil.
	Counters *NodeCounters
	// Indexer and Versions belong to the node's search indexes, which know the shard by its Number. They may be nil.
	Indexer  keyspace.Indexer
	Versions *VersionCounter
	Number   int
}

// New returns an empty shard.
func New(opts Options) *Engine {
	e := &Engine{
		KS:         keyspace.New(opts.FirstSlot, opts.Slots, opts.Seed),
		assignment: assignment{epoch: 1, closed: opts.Closed},
		stamps:     stamps.New(),
		clock:      shardClock{read: opts.Clock},
		cfg:        opts.Config,
		handlers:   opts.Handlers,
		rand:       rng.New(opts.Seed),
		samples:    &commandSamples{rand: *rng.New(opts.Seed)},
		branches:   branchTable{locks: locks.Table{Seed: opts.Seed}, scratch: &scratch{}, makers: opts.Makers},
		tracking:   trackingTable{node: opts.Tracking},
		outbox:     newOutbox(&opts),
		memory:     memoryAccount{node: opts.Memory},
		counters:   shardCounters{node: opts.Counters, resets: opts.Counters.Report().Resets},
	}
	e.KS.Events, e.branches.shard = e, opts.Number
	e.outbox.attach(e.KS)
	e.memory.chargeBacklog(e.KS)
	if opts.Config != nil {
		e.SetConfig(opts.Config)
	}
	if e.memory.node != nil {
		e.reportMemory(1)
	}
	return e
}

// SetConfig replaces the configuration, starting with the next command.
func (e *Engine) SetConfig(cfg *Config) {
	e.cfg, e.memory.limited = cfg, cfg.MaxMemory > 0 && e.memory.node != nil
	e.KS.SetAccessPolicy(cfg.AccessPolicy)
	e.lookupNotifier = e.newLookupNotifier()
	e.tracking.trim(cfg.TrackedKeys)
	e.updateAvailability()
}

// Request is one command to be executed on a shard.
type Request struct {
	Cmd  *command.Info
	DB   int
	Slot uint16
	// Key is the position of the key in Args, or 0 for a command on the whole shard.
	Key  int
	Args [][]byte
	Out  *reply.Writer
	Now  int64 // this node's clock, in Unix milliseconds
	// Scratch, if not nil, is the memory for the command's Ctx. An event loop supplies its own, which stays in the
	// cache of its core. It must be nil in a request that another goroutine may run.
	Scratch *Ctx
	// Client describes the sender. It may be the zero value if none of its options apply.
	Client Client
	// Seed, if not 0, determines the random choices of a command that Engine.Step runs.
	Seed uint64
	// MaxElements, if not 0, is the approximate number of elements that the command may process. It bounds the time for
	// which the command can block an event loop. See Ctx.ExceedsBudget.
	MaxElements int
	// Limits selects the resource limits for a read that is not part of a saga.
	Limits LimitClass
	// Readers, if more than 1, is the number of identical reads that the request stands for. Each of them counts as a
	// hit or a miss.
	Readers uint16
	// StampsRead makes a read stamp its key, as a write does. It is set for the steps of an inline script or EXEC.
	StampsRead bool
	// Admit, if not nil, is called before running a request that had to wait for a lock. If it returns false, the
	// request is rejected.
	Admit func() bool
	// Done is called once the reply is in Out, if the request had to wait for a lock. A request with a nil Done is
	// never queued; see Engine.Handle.
	Done func()
	// Waits receives the result of Engine.Handle when the request is run by shard.Handle.Execute.
	Waits bool
	// OverBudget is meaningful only if Waits is set. It reports that the request exceeded MaxElements, as opposed to
	// being blocked by a lock.
	OverBudget bool
	// Epoch is the shard's epoch as known to the sender. Zero matches any epoch.
	Epoch uint64
	// Refused reports that the request was not executed, because the shard is not on this node, its epoch differs from
	// Epoch, it does not serve the key (see keyspace.Keyspace.Serves), or the key is in doubt. A request that is
	// waiting for a lock is also refused by Admit and by Engine.RejectWaiters. It is set before Handle returns or
	// before Done is called.
	Refused bool
	// InDoubt reports that the request was refused because its key is in doubt. The shard still serves other keys.
	InDoubt bool
}

// Handle runs a request and reports whether it must wait, because a saga has locked its key or because it exceeds
// MaxElements. A refused request does not wait; see Request.Refused.
//
// If the key is locked and r.Done is set, the request is queued on the lock and runs later, so it must own its memory.
// If r.Done is nil, the request is not queued and is left unexecuted.
func (e *Engine) Handle(r *Request) (waits bool) {
	if !e.assignment.serves(r.Epoch) || r.Key > 0 && (!e.KS.Serves(r.Args[r.Key], r.Slot) || e.awaitsPoint()) {
		r.Refused = true
		return false
	}
	e.clock.advance(e.KS, r.Now)
	e.abandoned = false
	if e.branches.locks.Len() > 0 {
		if waits = e.waitIfLocked(r); waits || r.Refused {
			return waits
		}
	}
	if r.Cmd.Flags&command.DenyOOM != 0 && e.KS.Arena.Full() {
		r.Out.Error(reply.ErrShardFull)
		return false
	}
	e.runStandalone(r)
	if e.abandoned {
		return true
	}
	e.outbox.finishCommand(r.Out)
	if len(e.blocked.ready) > 0 {
		e.ServeReady()
	}
	return false
}

// Run calls f on the shard. It is used for operations that are too rare to need a request or task type.
func (e *Engine) Run(f func(*Engine)) {
	e.keyCounts.markTentatively()
	f(e)
}

// HandleMessage executes a request that arrived as a message. It calls r.Done, either immediately or after the request
// has waited for a lock. If the command panics, the client gets an error and the panic propagates to the shard's
// supervisor. HandleMessage returns false, without any effect, if the command needs the shard's own goroutine.
func (e *Engine) HandleMessage(r *Request) (accepted bool) {
	r.MaxElements = e.yielded.maxElements()
	completed := false
	defer func() {
		if !completed {
			r.fail()
		}
	}()
	waits := e.Handle(r)
	completed = true
	if !waits {
		r.Done()
	}
	return !waits || !e.abandoned
}

// fail completes r with an error reply after its command has panicked.
func (r *Request) fail() {
	r.Out.EndLimit()
	r.Out.Buf = r.Out.Buf[:0]
	r.Out.Error(reply.ErrInternal)
	r.Done()
}

// run executes the command. The caller must have checked the locks.
func (e *Engine) run(r *Request) {
	if invariants.Enabled {
		e.assertHoldsKey(r) // key-patterns.md, invariant 2; splits.md, invariant 3
	}
	c := r.Scratch
	if c == nil {
		c = &e.ctx
	}
	c.engine, c.KS, c.Rand, c.Cfg = e, e.KS, e.rand, e.cfg
	c.Args, c.Out, c.Name, c.Slice, c.maxElements = r.Args, r.Out, r.Cmd.FullName, nil, r.MaxElements
	if len(r.Args) > InlineElements {
		e.yielded.markSlow()
	}
	if e.abandoned = r.MaxElements > 0 && len(r.Args) > InlineElements; e.abandoned {
		return
	}
	if r.Key > 0 {
		e.KS.KeyInSlot(&c.Key, r.DB, r.Slot, r.Args[r.Key])
	} else {
		c.Key = keyspace.Key{DB: uint8(r.DB)}
	}
	if e.KS.Indexed && e.indexingExceedsBudget(r, &c.Key) {
		e.abandoned = true
		return
	}
	metered := !r.Client.Unmetered
	if metered {
		e.Commands++
	}
	if e.Commands >= e.nextSample && r.Key > 0 {
		e.nextSample = e.samples.add(&c.Key, e.Commands)
	}
	reads := r.Cmd.Flags&command.ReadOnly != 0
	e.KS.CountLookups, e.KS.NoTouch = reads && metered && !isInternalLookup(r.Args), r.Client.NoTouch
	if writer := r.Client.noLoopID(reads); writer != e.tracking.writer {
		e.tracking.writer = writer
	}
	e.KS.OnNewOrMiss, e.KS.HideExpired = e.lookupNotifier, e.KS.Paused && reads
	if e.KS.HideKept = r.Client.HidesExpired && reads; e.KS.HideKept {
		e.KS.HideExpired = true
	}
	if e.cfg.Notify&notifyReplaced != 0 && !reads && r.Key > 0 {
		c.NotePriorValue(&c.Key)
	}
	e.handlers[r.Cmd.ID](c)
	e.KS.OnNewOrMiss, e.KS.HideExpired, e.KS.HideKept = nil, false, false
	if e.abandoned {
		if metered {
			e.Commands--
		}
		if e.KS.CountLookups && r.Key > 0 {
			e.KS.UncountHit()
		}
		return
	}
	switch {
	case reads && !r.StampsRead, e.branches.running != nil: // A saga stamps its keys when it unlocks them.
	case r.Key > 0:
		e.stamps.Add(c.Key.Hash, e.KS.Now())
	default:
		e.stamps.AddAll(e.KS.Now())
	}
	if r.Client.Tracks && reads {
		e.tracking.track(e.KS, c.Key.Name, r.Client.ID, e.cfg.TrackedKeys)
	}
	e.notifyShadowAndScans()
	if e.outbox.log != nil {
		e.outbox.log.AddDependency(&c.Key, r.Out)
	}
}

// InternalLookup replaces args[0] in a step that only checks whether a program may change a key. No client asked for
// the key's value, so the lookup counts as neither a hit nor a miss.
var InternalLookup = []byte("~")

func isInternalLookup(args [][]byte) bool {
	return len(args) > 0 && len(args[0]) == 1 && args[0][0] == InternalLookup[0]
}

// notifyShadowAndScans tells the shadow and the snapshot scans that a command has finished and may have changed data.
// It does not append to the log; see outbox.finishCommand.
func (e *Engine) notifyShadowAndScans() {
	if e.outbox.shadow != nil {
		e.outbox.shadow.Done()
	}
	if len(e.transfers.scans) > 0 {
		for _, scan := range e.transfers.scans {
			scan.CommandDone()
		}
		e.transfers.endOverflowingScans()
		if e.transfers.export != nil {
			e.Stats.ExportPendingBytes.Store(int64(e.transfers.export.pendingBytes()))
		}
	}
}

// waitIfLocked reports whether a lock blocks the request. A request without a key is blocked by any lock on the shard.
// If a blocked request has a Done function, it is added to the lock's queue. If the lock belongs to a saga in doubt,
// waitIfLocked sets r.Refused and returns false instead.
func (e *Engine) waitIfLocked(r *Request) bool {
	key := locks.Key{DB: uint8(r.DB)}
	if r.Key > 0 {
		key = locks.KeyOf(r.DB, r.Args[r.Key])
	} else {
		key.All = true
	}
	if !e.branches.locks.Blocks(key) || r.Cmd.Flags&command.ReadOnly != 0 && e.canReadShared(key) {
		return false
	}
	if r.Refused = e.branches.lockedInDoubt(key); r.Refused {
		r.InDoubt = true
		return false
	}
	if r.Done != nil {
		e.branches.locks.QueueCommand(key, func() { e.runAfterWait(r) })
	}
	return true
}

// runAfterWait runs or refuses a request that has been waiting for a lock, and calls r.Done unless it is abandoned.
func (e *Engine) runAfterWait(r *Request) {
	completed := false
	defer func() {
		if !completed {
			r.fail()
		}
	}()
	r.Refused = e.assignment.closed || e.assignment.rejectingWaiters || !e.servesKeyOf(r) ||
		r.Admit != nil && !r.Admit()
	if !r.Refused {
		r.MaxElements = e.yielded.maxElements()
		e.runStandalone(r)
		e.outbox.finishCommand(r.Out)
	}
	completed = true
	if r.Refused || !e.abandoned {
		r.Done()
	}
}

// AfterLock calls f when a command on the key would get its turn, or would be refused. That is at once unless the key
// is locked. f must not use the shard.
func (e *Engine) AfterLock(key locks.Key, f func()) {
	if !e.branches.locks.Blocks(key) || e.branches.lockedInDoubt(key) {
		f()
		return
	}
	e.branches.locks.QueueCommand(key, f)
}

// AwaitedBy reports whether a saga for which match is true is near the head of the queue for a key's lock.
func (e *Engine) AwaitedBy(db int, name []byte, match func(SagaID) bool) bool {
	const limit = 256
	return e.branches.locks.AwaitedBy(locks.KeyOf(db, name), limit, func(id uint64) bool { return match(SagaID(id)) })
}

// Locked reports whether a saga holds or is waiting for a lock on the key.
func (e *Engine) Locked(db int, name []byte) bool {
	return e.branches.locks.Len() > 0 && e.branches.locks.Blocks(locks.KeyOf(db, name))
}

// MustWait reports whether a lock on the key blocks a command at time now. Shared locks do not block read-only
// commands. A key to which a changing key pattern applies blocks all commands.
func (e *Engine) MustWait(db int, name []byte, now int64, readOnly bool) bool {
	return (e.branches.locks.Len() > 0 || e.KS.KeyPatterns() != nil || e.cfg.Standby) &&
		e.mustWait(db, name, now, readOnly)
}

func (e *Engine) mustWait(db int, name []byte, now int64, readOnly bool) bool {
	if e.frozen(name) || e.awaitsPoint() {
		return true
	}
	if !e.Locked(db, name) {
		return false
	}
	e.clock.advance(e.KS, now)
	return !readOnly || !e.canReadShared(locks.KeyOf(db, name))
}

// awaitsPoint reports whether the shard belongs to a standby and lacks a complete restore point. It then refuses all
// keys. Gateways reply with LOADING, but a read may have been on its way, and they learn only later of a lost shard.
func (e *Engine) awaitsPoint() bool { return e.cfg.Standby && !e.KS.HasStandbyPoint() }

// canReadShared reports whether a read-only command may run on a locked key. All locks on the key must be shared. The
// key must also not have expired, because the read would then remove it while the lock holders are using it.
func (e *Engine) canReadShared(key locks.Key) bool {
	if !e.branches.locks.OnlyShared(key) {
		return false
	}
	var k keyspace.Key
	e.KS.Key(&k, int(key.DB), []byte(key.Name))
	return !e.KS.IsExpired(&k)
}

// AnyLocked reports whether any lock on the shard is held or waited for.
func (e *Engine) AnyLocked() bool { return e.branches.locks.Len() > 0 }

// IndexBlocked is like MustWait for a step with the flag command.ReadsIndex.
func (e *Engine) IndexBlocked() bool {
	return e.awaitsPoint() || e.branches.locks.Blocks(locks.Intent) && !e.branches.locks.OnlyShared(locks.Intent)
}

// HasSharedKeys reports whether any key is shared by more than one saga.
func (e *Engine) HasSharedKeys() bool { return e.branches.locks.HasSharedKeys() }

// Step runs one command of a saga without checking locks. If j is not nil, the command's changes are recorded in j so
// that they can be undone.
func (e *Engine) Step(r *Request, j *keyspace.Journal) {
	e.clock.advance(e.KS, r.Now)
	if j != nil {
		e.KS.SetJournal(j)
		defer e.KS.SetJournal(nil)
	}
	if r.Seed != 0 {
		defer func(saved rng.Rand) { *e.rand = saved }(*e.rand)
		*e.rand = *rng.New(r.Seed)
	}
	e.run(r)
}

// Abandoned reports whether the last command did nothing because it exceeded Request.MaxElements.
func (e *Engine) Abandoned() bool { return e.abandoned }

// FlushEffects appends pending changes to the node's log, delivers invalidations, and updates the node's memory
// accounting and KeyCounter. The holder of the mailbox lock must call FlushEffects after its last command and before it
// unlocks. The KeyCounter stays marked dirty while any saga that may write holds locks on the shard.
func (e *Engine) FlushEffects() {
	if invariants.Enabled {
		e.checkInvariants()
		e.assertPreparedLocks()
	}
	e.dormant = false
	e.outbox.appendLog()
	if e.memory.limited || e.memory.padded {
		e.reportMemory(e.memory.node.granularity.Load())
	}
	if len(e.tracking.pending) > 0 {
		e.tracking.node.Invalidate(e.tracking.drain(nil))
	}
	if e.keyCounts.dirty && (e.branches.locks.Len() == 0 || e.hasOnlyReaders()) {
		e.keyCounts.publish(e.KS, !e.assignment.closed)
	}
}

// hasOnlyReaders reports whether all active sagas are read-only and the shard is not being sealed.
func (e *Engine) hasOnlyReaders() bool {
	return e.branches.writers == 0 && !e.assignment.sealing
}

// Tick does a bounded amount of background work, such as expiring keys and freeing memory. It reports whether work
// remains, in which case the caller should call it again soon.
func (e *Engine) Tick(now int64) (hasMore bool) {
	e.clock.slew(e.KS, now)
	e.clock.advance(e.KS, now)
	e.tracking.writer = 0
	hasMore = e.KS.ExpireSome(expirePerTick, e.isLocked) > expirePerTick/4
	e.notifyShadowAndScans()
	e.KS.Collect(collectPerTick)
	hasMore = !e.assignment.closed && e.KS.Compact(now) || hasMore
	e.KS.Trim()
	if len(e.blocked.ready) > 0 {
		e.ServeReady()
	}
	e.tickCommitRoles(now)
	e.resendNotifications(now)
	e.tracking.updateObserver(e.KS)
	hasMore = e.transfers.collectRetired() || hasMore
	hasMore = e.KS.Indexed && e.KS.IndexSource.Backfill() || hasMore
	e.tickSampling(now)
	e.forgetLastCommand()
	e.publishStats()
	return hasMore || e.KS.HasGarbage()
}

// forgetLastCommand drops the references to the arguments and the reply of the last command, which can be huge.
func (e *Engine) forgetLastCommand() {
	e.ctx.Args, e.ctx.Out, e.ctx.Key, e.branches.request = nil, nil, keyspace.Key{}, Request{}
}

// Vacant reports whether the shard is closed and holds nothing that Tick would have to expire, free or account for.
func (e *Engine) Vacant() bool {
	t := &e.transfers
	return e.assignment.closed && e.Stats.Keys.Load() == 0 && !e.KS.HasGarbage() && e.SagaCount() == 0 &&
		t.export == nil && t.incoming == nil && len(t.retired) == 0
}

// Limits on the work done by one Tick. Each amounts to about 100 µs, which bounds the delay for commands.
const (
	expirePerTick  = 400
	collectPerTick = 2000
)

func (e *Engine) isLocked(k *keyspace.Key) bool { return e.Locked(int(k.DB), k.Name) }

// Expired implements keyspace.Events.
func (e *Engine) Expired(k *keyspace.Key) {
	e.keyExpired(k)
	e.notifyIfEnabled(k, NotifyExpired, "expired")
}

// keyExpired accounts for the removal of a key that has expired, or whose fields have all expired.
func (e *Engine) keyExpired(k *keyspace.Key) {
	e.stamps.Add(k.Hash, e.KS.Now())
	e.keyChanged(k)
	if e.outbox.feed != nil {
		e.outbox.feed.AddRemoval(k, e.cfg.LazyFree.Expire)
	}
	if b := e.branches.running; b != nil {
		key := *k
		key.Name = slices.Clone(k.Name)
		b.expired = append(b.expired, key)
	}
}

func (e *Engine) notifyIfEnabled(k *keyspace.Key, class Class, event string, subkeys ...[]byte) {
	if e.cfg != nil && e.cfg.Notify&class != 0 {
		e.notify(k, event, subkeys...)
	}
}

// newLookupNotifier returns a function that publishes the "new" and "keymiss" keyspace events, or nil if both are
// disabled.
func (e *Engine) newLookupNotifier() func(k *keyspace.Key, missed bool) {
	if e.cfg.Notify&(NotifyNew|NotifyMiss) == 0 {
		return nil
	}
	return func(k *keyspace.Key, missed bool) {
		if missed && e.cfg.Notify&NotifyMiss != 0 {
			e.notify(k, "keymiss")
		} else if !missed && e.cfg.Notify&NotifyNew != 0 {
			e.notify(k, "new")
		}
	}
}

// notify holds a keyspace event back until its command or saga commits.
func (e *Engine) notify(k *keyspace.Key, name string, subkeys ...[]byte) {
	event := Event{DB: int(k.DB), Name: name, Key: slices.Clone(k.Name)}
	if len(subkeys) > 0 && e.cfg.Notify.publishesFields() {
		event.Subkeys = argbuf.Clone(subkeys)
	}
	if b := e.branches.running; b != nil {
		b.events = append(b.events, event)
		b.memory.locksAndEvents += eventBytes + len(event.Key) + argbuf.Size(event.Subkeys)
		return
	}
	e.outbox.events = append(e.outbox.events, event)
}

// keyChanged counts a change to a key, and marks the key as changed for WATCH and for its blocked clients.
func (e *Engine) keyChanged(k *keyspace.Key) {
	e.Changes++
	if e.watches.len() > 0 {
		e.watches.touch(e.KS, k)
	}
	if e.blocked.len() > 0 {
		e.blocked.keyChanged(k)
	}
}

// checkInvariants panics if the cached counts of the engine's components do not match their contents.
func (e *Engine) checkInvariants() {
	e.branches.checkInvariants()
	e.tracking.checkInvariants()
}
