package router

import (
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/invariants"
	"github.com/troupedb/troupe/coordinator"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/wire"
)

// Loop holds the state that the routers of one event loop share. It must be used only on that loop.
type Loop struct {
	node  *Shared
	env   *saga.Env
	peers *peer.Loop // nil if the node never has peers
	stats *stats.Loop

	now          int64 // the last clock reading, in Unix milliseconds
	clockRead    bool  // now was read in this iteration, after the current input arrived
	fenced       bool  // the node had no catalog lease when the clock was last read
	hasReadLease bool  // it had read leases from its replicas then; see changelog.Log.LeasedAt

	runner       *saga.Runner         // created on first use
	batcher      *coordinator.Batcher // created on first use
	coordinating int                  // in-flight calls that this loop coordinates
	waiting      int                  // clients with pending replies
	wakeup       wakeupTimer
	dbSize       dbSizer
	reads        readCombiner

	// Consecutive commands reuse this memory to avoid allocations.
	req        engine.Request
	scratch    engine.Ctx
	remote     wire.Request
	keys       []command.KeyPos
	accessKeys [][]byte
	keySets    keySetPool
}

// NewLoop returns the state of a new event loop, whose commands are counted in counters.
func (n *Shared) NewLoop(counters *stats.Loop) *Loop {
	l := &Loop{node: n, env: n.Env, stats: counters}
	l.dbSize.loop = l
	if n.Peers != nil {
		l.peers = n.Peers.NewLoop()
		l.peers.Owner = (*owner)(l)
	}
	return l
}

// Peers returns the loop's connections to other nodes, or nil if the node never has peers.
func (l *Loop) Peers() *peer.Loop { return l.peers }

// EndIteration starts the batched calls, and sends the requests of this iteration to the other nodes. It reports
// whether a client of the loop is waiting for the reply to an in-flight command.
func (l *Loop) EndIteration() (waiting bool) {
	l.startBatches()
	l.ExpireClock()
	if len(l.accessKeys) > 0 {
		l.releaseAccessKeys()
	}
	if l.peers != nil {
		l.peers.EndIteration()
	}
	return l.waiting > 0
}

// FlushReplies sends the client replies that are ready, and reports whether there is output for other nodes.
func (l *Loop) FlushReplies() (sends bool) {
	return l.peers != nil && (l.peers.Emit() || l.batcher != nil && l.batcher.Pending())
}

// startBatches starts the sagas for batched calls, and a round for any queued DBSIZE requests.
func (l *Loop) startBatches() {
	l.dbSize.begin()
	if l.batcher == nil || !l.batcher.Pending() {
		return
	}
	if now := l.Now(); l.fenced {
		l.batcher.Reject(admission.ErrFenced)
	} else {
		l.batcher.StartReady(now)
	}
	if l.batcher.Pending() {
		l.wakeup.arm()
	}
}

// Now returns the current time in Unix milliseconds. It reads the clock and checks the node's lease once for each
// client's input, after that input has been read from the socket. Once per iteration would not be enough, because an
// event loop can stall for seconds between two clients, and its shards may fail over in the meantime.
func (l *Loop) Now() int64 {
	if !l.clockRead {
		now := time.Now()
		l.now, l.clockRead = l.env.Clock.WallAt(now).UnixMilli(), true
		l.fenced, l.hasReadLease = l.node.Lease.FencedAt(now), l.env.Log.LeasedAt(now)
	}
	return l.now
}

// assertNotFenced checks, if the build has the invariants tag, that the node has been found to hold its lease since the
// current input was read (write-path.md, invariant 6).
func (l *Loop) assertNotFenced() {
	if invariants.Enabled && (!l.clockRead || l.fenced) {
		panic("router: a command runs although the lease has not been checked, or has expired")
	}
}

// ExpireClock makes the next call to Now read the clock. It must be called whenever a client's input has been read.
func (l *Loop) ExpireClock() { l.clockRead = false }

// KeysOf returns the positions of a command's keys. The result is valid until the event loop's next call to KeysOf.
func (l *Loop) KeysOf(info *command.Info, args [][]byte) []command.KeyPos {
	keys, err := command.Keys(info, args, l.keys[:0])
	if err != nil {
		return nil // the keys cannot be determined, so the command will fail with an error
	}
	l.keys = keys
	return keys
}

// batchInvalidations starts an invalidation batch for the keys of a call that may write. It returns nil if no batch was
// started.
func (l *Loop) batchInvalidations(call *saga.Call) (flush func()) {
	if tracker := l.node.Tracker; tracker == nil || !tracker.Active() || call.Cmd.Flags&command.ReadOnly != 0 {
		return nil
	}
	var keys []string
	for _, q := range append([]saga.Queued{{Cmd: call.Cmd, Args: call.Args}}, call.Queue...) {
		for _, k := range l.KeysOf(q.Cmd, q.Args) {
			keys = append(keys, string(q.Args[k.Pos]))
		}
	}
	return l.node.Tracker.Batch(keys)
}

// maxReusedKeys is the largest capacity at which Loop.accessKeys is kept between iterations.
const maxReusedKeys = 256

// releaseAccessKeys drops the references to keys, whose memory belongs to the clients' input.
func (l *Loop) releaseAccessKeys() {
	if cap(l.accessKeys) > maxReusedKeys {
		l.accessKeys = nil
	}
	l.accessKeys = l.accessKeys[:0]
	clear(l.accessKeys[:cap(l.accessKeys)])
}

// countScriptCalls counts the commands that an inline script has called. The node's counters are shared by all event
// loops, so it uses them only for calls that have failed or are being monitored.
func (l *Loop) countScriptCalls(calls []saga.ScriptCall) {
	if slices.ContainsFunc(calls, func(c saga.ScriptCall) bool {
		return c.Error != nil || c.Failed || c.Rejected || c.Cmd == nil || c.Args != nil
	}) {
		l.env.OnScriptCalls(calls)
		return
	}
	for i := range calls {
		l.stats.CountScriptCall(calls[i].Cmd)
	}
}
