//go:build unix

package main

import (
	"os"
	"testing"

	"github.com/troupedb/troupe/bench/load/target"
)

func TestBenchLogFlagsEnableTheLog(t *testing.T) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	binary, _ := recordingBinary(t, "'"+self+`' "$@"`)
	node, err := target.StartNodes(t.Context(), "node", target.TroupeLaunch(binary, target.LogFlags()...), 1)
	if err != nil {
		t.Fatal(err)
	}
	if enabled, err := node.Servers[0].InfoCount("aof_enabled"); enabled != 1 || err != nil {
		t.Errorf("aof_enabled is %d, error %v", enabled, err)
	}
	if err := node.Stop(); err != nil {
		t.Error(err)
	}
}
