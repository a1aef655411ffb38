package upstream

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/url"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/network"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/backup/snapshot"
	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/gateway/node/config"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/session"
)

const (
	// catalogTimeout is how long the catalog and the nodes have to apply a setting. It is longer than a leader
	// election.
	catalogTimeout = 15 * time.Second
	// rollbackTimeout is how long a stop request waits while the importing node restores the previous data.
	rollbackTimeout = 10 * time.Minute
	// pollInterval is how often waitUntil checks its condition.
	pollInterval = time.Millisecond
	// maxRequestDelay is the longest pause between the attempts of retryUntil.
	maxRequestDelay = 100 * time.Millisecond
)

// Options holds the dependencies of an Importer.
type Options struct {
	Network   network.Network
	Server    *session.Server
	Settings  *config.Store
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

// Importer runs the import job if the cluster's settings assign it to this node. Otherwise it forwards import requests
// to the node that runs the job.
type Importer struct {
	Options
	ctx       context.Context // cancelled when the node stops
	cancel    context.CancelFunc
	changed   chan struct{}
	running   sync.WaitGroup
	job       atomic.Pointer[job] // the most recent job
	uploadID  atomic.Value        // the ID of the last import from files that a client of this process has begun
	importing bool                // whether an import was in progress at the last call to Changed
	announcer announcer
}

// New returns a node's Importer. It must be called before the node opens its peer connections. The caller must call
// Stop.
func New(n Options) *Importer {
	im := &Importer{Options: n, changed: make(chan struct{}, 1), announcer: announcer{log: n.Log}}
	im.ctx, im.cancel = context.WithCancel(context.Background())
	n.Server.PeerNet.Listen(topic, im.handlePeerMessage)
	return im
}

// Start makes the Importer act on the cluster's settings. Call it once the node is serving.
func (im *Importer) Start() {
	im.announcer.start()
	im.running.Go(func() {
		for im.ctx.Err() == nil {
			im.reconcile()
			select {
			case <-im.changed:
			case <-im.ctx.Done():
			}
		}
	})
}

// Stop stops the job. The cluster's settings are unchanged, so the job starts again when the node restarts.
func (im *Importer) Stop() {
	im.cancel()
	im.running.Wait()
}

// Changed notifies the Importer that settings have changed. It does not block, and calls must not overlap.
func (im *Importer) Changed() {
	settings := &im.Server.Admission.Limits().Replication
	source := settings.Upstream
	if source != nil && (!im.importing || source.State == admission.UpstreamLoading) {
		im.Server.UnblockForImport()
	}
	im.importing = source != nil
	im.announcer.observe(settings)
	select {
	case im.changed <- struct{}{}:
	default:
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

// master returns the import's source according to the cluster's settings, or nil if no import is in progress.
func (im *Importer) master() *admission.Upstream {
	return importIn(&im.Server.Admission.Limits().Replication)
}

// importIn returns the source of the import that the settings describe, or nil if there is none.
func importIn(settings *admission.Replication) *admission.Upstream {
	if settings.Upstream.IsStandby() {
		return nil
	}
	return settings.Upstream
}

// ErrStandby is the error for a request that a standby cannot serve.
var ErrStandby = errors.New("the cluster is a standby; see `troupe standby status`, or make it writable with " +
	"`troupe standby promote`")

// reconcile makes this node's job match the cluster's settings. It stops a job whose import has ended or been replaced,
// and starts a job if the import is assigned to this node.
func (im *Importer) reconcile() {
	m, j := im.master(), im.job.Load()
	if j != nil {
		if m != nil && m.ID == j.master.ID {
			return
		}
		j.stop()
	}
	if m != nil && m.Node == im.Server.Topology.Load().Self {
		j = newJob(im, m)
		im.job.Store(j)
		im.running.Go(j.run)
	}
}

// setClusterSetting changes a cluster setting, and returns when every live node has applied it.
func (im *Importer) setClusterSetting(ctx context.Context, name, value string) error {
	_, err := im.SwapSettings(ctx, nil, []string{name, value})
	return err
}

// SwapSettings applies the name-value pairs in after if the cluster's settings match those in before. It returns when
// every live node has applied the first pair, which must set config.Upstream or config.UpstreamState.
func (im *Importer) SwapSettings(ctx context.Context, before, after []string) (swapped bool, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, catalogTimeout,
		errors.New("some nodes are not responding; see `troupe cluster status`"))
	defer cancel()
	catalog := im.Server.Membership.Cluster()
	if catalog == nil {
		return false, control.ErrJoining
	}
	if swapped, err = catalog.SwapSettings(ctx, before, after); !swapped {
		return false, err
	}
	name, value := after[0], after[1]
	notApplied := func(n topology.MemberNumber) bool {
		_, err := im.callNode(ctx, n, peerRequest{Op: opConfirmSetting, Name: name, Value: value})
		return err != nil
	}
	return true, retryUntil(ctx, func() bool {
		return im.Settings.Value(name) == value && !slices.ContainsFunc(im.Server.Peers(), notApplied) &&
			im.Server.DownPeersFencedIn() == 0
	})
}

// follow makes the cluster follow the source u, replacing any current source. If u is nil, the source is an upload of
// files. requestedBy describes the client, and mayScan is as in admission.Upstream.
func (im *Importer) follow(u *url.URL, requestedBy string, mayScan bool) error {
	topo := im.Server.Topology.Load()
	if topo.MixedVersions && slices.ContainsFunc(im.Server.Peers(), func(n topology.MemberNumber) bool {
		return topo.LacksCommand(n, replicaofSpec.Number)
	}) {
		return saga.ErrUnsupported
	}
	m := admission.Upstream{ID: nonce(), Node: topo.Self, Host: FilesSource, RequestedBy: requestedBy, MayScan: mayScan}
	if u != nil {
		m.URL, m.Host = u.String(), u.Hostname()
		m.Port, _ = strconv.Atoi(u.Port()) // ParseURL has validated it
	} else {
		im.uploadID.Store(m.ID)
	}
	return im.setMaster(&m)
}

// setMaster stops the current job and then sets the cluster's source, or clears it if master is nil. If the current job
// leaves the data incomplete, the new import begins in the loading state.
func (im *Importer) setMaster(master *admission.Upstream) error {
	if im.Server.Admission.Limits().Upstream.IsStandby() {
		return ErrStandby
	}
	if im.master() == nil && master == nil {
		return nil
	}
	return im.Server.Lease.WithQuorum(im.ctx, func(ctx context.Context) error {
		im.requestJobStop(ctx)
		if master == nil {
			return im.setClusterSetting(ctx, config.Upstream, "")
		}
		text, _ := json.Marshal(master) // It cannot fail, because all fields are strings or integers.
		pairs := []string{config.Upstream, string(text)}
		if m := im.master(); m != nil && m.State == admission.UpstreamLoading {
			pairs = append(pairs, config.UpstreamState, config.FormatUpstreamState(master.ID, m.State, nonce()))
		}
		_, err := im.SwapSettings(ctx, nil, pairs)
		return err
	})
}

// stopImport makes the cluster writable. The status has a warning if the data is incomplete.
func (im *Importer) stopImport() (Status, error) {
	st, stopped := Status{Phase: None}, im.master()
	err := im.setMaster(nil)
	if stopped != nil && stopped.ID == im.Server.Admission.Limits().IncompleteImport {
		st.Warning = "WARNING: the import had not finished loading, so the cluster has only a part of its keys."
	}
	return st, err
}

// requestJobStop asks the job's node to stop the job. A failed request is normally harmless, because that node also
// stops the job when it learns of the new setting or its lease expires. However, a job that is stopped while loading
// first restores the previous data, which can take longer than one peer request allows. The request is then repeated.
func (im *Importer) requestJobStop(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, rollbackTimeout)
	defer cancel()
	_ = retryUntil(ctx, func() bool {
		_, err := im.callJobNode(opStop)
		m := im.master()
		return err == nil || m == nil || m.State != admission.UpstreamLoading ||
			m.Orphaned(im.Server.Topology.Load()) || im.Server.Lease.Fenced()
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
