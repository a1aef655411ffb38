package engine

import (
	"slices"
	"sync/atomic"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/rng"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/locks"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// Effects takes the effects of a shard's commands besides their replies. Its methods are called
// while the shard runs, and must not block or call back.
type Effects interface {
	// Notify publishes a keyspace event.
	Notify(db int, class Class, event string, key []byte)
}

// Engine is one shard.
type Engine struct {
	KS *keyspace.Keyspace
	Counts
	Published
	handlers []Handler
	recording
	cfg         *Config
	clockOffset int64 // the shard's time minus the node's clock, milliseconds: see time.go
	ctx         Ctx
	rand        *rng.Rand
	locks       locks.Table
	branches    branches

	watched  map[watchKey]*watchEntry
	versions uint64 // the last version of any key
	tracking trackingTable

	waiting   map[watchKey]*waitQueue
	positions uint64         // the last position in any queue
	ready     []keyspace.Key // whose waiters may be served

	assignment

	// Behind is Progress.Behind of an export, else 0. Any goroutine may read it.
	ExportPendingBytes atomic.Int64
	export             *export
	imports            *importState
	origin             dataOrigin
	scans              []*SnapshotScan      // under way, also the export's
	retired            []*keyspace.Keyspace // data that has moved away, to be freed

	counterState
	keyCounts shardKeyCounts
}

// Counts are counted since the start of the shard.
type Counts struct {
	// Changes counts the changes of keys since the start.
	Changes uint64
	// Commands counts the commands run, steps of sagas included.
	Commands uint64
	// Alone counts the sagas that have waited for others to release a shared key, as it was to
	// expire.
	LockUpgradeWaits uint64
}

// Published are figures as of the last Tick, which any goroutine may read.
type Published struct {
	// Resident is the size of the shard's records in memory, in bytes.
	Resident atomic.Int64
	// Keys is how many keys the shard had in all databases.
	Keys atomic.Int64
	// Changed is Counts.Changes.
	ChangeCount atomic.Uint64
	// Ran is Counts.Commands.
	CommandCount atomic.Uint64
	memoryAccount
}

// Options make an Engine.
type Options struct {
	FirstSlot, Slots int
	Seed             uint64 // of the hash function and the random numbers
	Handlers         []Handler
	Effects          Effects
	Config           *Config
	Recorder         Recorder         // nil: nobody wants records
	Tracking         *Tracking        // nil: no client keeps copies
	Changes          *changelog.Shard // nil: the node has no log
	// Closed makes a shard that is not on this node until Open.
	Closed bool
	Memory *Memory // the node's, nil: nobody wants to know what the shard takes
	// Counters takes over the shard's counters when it is closed. It may be nil.
	Counters *NodeCounters
}

// New returns an empty shard.
func New(o Options) *Engine {
	e := &Engine{
		KS:        keyspace.New(o.FirstSlot, o.Slots, o.Seed),
		handlers:  o.Handlers,
		recording: newRecording(&o),
		cfg:       o.Config,
		rand:      rng.New(o.Seed),
		locks:     locks.Table{Seed: o.Seed},
		branches:  branches{scratch: &scratch{}},
		watched:   map[watchKey]*watchEntry{}, tracking: trackingTable{node: o.Tracking},
		waiting:    map[watchKey]*waitQueue{},
		assignment: assignment{epoch: 1, closed: o.Closed},
	}
	e.memory = o.Memory
	e.counterState = counterState{nodeCounters: o.Counters, resets: o.Counters.Report().Resets}
	e.KS.Events = e
	e.attach(e.KS)
	e.ctx = Ctx{KS: e.KS, Rand: e.rand, engine: e}
	if o.Config != nil {
		e.SetConfig(o.Config)
	}
	if e.memory != nil {
		e.reportMemory(1)
	}
	return e
}

// SetConfig replaces the configuration from the next command on.
func (e *Engine) SetConfig(cfg *Config) {
	e.cfg, e.limited = cfg, cfg.MaxMemory > 0 && e.memory != nil
	e.KS.SetAccessPolicy(cfg.AccessPolicy)
	e.lookupNotifier = e.newLookupNotifier()
	e.tracking.trim(cfg.TrackedKeys)
}

// Request is one command for a shard.
type Request struct {
	Cmd  *command.Info
	DB   int
	Slot uint16
	// Key is the position of the key in Args, 0 for a command on the whole shard.
	Key  int
	Args [][]byte
	Out  *reply.Writer
	Now  int64 // by this node's clock, Unix milliseconds
	// Client is who sends the command, if that matters.
	Client Client
	// Most, if not 0, is about how many elements the command may handle, as an event loop waits for it, see Ctx.Long.
	MaxElements int
	// Allowance selects the limits of a read that is not part of a saga.
	Limits LimitClass
	// Admit, if not nil, is called before a request runs that has waited at a lock. If it returns false, the request
	// is refused.
	Admit func() bool
	// Done is called once the reply is in Out, if the request had to wait. Without Done it
	// cannot wait: see Handle.
	Done func()
	// Waits is Handle's result, for a request that is sent to the shard's actor.
	Waits bool
	// Epoch is the shard's epoch as the sender knows it; 0: any.
	Epoch uint64
	// Refused tells that nothing was done, as the shard is not on this node or not under Epoch, or the key is in doubt.
	// It is set before Handle returns, or before Done is called.
	Refused bool
}

// Handle runs the request, or returns true if it must wait, as a saga has locked its key, or it takes long. Then a
// request with Done stays in the key's queue, so it must own its memory. Handle has done nothing
// with one without Done.
func (e *Engine) Handle(r *Request) (waits bool) {
	if !e.serves(r.Epoch) {
		r.Refused = true
		return false
	}
	e.advance(r.Now)
	if e.ctx.abandoned = false; e.locks.Len() > 0 {
		if waits = e.waitIfLocked(r); waits || r.Refused {
			return waits
		}
	}
	if r.Cmd.Flags&command.DenyOOM != 0 && e.KS.Arena.Full() {
		r.Out.Error(reply.ErrShardFull)
		return false
	}
	if e.runStandalone(r); e.ctx.abandoned {
		return true
	}
	e.finishCommand(r.Out)
	if len(e.ready) > 0 {
		e.ServeReady()
	}
	return false
}

// Run runs f on the shard. It is for what is too rare to be a request or a task.
func (e *Engine) Run(f func(*Engine)) {
	e.markCountsDirty()
	f(e)
}

// HandleMessage is Handle for a request that has come as a message. It always calls Done, now or
// after the request has waited. If the command panics, its client gets an error, and the panic
// goes on to the shard's supervisor.
func (e *Engine) HandleMessage(r *Request) {
	completed := false
	defer func() {
		if !completed {
			r.fail()
		}
	}()
	waits := e.Handle(r)
	if completed = true; !waits {
		r.Done()
	}
}

// fail replies with an error to a request whose command has panicked.
func (r *Request) fail() {
	r.Out.EndLimit()
	r.Out.Buf = r.Out.Buf[:0]
	r.Out.Error(reply.ErrInternal)
	r.Done()
}

// run runs the command. The caller has checked the locks.
func (e *Engine) run(r *Request) {
	c := &e.ctx
	c.Args, c.Out, c.Cfg, c.Name, c.Slice, c.maxElements, c.abandoned = r.Args, r.Out, e.cfg, r.Cmd.FullName, nil, r.MaxElements, false
	if r.Key > 0 {
		e.KS.KeyInSlot(&c.Key, r.DB, r.Slot, r.Args[r.Key])
	} else {
		c.Key = keyspace.Key{DB: uint8(r.DB)}
	}
	e.Commands++
	reads := r.Cmd.Flags&command.ReadOnly != 0
	e.KS.CountLookups, e.KS.NoTouch, e.tracking.writer = reads && !isInternalLookup(r.Args), r.Client.NoTouch, r.Client.noLoopID(reads)
	e.KS.OnNewOrMiss, e.KS.HideExpired = e.lookupNotifier, e.KS.Paused && reads
	e.handlers[r.Cmd.ID](c)
	if e.KS.OnNewOrMiss, e.KS.HideExpired = nil, false; c.abandoned {
		e.Commands--
		if e.KS.CountLookups {
			e.KS.UncountHit()
		}
		return
	}
	if r.Client.Tracks && reads {
		e.tracking.track(e.KS, c.Key.Name, r.Client.ID, e.cfg.TrackedKeys)
	}
	e.notifyRecorders()
	if e.changes != nil {
		e.changes.AddDependency(&c.Key, r.Out)
	}
}

// Unasked is the first word of a step that only looks whether a program may change a key: nobody has asked for that key's value,
// so the lookup is not counted.
var InternalLookup = []byte("~")

func isInternalLookup(args [][]byte) bool {
	return len(args) > 0 && len(args[0]) == 1 && args[0][0] == InternalLookup[0]
}

// record tells the recorder and walks that a command has ended, which may have changed data.
func (e *Engine) notifyRecorders() {
	if e.recorder != nil {
		e.recorder.Done()
	}
	if len(e.scans) > 0 {
		for _, w := range e.scans {
			w.CommandDone()
		}
		if e.export != nil {
			e.ExportPendingBytes.Store(int64(e.export.pendingBytes()))
		}
	}
}

// mustWait tells whether the request's key is locked, or without a key any key of the shard. A
// request with Done then joins the queue.
func (e *Engine) waitIfLocked(r *Request) bool {
	key := locks.Key{DB: uint8(r.DB)}
	if r.Key > 0 {
		key = locks.KeyOf(r.DB, r.Args[r.Key])
	} else {
		key.All = true
	}
	if !e.locks.Blocks(key) || r.Cmd.Flags&command.ReadOnly != 0 && e.canReadShared(key) {
		return false
	}
	if r.Refused = e.branches.lockedInDoubt(&e.locks)(key); r.Refused {
		return false
	}
	if r.Done != nil {
		e.locks.Wait(key, func() { e.runAfterWait(r) })
	}
	return true
}

// runWaited runs a request that has waited at a lock.
func (e *Engine) runAfterWait(r *Request) {
	completed := false
	defer func() {
		if !completed {
			r.fail()
		}
	}()
	if r.Refused = e.closed || e.rejectingWaiters || r.Admit != nil && !r.Admit(); !r.Refused {
		e.runStandalone(r)
		e.finishCommand(r.Out)
	}
	completed = true
	r.Done()
}

// Locked tells whether a saga has locked the key.
func (e *Engine) Locked(db int, name []byte) bool {
	return e.locks.Len() > 0 && e.locks.Blocks(locks.KeyOf(db, name))
}

// Stops is Locked for a command at the time now that perhaps only reads, and then does not mind sagas that only read too.
func (e *Engine) MustWait(db int, name []byte, now int64, readOnly bool) bool {
	if !e.Locked(db, name) {
		return false
	}
	e.advance(now)
	return !readOnly || !e.canReadShared(locks.KeyOf(db, name))
}

// shares tells whether a command that reads the key may run, as all sagas that have locked it only read. If the key's time has
// come, it would end for them.
func (e *Engine) canReadShared(key locks.Key) bool {
	if !e.locks.OnlyShared(key) {
		return false
	}
	var k keyspace.Key
	e.KS.Key(&k, int(key.DB), []byte(key.Name))
	return !e.KS.IsExpired(&k)
}

// AnyLocked tells whether sagas hold or wait for any lock of the shard.
func (e *Engine) AnyLocked() bool { return e.locks.Len() > 0 }

// Crowded tells whether several sagas share a key.
func (e *Engine) HasSharedKeys() bool { return e.locks.HasSharedKeys() }

// Step runs one command of a saga, without a look at locks. j, if not nil, takes how to undo it.
func (e *Engine) Step(r *Request, j *keyspace.Journal) {
	e.advance(r.Now)
	if j != nil {
		e.KS.SetJournal(j)
		defer e.KS.SetJournal(nil)
	}
	e.run(r)
}

// Left tells whether the last command has done nothing, as it takes longer than Request.Most allows.
func (e *Engine) Abandoned() bool { return e.ctx.abandoned }

// Tick does a bounded part of the shard's background work: it expires keys and frees memory. It
// returns whether there is more, so that the next Tick comes soon.
func (e *Engine) Tick(now int64) (more bool) {
	e.slewClock(now)
	e.advance(now)
	e.tracking.writer = 0
	more = e.KS.ExpireSome(expirePerTick, e.isLocked) > expirePerTick/4
	e.notifyRecorders()
	e.KS.Collect(collectPerTick)
	e.KS.Trim()
	if len(e.ready) > 0 {
		e.ServeReady()
	}
	e.resendNotifications(now)
	e.tracking.updateObserver(e.KS)
	more = e.collectRetired() || more
	e.publishStats()
	return more || e.KS.HasGarbage()
}

// What one Tick does at most. Each takes about 100 µs, so that no command waits longer.
const (
	expirePerTick  = 400
	collectPerTick = 2000
)

func (e *Engine) isLocked(k *keyspace.Key) bool { return e.Locked(int(k.DB), k.Name) }

// Expired implements keyspace.Events.
func (e *Engine) Expired(k *keyspace.Key) {
	if e.keyChanged(k); e.feed != nil {
		e.feed.AddRemoval(k)
	}
	if b := e.branches.running; b != nil {
		key := *k
		key.Name = slices.Clone(k.Name)
		b.expired = append(b.expired, key)
	}
	if e.cfg != nil && e.cfg.Notify&NotifyExpired != 0 {
		e.notify(k, NotifyExpired, "expired")
	}
}

// tellerOf returns what publishes the events of keys that are new, and of those that were looked for in vain; nil: nobody wants
// these.
func (e *Engine) newLookupNotifier() func(k *keyspace.Key, missed bool) {
	if e.cfg.Notify&(NotifyNew|NotifyMiss) == 0 {
		return nil
	}
	return func(k *keyspace.Key, missed bool) {
		if missed && e.cfg.Notify&NotifyMiss != 0 {
			e.notify(k, NotifyMiss, "keymiss")
		} else if !missed && e.cfg.Notify&NotifyNew != 0 {
			e.notify(k, NotifyNew, "new")
		}
	}
}

func (e *Engine) notify(k *keyspace.Key, class Class, event string) {
	if b := e.branches.running; b != nil {
		b.events = append(b.events, pendingEvent{int(k.DB), class, event, slices.Clone(k.Name)})
		return
	}
	e.events = append(e.events, pendingEvent{int(k.DB), class, event, slices.Clone(k.Name)})
}

// changed counts a change of a key and tells its watchers.
func (e *Engine) keyChanged(k *keyspace.Key) {
	e.Changes++
	if len(e.watched) > 0 {
		e.touchWatched(k)
	}
	if len(e.waiting) > 0 && e.waiting[watchKey{k.DB, string(k.Name)}].watchesDeletion() {
		e.markReady(k)
	}
}
