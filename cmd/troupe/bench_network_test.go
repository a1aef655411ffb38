//go:build unix

package main

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/load/delay"
	"github.com/troupedb/troupe/bench/redistest"
	"github.com/troupedb/troupe/bench/slowtest"
)

// runTinyBench runs a very short benchmark in a process of its own, and returns its output on one line.
func runTinyBench(t *testing.T, flags string) (string, error) {
	args := strings.Fields("bench --clients 6 --keys 100 --requests 6 --rounds 1 --warmup 0 " + flags)
	cmd := exec.CommandContext(t.Context(), os.Args[0], args...)
	cmd.Env = append(os.Environ(), runAsTroupeEnv+"=1")
	out, err := cmd.CombinedOutput()
	return strings.Join(strings.Fields(string(out)), " "), err
}

// The run fails if a server responds faster than --rtt allows, or if a final state is wrong.
func TestBenchHotKeysWithDelay(t *testing.T) {
	slowtest.Skip(t)
	redistest.Program(t, "redis-server")
	out, err := runTinyBench(t, "--target-cluster 1 --rtt 2ms --workloads hot --peer")
	if strings.Contains(out, delay.ErrUnavailable.Error()) {
		t.Skip(out)
	}
	if err != nil || strings.Count(out, "round trip") != 2 || !strings.Contains(out, "HOT-BLMOVE target") {
		t.Errorf("error %v, output: %s", err, out)
	}
}

func TestBenchFailsIfDelayIsUnavailable(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	out, err := runTinyBench(t, "--target-cluster 1 --rtt 2ms")
	if err == nil || !strings.Contains(out, delay.ErrUnavailable.Error()) {
		t.Errorf("error %v, output: %s", err, out)
	}
}
