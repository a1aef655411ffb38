//go:build unix

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/bench/load/report"
	"github.com/troupedb/troupe/bench/reaper"
	"github.com/troupedb/troupe/bench/redistest"
	"github.com/troupedb/troupe/bench/slowtest"
)

func TestMain(m *testing.M) {
	reaper.Start()
	m.Run()
}

// runCommand runs the command with the given arguments, and returns its output.
func runCommand(ctx context.Context, args ...string) (string, error) {
	var out strings.Builder
	cmd := command()
	cmd.SetArgs(args)
	cmd.SetOut(&out)
	cmd.SetErr(&out)
	err := cmd.ExecuteContext(ctx)
	return out.String(), err
}

// recordingBinary writes a script for --binary that runs the given command. The function that it returns lists the
// process IDs of the script's runs so far.
func recordingBinary(t *testing.T, command string) (path string, pids func() []string) {
	path = filepath.Join(t.TempDir(), "troupe")
	script := fmt.Sprintf("#!/bin/sh\necho $$ >>\"$0.pids\"\nexec %s\n", command)
	if err := os.WriteFile(path, []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	return path, func() []string {
		text, _ := os.ReadFile(path + ".pids") // The file is missing until the first run.
		return strings.Fields(string(text))
	}
}

func requireExited(t *testing.T, pids []string, want int) {
	t.Helper()
	if len(pids) != want {
		t.Errorf("started the processes %v, want %d", pids, want)
	}
	for _, text := range pids {
		if pid, err := strconv.Atoi(text); err != nil || !errors.Is(syscall.Kill(pid, 0), syscall.ESRCH) {
			t.Errorf("process %s is still running", text)
		}
	}
}

func TestMeasuresJoinAndFailure(t *testing.T) {
	slowtest.Nightly(t)
	troupe, err := target.Build()
	if err != nil {
		t.Fatal(err)
	}
	binary, pids := recordingBinary(t, "'"+troupe+`' "$@"`)
	path := filepath.Join(t.TempDir(), "scale.json")
	out, err := runCommand(t.Context(), append(strings.Fields("--sizes 2 --workloads GET,PUBLISH,failure "+
		"--gateways one --clients 1 --keys 100 --fill-keys 4000 --duration 50ms --rounds 1 --idle-duration 1s"),
		"--binary", binary, "--out", path)...)
	requireExited(t, pids(), 3)
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	var r report.Scale
	text, err := os.ReadFile(path)
	if err = errors.Join(err, json.Unmarshal(text, &r)); err != nil {
		t.Fatal(err)
	}
	c := r.Builds[0].Clusters[0]
	if c.Nodes != 2 || c.Idle.RSSBytes <= 0 || len(c.Commands) != 2 || c.Join == nil || c.Failure == nil {
		t.Fatalf("the report lacks measurements:\n%s", text)
	}
	// The new node must receive its share of the data, and the data of the failed node must get a new replica.
	if runtime.GOOS == "linux" &&
		(c.Idle.Packets <= 0 || c.Join.SentBytes < c.Join.NodeBytes/2 || c.Failure.SentBytes < c.Failure.NodeBytes/2) {
		t.Errorf("the report has too little traffic:\n%s", text)
	}
}

func TestMeasuresOperations(t *testing.T) {
	slowtest.Nightly(t)
	troupe, err := target.Build()
	if err != nil {
		t.Fatal(err)
	}
	out, err := runCommand(t.Context(), "operations", "--binary", troupe, "--megabytes=10", "--missed-megabytes=5",
		"--redis", redistest.Program(t, "redis-server"))
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for _, want := range append(operationNames(), "keys copied", "data sent", "time to load a key", "move against",
		"export against", "longest wait, apart") {
		if !strings.Contains(out, "\n"+want) {
			t.Errorf("no line starts with %q:\n%s", want, out)
		}
	}
}

func TestRunKillsItsNodesWhenInterrupted(t *testing.T) {
	binary, pids := recordingBinary(t, "/bin/sleep 600")
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	go func() {
		defer cancel()
		for len(pids()) < 2 && ctx.Err() == nil {
			time.Sleep(10 * time.Millisecond)
		}
	}()
	_, err := runCommand(ctx, "--sizes", "2", "--binary", binary)
	if !errors.Is(err, context.Canceled) {
		t.Errorf("got error %v, want the cancellation", err)
	}
	requireExited(t, pids(), 2)
}
