package history

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/gateway/resp/client"
)

// Options configures a run.
type Options struct {
	// Seed determines the clients' random choices. It is also part of every key, so runs that share a cluster need
	// different seeds.
	Seed uint64
	// Addrs holds the client addresses of all nodes, whether they are up or not.
	Addrs []string
	// Dial connects to a node. The connection must support deadlines. The default uses TCP.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// Clients is the number of concurrent clients. The default is 12.
	Clients int
	// Workloads lists the workloads among which every client chooses. The default is DefaultWorkloads.
	Workloads []Workload
	// HotTag, if not empty, is a hash tag, with its braces, that most keys get. Most calls then need only one node, and
	// meet the locks of the few that span nodes. Blocking commands also vary their timeouts, and with the workload
	// PubSub, some transactions on lists publish a message.
	HotTag string
	// ThinkTime is the mean time between a client's operations. The default is 10 ms.
	ThinkTime time.Duration
	// Timeout is the time after which a client gives up on a reply and reconnects. The default is 15 s.
	Timeout time.Duration
}

func (o Options) withDefaults() Options {
	if o.Dial == nil {
		o.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", addr)
		}
	}
	if len(o.Workloads) == 0 {
		o.Workloads = DefaultWorkloads()
	}
	o.Clients = cmp.Or(o.Clients, 12)
	o.ThinkTime = cmp.Or(o.ThinkTime, 10*time.Millisecond)
	o.Timeout = cmp.Or(o.Timeout, 15*time.Second)
	return o
}

// A Run is a set of running clients.
type Run struct {
	options      Options
	began        time.Time
	sequence     atomic.Int64               // orders calls and returns
	expiryWrites [expiryGroups]atomic.Int64 // see session.expiringGroup
	progress     map[Workload]*progress
	awaited      atomic.Pointer[Workload] // the workload that awaitProgress is waiting for, or nil
	sessions     []*session
	cancel       context.CancelFunc
	running      sync.WaitGroup
}

// progress counts what the clients have achieved in one workload.
type progress struct {
	turns   atomic.Int64
	wrote   atomic.Bool
	appends [activeLists]atomic.Int64 // see session.activeList
}

// Start creates the initial data and starts the clients, which run until Finish or Stop is called. ctx limits only the
// creation of the data, which is retried until it succeeds.
func Start(ctx context.Context, o Options) (*Run, error) {
	if len(o.Addrs) == 0 {
		return nil, errors.New("history: no addresses")
	}
	r := &Run{options: o.withDefaults(), began: time.Now(), progress: map[Workload]*progress{}}
	for _, name := range r.options.Workloads {
		r.progress[name] = &progress{}
	}
	if err := r.setUp(ctx); err != nil {
		return nil, err
	}
	ctx, r.cancel = context.WithCancel(context.WithoutCancel(ctx))
	for id := range r.options.Clients {
		s := r.newSession(id)
		r.sessions = append(r.sessions, s)
		r.running.Go(func() { s.loop(ctx) })
	}
	if slices.Contains(r.options.Workloads, PubSub) {
		for i, addr := range r.options.Addrs {
			s := r.newSession(r.options.Clients + 1 + i)
			r.sessions = append(r.sessions, s)
			r.running.Go(func() { s.subscribeLoop(ctx, addr) })
		}
	}
	return r, nil
}

func (r *Run) setUp(ctx context.Context) error {
	s := r.newSession(r.options.Clients)
	defer s.disconnect()
	for _, name := range r.options.Workloads {
		w, ok := workloads[name]
		if !ok {
			return fmt.Errorf("history: unknown workload %q", name)
		}
		if w.setUp == nil {
			continue
		}
		s.workload = name
		if _, err := s.retry(ctx, r.options.Addrs, w.setUp(s)); err != nil {
			return fmt.Errorf("history: create the initial data of %s: %w", name, err)
		}
	}
	return nil
}

// retry sends an idempotent request to addrs in turn until it is done or ctx ends.
func (s *session) retry(ctx context.Context, addrs []string, r request) (*Op, error) {
	for attempt := 0; ; attempt++ {
		err := s.connect(ctx, addrs[attempt%len(addrs)])
		if err == nil {
			op := s.do(r)
			if op.Outcome == Done {
				return op, nil
			}
			err = errors.New(abbreviate(op.String()))
		}
		if !sleep(ctx, retryDelay) {
			return nil, fmt.Errorf("%w; last attempt: %w", ctx.Err(), err)
		}
	}
}

// Stop stops the clients and waits for their current operations. It is for runs that end without Finish, and does
// nothing if the clients have stopped already.
func (r *Run) Stop() {
	r.cancel()
	r.running.Wait()
}

// Finish stops the clients and reads the final state. Call it once, after the faults have been repaired. It returns an
// error unless every node serves reads and writes of every key before ctx ends. An attempt that is in progress at that
// time runs until Options.Timeout. The history is returned even with an error, so that it can be saved and checked.
func (r *Run) Finish(ctx context.Context) (*History, error) {
	r.awaitProgress(ctx)
	r.Stop()
	h := &History{Began: r.began, Workloads: r.options.Workloads}
	for _, s := range r.sessions {
		h.Ops = append(h.Ops, s.ops...)
		h.Subscriptions = append(h.Subscriptions, s.subscriptions...)
	}
	sortByCall(h.Ops)
	s := r.newSession(r.options.Clients)
	defer s.disconnect()
	err := s.readFinalState(ctx, h.Ops)
	h.Ops = append(h.Ops, s.ops...)
	for i, op := range h.Ops {
		op.ID = i
	}
	return h, err
}

// maxExtraTurns, multiplied by the number of workloads, limits the turns for which Finish waits until a workload
// completes its first write.
const maxExtraTurns = 100

// awaitProgress gives every workload a chance to complete a write, so that a run does not fail merely for being short.
// It leaves half of the time for the final reads, because a workload whose keys were lost may never write again.
func (r *Run) awaitProgress(ctx context.Context) {
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
	}
	for _, name := range r.options.Workloads {
		p := r.progress[name]
		limit := p.turns.Load() + maxExtraTurns*int64(len(r.options.Workloads))
		for !p.wrote.Load() && p.turns.Load() < limit {
			r.awaited.Store(&name)
			if !sleep(ctx, retryDelay) {
				return
			}
		}
	}
}

func sortByCall(ops []*Op) {
	slices.SortFunc(ops, func(a, b *Op) int { return cmp.Compare(a.Call, b.Call) })
}

// readFinalState reads the keys of each workload through every node. It reads them in one transaction, because an
// operation with an unknown outcome may still take effect between two reads.
func (s *session) readFinalState(ctx context.Context, ops []*Op) error {
	o := &s.run.options
	for _, name := range o.Workloads {
		s.workload = name
		parts := s.finalReads(ops)
		if len(parts) == 0 {
			continue
		}
		final := multi(append(parts, writeProbes(parts)...)...)
		for _, addr := range o.Addrs {
			op, err := s.retry(ctx, []string{addr}, final)
			if err != nil {
				return fmt.Errorf("history: the cluster did not heal: %s does not serve the keys of %s: %w",
					addr, name, err)
			}
			op.final = true
		}
	}
	return nil
}

// finalReads returns the commands that read every key that the session's workload has used in ops.
func (s *session) finalReads(ops []*Op) []request {
	if audit := workloads[s.workload].audit; audit != nil {
		return audit(s)
	}
	var reads []request
	seen := map[string]bool{}
	for _, op := range ops {
		for _, st := range op.steps {
			if op.Workload == s.workload && st.writes() && !seen[st.key] {
				seen[st.key] = true
				read := workloads[s.workload].read
				if read == nil {
					read = finalRead[st.kind]
				}
				reads = append(reads, read(st.key))
			}
		}
	}
	return reads
}

// finalRead maps a kind of write to the command that reads the whole key.
var finalRead = map[stepKind]func(key string) request{
	stepAppend:    readList,
	stepCreate:    readCreated,
	stepIncrement: readCounter,
	stepSet:       readRegister,
	stepPush:      readContents,
	stepMove:      readContents,
}

// writeProbes returns a no-op write for the key of each read. Reads alone would miss a key on which an
// abandoned transaction still holds a shared lock.
func writeProbes(reads []request) []request {
	var probes []request
	for _, r := range reads {
		if len(r.steps) > 0 {
			probes = append(probes, plain(client.Int, "PERSIST", r.steps[0].key))
		}
	}
	return probes
}
