package main

import (
	"context"
	"debug/buildinfo"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// runTimeout ends a run that hangs. The longest one takes a few minutes.
const runTimeout = 10 * time.Minute

// workspace is a temporary directory with the programs that the runs start.
type workspace struct {
	options
	dir string
}

// measureAll saves the result of each run. A run that fails does not keep the later ones from running.
func measureAll(ctx context.Context, o options, runs []run, saved *results) error {
	if len(runs) == 0 {
		return nil
	}
	dir, err := os.MkdirTemp("", "troupe-publish-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	w := &workspace{o, dir}
	if err := w.prepare(ctx, runs); err != nil {
		return err
	}
	var failures []error
	for i, r := range runs {
		fmt.Printf("\n== %s (%d of %d)\n", r.name, i+1, len(runs))
		began := time.Now()
		measured, err := w.measure(ctx, r)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			failures = append(failures, fmt.Errorf("%s: %w", r.name, err))
			continue
		}
		measured.Started, measured.Seconds = began.UTC().Truncate(time.Second), int(time.Since(began).Seconds())
		saved.Runs[r.name] = measured
		if err := saved.save(o.results); err != nil {
			return err
		}
	}
	return errors.Join(failures...)
}

func (w *workspace) measure(ctx context.Context, r run) (result, error) {
	if r.module != "" && w.modules[r.module] == "" {
		fmt.Printf("Not measured, because --module %s=PATH is missing.\n", r.module)
		return result{MissingModule: r.module}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, runTimeout)
	defer cancel()
	return r.measure(w, ctx, r)
}

func (w *workspace) path(name string) string { return filepath.Join(w.dir, name) }

// prepare builds the programs, and writes the scripts of the variants.
func (w *workspace) prepare(ctx context.Context, runs []run) error {
	for _, name := range []string{"TROUPE_SHARDS", "TROUPE_REPLICATION_FACTOR"} {
		if os.Getenv(name) != "" {
			return fmt.Errorf("unset %s, because it would change the results", name)
		}
	}
	for name, path := range w.modules {
		known := slices.ContainsFunc(moduleRuns(), func(r run) bool { return r.module == name })
		if _, err := os.Stat(path); err != nil || !known || !filepath.IsAbs(path) {
			return fmt.Errorf("--module %s=%s: expected a name from --help and a file's absolute path", name, path)
		}
	}
	for name, line := range variants {
		if err := os.WriteFile(w.path(name), []byte("#!/bin/sh\nexec "+line+"\n"), 0o755); err != nil {
			return err
		}
	}
	if err := w.execute(ctx, "go", "build", "-trimpath", "-o", w.dir, "./cmd/troupe", "./bench/scale"); err != nil {
		return err
	}
	switch {
	case w.baseline != "":
		return checkBaseline(w.baseline)
	case slices.ContainsFunc(runs, func(r run) bool { return strings.Contains(r.peers, "baseline") }):
		return w.buildBaseline(ctx)
	}
	return nil
}

func checkBaseline(path string) error {
	build, err := buildinfo.ReadFile(path)
	if err != nil {
		return fmt.Errorf("--baseline: %w", err)
	}
	text := build.String()
	if !strings.Contains(text, "vcs.revision="+baselineCommit) || !strings.Contains(text, "vcs.modified=false") {
		return fmt.Errorf("--baseline %s: not built from a clean checkout of commit %s", path, baselineCommit)
	}
	return nil
}

func (w *workspace) buildBaseline(ctx context.Context) error {
	w.baseline = w.path("source/troupe")
	return w.execute(ctx, "sh", "-c",
		`git archive --prefix source/ "$1" | tar -xC "$2" && go build -C "$2/source" -trimpath ./cmd/troupe`,
		"sh", baselineCommit, w.dir)
}

// execute runs a program in the environment that the variants need.
func (w *workspace) execute(ctx context.Context, program string, args ...string) error {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Env = append(os.Environ(), "PATH="+w.dir+":"+os.Getenv("PATH"), "REDIS="+w.redis, "VALKEY="+w.valkey,
		"BASELINE="+w.baseline, "ARCHIVE="+w.path("archive"))
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) } // This lets it stop its servers.
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("%s: %w", cmd, err)
	}
	return nil
}

// collect runs a program of the workspace, and returns the report that it writes to --out.
func collect[T any](ctx context.Context, w *workspace, program string, args []string) (report T, err error) {
	out := w.path("out.json")
	defer os.Remove(out)
	if err := w.execute(ctx, w.path(program), append(args, "--out", out)...); err != nil {
		return report, err
	}
	return readJSON[T](out)
}
