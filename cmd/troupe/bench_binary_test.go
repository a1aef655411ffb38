//go:build unix

package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
)

// recordingBinary writes a script for --binary that runs the given command. The function that it returns lists the
// process IDs of the script's runs so far.
func recordingBinary(t *testing.T, command string) (path string, pids func() []string) {
	path = filepath.Join(t.TempDir(), "troupe")
	script := fmt.Sprintf("#!/bin/sh\necho $$ >>\"$0.pids\"\n%s=1 exec %s\n", runAsTroupeEnv, command)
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
