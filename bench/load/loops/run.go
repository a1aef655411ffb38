package loops

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"strconv"

	"github.com/troupedb/troupe/bench/load/drive"
	"github.com/troupedb/troupe/bench/load/report"
	"github.com/troupedb/troupe/bench/load/target"
)

// Run runs the benchmark that cfg describes. It writes the table to stdout, and progress to stderr. If it fails or ctx
// is cancelled, it still reports the finished workloads.
func Run(ctx context.Context, cfg Config, stdout, stderr io.Writer) error {
	result, err := Measure(ctx, cfg, stderr)
	if len(result.Rows) == 0 {
		return err
	}
	return errors.Join(err, result.WriteTable(stdout))
}

// Measure is like Run, but returns the results instead of printing them.
func Measure(ctx context.Context, cfg Config, stderr io.Writer) (report.Loops, error) {
	if err := cfg.validate(); err != nil {
		return report.Loops{}, err
	}
	loads, err := cfg.loads()
	if err != nil {
		return report.Loops{}, err
	}
	// With more threads than it needs, the client would waste CPU time on waking them.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS((cfg.Loops + loopsPerClientThread - 1) / loopsPerClientThread))
	result := report.Loops{Machine: report.ThisMachine(), Loops: cfg.Loops, Pipeline: cfg.Pipeline}
	for i := 0; i < len(loads) && err == nil; i++ {
		fmt.Fprintf(stderr, "%s (%d of %d)\n", loads[i].Name, i+1, len(loads))
		err = measure(ctx, &cfg, loads[i], &result)
	}
	return result, err
}

// measure starts the three setups, adds a row for one load to result, and stops them. Every load gets new nodes, so
// that its result does not depend on the keys that earlier loads have written.
func measure(ctx context.Context, cfg *Config, l load, result *report.Loops) (err error) {
	one, several, control := &setup{nodes: 1, loops: 1}, &setup{nodes: 1, loops: cfg.Loops, shards: cfg.Shards},
		&setup{nodes: cfg.Loops, loops: 1}
	defer func() { err = errors.Join(err, one.stop(), several.stop(), control.stop()) }()
	for _, s := range []*setup{one, several, control} {
		if err := s.start(ctx, cfg, l); err != nil {
			return err
		}
	}
	rounds := make([]report.LoopsRound, 1+cfg.Rounds) // The first round warms up.
	for i := range rounds {
		r := &rounds[i]
		if r.OneLoop, err = one.round(ctx, cfg); err != nil {
			return err
		}
		if r.SeveralLoops, err = several.round(ctx, cfg); err != nil {
			return err
		}
		if r.Control, err = control.round(ctx, cfg); err != nil {
			return err
		}
	}
	if err := errors.Join(one.checkReplies(), several.checkReplies(), control.checkReplies()); err != nil {
		return fmt.Errorf("%s: %w", l.Name, err)
	}
	result.Version = several.group.Version()
	result.Rows = append(result.Rows, report.LoopsRow{Workload: l.Name, Rounds: rounds[1:]})
	result.Shards, err = several.group.Servers[0].InfoCount("troupe_shards")
	return err
}

// setup is a number of independent nodes, and the clients that are connected to them.
type setup struct {
	nodes, loops int
	shards       int // 0 leaves the choice to the nodes

	started []*target.Started
	group   target.Group // the servers of all elements of started
	session drive.Session

	earlierErrors int64 // error replies before the first round, such as LOADING
}

func (s *setup) start(ctx context.Context, cfg *Config, l load) (err error) {
	// A split during a round would change what is being measured.
	flags := []string{"--io-threads=" + strconv.Itoa(s.loops), "--auto-split=no"}
	if s.shards > 0 {
		flags = append(flags, "--shards="+strconv.Itoa(s.shards))
	}
	if l.persistent {
		flags = append(flags, target.LogFlags()...)
	}
	job := drive.Job{
		Workload: l.Workload, Shape: cfg.shape(), Pipeline: cfg.Pipeline, Clients: clientsPerLoop * cfg.Loops,
	}
	for range s.nodes {
		node, err := target.StartNodes(ctx, "node", target.TroupeLaunch(cfg.Binary, flags...), 1)
		if err != nil {
			return err
		}
		s.started = append(s.started, node)
		s.group.Servers = append(s.group.Servers, node.Servers...)
		s.group.Endpoints = append(s.group.Endpoints, node.Endpoints...)
		job.Endpoints = node.Endpoints
		if l.Prefill != nil {
			if _, err := (drive.Builtin{}).Prefill(ctx, job, *l.Prefill); err != nil {
				return err
			}
		}
	}
	if s.earlierErrors, err = s.errorReplies(); err != nil {
		return err
	}
	job.Endpoints = s.group.Endpoints
	s.session, err = drive.Replay{}.Open(ctx, job)
	return err
}

func (s *setup) stop() (err error) {
	if s.session != nil {
		s.session.Close()
	}
	for _, node := range s.started {
		err = errors.Join(err, node.Stop())
	}
	return err
}

func (s *setup) round(ctx context.Context, cfg *Config) (report.Throughput, error) {
	from, err := s.group.Meter()
	if err != nil {
		return report.Throughput{}, err
	}
	out, err := s.session.Round(ctx, drive.Limit{Duration: cfg.Duration})
	if err != nil {
		return report.Throughput{}, err
	}
	to, err := s.group.Meter()
	if err != nil {
		return report.Throughput{}, err
	}
	seconds := out.Elapsed.Seconds()
	return report.Throughput{
		OpsPerSecond: float64(out.Requests) / seconds, Cores: s.group.CPU(from, to).Seconds() / seconds,
	}, nil
}

// errorReplies returns the number of error replies that the nodes have sent so far.
func (s *setup) errorReplies() (sum int64, err error) {
	for _, server := range s.group.Servers {
		n, err := server.InfoCount("total_error_replies")
		if err != nil {
			return 0, err
		}
		sum += n
	}
	return sum, nil
}

// checkReplies returns an error if a node has sent an error reply during the rounds, which the client cannot notice.
func (s *setup) checkReplies() error {
	n, err := s.errorReplies()
	if err == nil && n > s.earlierErrors {
		return fmt.Errorf("nodes with %d event loops sent %d error replies", s.loops, n-s.earlierErrors)
	}
	return err
}
