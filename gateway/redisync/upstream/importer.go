package upstream

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/url"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/troupedb/troupe/actors/network"
	"github.com/troupedb/troupe/actors/syncutil"
	"github.com/troupedb/troupe/actors/system"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/backup/snapshot"
	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/gateway/node/config"
	"github.com/troupedb/troupe/gateway/node/upstreamstate"
	"github.com/troupedb/troupe/gateway/redisync/upstream/phases"
	"github.com/troupedb/troupe/gateway/session"
)

const (
	// rollbackTimeout is how long a stop request waits while the importing node restores the previous data.
	rollbackTimeout = 10 * time.Minute
	// pollInterval is how often waitUntil checks its condition.
	pollInterval = time.Millisecond
	// maxRequestDelay is the longest pause between the attempts of retryUntil.
	maxRequestDelay = 100 * time.Millisecond
)

// Options holds the dependencies of an Importer.
type Options struct {
	System    *actor.ActorSystem
	Network   network.Network
	Server    *session.Server
	Settings  *config.Store
	State     *upstreamstate.Store
	Snapshots *snapshot.Service
	Log       *slog.Logger
	Backups   Backups
	// Connect returns the client end of an in-process connection to this node. open creates the session for the server
	// end.
	Connect func(open eventloop.Opener) (net.Conn, error)
}

// Backups is the part of archiver.Service that an import uses.
type Backups interface {
	TakePoint(context.Context) error
	RestorePoint() time.Time
}

// Importer runs the import job if the catalog assigns it to this node. Otherwise it forwards import requests
// to the node that runs the job.
type Importer struct {
	Options
	ctx         context.Context // cancelled when the node stops
	cancel      context.CancelFunc
	pid         atomic.Pointer[actor.PID] // the driver; nil before Start
	reconciled  syncutil.Broadcast        // notified when the driver has acted on the catalog's record
	stopped     chan struct{}             // closed by confirmStop when the node's last job has exited
	confirmStop func()
	job         atomic.Pointer[job]      // the most recent job
	uploader    atomic.Pointer[uploader] // the client that is about to send files
	announcer   announcer

	knownReplicas knownReplicas
}

// New returns a node's Importer. It must be called before the node opens its peer connections. The caller must call
// Stop.
func New(n Options) *Importer {
	im := &Importer{Options: n, stopped: make(chan struct{}), announcer: announcer{log: n.Log}}
	im.confirmStop = sync.OnceFunc(func() { close(im.stopped) })
	im.ctx, im.cancel = context.WithCancel(context.Background())
	n.Server.PeerNet.Listen(topic, im.handlePeerMessage)
	return im
}

// Start makes the Importer act on the catalog's record. Call it once the node is serving.
func (im *Importer) Start() error {
	im.announcer.start()
	props := actor.PropsFromProducer(func() actor.Actor { return &driver{Importer: im} }, system.AlwaysRestart())
	pid, err := im.System.Root.SpawnNamed(props, "importer")
	if err != nil {
		return fmt.Errorf("start importer actor: %w", err)
	}
	im.pid.Store(pid)
	return nil
}

// Stop stops the job. The catalog's record is unchanged, so the job starts again when the node restarts.
func (im *Importer) Stop() {
	im.cancel()
	if pid := im.pid.Load(); pid != nil {
		im.System.Root.Send(pid, recordChanged{})
		<-im.stopped
	}
}

// Changed notifies the Importer of a new record in the catalog. It does not block, and calls must not overlap.
func (im *Importer) Changed(r upstreamstate.Record) {
	im.announcer.observe(r)
	if pid := im.pid.Load(); pid != nil {
		im.System.Root.Send(pid, recordChanged{})
	}
}

// TakeEvents returns the cluster events that imports have generated since the last call, oldest first.
func (im *Importer) TakeEvents() []string { return im.announcer.takeEvents() }

// Offset returns how far this node has applied the upstream server's stream, in bytes. For a Redis Cluster, it is the
// sum over all masters. It is 0 if another node runs the import.
func (im *Importer) Offset() (sum int64) {
	if j := im.job.Load(); j != nil {
		if a := j.attempt.Load(); a != nil {
			for _, l := range a.links {
				sum += l.offset.Load()
			}
		}
	}
	return sum
}

// current returns the import that is in progress, or nil if there is none.
func (im *Importer) current() *admission.Upstream { return im.State.Load().Import() }

// ErrStandby is the error for a request that a standby cannot serve.
var ErrStandby = errors.New("the cluster is a standby; see `troupe standby status`")

var errSuperseded = errors.New("the cluster refuses writes because its standby has been promoted; see " +
	"`troupe cluster status`")

// assigned returns the import that this node must run, or nil if there is none or the node is stopping.
func (im *Importer) assigned() *admission.Upstream {
	if u := im.current(); u != nil && u.Node == im.Server.Topology.Load().Self && im.ctx.Err() == nil {
		return u
	}
	return nil
}

// follow makes the cluster follow the source u, replacing any current source. If u is nil, the source is an upload of
// files. requestedBy describes the client, and id and mayScan are as in admission.Upstream.
func (im *Importer) follow(id string, u *url.URL, requestedBy string, mayScan bool) error {
	topo := im.Server.Topology.Load()
	if topo.MixedVersions && slices.ContainsFunc(im.Server.Peers(), func(n topology.MemberNumber) bool {
		return topo.LacksCommand(n, replicaofSpec.Number)
	}) {
		return saga.ErrUnsupported
	}
	next := &admission.Upstream{
		ID: id, Node: topo.Self, Host: FilesSource, RequestedBy: requestedBy, MayScan: mayScan,
		State: admission.UpstreamDown,
	}
	if u != nil {
		next.URL, next.Host = u.String(), u.Hostname()
		next.Port, _ = strconv.Atoi(u.Port()) // ParseURL has validated it
	}
	if err := upstreamstate.CheckSize(next); err != nil {
		return err
	}
	return im.replaceImport(func(r upstreamstate.Record) upstreamstate.Record {
		if r.Upstream.IsLoading() { // The previous import has left the data incomplete.
			return r.With(next).WithState(admission.UpstreamLoading)
		}
		return r.With(next)
	})
}

// stopImport makes the cluster writable. The status has a warning if the data is incomplete.
func (im *Importer) stopImport() (Status, error) {
	st, stopped := Status{Phase: phases.None}, im.State.Load().Upstream
	if stopped == nil {
		return st, nil
	}
	err := im.replaceImport(func(r upstreamstate.Record) upstreamstate.Record {
		if r.Upstream.IsLoading() {
			r.AbandonedID = r.Upstream.ID
		}
		return r.With(nil)
	})
	if im.State.Load().AbandonedID == stopped.ID {
		st.Warning = "WARNING: the import had not finished loading, so the cluster has only a part of its keys."
	}
	return st, err
}

// replaceImport stops the current job, if there is one, and then changes the catalog's record.
func (im *Importer) replaceImport(change func(upstreamstate.Record) upstreamstate.Record) error {
	return im.Server.Lease.WithQuorum(im.ctx, func(ctx context.Context) error {
		im.requestJobStop(ctx)
		return im.State.Update(ctx, func(r upstreamstate.Record) (upstreamstate.Record, error) {
			if r.Upstream.IsStandby() {
				return r, ErrStandby
			}
			next := change(r)
			if r.Superseded && next.Upstream != nil {
				return r, errSuperseded
			}
			return next, nil
		})
	})
}

// requestJobStop asks the job's node to stop the job. A failed request is normally harmless, because that node also
// stops the job when it learns of the new record or its lease expires. However, a job that is stopped while loading
// first restores the previous data, which can take longer than one peer request allows. The request is then repeated.
func (im *Importer) requestJobStop(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, rollbackTimeout)
	defer cancel()
	_ = retryUntil(ctx, func() bool {
		_, err := im.callJobNode(opStop)
		m := im.current()
		return err == nil || !m.IsLoading() || m.Orphaned(im.Server.Topology.Load()) || im.Server.Lease.Fenced()
	})
}

// retryUntil repeats an attempt that sends requests to other nodes until it succeeds or ctx is done. The pause between
// attempts doubles each time.
func retryUntil(ctx context.Context, attempt func() bool) error {
	for delay := pollInterval; !attempt(); delay = min(2*delay, maxRequestDelay) {
		if err := sleep(ctx, delay); err != nil {
			return err
		}
	}
	return nil
}

// waitUntil polls until ready returns true or ctx is done. ready must read only this node's state.
func waitUntil(ctx context.Context, ready func() bool) error {
	for !ready() {
		if err := sleep(ctx, pollInterval); err != nil {
			return err
		}
	}
	return nil
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return context.Cause(ctx)
}

func nonce() string { return strconv.FormatUint(rand.Uint64(), 36) }
