package downstream

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/troupedb/troupe/gateway/backup/snapshot"
	"github.com/troupedb/troupe/gateway/node/config"
	"github.com/troupedb/troupe/gateway/session"
)

// Exporter serves the downstream Redis servers that are connected to this node.
type Exporter struct {
	srv       *session.Server
	settings  *config.Store
	log       *slog.Logger
	snapshots *snapshot.Service
	ctx       context.Context // cancelled when the node stops
	cancel    context.CancelFunc
	running   sync.WaitGroup
	versions  requiredVersions

	mu        sync.Mutex
	streams   map[string]*stream   // by replication ID
	followers map[uint64]*follower // by session ID
	counts    SyncCounts
}

// New returns the Exporter for a server. The caller must call Stop.
func New(srv *session.Server, settings *config.Store, log *slog.Logger, snapshots *snapshot.Service) *Exporter {
	x := &Exporter{
		srv: srv, settings: settings, log: log, snapshots: snapshots,
		streams: map[string]*stream{}, followers: map[uint64]*follower{},
	}
	x.ctx, x.cancel = context.WithCancel(context.Background())
	return x
}

// Stop cancels all snapshots and streams, and waits for them. The shards must still be running.
func (x *Exporter) Stop() {
	x.mu.Lock()
	x.cancel()
	x.mu.Unlock()
	x.running.Wait()
}

// spawn runs f on a goroutine that Stop waits for. It reports false, without running f, if the Exporter has stopped.
func (x *Exporter) spawn(f func()) (ok bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if ok = x.ctx.Err() == nil; ok {
		x.running.Go(f)
	}
	return ok
}

// streamingFollowers returns the followers that have a stream, oldest first.
func (x *Exporter) streamingFollowers() (followers []*follower) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(x.followers)) {
		if f := x.followers[id]; f.stream != nil {
			followers = append(followers, f)
		}
	}
	return followers
}

// Status returns the state of each follower that has a stream, oldest first, and the synchronization counters.
func (x *Exporter) Status() (statuses []Status, counts SyncCounts) {
	for _, f := range x.streamingFollowers() {
		statuses = append(statuses, f.status())
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	return statuses, x.counts
}

// BufferedBytes returns the size of the changes retained for followers, including those that have disconnected.
func (x *Exporter) BufferedBytes() (n int64) {
	x.mu.Lock()
	streams := slices.Collect(maps.Values(x.streams))
	x.mu.Unlock()
	for _, s := range streams {
		s.mu.Lock()
		n += int64(cap(s.backlog))
		s.mu.Unlock()
	}
	return n
}

// RequestAcks asks the followers to acknowledge all writes so far. The returned function counts those that have done
// so.
func (x *Exporter) RequestAcks() (count func() int) {
	var checks []func() bool
	for _, f := range x.streamingFollowers() {
		if f.sendsAcks {
			checks = append(checks, f.stream.requestAck())
		}
	}
	return func() (n int) {
		for _, acked := range checks {
			if acked() {
				n++
			}
		}
		return n
	}
}

// IDPrefix returns the start of each replication ID that a cluster gives out. A downstream server reports that ID as
// its own until it stops following, so an import can recognize it.
func IDPrefix(srv *session.Server) string {
	return fmt.Sprintf("%.8x", sha256.Sum256([]byte(cmp.Or(srv.Topology.Load().ClusterID, srv.RunID))))
}

// newID returns a replication ID, which has 40 hexadecimal digits.
func newID(srv *session.Server) string {
	return fmt.Sprintf("%s%016x%08x", IDPrefix(srv), rand.Uint64(), rand.Uint32())
}
