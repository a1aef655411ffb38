package main

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/troupedb/troupe/bench/load/report"
)

// The generated files, relative to the root of the repository.
const (
	resultsPath      = "bench/publish/results.json"
	pagePath         = "docs/benchmarks.md"
	summaryChartPath = "docs/images/performance.svg"
	scaleChartPath   = "docs/images/scale.svg"
)

// results is the content of the file of results.
type results struct {
	Origin origin
	Runs   map[string]result // by the name of the run
}

// origin is what all results in a file must have in common.
type origin struct {
	Commit        string
	Machine       report.Machine
	CPU           string
	Host          string // a hash that tells machines of the same type apart
	Redis, Valkey string // versions
	Smoke         bool   `json:",omitempty"`
}

// result is the outcome of one run.
type result struct {
	Started       time.Time
	Seconds       int
	Module        string        `json:",omitempty"` // the name and version of the module that Redis loaded
	MissingModule string        `json:",omitempty"` // if it is set, nothing was measured
	Entries       []entry       `json:",omitempty"`
	Scale         *report.Scale `json:",omitempty"`
}

// entry holds the medians of one load on one server.
type entry struct {
	Load     string
	Pipeline int `json:",omitempty"`
	Server   string
	Values   values
}

type values map[metric]float64

type metric string

const (
	cpuMicros   metric = "cpu_us"
	throughput  metric = "ops_per_second"
	p50Millis   metric = "p50_ms"
	p99Millis   metric = "p99_ms"
	recall      metric = "recall"
	emptyMiB    metric = "empty_mib"
	fullMiB     metric = "full_mib"
	bytesEach   metric = "bytes_each"
	seconds     metric = "seconds"
	longestWait metric = "longest_wait_ms"
)

// currentOrigin fails if the work tree differs from its commit in more than the generated files.
func currentOrigin(ctx context.Context, o options) (origin, error) {
	if o.redis == "" || o.valkey == "" {
		return origin{}, errors.New("--redis and --valkey are required; bench/publish/run installs and passes them")
	}
	var errs []error
	ask := func(args ...string) string {
		text, err := exec.CommandContext(ctx, args[0], args[1:]...).Output()
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", strings.Join(args, " "), err))
		}
		return strings.TrimSpace(string(text))
	}
	changes := ask("git", "status", "--porcelain", "--", ":!"+resultsPath, ":!"+pagePath, ":!"+summaryChartPath,
		":!"+scaleChartPath)
	if changes != "" && !o.smoke {
		return origin{}, fmt.Errorf("results must belong to a commit, so commit or remove these changes:\n%s", changes)
	}
	version := regexp.MustCompile(`\d+\.\d+\.\d+`)
	id, _ := os.ReadFile("/etc/machine-id") // A container may have only a host name.
	here := origin{
		Commit:  ask("git", "rev-parse", "HEAD"),
		Machine: report.ThisMachine(),
		CPU:     ask("sh", "-c", "LC_ALL=C lscpu | sed -n 's/^ *Model name://p'"),
		Host:    fmt.Sprintf("%.4x", sha256.Sum256(append(id, ask("uname", "-nr")...))),
		Redis:   version.FindString(ask(o.redis, "--version")),
		Valkey:  version.FindString(ask(o.valkey, "--version")),
		Smoke:   o.smoke,
	}
	return here, errors.Join(errs...)
}

// resume returns the results that have been saved so far. It fails if they have another origin.
func resume(path string, here origin) (*results, error) {
	saved, err := readJSON[results](path)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return &results{Origin: here, Runs: map[string]result{}}, nil
	case err == nil && saved.Origin != here:
		return nil, fmt.Errorf("%s is from another commit, machine or setup; delete it to start again\n"+
			"saved: %+v\nnow:   %+v", path, saved.Origin, here)
	}
	return &saved, err
}

// pending returns the runs of the given pieces, or of all, that are still to be measured.
func (s *results) pending(o options, pieces []string) (runs []run) {
	for _, p := range plan() {
		if len(pieces) > 0 && !slices.Contains(pieces, p.name) {
			continue
		}
		for _, r := range p.runs {
			if saved, ok := s.Runs[r.name]; !ok || o.again || o.modules[saved.MissingModule] != "" {
				runs = append(runs, r)
			}
		}
	}
	return runs
}

// save replaces the file atomically, so that an interruption loses no earlier result.
func (s *results) save(path string) error {
	text, err := json.MarshalIndent(s, "", "\t")
	if err != nil {
		return err
	}
	if err := os.WriteFile(path+".new", append(text, '\n'), 0o644); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}

func readJSON[T any](path string) (v T, err error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return v, err
	}
	if err := json.Unmarshal(text, &v); err != nil {
		return v, fmt.Errorf("%s: %w", path, err)
	}
	return v, nil
}
