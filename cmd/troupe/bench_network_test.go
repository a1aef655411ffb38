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
	slowtest.BeforeMerge(t)
	redistest.Program(t, "redis-server")
	out, err := runTinyBench(t, "--target-cluster 1 --rtt 2ms --workloads hot --peer")
	if strings.Contains(out, delay.ErrUnavailable.Error()) {
		t.Skipf("this machine cannot add a delay; the nightly part \"applications\" requires one: %s", out)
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

// Every kind of peer must form its cluster and replicate with TLS, and slot-aware clients must find the right ports.
func TestBenchEncrypt(t *testing.T) {
	slowtest.Nightly(t)
	redistest.Program(t, "redis-server")
	for links, want := range map[string]string{"servers": "TLS between servers", "all": "TLS on all links"} {
		out, err := runTinyBench(t, "--target-cluster 2 --workloads GET,SET --slot-aware --encrypt "+links+
			" --peer replicated,cluster,plain:redis")
		if err != nil || strings.Count(out, want) != 3 || strings.Contains(out, "unreachable") {
			t.Errorf("--encrypt %s: error %v, output: %s", links, err, out)
		}
	}
}
