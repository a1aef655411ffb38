//go:build unix

package main

import (
	"os"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/slowtest"
)

func TestBenchLoops(t *testing.T) {
	slowtest.BeforeMerge(t)
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	binary, pids := recordingBinary(t, "'"+self+`' "$@"`)
	out, err := runCommand(t.Context(), append(strings.Fields("bench loops --loops 2 --shards 8 --keys 100 "+
		"--workloads EVAL-COMPUTED --duration 20ms --rounds 1"), "--binary", binary)...)
	requireExited(t, pids(), 4)
	if err != nil || !strings.Contains(out, "2 loops has 8 shards") || !strings.Contains(out, " of 1\n") {
		t.Errorf("error %v, output:\n%s", err, out)
	}
}
