package load

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/troupedb/troupe/bench/load/report"
	"github.com/troupedb/troupe/bench/load/target"
)

// spareClients is the number of connections that a peer must accept in addition to the load: control connections,
// prefill connections, and liveness checks during redis-benchmark.
const spareClients = 100

// Run runs the benchmark that cfg describes. It writes the table to stdout, progress to stderr, and the JSON report and
// the chart to their files. If ctx is cancelled, Run still reports the finished measurements and returns the context's
// error.
func Run(ctx context.Context, cfg Config, stdout, stderr io.Writer) (err error) {
	if err := cfg.Validate(); err != nil {
		return err
	}
	files, err := openOutputs(cfg)
	if err != nil {
		return err
	}
	defer files.discard()

	r := &run{cfg: cfg, progress: newProgress(stderr), stdout: stdout}
	defer func() { err = errors.Join(err, r.detach()) }()
	if err := r.attach(ctx); err != nil {
		return err
	}

	runErr := r.runAll(ctx)
	cleanupErr := r.deleteKeys(ctx)
	r.progress.clear()
	if runErr != nil && ctx.Err() == nil {
		return runErr
	}
	if cleanupErr != nil {
		r.note("%v; use --flush on the next run", cleanupErr)
	}
	r.report.Interrupted = ctx.Err() != nil
	if err := r.report.WriteTable(stdout); err != nil {
		return err
	}
	if err := files.write(&r.report); err != nil {
		return err
	}
	return runErr
}

// run holds the state of a benchmark run.
type run struct {
	cfg      Config
	progress *progress
	sides    []*side           // the target comes first
	started  []*target.Started // the sides that this run started
	sent     []sentCommand     // commands sent to the target
	stdout   io.Writer
	report   report.Report
}

// side is one store under load, together with the way its clients address it.
type side struct {
	*target.Group
	slotAware bool
	hashTags  bool
}

func (r *run) attach(ctx context.Context) error {
	c := r.cfg
	t, err := r.attachTarget(ctx)
	if err != nil {
		return err
	}
	r.sides = []*side{{Group: t, slotAware: c.SlotAware, hashTags: c.HashTags}}
	if err := requireEmpty(t, c.Flush); err != nil {
		return err
	}
	for _, kind := range c.Peers {
		if err := r.startPeer(ctx, kind); err != nil {
			return err
		}
	}
	r.report = report.Report{
		Format:   report.FormatVersion,
		Started:  time.Now(),
		Machine:  report.Machine{OS: runtime.GOOS, Arch: runtime.GOARCH, CPUs: runtime.NumCPU(), Go: runtime.Version()},
		Settings: c.redacted(),
		Target:   describe(r.sides[0]),
	}
	for _, p := range r.sides[1:] {
		r.report.Peers = append(r.report.Peers, describe(p))
	}
	for _, s := range r.sides {
		if len(s.Unreachable) > 0 {
			r.note("CPU and memory exclude %v, which the %s lists as members but which are unreachable from here", s.Unreachable, s.Name)
		}
	}
	return nil
}

func (r *run) attachTarget(ctx context.Context) (*target.Group, error) {
	c := r.cfg
	if c.TargetNodes > 0 {
		s, err := target.StartNodes(ctx, "target", c.Launch, c.TargetNodes)
		if err != nil {
			return nil, err
		}
		r.started = append(r.started, s)
		return s.Group, nil
	}
	var endpoints []target.Endpoint
	for _, addr := range c.Addrs {
		endpoints = append(endpoints, target.Endpoint{Addr: addr, Username: c.Username, Password: c.Password})
	}
	return target.AttachGroup(ctx, "target", endpoints, c.TargetPID)
}

// startPeer starts one peer. If it is the only one, it is named "peer".
func (r *run) startPeer(ctx context.Context, kind string) error {
	if path, ok := strings.CutPrefix(kind, PeerTroupe); ok {
		return r.startTroupe(ctx, path)
	}
	name, start := kind, target.StartPeer
	if len(r.cfg.Peers) == 1 {
		name = "peer"
	}
	cluster := kind == PeerCluster
	if cluster {
		start = target.StartCluster
	}
	p, err := start(ctx, name, r.cfg.PeerServer, max(r.cfg.Clients, r.cfg.IdleClients)+spareClients)
	if err != nil {
		return err
	}
	r.started = append(r.started, p)
	r.sides = append(r.sides, &side{Group: p.Group, slotAware: cluster, hashTags: cluster || r.cfg.HashTags})
	return nil
}

// startTroupe starts another Troupe binary as a peer, with the same number of nodes and the same client options as the
// target. The peer is named after the binary.
func (r *run) startTroupe(ctx context.Context, path string) error {
	launch := r.cfg.Launch
	launch.Program = path
	p, err := target.StartNodes(ctx, filepath.Base(path), launch, max(1, r.cfg.TargetNodes))
	if err != nil {
		return fmt.Errorf("--peer %s%s: %w", PeerTroupe, path, err)
	}
	r.started = append(r.started, p)
	r.sides = append(r.sides, &side{Group: p.Group, slotAware: r.cfg.SlotAware, hashTags: r.cfg.HashTags})
	return nil
}

// requireEmpty returns an error if the target holds keys and flush is not set, so that benchmark keys are never mixed
// with real data.
func requireEmpty(t *target.Group, flush bool) error {
	if flush {
		return nil
	}
	keys, err := t.Keys()
	if err != nil {
		return err
	}
	if n := slices.Max(keys); n > 0 {
		return fmt.Errorf("the server at %s already holds %d keys; use an empty server, or pass --flush to delete all of its data", t.Addr(), n)
	}
	return nil
}

func describe(s *side) report.Server {
	return report.Server{
		Name: s.Name, Addr: s.Addr(), Version: s.Version(), PIDs: s.PIDs(), CPUSource: s.Source(), SlotAware: s.slotAware,
	}
}

// redacted returns the configuration without the password, for the report.
func (c Config) redacted() Config {
	if c.Password != "" {
		c.Password = "(given)"
	}
	return c
}

// detach undoes attach, even if attach failed partway.
func (r *run) detach() error {
	for _, s := range r.sides {
		s.Close()
	}
	var errs []error
	for _, s := range r.started {
		errs = append(errs, s.Stop())
	}
	return errors.Join(errs...)
}

func (r *run) runAll(ctx context.Context) error {
	if r.cfg.WatchLatency {
		return r.watch(ctx)
	}
	timed, fill, idle, err := r.cfg.plan(r.cfg.shape())
	if err != nil {
		return err
	}
	if idle { // first, before other workloads grow the servers' memory
		if err := r.idle(ctx); err != nil {
			return err
		}
	}
	if fill {
		if err := r.fill(ctx); err != nil {
			return err
		}
	}
	rounds := time.Duration((r.cfg.Warmup + r.cfg.Rounds) * len(r.sides))
	estimate := rounds * r.cfg.Duration
	if r.cfg.Requests > 0 {
		estimate = 0
	}
	r.progress.plan(len(timed)*len(r.cfg.Pipelines), estimate)
	for _, w := range timed {
		if err := r.workload(ctx, w); err != nil {
			return err
		}
	}
	return nil
}

// note adds a note to the report, unless the report already has it.
func (r *run) note(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	if !slices.Contains(r.report.Notes, text) {
		r.report.Notes = append(r.report.Notes, text)
	}
}

// flush empties all sides if Config.Flush is set.
func (r *run) flush() error {
	if !r.cfg.Flush {
		return nil
	}
	for _, s := range r.sides {
		if err := s.Flush(); err != nil {
			return err
		}
	}
	return nil
}
