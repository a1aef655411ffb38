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
	"github.com/troupedb/troupe/coordinator/lifecycle"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/config/conf"
	"github.com/troupedb/troupe/gateway/control"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/gateway/redisync"
	"github.com/troupedb/troupe/gateway/stats"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/feed"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/wire"
)

// LocalHandler runs a command of RouteLocal. It either appends one reply to r.Out, or pauses the connection and replies
// later.
type LocalHandler func(s *Session, r *LocalCall)

// LocalCall is one invocation of a local command.
type LocalCall struct {
	Cmd  *command.Info
	Args [][]byte
	Out  *reply.Writer
	// Tx is the transaction or script in which the command runs, or nil.
	Tx *saga.Tx
	// DB points to the index of the selected database.
	DB *int

	async bool                    // the reply will be written later
	done  func(out *reply.Writer) // receives an asynchronous reply; if nil, it goes to the client
}

// Command pairs a command spec with its handlers.
type Command struct {
	Spec *command.Spec
	Run  LocalHandler
	// ForPeer is set for commands that involve all nodes. It runs this node's part of the command when a peer queries
	// for it.
	ForPeer PeerHandler
	// AlsoInTx is true if a postponed command also runs locally at its original position in a transaction, because
	// later commands may depend on it.
	AlsoInTx bool
	// Prepare is optional. It returns the part of the command that is too slow for an event loop, or nil if there is
	// none. A transaction does that work on its own goroutine before it calls Run, which finds the result in
	// saga.Tx.Prepared.
	Prepare func(srv *Server, args [][]byte) (work func() any)
	// Async is true if the command replies asynchronously even on a node without peers, so a transaction must always
	// postpone it.
	Async bool
	// ClusterWide reports whether the command involves all nodes when it is given these arguments. If ClusterWide is
	// nil, a command with ForPeer always does.
	ClusterWide func(args [][]byte) bool
}

// Sagas runs calls as message-driven sagas.
type Sagas interface {
	// Submit runs the call, which must own its memory. done is called once, on any goroutine, when the
	// reply is in call.Out or the call has blocked.
	Submit(d coordinator.Driver, call *saga.Call, done func())
	// Drive is like Submit, but the saga is coordinated by the event loop of d.
	Drive(d coordinator.Driver, ticket uint64, call *saga.Call, post func(func()))
	// NewBatcher returns a batcher, which combines calls from one event loop into a single saga.
	NewBatcher() *coordinator.Batcher
	// Handoff prepares a blocked call to continue as its waiter's saga. done is called as in Submit.
	Handoff(id engine.SagaID, call *saga.Call, done func()) func(db int, key []byte, position uint64)
	// RegisterWaiter registers the waiter of a blocked call so that shards on other nodes can wake it. RemoveWaiter
	// removes a waiter from the queues of its keys.
	RegisterWaiter(w *engine.Waiter)
	RemoveWaiter(w *engine.Waiter, db int, keys [][]byte)
	// Unwatch removes watches from their shards.
	Unwatch(watches []saga.Watch)
}

// Limits holds the settings that sessions read for every command or connection. A published Limits is immutable; CONFIG
// SET replaces it as a whole.
type Limits struct {
	Access
	redisync.Replication
	MaxClients    int
	MaxBulk       int64 // proto-max-bulk-len
	MaxQuery      int64 // client-query-buffer-limit
	MaxMemory     int64 // maxmemory; 0 means unlimited
	IdleSeconds   int   // timeout; 0 means never
	AuthSeconds   int   // auth-timeout; 0 means never
	KeepAlive     int   // tcp-keepalive, in seconds
	BusyMillis    int64 // busy-reply-threshold
	ProtectedMode bool
	CannotSave    bool  // the last save failed and stop-writes-on-bgsave-error rejects writes
	DiskFull      bool  // the disk that holds the node's log is full
	FullShards    []int // shards in the cluster that have reached data.Capacity; see ReportFullShards
	Debug         DebugAccess
	Output        [3]OutputLimit // client-output-buffer-limit by class
	Slow          stats.SlowLimits
}

// DebugAccess is the value of enable-debug-command.
type DebugAccess uint8

// These values determine which clients may use DEBUG.
const (
	DebugNobody DebugAccess = iota
	DebugAll
	DebugLocal // clients on the loopback interface
)

// Config is the interface through which CONFIG accesses the node's settings.
type Config interface {
	control.SettingsSwapper
	// Get returns the settings whose names match one of the patterns.
	Get(patterns [][]byte) []ConfigPair
	// Set atomically applies pairs of name and value. It returns the error reply for the client, or "" on success.
	Set(pairs [][]byte) reply.Error
	// Split validates pairs like Set, and separates the cluster-wide settings from the node-local ones. The
	// cluster-wide values are normalized to the form that CONFIG GET returns.
	Split(pairs [][]byte) (clusterWide []string, nodeLocal [][]byte, err reply.Error)
	// Adopt applies cluster-wide settings, given as pairs of name and value. The error lists the settings that this
	// node could not apply. All others are applied regardless.
	Adopt(pairs []string) error
	// Value returns the value of a setting, which must exist.
	Value(name string) string
	// Changes returns the settings that have changed since startup or since the last successful Rewrite.
	Changes() []conf.Change
	// Rewrite calls write with the result of Changes. Concurrent calls are serialized.
	Rewrite(write func(changes []conf.Change) error) error
}

// ConfigPair is the name and value of one setting.
type ConfigPair struct{ Name, Value string }

// OutputLimit is the client-output-buffer-limit of one client class. Hard and Soft are in bytes.
type OutputLimit struct {
	Hard, Soft  int64
	SoftSeconds int
}

// These are the client classes of client-output-buffer-limit.
const (
	ClassNormal = iota
	ClassReplica
	ClassPubSub
)

// Server holds the state that all sessions of a node share.
type Server struct {
	Table  *command.Table
	Env    *saga.Env
	Sagas  Sagas
	Limits atomic.Pointer[Limits]
	// Engine holds the settings that shards use.
	Engine atomic.Pointer[engine.Config]
	// NonLoopback is true if the node listens on an address that other machines can reach. In protected mode, their
	// clients are rejected unless a password is set.
	NonLoopback bool
	Stats       *stats.Counters
	Metrics     *stats.CommandMetrics
	Samples     *stats.Sampler
	Memory      MemoryStats
	Started     time.Time
	Ports       Ports

	ACL         AccessControl
	Hub         Hub
	Config      Config
	Cluster     control.Cluster // nil on a node started with --isolated
	Shutdown    Shutdown
	Saver       Saver
	Downstreams Downstreams
	Importer    Importer
	Feed        *feed.Feed // carries commands other than key changes to downstream servers
	Tracker     Tracker    // nil if client-side caching is unavailable

	// RunID identifies this run of the node. It consists of 40 random hexadecimal digits.
	RunID string

	// PeerNet holds the connections to the other nodes.
	PeerNet *peer.Network

	loading   loading
	admission admission
	// lease is the time at which the node's right to serve its shards expires, as measured by clock.Now.
	lease atomic.Int64
	stall atomic.Pointer[cluster.Stall]

	commands []Command // indexed by command ID; the zero value for non-local commands
	nextID   atomic.Uint64
	mu       sync.Mutex
	clients  map[uint64]*Session
}

// Saver saves the keys of the whole cluster to a file on this node.
type Saver interface {
	// Begin starts a save and returns immediately. It returns false if a save is already in progress. Otherwise done is
	// called, on any goroutine, when the save ends.
	Begin(done func(error)) bool
	// Status returns the state of this node's saves, and the time of the last save by any node.
	Status() SaveStatus
	// Rewrite starts compacting the node's on-disk log. It returns false if a compaction is already in progress.
	Rewrite() bool
}

// LoadProgress is the progress of a node that is loading its data from disk.
type LoadProgress struct {
	Began       time.Time // zero if the node is not loading
	Read, Total int64     // in bytes
}

// SaveStatus holds the persistence state that INFO reports.
type SaveStatus struct {
	Last    time.Time     // time of the cluster's last successful save, or zero
	Changes uint64        // the shards' change count at that save
	Failed  bool          // a later save has failed
	Began   time.Time     // start of the save in progress, or zero
	Took    time.Duration // duration of this node's last save, or -1 if there was none
	Count   int           // number of saves by this node
	Done    int64         // keys written by the save in progress
	// Unloaded is a snapshot file on this node whose data the cluster has not loaded, or nil.
	Unloaded *stats.SnapshotFile
	Loading  LoadProgress
	Log      lifecycle.LogStatus
	Loaded   int // keys loaded when this node bootstrapped the cluster
	Expired  int // keys skipped during that load because they had expired
}

// Shutdown stops the node after handing off its shards to other nodes.
type Shutdown interface {
	// Begin starts a shutdown and returns immediately. If the shutdown fails, it calls failed on any goroutine. failed
	// may be nil.
	Begin(o lifecycle.ShutdownOptions, failed func(reply.Error))
	// Abort cancels a shutdown. It returns false if none is in progress or it is too late to cancel. It may wait for
	// the catalog.
	Abort() bool
}

// Hub is the subset of the pub/sub hub that sessions use.
type Hub interface {
	// RemoveSession removes all subscriptions of a session that has been closed or reset.
	RemoveSession(s *Session)
	// FeedMonitors sends a command to the MONITOR clients. by is the session that sent it, or nil if a script called
	// it.
	FeedMonitors(by *Session, db int, args [][]byte)
	// Counts returns the number of subscribed clients on this node, and the numbers of channels, patterns and shard
	// channels that they subscribe to. It may be called from any goroutine.
	Counts() (clients, channels, patterns, shardChannels int)
}

// NewServer returns a new server. The caller must set Limits, Engine and Hub before any session is opened.
func NewServer(env *saga.Env, sagas Sagas, commands []Command) *Server {
	totals, metrics := &stats.Counters{}, stats.NewCommandMetrics(env.Table)
	srv := &Server{
		Table: env.Table, Env: env, Sagas: sagas,
		Stats: totals, Metrics: metrics, Samples: stats.NewSampler(totals, metrics, env),
		commands: make([]Command, env.Table.Len()),
		clients:  map[uint64]*Session{},
		Started:  time.Now(),
		RunID:    newRunID(),
	}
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
	_, _ = rand.Read(id[:]) // never returns an error; it terminates the process instead
	return hex.EncodeToString(id[:])
}

// worker holds the state that the sessions of one event loop share.
type worker struct {
	srv       *Server
	fenced    bool         // the node was fenced when the clock was last read
	runner    *saga.Runner // created on first use
	now       int64        // the last clock reading, in Unix milliseconds
	clockRead bool         // now was read in this iteration, after the current input arrived
	loop      *peer.Loop
	lookahead lookahead
	pools     reorderPools
	stats     *stats.Loop
	scratch

	coordinating int // in-flight calls that this loop coordinates
	waiting      int // sessions with pending replies
	batcher      *coordinator.Batcher
	wakeup       wakeupTimer
	dbSize       dbSizer
}

// scratch is memory that consecutive commands reuse to avoid allocations.
type scratch struct {
	req    engine.Request
	call   saga.Call
	local  LocalCall
	queue  *multiQueue // a spare queue, or nil
	remote wire.Request
	keys   []command.KeyPos
}

// NewWorker implements eventloop.Handler.
func (srv *Server) NewWorker() any {
	w := &worker{srv: srv, stats: stats.NewLoop(srv.Stats, srv.Metrics)}
	if srv.PeerNet != nil {
		w.loop = srv.PeerNet.NewLoop()
	}
	return w
}

// LoopOf returns the peer connections of the event loop that owns the worker w.
func LoopOf(w any) *peer.Loop { return w.(*worker).loop }

// EndIteration implements eventloop.Handler.
func (srv *Server) EndIteration(w any) (mayYield bool) {
	wk := w.(*worker)
	wk.startBatches()
	wk.clockRead = false
	if wk.loop != nil {
		wk.loop.EndIteration()
	}
	if wk.stats.Dirty() {
		wk.stats.Flush(&srv.Limits.Load().Slow)
	}
	return wk.waiting == 0
}

// FlushReplies implements eventloop.Coalescer.
func (w *worker) FlushReplies() (sends bool) {
	return w.loop != nil && (w.loop.Emit() || w.batcher != nil && w.batcher.Pending())
}

// startBatches starts the sagas for batched calls, and a round for any queued DBSIZE requests.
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

// clock returns the current time in Unix milliseconds. It reads the clock and checks the node's lease once for each
// client's input, after that input has been read from the socket. Once per iteration would not be enough, because an
// event loop can stall for seconds between two clients, and its shards may fail over in the meantime.
func (w *worker) clock() int64 {
	if !w.clockRead {
		now := time.Now()
		w.now, w.clockRead = now.UnixMilli(), true
		w.fenced = w.srv.fencedAt(now)
	}
	return w.now
}

// RenewLease sets the time until which the node may serve its shards, as measured by clock.Now.
func (srv *Server) RenewLease(until time.Duration) {
	lapsed := srv.Fenced()
	if lapsed {
		srv.Env.Liveness.LeaseRegained()
	}
	if srv.lease.Store(int64(until)); lapsed && srv.Stats.Blocked.Load() > 0 {
		// Other nodes may have dropped these waiters.
		requeueBlocked(srv.blockedCommands(), func(b *blockedCommand) *waitQueue { return &b.queues[0] })
	}
}

// Fenced reports whether the node's lease has expired. A fenced node must not serve its shards, because the catalog may
// have reassigned them.
func (srv *Server) Fenced() bool { return srv.fencedAt(time.Now()) }

func (srv *Server) fencedAt(now time.Time) bool {
	return int64(clock.At(now)) > srv.lease.Load()
}

const (
	errMaxClients reply.Error = "ERR max number of clients reached"
	errProtected  reply.Error = "DENIED This node is in protected mode: it listens on a non-loopback address and has " +
		"no password, so it accepts only loopback clients. Set a password (--requirepass, or CONFIG SET requirepass " +
		"from the node's own machine), bind to the loopback interface, or, if the network is trusted, run CONFIG SET " +
		"protected-mode no."
)

func (srv *Server) removeSession(s *Session) {
	srv.mu.Lock()
	delete(srv.clients, s.ID)
	srv.mu.Unlock()
	s.setMemoryUsage(sessionRemoved)
}

// Clients returns the open sessions in ID order.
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
