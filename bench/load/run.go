package load

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/troupedb/troupe/bench/load/report"
	"github.com/troupedb/troupe/bench/load/search"
	"github.com/troupedb/troupe/bench/load/target"
)

// spareClients is the number of connections that a peer must accept in addition to the load: control connections
// and prefill connections.
const spareClients = 100

// Run runs the benchmark that cfg describes. It writes the table to stdout, progress to stderr, and the JSON report and
// the chart to their files. If ctx is cancelled, Run still reports the finished measurements and returns the context's
// error.
func Run(ctx context.Context, cfg Config, stdout, stderr io.Writer) (err error) {
	if err := cfg.Validate(); err != nil {
		return err
	}
	files, err := report.CreateFiles(cfg.Out, cfg.Chart)
	if err != nil {
		return err
	}
	defer files.Discard()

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
	if err := files.Write(&r.report); err != nil {
		return err
	}
	return runErr
}

// run holds the state of a benchmark run.
type run struct {
	cfg      Config
	progress *progress
	sides    []*side       // the target comes first
	sent     []sentCommand // commands sent to the target
	stdout   io.Writer
	report   report.Report
}

// side is one store in the comparison (the target or a peer), with the options that its clients use.
type side struct {
	*target.Group
	started   *target.Started // nil unless this run started the servers
	tls       *target.TLS
	redisPeer bool
	slotAware bool
	hashTags  bool
	roundTrip time.Duration // measured without load
}

// waitForReplicas waits until the side's asynchronous replicas have caught up. It does nothing if this run did not
// start the servers.
func (s *side) waitForReplicas(ctx context.Context) error {
	if s.started == nil {
		return nil
	}
	return s.started.WaitForReplicas(ctx)
}

func (r *run) attach(ctx context.Context) (err error) {
	if r.cfg.Encrypt != EncryptNone {
		if r.cfg.Launch.TLS, err = target.NewTLS(r.cfg.Encrypt == EncryptAll); err != nil {
			return err
		}
	}
	c := r.cfg
	if err := r.attachTarget(ctx); err != nil {
		return err
	}
	if err := requireEmpty(r.sides[0].Group, c.Flush); err != nil {
		return err
	}
	for _, peer := range c.Peers {
		if err := r.startPeer(ctx, peer); err != nil {
			return err
		}
	}
	if err := r.measureRoundTrips(); err != nil {
		return err
	}
	r.report = report.Report{
		Format:   report.FormatVersion,
		Started:  time.Now(),
		Machine:  report.ThisMachine(),
		Settings: c.redacted(),
		Target:   describe(r.sides[0]),
	}
	for _, p := range r.sides[1:] {
		r.report.Peers = append(r.report.Peers, describe(p))
	}
	for _, s := range r.sides {
		if len(s.Unreachable) > 0 {
			r.note("CPU and memory exclude %v, which the %s lists as members but which are unreachable from here",
				s.Unreachable, s.Name)
		}
	}
	return nil
}

// measureRoundTrips measures the round trip to each side, and verifies that it includes Config.RTT.
func (r *run) measureRoundTrips() (err error) {
	for _, s := range r.sides {
		if s.roundTrip, err = s.Servers[0].RoundTrip(); err != nil {
			return err
		}
		if s.roundTrip < r.cfg.RTT {
			return fmt.Errorf("--rtt %v is not in effect: the %s responds in %v", r.cfg.RTT, s.Name, s.roundTrip)
		}
	}
	return nil
}

// attachTarget adds the target as the first side. It starts the target's nodes if Config.TargetNodes is set.
func (r *run) attachTarget(ctx context.Context) (err error) {
	c := r.cfg
	s := &side{tls: c.Launch.TLS, slotAware: c.SlotAware, hashTags: c.HashTags}
	if c.TargetNodes > 0 {
		if s.started, err = c.startNodes(ctx, "target", c.TargetNodes); err != nil {
			return err
		}
		s.Group = s.started.Group
	} else {
		var endpoints []target.Endpoint
		for _, addr := range c.Addrs {
			endpoints = append(endpoints, target.Endpoint{Addr: addr, Username: c.Username, Password: c.Password})
		}
		if s.Group, err = target.AttachGroup(ctx, "target", endpoints, c.TargetPID); err != nil {
			return err
		}
	}
	r.sides = []*side{s}
	return nil
}

// startNodes starts a cluster of n nodes, of which only the configured gateways receive load.
func (c Config) startNodes(ctx context.Context, name string, n int) (*target.Started, error) {
	s, err := target.StartNodes(ctx, name, c.Launch, n)
	if err == nil && c.Gateways > 0 {
		s.Endpoints = s.Endpoints[:c.Gateways]
	}
	if err == nil && c.Placement != placementSparse {
		if err := s.SetPlacement(ctx, c.Placement); err != nil {
			return nil, errors.Join(err, s.Stop())
		}
	}
	return s, err
}

// startPeer starts one peer and names it after its product and version. A Troupe peer gets the same number of nodes and
// the same client options as the target, and is named after its binary, because two builds often share a version.
func (r *run) startPeer(ctx context.Context, peer string) (err error) {
	c := r.cfg
	kind, binary, _ := parsePeer(peer)
	maxClients := max(c.Clients, c.IdleClients) + spareClients
	plain := strings.HasPrefix(peer, plainPrefix)
	if plain {
		c.Launch.TLS = nil
	}
	s := &side{tls: c.Launch.TLS, redisPeer: kind != PeerTroupe, hashTags: c.HashTags}
	switch kind {
	case PeerRedis:
		s.started, err = target.StartPeer(ctx, peer, binary, maxClients, s.tls, c.PeerModules...)
	case PeerReplicated:
		s.started, err = target.StartReplicatedPeer(ctx, peer, binary, c.PeerReplicas, maxClients, s.tls)
	case PeerCluster:
		s.slotAware, s.hashTags = true, true
		s.started, err = target.StartCluster(ctx, peer, binary, c.PeerReplicas, maxClients, s.tls)
	case PeerTroupe:
		s.slotAware, c.Launch.Program = c.SlotAware, binary
		s.started, err = c.startNodes(ctx, peer, len(r.sides[0].Servers))
	}
	if err != nil {
		return fmt.Errorf("starting peer %s: %w", peer, err)
	}
	s.Group = s.started.Group
	name := s.Version()
	switch kind {
	case PeerReplicated, PeerCluster:
		name += " " + kind
	case PeerTroupe:
		name = filepath.Base(binary)
	}
	if plain {
		name = plainPrefix + name
	}
	s.Name = r.uniqueName(name)
	r.sides = append(r.sides, s)
	return nil
}

// uniqueName returns name, with a number appended if a side already has that name.
func (r *run) uniqueName(name string) string {
	unique := name
	for n := 2; slices.ContainsFunc(r.sides, func(s *side) bool { return s.Name == unique }); n++ {
		unique = fmt.Sprintf("%s #%d", name, n)
	}
	return unique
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
		return fmt.Errorf("the server at %s already holds %d keys; use an empty server, or pass --flush to delete "+
			"all of its data", t.Addr(), n)
	}
	return nil
}

func describe(s *side) report.Server {
	server := report.Server{
		Name: s.Name, Addr: s.Addr(), Version: s.Version(), TLS: s.tls.Links(),
		PIDs: s.PIDs(), CPUSource: s.Source(), SlotAware: s.slotAware, RoundTripMicros: micros(s.roundTrip),
	}
	if s.started != nil {
		server.Replicas = s.started.Replicas
	}
	return server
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
	var errs []error
	for _, s := range r.sides {
		if s.started == nil {
			s.Close()
		} else {
			errs = append(errs, s.started.Stop())
		}
	}
	return errors.Join(append(errs, r.cfg.Launch.TLS.Close())...)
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
	hot := r.cfg.hotKeyWorkloads()
	r.progress.plan(len(timed)*len(r.cfg.Pipelines)+len(hot)+len(r.cfg.searchWorkloads(search.Suites()...)), estimate)
	for _, w := range timed {
		if err := r.runWorkload(ctx, w); err != nil {
			return err
		}
	}
	for _, w := range hot {
		if err := r.runHotKeys(ctx, w); err != nil {
			return err
		}
	}
	for _, suite := range search.Suites() {
		if err := r.runSearch(ctx, suite); err != nil {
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
func (r *run) flush(ctx context.Context) error {
	if !r.cfg.Flush {
		return nil
	}
	for _, s := range r.sides {
		if err := s.Flush(); err != nil {
			return err
		}
		if err := s.waitForReplicas(ctx); err != nil {
			return err
		}
	}
	return nil
}
