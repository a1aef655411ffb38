package standby

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/script"
	"github.com/troupedb/troupe/gateway/backup/archiver"
	"github.com/troupedb/troupe/gateway/backup/snapshot"
	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/gateway/node/upstreamstate"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/storage/archive"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/storage/objectstore"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// Options holds the parts of a node that its Service uses.
type Options struct {
	Clock      *clock.Clock
	Logger     *slog.Logger
	Topology   *topology.Store
	Scripts    *script.Engine
	Log        *changelog.Log // may be nil
	Peers      *peer.Network
	Admission  *admission.Controller
	Lease      *admission.Lease
	Membership *control.Membership
	State      *upstreamstate.Store
	Backups    *archiver.Service
	// MemoryBytes is the memory of the machine, which limits a download if maxmemory is not set. It may be 0.
	MemoryBytes int64

	OpenStore func(url string) (objectstore.Store, error)
	TempFile  func() (vfs.Handle, error)
	// CallProgram runs one of Programs as a saga, and returns its reply. An error reply is a reply.Error.
	CallProgram func(ctx context.Context, name string, args ...[]byte) (reply.Value, error)
	// OwnState returns this cluster's users and settings.
	OwnState func() *archive.State
	// ChangeKeyPattern adds or removes one of the cluster's key patterns.
	ChangeKeyPattern func(ctx context.Context, pattern string, add bool) error
}

// Service is a node's part in a standby. It runs the job while the node leads the catalog, and carries out the requests
// of operators. It is safe for concurrent use.
type Service struct {
	node    Options
	ctx     context.Context // cancelled when the node stops
	cancel  context.CancelFunc
	running sync.WaitGroup
	changed chan struct{}
	report  atomic.Pointer[report] // the latest one, from this node's job or from the leader
}

// report is what a job tells all nodes about the standby.
type report struct {
	Standby  string        `json:"standby"` // see position
	Point    time.Time     `json:"point,omitzero"`
	Interval time.Duration `json:"interval,omitempty"` // see archive.Manifest.Interval
	Stopped  bool          `json:"stopped,omitempty"`
	Progress string        `json:"progress,omitempty"`
	Problem  string        `json:"problem,omitempty"`
}

// topic is the peer topic of reports, which are JSON.
const topic peer.Topic = 'W'

const (
	// minReportInterval is the shortest time between two reports of the leader.
	minReportInterval = 50 * time.Millisecond
	// reportInterval is how often the leader repeats its report, in case a node has missed it.
	reportInterval = time.Second
	// behindAfter is the delay of the next point at which an operator should know.
	behindAfter = 30 * time.Second
)

// New returns a node's Service. It must be called before peer connections are opened, and the caller must call Stop.
func New(o Options) *Service {
	s := &Service{node: o, changed: make(chan struct{}, 1)}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.report.Store(&report{})
	o.Peers.Listen(topic, s.handleReport)
	return s
}

// Start makes the Service act on the catalog's record. Call it once the node is serving.
func (s *Service) Start() { s.running.Go(s.supervise) }

// Stop stops this node's job. The cluster remains a standby.
func (s *Service) Stop() {
	s.cancel()
	s.running.Wait()
}

// Changed notifies the Service that the catalog's record or the topology has changed. It does not block.
func (s *Service) Changed() {
	select {
	case s.changed <- struct{}{}:
	default:
	}
}

// source returns the standby's configuration, or nil if the cluster is not a standby.
func (s *Service) source() *admission.Upstream {
	if u := s.node.State.Load().Upstream; u.IsStandby() {
		return u
	}
	return nil
}

// term holds the conditions under which this node runs a job. It is zero if the node must not.
type term struct {
	standby string
	// losses restarts the job when a shard loses data, even if the job is waiting for the store.
	losses int64
}

func (s *Service) currentTerm() term {
	source, topo := s.source(), s.node.Topology.Load()
	if source == nil || topo.Leader != topo.Self {
		return term{}
	}
	return term{source.ID, snapshot.LossMarker(topo)}
}

// supervise runs one job for each term, and records a pending promotion, until the node stops.
func (s *Service) supervise() {
	for s.ctx.Err() == nil {
		if t := s.currentTerm(); t != (term{}) {
			s.lead(t)
			continue
		}
		var retry <-chan time.Time
		topo, pending := s.node.Topology.Load(), s.node.State.Load().Promotion
		if topo.Leader == topo.Self && pending.URL != "" {
			_, _ = s.recordPromotion(s.ctx, pending) // After a failure, the promotion is still pending.
			retry = time.After(maxRetryDelay)
		}
		select {
		case <-retry:
		case <-s.changed:
		case <-s.ctx.Done():
		}
	}
}

// lead runs a job and sends its reports to the other nodes, until the term ends.
func (s *Service) lead(t term) {
	ctx, cancel := context.WithCancel(s.ctx)
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	running.Go(func() { (&job{Service: s, id: t.standby}).run(ctx) })
	var sent *report
	var sentAt time.Time
	ticker := time.NewTicker(minReportInterval)
	defer ticker.Stop()
	for s.currentTerm() == t {
		select {
		case <-ctx.Done():
			return
		case <-s.changed:
			continue
		case <-ticker.C:
		}
		if r := s.report.Load(); r != sent || time.Since(sentAt) >= reportInterval {
			sent, sentAt = r, time.Now()
			text, _ := json.Marshal(r) // The encoding of a report cannot fail.
			for _, n := range s.node.Peers.Peers() {
				s.node.Peers.Send(n, topic, text)
			}
		}
	}
}

func (s *Service) handleReport(from topology.MemberNumber, content []byte, respond func([]byte)) error {
	r := &report{}
	if err := json.Unmarshal(content, r); err != nil || respond != nil {
		return errors.New("malformed report of a standby")
	}
	if from == s.node.Topology.Load().Leader {
		s.report.Store(r)
	}
	return nil
}

// PromotionPending reports whether the cluster has been promoted, but has not recorded that in the archive yet.
func (s *Service) PromotionPending() bool { return s.node.State.Load().Promotion.URL != "" }

// Stats returns this node's view of the standby, or nil if the cluster is not one. It does not block.
func (s *Service) Stats() *stats.Standby {
	source, r := s.source(), s.report.Load()
	if source == nil {
		return nil
	}
	if r.Standby != source.ID {
		r = &report{}
	}
	st := &stats.Standby{
		URL: stats.Printable(source.Archive), Phase: stats.StandbyFollowing, Point: r.Point, Progress: r.Progress,
		Problem: stats.Printable(r.Problem), Behind: r.Stopped || r.Point.IsZero() && r.Problem != "",
	}
	if !r.Point.IsZero() {
		lag := max(s.node.Clock.Now().Sub(r.Point), 0)
		st.LagSeconds, st.Behind = lag.Round(time.Millisecond).Seconds(), st.Behind || lag-behindAfter > r.Interval
	}
	if source.State == admission.UpstreamLoading {
		st.Phase = stats.StandbyLoading
	} else if r.Stopped {
		st.Phase = stats.StandbyStopped
	}
	if s.node.Lease.Lost() {
		st.Problem = "this node has lost quorum"
	}
	return st
}

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return context.Cause(ctx)
}
