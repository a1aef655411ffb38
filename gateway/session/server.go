package session

import (
	"crypto/rand"
	"encoding/hex"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/coordinator"
	"github.com/troupedb/troupe/coordinator/cluster"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/config/conf"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/gateway/stats"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/feed"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/storage/persist"
	"github.com/troupedb/troupe/shard/wire"
)

// LocalHandler runs a command of RouteLocal. It appends one reply to r.Out, or pauses the connection and
// replies later.
type LocalHandler func(s *Session, r *LocalCall)

// LocalCall is one local command.
type LocalCall struct {
	Cmd  *command.Info
	Args [][]byte
	Out  *reply.Writer
	// Tx is the transaction or script in which the command runs, or nil.
	Tx *saga.Tx
	// DB is where the selected database is kept.
	DB *int

	async bool                    // the reply comes later
	done  func(out *reply.Writer) // gets it then, nil: the client gets it
}

// Command is a row with its local handler.
type Command struct {
	Spec *command.Spec
	Run  LocalHandler
	// Here, if not nil, is a node's part of a command that concerns all nodes. It runs when another
	// node asks for it with the same words.
	ForPeer PeerHandler
	// InTurn tells that in a transaction this node's part is done in its turn, too, as the commands behind it may need it.
	AlsoInTx bool
	// Prepare, if not nil, returns the part of the command that is too slow for an event loop, or nil if there is none.
	// A transaction does that work on its own goroutine before Run, which finds the result in saga.Tx.Prepared.
	Prepare func(srv *Server, args [][]byte) (work func() any)
	// Waits tells that its reply comes later also on a node that is alone, so it never runs inside a transaction.
	Async bool
	// Wide tells whether a command with these words concerns all nodes; nil: with any words.
	ClusterWide func(args [][]byte) bool
}

// Sagas runs calls by messages.
type Sagas interface {
	// Submit runs the call, which must own its memory. done is called once, on any goroutine, when the
	// reply is in call.Out or the call has blocked.
	Submit(d coordinator.Driver, call *saga.Call, done func())
	// Drive is Submit for a call whose saga is driven by the loop of d.
	Drive(d coordinator.Driver, ticket uint64, call *saga.Call, post func(func()))
	// NewGrouper returns a grouper, which runs calls of one loop together.
	NewBatcher() *coordinator.Batcher
	// Handoff prepares a blocked call to go on as its waiter's saga. done is as in Submit.
	Handoff(id engine.SagaID, call *saga.Call, done func()) func(db int, key []byte, position uint64)
	// Await makes the waiter of a blocked call known to shards of other nodes, and
	// RemoveWaiter takes it out of the queues of its keys.
	RegisterWaiter(w *engine.Waiter)
	RemoveWaiter(w *engine.Waiter, db int, keys [][]byte)
	// Unwatch ends watches.
	Unwatch(watches []saga.Watch)
}

// Limits are the settings that sessions read at every command or connection. CONFIG SET replaces them as a
// whole.
type Limits struct {
	Access
	Replication
	MaxClients    int
	MaxBulk       int64 // proto-max-bulk-len
	MaxQuery      int64 // client-query-buffer-limit
	MaxMemory     int64 // maxmemory, 0: as much as there is
	IdleSeconds   int   // timeout, 0: never
	AuthSeconds   int   // auth-timeout, 0: never
	KeepAlive     int   // tcp-keepalive, seconds
	BusyMillis    int64 // busy-reply-threshold
	ProtectedMode bool
	CannotSave    bool  // the keys could not be saved, so they must not change: stop-writes-on-bgsave-error
	DiskFull      bool  // the disk has no room for the node's log
	FullShards    []int // the shards of the cluster that have reached data.Capacity, see NoteFullShards
	Debug         DebugAccess
	Output        [3]OutputLimit // client-output-buffer-limit by class
	Slow          SlowLimits
}

// DebugAccess is enable-debug-command.
type DebugAccess uint8

// Who may use DEBUG.
const (
	DebugNobody DebugAccess = iota
	DebugAll
	DebugLocal // clients on the loopback interface
)

// Config is the node's settings as CONFIG sees them.
type Config interface {
	SettingsSwapper
	// Get returns the settings whose names match one of the patterns.
	Get(patterns [][]byte) []ConfigPair
	// Set takes pairs of name and value, all or none. The error is the client's
	// answer, and empty if they are taken.
	Set(pairs [][]byte) reply.Error
	// Split checks pairs as Set does, and separates those of the whole cluster, with their values as
	// CONFIG GET shows them, from those of this node.
	Split(pairs [][]byte) (wide []string, owned [][]byte, err reply.Error)
	// Adopt applies the cluster's settings, pairs of name and value. The error names those that this node
	// cannot apply; the others are applied.
	Adopt(pairs []string) error
	// Value returns the value of a setting that exists.
	Value(name string) string
	// Changes returns the settings that have changed since the start, or since the last Rewrite that has succeeded.
	Changes() []conf.Change
	// Rewrite calls write with them, one call at a time.
	Rewrite(write func(changes []conf.Change) error) error
}

// ConfigPair is one setting.
type ConfigPair struct{ Name, Value string }

// OutputLimit is one class of client-output-buffer-limit, in bytes and seconds.
type OutputLimit struct {
	Hard, Soft  int64
	SoftSeconds int
}

// The classes of client-output-buffer-limit.
const (
	ClassNormal = iota
	ClassReplica
	ClassPubSub
)

// Server is what all sessions of a node share.
type Server struct {
	Table  *command.Table
	Env    *saga.Env
	Sagas  Sagas
	Limits atomic.Pointer[Limits]
	// Engine is the shards' part of the configuration.
	Engine atomic.Pointer[engine.Config]
	// NonLoopback tells that other machines can connect, whose clients protected mode refuses if there is
	// no password.
	NonLoopback bool
	Stats       Stats
	Metrics     CommandMetrics
	Samples     Samples
	Memory      MemoryStats
	Started     time.Time
	Ports       Ports

	ACL         AccessControl
	Hub         Hub
	Config      Config
	Cluster     Cluster // nil: the node is not in a cluster
	Shutdown    Shutdown
	Saver       Saver
	Downstreams Downstreams
	Importer    Importer
	Feed        *feed.Feed // takes what replicas are to hear besides changes of keys
	Tracker     Tracker    // nil: clients have none

	// RunID is the node's own, 40 hexadecimal digits, new at each start.
	RunID string

	// Streams lead to the other nodes.
	PeerNet *peer.Network

	loading   loading
	admission admission
	// lease is when the node's right to serve its shards ends, by clock.Now.
	lease atomic.Int64
	stall atomic.Pointer[cluster.Stall]

	commands []Command // by ID; of others than local ones only the row
	nextID   atomic.Uint64
	mu       sync.Mutex
	clients  map[uint64]*Session
}

// Saves saves the keys of the whole cluster in a file of this node.
type Saver interface {
	// Begin begins to save, unless that is under way, and returns at once. done is called when it has ended, on any
	// goroutine.
	Begin(done func(error)) bool
	// Status tells of this node's saves, and when any node of the cluster has saved the keys last.
	Status() SaveStatus
	// Rewrite begins to shorten the log on the node's disk, unless that is under way.
	Rewrite() bool
}

// Reading is how far a node is that reads its file.
type LoadProgress struct {
	Began       time.Time // zero: it does not
	Read, Total int64     // bytes
}

// LogStatus tells of the log on the node's disk.
type LogStatus struct {
	On, Full bool // Full: the disk has no room
	Bytes    int64
	persist.Stats
}

// SaveStatus is what INFO shows of saves.
type SaveStatus struct {
	Last    time.Time     // the cluster's last one that has not failed; zero: there was none
	Changes uint64        // that the shards had counted by then
	Failed  bool          // the one after it has failed
	Began   time.Time     // of the one under way, zero: there is none
	Took    time.Duration // the last one of this node, -1: there was none
	Count   int           // of this node
	Done    int64         // keys that the one under way has written
	// Unloaded is a snapshot file on this node with data that the cluster has not loaded, or nil.
	Unloaded *stats.SnapshotFile
	Loading  LoadProgress
	Log      LogStatus
	Loaded   int // keys that were read when the node founded its cluster
	Expired  int // keys that were not, as their time had come
}

// Shutdown ends the node, after it has moved its shards to others.
type Shutdown interface {
	// Begin starts a shutdown and returns at once. If the shutdown fails, failed is called, on any goroutine;
	// it may be nil.
	Begin(o ShutdownOptions, failed func(reply.Error))
	// Abort aborts a shutdown. It is false if there was none, or it was too late. It may wait for the catalog.
	Abort() bool
}

// ShutdownOptions are the options of SHUTDOWN that have an effect.
type ShutdownOptions struct {
	Now             bool // do not move shards
	Force           bool // end even if some shards cannot be moved
	Save            bool // a node that is alone saves the keys, whatever the settings say
	NoSave          bool // it does not, whatever they say
	IgnoreSaveError bool // end even if the keys cannot be saved
}

// Hub is the part of pub/sub that sessions need.
type Hub interface {
	// Leave ends all subscriptions of a session that has closed.
	RemoveSession(s *Session)
	// Show shows a command to the clients that monitor. by has sent it; nil: a script calls it.
	FeedMonitors(by *Session, db int, words [][]byte)
	// Counts returns how many channels, patterns and shard channels have
	// subscribers. It may be called from any goroutine.
	Counts() (clients, channels, patterns, shardChannels int)
}

// Stats are counters for INFO. Loops update them once a turn.
type Stats struct {
	Connections, Rejected    atomic.Uint64
	Commands, Errors         atomic.Uint64
	Inline, Messages, Posted atomic.Uint64
	NetIn, NetOut            atomic.Uint64
	Recovered                atomic.Uint64
	Blocked                  atomic.Int64
	OutputDisconnects        atomic.Uint64
	QueryDisconnects         atomic.Uint64
	EvictedClients           atomic.Uint64
	// Arriving is how many bytes of large words have arrived whose commands are not complete.
	Arriving atomic.Int64
}

// NewServer makes a server. Limits, Engine and Hub must be set before sessions are opened.
func NewServer(env *saga.Env, sagas Sagas, commands []Command) *Server {
	srv := &Server{
		Table: env.Table, Env: env, Sagas: sagas,
		commands: make([]Command, env.Table.Len()),
		clients:  map[uint64]*Session{},
		Started:  time.Now(),
		RunID:    newRunID(),
	}
	srv.Metrics.init(env.Table)
	srv.SetPorts(0, 0, false)
	srv.lease.Store(math.MaxInt64)
	env.OnScriptCalls = func(calls []saga.ScriptCall) {
		srv.countScriptCalls(calls)
		srv.monitorScriptCalls(calls)
	}
	env.OnDenied = deniedInScript
	bySpec := map[*command.Spec]Command{}
	for _, c := range commands {
		bySpec[c.Spec] = c
	}
	for _, info := range env.Table.All() {
		srv.commands[info.ID] = bySpec[info.Spec]
	}
	return srv
}

// newRunID returns 20 random bytes as hexadecimal digits.
func newRunID() string {
	var id [20]byte
	_, _ = rand.Read(id[:]) // never fails: it ends the process instead
	return hex.EncodeToString(id[:])
}

// worker is what the sessions of a loop share.
type worker struct {
	srv            *Server
	fenced         bool         // the node may not serve its shards, as of now
	runner         *saga.Runner // nil: none was needed yet
	now            int64        // Unix milliseconds, when the clock was read last
	clockRead      bool         // now was read in this turn, and after this input
	loop           *peer.Loop
	lookahead      lookahead
	pools          reorderPools
	metrics        loopMetrics
	hot            hotKeySampler
	lastTimedStart time.Time // of the command that was timed last
	loopCounts
	scratch

	coordinating int // calls in flight that the loop coordinates
	waiting      int // sessions that await replies
	batcher      *coordinator.Batcher
	wakeup       wakeupTimer
	dbSize       dbSizer
}

// scratch is memory that one command after the other uses, so that none allocates it.
type scratch struct {
	req    engine.Request
	call   saga.Call
	local  LocalCall
	queue  *multiQueue // nil: in use
	remote wire.Request
	keys   []command.KeyPos
}

// turnCounts are a loop's counters of this turn, see Stats.
type loopCounts struct{ commands, errors, inline, netIn, netOut uint64 }

// NewWorker implements netloop.Handler.
func (srv *Server) NewWorker() any {
	w := &worker{srv: srv, metrics: loopMetrics{byID: make([]loopCounter, srv.Env.Table.Len())}}
	if srv.PeerNet != nil {
		w.loop = srv.PeerNet.NewLoop()
	}
	return w
}

// LoopOf returns the streams of the loop that has this worker.
func LoopOf(w any) *peer.Loop { return w.(*worker).loop }

// Turn implements netloop.Handler.
func (srv *Server) EndIteration(w any) (mayYield bool) {
	wk := w.(*worker)
	wk.startBatches()
	wk.clockRead = false
	if wk.loop != nil {
		wk.loop.EndIteration()
	}
	if wk.commands > 0 || wk.errors > 0 {
		srv.flushStats(wk)
	}
	return wk.waiting == 0
}

// Answer implements netloop.Gatherer.
func (w *worker) FlushReplies() (sends bool) {
	return w.loop != nil && (w.loop.Emit() || w.batcher != nil && w.batcher.Pending())
}

// begin starts the sagas of calls that were grouped.
func (w *worker) startBatches() {
	w.dbSize.begin()
	if w.batcher == nil || !w.batcher.Pending() {
		return
	}
	if now := w.clock(); w.fenced {
		w.batcher.Reject(errFenced)
	} else {
		w.batcher.StartReady(now)
	}
	if w.batcher.Pending() {
		w.wakeup.arm()
	}
}

// flush adds what the worker has counted to the totals.
func (srv *Server) flushStats(wk *worker) {
	srv.Stats.Commands.Add(wk.commands)
	srv.Stats.Inline.Add(wk.inline)
	srv.Stats.NetIn.Add(wk.netIn)
	srv.Stats.NetOut.Add(wk.netOut)
	if wk.errors > 0 {
		srv.Stats.Errors.Add(wk.errors)
	}
	wk.loopCounts = loopCounts{}
	srv.Metrics.merge(&wk.metrics, srv.Limits.Load().Slow.Tracking)
	if len(wk.hot.samples) > 0 {
		wk.hot.aggregate(&srv.Metrics, wk.lastTimedStart)
	}
}

// clock returns the time in Unix milliseconds. It reads the clock, and checks the node's lease, once for
// each input, after that was read from its socket: a loop may stop for seconds between two clients of
// one turn, and meanwhile another node may have taken over the shards.
func (w *worker) clock() int64 {
	if !w.clockRead {
		now := time.Now()
		w.now, w.clockRead = now.UnixMilli(), true
		w.fenced = w.srv.fencedAt(now)
	}
	return w.now
}

// Serve says until when the node may serve its shards, as clock.Now has it.
func (srv *Server) RenewLease(until time.Duration) {
	lapsed := srv.Fenced()
	if lapsed {
		srv.Env.Liveness.LeaseRegained()
	}
	if srv.lease.Store(int64(until)); lapsed && srv.Stats.Blocked.Load() > 0 {
		requeueBlocked(srv.blockedCommands(), func(b *blockedCommand) *waitQueue { return &b.queues[0] }) // others may have given them up
	}
}

// Fenced tells that the node may not serve its shards now: it has not heard from
// the catalog for so long that others may have been given them.
func (srv *Server) Fenced() bool { return srv.fencedAt(time.Now()) }

func (srv *Server) fencedAt(now time.Time) bool {
	return int64(clock.At(now)) > srv.lease.Load()
}

const (
	errMaxClients reply.Error = "ERR max number of clients reached"
	errProtected  reply.Error = "DENIED This node runs in protected mode: it listens beyond this machine and has no password, " +
		"so it answers clients on the loopback interface only. Set a password (--requirepass, or CONFIG SET requirepass " +
		"from the node's own machine), or bind to the loopback interface, or turn protected mode off with " +
		"CONFIG SET protected-mode no if the network is trusted."
)

func (srv *Server) removeSession(s *Session) {
	srv.mu.Lock()
	delete(srv.clients, s.ID)
	srv.mu.Unlock()
	s.setMemoryUsage(sessionRemoved)
}

// Clients returns the open sessions in the order of their ids.
func (srv *Server) Clients() []*Session {
	srv.mu.Lock()
	defer srv.mu.Unlock()
	list := make([]*Session, 0, len(srv.clients))
	for _, s := range srv.clients {
		list = append(list, s)
	}
	sortByID(list)
	return list
}

// ClientCount returns the number of open sessions.
func (srv *Server) ClientCount() int {
	srv.mu.Lock()
	defer srv.mu.Unlock()
	return len(srv.clients)
}
