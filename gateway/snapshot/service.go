package snapshot

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"

	"github.com/troupedb/troupe/gateway/config"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/gateway/snapshot/dump"
	"github.com/troupedb/troupe/shard/feed"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// Service takes snapshots of the cluster, and contributes this node's shards to snapshots taken by other nodes. It is
// safe for concurrent use.
type Service struct {
	srv          *session.Server
	settings     *config.Store
	disk         vfs.Disk // holds the temporary files
	redisVersion string   // for the header of RDB files
	feed         feed.Feed
	ctx          context.Context // cancelled when the node stops
	cancel       context.CancelFunc
	running      sync.WaitGroup

	mu      sync.Mutex
	sources map[string]*source // by snapshot name
}

// New returns a Service. It must be called before peer connections are opened, and the caller must call Stop.
func New(srv *session.Server, settings *config.Store, disk vfs.Disk, redisVersion string) *Service {
	svc := &Service{
		srv: srv, settings: settings, disk: disk, redisVersion: redisVersion, sources: map[string]*source{},
	}
	svc.feed.Now = func() int64 { return srv.Clock.Now().UnixNano() }
	svc.ctx, svc.cancel = context.WithCancel(context.Background())
	srv.PeerNet.Listen(topic, svc.handlePeerMessage)
	return svc
}

// Feed returns the feed that carries commands other than key changes to downstream servers.
func (svc *Service) Feed() *feed.Feed { return &svc.feed }

// TempFile returns a temporary file in the node's directory; see dump.TempFile.
func (svc *Service) TempFile() (vfs.Handle, error) {
	return dump.TempFile(svc.disk, svc.settings.Value("dir"))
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
