package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/troupedb/troupe/bench/load/report"
	"github.com/troupedb/troupe/bench/load/target"
)

// Run takes the measurements that cfg describes. It writes the table to stdout, progress to stderr, and the JSON report
// and the chart to their files. The loss of a key is an error. After an error or a cancellation of ctx, Run still
// prints the finished measurements. All nodes have exited when it returns.
func Run(ctx context.Context, cfg Config, stdout, stderr io.Writer) error {
	p, err := cfg.plan()
	if err != nil {
		return err
	}
	files, err := report.CreateFiles(cfg.Out, cfg.Chart)
	if err != nil {
		return err
	}
	defer files.Discard()

	r := &run{cfg: cfg, plan: p, stderr: stderr, report: report.Scale{
		Format: report.FormatVersion, Started: time.Now(), Machine: report.ThisMachine(), Settings: cfg,
		Builds: newBuilds(cfg.Binaries),
	}}
	err = r.measureAll(ctx)
	if err != nil && ctx.Err() != nil {
		err = ctx.Err() // Ctrl-C also reaches the nodes, so the cancellation explains any other error.
	}
	r.report.Incomplete = err != nil
	if len(r.report.Builds[0].Clusters) == 0 {
		return err
	}
	tableErr := r.report.WriteTable(stdout)
	if err != nil && ctx.Err() == nil {
		return errors.Join(err, tableErr) // The files of an earlier run survive a failed one.
	}
	return errors.Join(err, tableErr, files.Write(&r.report))
}

// run holds the state of a run.
type run struct {
	cfg    Config
	plan   plan
	stderr io.Writer
	report report.Scale
}

// newBuilds names each binary after its file, and numbers the files that have the same name.
func newBuilds(binaries []string) (builds []*report.Build) {
	seen := map[string]int{}
	for _, path := range binaries {
		name := filepath.Base(path)
		if seen[name]++; seen[name] > 1 {
			name = fmt.Sprintf("%s #%d", name, seen[name])
		}
		builds = append(builds, &report.Build{Name: name})
	}
	return builds
}

// note adds a note to the report, unless the report already has it.
func (r *run) note(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(r.report.Notes, text) {
		r.report.Notes = append(r.report.Notes, text)
	}
}

func (r *run) measureAll(ctx context.Context) error {
	for _, nodes := range slices.Sorted(slices.Values(r.cfg.Sizes)) {
		for i, build := range r.report.Builds {
			t := &trial{run: r, name: fmt.Sprintf("cluster of %d", nodes)}
			if len(r.report.Builds) > 1 {
				t.name = build.Name + ", " + t.name
			}
			if err := t.measure(ctx, r.cfg.Binaries[i], nodes, build); err != nil {
				return fmt.Errorf("%s: %w", t.name, err)
			}
		}
	}
	return nil
}

// trial holds the state of the measurements on one cluster.
type trial struct {
	*run
	name    string // for progress and errors
	cluster *target.TroupeCluster
	group   target.Group // the nodes that formed the cluster
	// countsTraffic is false if this system cannot count the traffic between nodes.
	countsTraffic bool
	idle          usage // of the whole cluster
	result        *report.Cluster
}

// progress reports a step of the trial.
func (t *trial) progress(format string, args ...any) {
	fmt.Fprintf(t.stderr, "%s: %s\n", t.name, fmt.Sprintf(format, args...))
}

// measure starts a cluster, adds its results to build as they become available, and kills the cluster.
func (t *trial) measure(ctx context.Context, binary string, nodes int, build *report.Build) (err error) {
	t.result = &report.Cluster{Nodes: nodes, Shards: t.cfg.shards(nodes)}
	t.progress("starting with %d shards", t.result.Shards)
	// Splits and moves because of load would disturb the measurements. Each node has one event loop, because the nodes
	// share the cores, and so that the size of their batches does not depend on the machine.
	launch := target.TroupeLaunch(binary, "--shards="+strconv.Itoa(t.result.Shards), "--auto-split=no",
		"--rebalance-min-ops=0", "--io-threads=1")
	begin := time.Now()
	if t.cluster, err = target.StartTroupe(launch, nodes); err != nil {
		return err
	}
	defer func() {
		t.group.Close()
		if exited := t.cluster.Exited(); err != nil && exited != nil {
			err = exited // It is the cause of the other error.
		}
		err = errors.Join(err, t.cluster.Close())
	}()
	formed, err := t.awaitSettled(ctx)
	if err != nil {
		return err
	}
	t.result.FormSeconds = report.Value(formed.at.Sub(begin).Seconds())
	if err := t.attach(ctx); err != nil {
		return err
	}
	if err := t.measureIdle(ctx, formed.status); err != nil {
		return err
	}
	build.Version, build.Clusters = t.group.Version(), append(build.Clusters, t.result)
	for _, l := range t.plan.loads {
		if err := t.measureLoad(ctx, l); err != nil {
			return fmt.Errorf("%s: %w", l.Load, err)
		}
	}
	after, err := t.awaitSettled(ctx)
	if err != nil {
		return err
	}
	if !slices.EqualFunc(formed.status.Shards, after.status.Shards, sameAssignment) {
		t.note("%s: shards moved or failed over during the measurements, probably because the machine is overloaded; "+
			"the costs may be too high", t.name)
	}
	if !t.plan.join {
		return nil
	}
	return t.measureChanges(ctx)
}

// attach connects to every node, and finds out what this system can measure.
func (t *trial) attach(ctx context.Context) error {
	for _, e := range t.cluster.Endpoints() {
		s, err := target.Attach(ctx, e, 0)
		if err != nil {
			return err
		}
		t.group.Servers = append(t.group.Servers, s)
	}
	switch t.group.Source() {
	case target.SourceInfo:
		t.note("CPU time and memory come from INFO, because the kernel's figures are not available")
	case target.SourceNone:
		t.note("CPU time was not measured, because neither the kernel nor INFO provides it")
	}
	traffic, err := t.cluster.Traffic()
	if err == nil && traffic.Packets == 0 && t.result.Nodes > 1 {
		err = errors.New("the kernel reports no packets between the nodes, although they have formed a cluster")
	}
	t.countsTraffic = err == nil
	if err != nil {
		t.note("packets and bytes were not counted: %v", err)
	}
	return nil
}
