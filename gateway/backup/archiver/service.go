package archiver

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/actors/system"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/shardtable"
	"github.com/troupedb/troupe/gateway/backup/archiver/rounds"
	"github.com/troupedb/troupe/gateway/node/config"
	"github.com/troupedb/troupe/gateway/node/upstreamstate"
	"github.com/troupedb/troupe/shard/storage/archive"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/storage/objectstore"
)

// Options holds the parts of a node that a Service uses.
type Options struct {
	System *system.System
	Clock  *clock.Clock
	Logger *slog.Logger
	Shards *shardtable.Table
	Log    *changelog.Log
	// ClusterName is the value of --cluster.
	ClusterName string
	// OpenStore returns the store at a URL; see location.Parse.
	OpenStore func(url string) (objectstore.Store, error)
	// Fenced reports whether the node has no lease.
	Fenced func() bool
	// CommandCount returns the number of commands that the node has run. Background work slows down while it rises.
	CommandCount func() uint64
	// Upstream holds the catalog's record of whether the cluster is a standby, or has been superseded by one.
	Upstream *upstreamstate.Store
	// Loading and State supply the fields of rounds.View with those names.
	Loading func() bool
	State   func() *archive.State
}

// Cluster connects a Service to the other nodes.
type Cluster interface {
	// Topology returns the catalog's current topology, including its leader.
	Topology() *topology.Topology
	// Leads reports whether this node leads the catalog.
	Leads() bool
	// Origin returns the values of archive.Owner.Origin and Recoveries.
	Origin() (id string, recoveries int)
	// Send passes a request to Service.Handle on another node.
	Send(ctx context.Context, to *topology.Member, request []byte) (response []byte, err error)
}

// Service is a node's part in continuous backup. It is safe for concurrent use.
type Service struct {
	opts        Options
	settings    atomic.Pointer[config.Backup]
	responder   *responder
	counters    counters
	clockOrigin atomic.Pointer[time.Time] // see readClocks

	ctx     context.Context // cancelled by Stop
	cancel  context.CancelFunc
	started atomic.Pointer[started]
	ticking atomic.Bool // a tick is in the actor's mailbox

	mu      sync.Mutex // orders spawn and Stop
	running sync.WaitGroup
}

// started holds what a Service has once Start has been called.
type started struct {
	cluster Cluster
	driver  *actor.PID
}

// New returns a Service that does nothing until Start is called. The caller must call Stop.
func New(o Options) *Service {
	s := &Service{opts: o}
	s.settings.Store(&config.Backup{})
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.responder = newResponder(s)
	return s
}

// ApplySettings puts new settings into effect. It does not block.
func (s *Service) ApplySettings(settings config.Backup) {
	if old := s.settings.Swap(&settings); old.URL != settings.URL {
		s.responder.reset()
		if settings.URL == "" {
			s.opts.Logger.Warn("backups have been turned off, because backup-url is no longer set", "url", old.URL)
		}
		if st := s.started.Load(); st != nil { // This ends the leader's term, even if Tick does nothing from now on.
			s.opts.System.Root.Send(st.driver, tick{})
		}
	}
	s.opts.Shards.Memory.Backlogs.SetLimit(settings.BacklogBytes)
}

// Start starts the service. The node's shards must be open, and none may have arrived from another node yet, because it
// would lose its backlog unless the log is enabled.
func (s *Service) Start(cluster Cluster) error {
	if s.settings.Load().URL != "" {
		if err := s.responder.enableLog(s.ctx); err != nil {
			return err
		}
	}
	produce := func() actor.Actor { return &driver{Service: s, cluster: cluster} }
	pid, err := s.opts.System.Root.SpawnNamed(actor.PropsFromProducer(produce, system.AlwaysRestart()), "archiver")
	if err != nil {
		return fmt.Errorf("start archiver actor: %w", err)
	}
	s.started.Store(&started{cluster, pid})
	return nil
}

// Tick must be called every gateway.TickInterval. It does not block, and costs nearly nothing while backups are off.
func (s *Service) Tick() {
	st := s.started.Load()
	if st != nil && (s.settings.Load().URL != "" || s.opts.Shards.Memory.Backlogs.Used() > 0) && !s.ticking.Swap(true) {
		s.opts.System.Root.Send(st.driver, tick{})
	}
}

// Stop ends the service's work and waits for it. The shards must still be running.
func (s *Service) Stop() {
	s.mu.Lock()
	s.cancel()
	s.mu.Unlock()
	s.running.Wait()
	s.responder.reset()
}

// spawn runs f on a goroutine that Stop waits for. It returns false, without running f, if the service has stopped.
func (s *Service) spawn(f func()) (ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if ok = s.ctx.Err() == nil; ok {
		s.running.Go(f)
	}
	return ok
}

func (s *Service) open(url string) (*archive.Archive, error) {
	store, err := s.opts.OpenStore(url)
	if err != nil {
		return nil, err
	}
	return archive.New(countingStore{store, &s.counters.uploadedBytes}), nil
}

var errNotRunning = errors.New("the node is starting or stopping")

// Handle responds to an encoded request from another node.
func (s *Service) Handle(ctx context.Context, payload []byte) ([]byte, error) {
	request, err := decodeRequest(payload)
	if err != nil {
		return nil, err
	}
	response, err := s.handle(ctx, &request)
	if err != nil {
		return nil, err
	}
	return encodeResponse(&response), nil
}

// handle responds to a request. It returns when ctx is done, even if the work is blocked by a stalled shard.
func (s *Service) handle(ctx context.Context, r *rounds.Request) (rounds.Response, error) {
	st := s.started.Load()
	switch {
	case st == nil:
		return rounds.Response{}, errNotRunning
	case r.Step == rounds.ReadClock:
		return rounds.Response{Time: s.opts.Clock.Now()}, nil
	case r.Step == rounds.Hurry:
		s.opts.System.Root.Send(st.driver, hurry{r.Round})
		return rounds.Response{}, nil
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.ctx, cancel)()
	done := make(chan rounds.Result, 1)
	if !s.spawn(func() {
		response, err := s.responder.handle(ctx, r)
		done <- rounds.Result{Response: response, Err: err}
	}) {
		return rounds.Response{}, errNotRunning
	}
	select {
	case result := <-done:
		return result.Response, result.Err
	case <-ctx.Done():
		return rounds.Response{}, context.Cause(ctx)
	}
}

// broadcast makes calls concurrently and waits for all of them.
func (s *Service) broadcast(ctx context.Context, cluster Cluster, b rounds.Broadcast) []rounds.Result {
	ctx, cancel := context.WithTimeout(ctx, b.Timeout)
	defer cancel()
	results, self := make([]rounds.Result, len(b.Calls)), s.opts.Shards.Topology.Load().Self
	var calls sync.WaitGroup
	for i := range b.Calls {
		call, result := &b.Calls[i], &results[i]
		calls.Go(func() {
			if call.To.Number == self {
				result.Response, result.Err = s.handle(ctx, &call.Request)
			} else {
				result.Response, result.Err = send(ctx, cluster, call)
			}
			if errors.Is(result.Err, context.DeadlineExceeded) {
				result.Err = timeoutError(call.Step, b.Timeout)
			}
		})
	}
	calls.Wait()
	return results
}

func send(ctx context.Context, cluster Cluster, call *rounds.Call) (rounds.Response, error) {
	payload, err := cluster.Send(ctx, call.To, encodeRequest(&call.Request))
	if err != nil {
		return rounds.Response{}, err
	}
	return decodeResponse(payload)
}

func timeoutError(step rounds.Step, timeout time.Duration) error {
	if step == rounds.Upload || step == rounds.Check {
		return fmt.Errorf("the node or the store did not respond within %v", timeout)
	}
	return fmt.Errorf("the node did not respond within %v", timeout)
}

// checkTimeout limits each of the two parts of CheckURL.
const checkTimeout = 10 * time.Second

// CheckURL creates the archive at url unless it exists, and verifies that every running node can read it.
func (s *Service) CheckURL(url string) error {
	st := s.started.Load()
	if st == nil {
		return errNotRunning
	}
	a, err := s.open(url)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeoutCause(s.ctx, checkTimeout, errStoreTimeout)
	defer cancel()
	id, _, err := s.inspect(ctx, a, true)
	if err != nil || id == 0 {
		return err
	}
	check, topo := rounds.Broadcast{Timeout: checkTimeout}, st.cluster.Topology()
	for i := range topo.Members {
		if m := &topo.Members[i]; m.State != topology.Down && m.Number != topo.Self {
			request := rounds.Request{Step: rounds.Check, URL: url, ArchiveID: id}
			check.Calls = append(check.Calls, rounds.Call{To: m, Request: request})
		}
	}
	for i, result := range s.broadcast(s.ctx, st.cluster, check) {
		if result.Err != nil {
			return fmt.Errorf("%s: %w", check.Calls[i].To.Name, result.Err)
		}
	}
	return nil
}

var errOtherArchive = errors.New("the node does not see the same archive as the others; backup-url must name storage " +
	"that all nodes share, and the archive must not be deleted")

// verify returns an error unless an archive has the given ID.
func verify(ctx context.Context, a *archive.Archive, want uint64) error {
	id, err := a.ID(ctx)
	if errors.Is(err, fs.ErrNotExist) || err == nil && id != want {
		return errOtherArchive
	}
	return err
}
