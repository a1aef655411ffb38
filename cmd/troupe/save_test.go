package main

import (
	"context"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/troupedb/troupe/gateway/resp/client"
)

// Keys survive a restart through dump.rdb, and --save "" leaves the file untouched.
func TestKeysSurviveRestart(t *testing.T) {
	t.Chdir(t.TempDir())
	port := strconv.Itoa(consecutivePorts(t, 1))
	run := func(args ...string) (output string) {
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		var out syncBuffer
		done := make(chan error, 1)
		go func() { done <- runCommandTo(ctx, &out, append(args, "--isolated", "--port", port)...) }()
		out.await(t, "Stop: ")
		c, err := client.Dial("127.0.0.1:"+port, testTimeout)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if _, err := c.Do(testTimeout, "INCR", "starts"); err != nil {
			t.Fatal(err)
		}
		stop()
		if err := <-done; err != nil {
			t.Error(err)
		}
		return out.String()
	}
	run("--save", "60 1")
	if output := run("--save", "60 1"); !strings.Contains(output, "Loaded 1 key from dump.rdb.") ||
		!strings.Contains(output, "Saved 1 key to dump.rdb.") {
		t.Error(output)
	}
	before, err := os.Stat("dump.rdb")
	if err != nil {
		t.Fatal(err)
	}
	run("--save", "")
	run() // saving is disabled by TestMain
	if after, err := os.Stat("dump.rdb"); err != nil || !after.ModTime().Equal(before.ModTime()) {
		t.Errorf(`a node with --save "" modified the file: %v`, err)
	}
}
