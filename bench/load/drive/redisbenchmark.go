package drive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/troupedb/troupe/bench/load/target"
	"github.com/troupedb/troupe/bench/load/workload"
)

const (
	// alivePoll is how often the server is checked while redis-benchmark runs, because redis-benchmark waits forever
	// for a dead server.
	alivePoll = 2 * time.Second
	// benchmarkGrace is how long a cancelled redis-benchmark has to exit.
	benchmarkGrace = 2 * time.Second
)

// RedisBenchmark runs the redis-benchmark binary at Path for each round.
type RedisBenchmark struct {
	Path string
}

// Name returns "redis-benchmark".
func (RedisBenchmark) Name() string { return "redis-benchmark" }

// Supports reports whether redis-benchmark can run a job. redis-benchmark sends only single commands to one address. It
// also draws each random number independently and from one range, so it cannot fill in the placeholders for a hash tag,
// a member or a collection that is drawn once.
func (RedisBenchmark) Supports(job Job) bool {
	if len(job.Workload.Request) != 1 || len(job.Endpoints) != 1 || job.Slots != nil {
		return false
	}
	return !slices.ContainsFunc(job.Workload.Request[0], func(arg string) bool {
		return strings.Contains(arg, workload.TagPlaceholder) || strings.Contains(arg, workload.MemberPlaceholder) ||
			strings.Contains(arg, workload.SamePlaceholder)
	})
}

// Open locates the binary. It does not connect, because redis-benchmark reconnects in every round.
func (d RedisBenchmark) Open(_ context.Context, job Job) (Session, error) {
	path, err := exec.LookPath(d.Path)
	if err != nil {
		return nil, fmt.Errorf("--driver redis-benchmark needs %s; install redis-tools (apt-get install redis-tools) "+
			"or use --driver builtin (%w)", d.Path, err)
	}
	if !d.Supports(job) {
		return nil, fmt.Errorf("redis-benchmark cannot send %s to %s, because that needs several commands, several "+
			"addresses or other placeholders; use --driver builtin", job.Workload.Name, job.addresses())
	}
	return benchmarkSession{path: path, job: job}, nil
}

type benchmarkSession struct {
	path string
	job  Job
}

func (benchmarkSession) Close() {}

// Round runs redis-benchmark once. The limit must specify Requests, which is rounded up to whole pipelines so that the
// number sent equals the number counted.
func (s benchmarkSession) Round(ctx context.Context, limit Limit) (Outcome, error) {
	if limit.Requests <= 0 {
		return Outcome{}, errors.New("redis-benchmark needs a number of requests; set --requests")
	}
	p := int64(s.job.Pipeline)
	requests := (limit.Requests + p - 1) / p * p
	args, err := s.args(requests)
	if err != nil {
		return Outcome{}, err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	monitorDone := make(chan struct{})
	go func() {
		defer close(monitorDone)
		monitorServer(ctx, cancel, s.job.Endpoints[0])
	}()
	defer func() { cancel(nil); <-monitorDone }()

	var stdout, stderr bytes.Buffer
	cmd := exec.CommandContext(ctx, s.path, args...)
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = &stdout, &stderr, benchmarkGrace
	err = cmd.Run()
	if cause := context.Cause(ctx); cause != nil {
		return Outcome{}, cause
	}
	if err != nil {
		return Outcome{}, fmt.Errorf("redis-benchmark for %s at %s: %w: %s",
			s.job.Workload.Name, s.job.Endpoints[0].Addr, err, bytes.TrimSpace(stderr.Bytes()))
	}
	out, err := parseBenchmark(stdout.String())
	if err != nil {
		return Outcome{}, fmt.Errorf("redis-benchmark for %s: %w", s.job.Workload.Name, err)
	}
	out.Requests = requests
	if s.job.Progress != nil {
		s.job.Progress.Add(requests)
	}
	return out, nil
}

// monitorServer cancels the round when the server stops accepting connections.
func monitorServer(ctx context.Context, cancel context.CancelCauseFunc, e target.Endpoint) {
	tick := time.NewTicker(alivePoll)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		c, err := e.Dial(ctx)
		if err == nil {
			c.Close()
			continue
		}
		cancel(fmt.Errorf("the server became unreachable while redis-benchmark was running: %w", err))
		return
	}
}

// args returns the arguments for redis-benchmark. It selects a built-in test if there is an equivalent one, and passes
// the command otherwise. It avoids --csv, because that output lacks p99.9.
func (s benchmarkSession) args(requests int64) ([]string, error) {
	host, port, err := net.SplitHostPort(s.job.Endpoints[0].Addr)
	if err != nil {
		return nil, fmt.Errorf("address %q: %w", s.job.Endpoints[0].Addr, err)
	}
	w := s.job.Workload
	args := []string{
		"-h", host, "-p", port,
		"-c", strconv.Itoa(s.job.Clients),
		"-n", strconv.FormatInt(requests, 10),
		"-P", strconv.Itoa(s.job.Pipeline),
	}
	if s.job.Endpoints[0].Password != "" {
		args = append(args, "-a", s.job.Endpoints[0].Password)
	}
	if s.job.Endpoints[0].Username != "" {
		args = append(args, "--user", s.job.Endpoints[0].Username)
	}
	if w.RedisBenchmarkTest != "" {
		return append(args,
			"-r", strconv.FormatUint(s.job.Shape.Keys, 10),
			"-d", strconv.Itoa(s.job.Shape.ValueSize),
			"-t", w.RedisBenchmarkTest), nil
	}
	args = append(args, "-r", strconv.FormatUint(s.job.Shape.SpaceSize(w.Draws), 10))
	for _, word := range w.Request[0] {
		args = append(args, strings.ReplaceAll(word, workload.CollectionPlaceholder, workload.KeyPlaceholder))
	}
	return args, nil
}

var (
	percentileLine = regexp.MustCompile(`^[\d.]+% <= ([\d.]+) milliseconds \(cumulative count (\d+)\)$`)
	throughputLine = regexp.MustCompile(`^throughput summary: ([\d.]+|inf) requests per second$`)
	completedLine  = regexp.MustCompile(`^(\d+) requests completed in [\d.]+ seconds$`)
	// summaryLine holds avg, min, p50, p95, p99 and max in milliseconds.
	summaryLine = regexp.MustCompile(`^[\d.]+ +[\d.]+ +([\d.]+) +[\d.]+ +([\d.]+) +([\d.]+)$`)
)

// point is one line of redis-benchmark's percentile distribution: the number of requests that finished within a
// latency.
type point struct {
	count   int64
	latency time.Duration
}

// summary holds what parseBenchmark has parsed so far.
type summary struct {
	completed      float64
	rate           float64
	latency        Latency // without P999, which is derived from points
	points         []point
	inCumulative   bool // parsing the "Cumulative distribution" section, which repeats the points
	foundLatencies bool
}

// parseBenchmark parses redis-benchmark's full output, whose progress lines end in a bare carriage return.
func parseBenchmark(text string) (Outcome, error) {
	var s summary
	for line := range strings.Lines(strings.ReplaceAll(text, "\r", "\n")) {
		if err := s.parseLine(strings.TrimSpace(line)); err != nil {
			return Outcome{}, err
		}
	}
	if s.rate <= 0 || s.completed <= 0 || len(s.points) == 0 || !s.foundLatencies {
		return Outcome{}, fmt.Errorf("no summary in the output: %.400q", text)
	}
	if math.IsInf(s.rate, 1) {
		return Outcome{}, errors.New("the round was shorter than redis-benchmark's 1 ms resolution; raise --requests")
	}
	s.latency.P999 = percentile(s.points, 0.999)
	return Outcome{
		Elapsed: time.Duration(s.completed / s.rate * float64(time.Second)),
		Latency: s.latency,
	}, nil
}

func (s *summary) parseLine(line string) error {
	if strings.HasPrefix(line, "Cumulative distribution") {
		s.inCumulative = true
	}
	if m := completedLine.FindStringSubmatch(line); m != nil {
		return parseFloats(line, m[1:], &s.completed)
	}
	if m := throughputLine.FindStringSubmatch(line); m != nil {
		return parseFloats(line, m[1:], &s.rate)
	}
	if m := summaryLine.FindStringSubmatch(line); m != nil {
		var p50, p99, highest float64
		err := parseFloats(line, m[1:], &p50, &p99, &highest)
		s.latency = Latency{P50: millis(p50), P99: millis(p99), Max: millis(highest)}
		s.foundLatencies = err == nil
		return err
	}
	if m := percentileLine.FindStringSubmatch(line); m != nil && !s.inCumulative {
		var took, count float64
		err := parseFloats(line, m[1:], &took, &count)
		s.points = append(s.points, point{count: int64(count), latency: millis(took)})
		return err
	}
	return nil
}

func parseFloats(line string, texts []string, into ...*float64) error {
	for i, text := range texts {
		n, err := strconv.ParseFloat(text, 64)
		if err != nil {
			return fmt.Errorf("parsing line %q: %w", line, err)
		}
		*into[i] = n
	}
	return nil
}

func millis(ms float64) time.Duration { return time.Duration(ms * float64(time.Millisecond)) }

// percentile returns the lowest listed latency that covers the given share of the requests. redis-benchmark lists fixed
// percentiles, so the result is an upper bound.
func percentile(points []point, share float64) time.Duration {
	total := points[len(points)-1].count
	for _, p := range points {
		if float64(p.count) >= share*float64(total) {
			return p.latency
		}
	}
	return points[len(points)-1].latency
}
