package main

import (
	"bytes"
	"context"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/reaper"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/shard/storage/objectstore/s3test"
)

// testTimeout is how long a test waits for something that must happen.
const testTimeout = 60 * time.Second

// runAsTroupeEnv is the environment variable that makes the test binary act as troupe, for tests that start child
// processes. It does not begin with TROUPE_, because a benchmark does not pass such variables to its nodes.
const runAsTroupeEnv = "TEST_RUN_AS_TROUPE"

func TestMain(m *testing.M) {
	if os.Getenv(runAsTroupeEnv) != "" {
		main()
		return
	}
	reaper.Start()
	s3test.Isolate()
	os.Setenv(cli.EnvName("save"), `""`) // applies to all nodes in these tests, including child processes
	// Use free ports, because a port derived from a random client port could be in use by another test.
	os.Setenv(cli.EnvName("cluster-mode-port"), "0")
	os.Setenv(cli.EnvName("console-port"), "0")
	os.Setenv(cli.EnvName("io-threads"), "1") // The default, and so the number of shards, depends on the machine.
	home, err := useTemporaryHome()
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(home)
	m.Run()
}

// useTemporaryHome keeps the nodes' default cluster secret out of the real home directory. It preserves the caches and
// settings of the go command, which some tests run.
func useTemporaryHome() (string, error) {
	for _, name := range []string{"GOCACHE", "GOPATH", "GOENV"} {
		if value, err := exec.Command("go", "env", name).Output(); err == nil {
			os.Setenv(name, strings.TrimSpace(string(value)))
		}
	}
	home, err := os.MkdirTemp("", "troupe-home-")
	if err != nil {
		return "", err
	}
	return home, os.Setenv("HOME", home)
}

// syncBuffer is an output buffer that is safe for concurrent use.
type syncBuffer struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (b *syncBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.Write(p)
}

func (b *syncBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.String()
}

// await waits until the output contains text.
func (b *syncBuffer) await(t *testing.T, text string) {
	t.Helper()
	for end := time.Now().Add(testTimeout); !strings.Contains(b.String(), text); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("timed out waiting for %q in:\n%s", text, b.String())
		}
	}
}

// runCommand runs a command line in this process and returns its output.
func runCommand(ctx context.Context, args ...string) (string, error) {
	var out syncBuffer
	err := runCommandTo(ctx, &out, args...)
	return out.String(), err
}

func runCommandTo(ctx context.Context, out io.Writer, args ...string) error {
	cmd := rootCommand()
	cmd.SetArgs(args)
	cmd.SetOut(out)
	cmd.SetErr(out)
	return cmd.ExecuteContext(ctx)
}
