package snapshot

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/script"
	"github.com/troupedb/troupe/coordinator/shardtable"
	"github.com/troupedb/troupe/gateway/backup/snapshot/dump"
	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/gateway/node/config"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/feed"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// Options holds the parts of a node that its Service and its Saver use.
type Options struct {
	Clock      *clock.Clock
	Table      *command.Table
	Topology   *topology.Store
	Shards     *shardtable.Table
	Scripts    *script.Engine
	Log        *changelog.Log // may be nil
	Peers      *peer.Network
	Lease      *admission.Lease
	Membership *control.Membership
	Settings   *config.Store
	Disk       vfs.Disk // holds the temporary files and the RDB file
	// RunProgram runs one of Programs as a saga, waits for it, and returns its error reply, if any.
	RunProgram   func(ctx context.Context, name string, args ...[]byte) error
	RedisVersion string // for the header of RDB files
}

// Service takes snapshots of the cluster, and contributes this node's shards to snapshots taken by other nodes. It is
// safe for concurrent use.
type Service struct {
	node    Options
	feed    feed.Feed
	ctx     context.Context // cancelled when the node stops
	cancel  context.CancelFunc
	running sync.WaitGroup
	taking  atomic.Int32 // the calls of Take that are running

	mu      sync.Mutex
	sources map[string]*source // by snapshot name
}

// New returns a Service. It must be called before peer connections are opened, and the caller must call Stop.
func New(o Options) *Service {
	svc := &Service{node: o, sources: map[string]*source{}}
	svc.feed.Now = func() int64 { return o.Clock.Now().UnixNano() }
	svc.ctx, svc.cancel = context.WithCancel(context.Background())
	o.Peers.Listen(topic, svc.handlePeerMessage)
	return svc
}

// Feed returns the feed that carries commands other than key changes to downstream servers.
func (svc *Service) Feed() *feed.Feed { return &svc.feed }

// TempFile returns a temporary file in the node's directory; see dump.TempFile.
func (svc *Service) TempFile() (vfs.Handle, error) {
	return dump.TempFile(svc.node.Disk, svc.node.Settings.Value("dir"))
}

// Stop closes this node's sources for all snapshots. The shards must still be running.
func (svc *Service) Stop() {
	svc.mu.Lock()
	svc.cancel()
	svc.mu.Unlock()
	svc.running.Wait()
}

// spawn runs f on a goroutine that Stop waits for. It returns false, without running f, if the service has stopped.
func (svc *Service) spawn(f func()) (ok bool) {
	svc.mu.Lock()
	defer svc.mu.Unlock()
	if ok = svc.ctx.Err() == nil; ok {
		svc.running.Go(f)
	}
	return ok
}

// nameLength is the length of a snapshot's name, which identifies it in requests between nodes.
const nameLength = 32

func newName() string { return fmt.Sprintf("%016x%016x", rand.Uint64(), rand.Uint64()) }
