package troupetest_test

import (
	"fmt"
	"log/slog"
	"net"
	"os"
	"runtime"
	"runtime/metrics"
	"runtime/pprof"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/troupedb/troupe/cmd/troupetest"
	"github.com/troupedb/troupe/gateway/resp/client"
)

const timeout = 20 * time.Second

// expect sends each command on one new connection, and checks that its reply contains the string that follows it.
func expect(t *testing.T, node *troupetest.Node, commandsAndReplies ...string) {
	t.Helper()
	conn, err := client.Dial(node.Addr(), timeout)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	for i := 0; i < len(commandsAndReplies); i += 2 {
		command, want := commandsAndReplies[i], commandsAndReplies[i+1]
		got, err := conn.Do(timeout, strings.Split(command, "|")...)
		if err != nil || !strings.Contains(got.Format(), want) {
			t.Errorf("%s: got %s, %v; want %s", command, got.Format(), err, want)
		}
	}
}

func TestNodesAreIndependent(t *testing.T) {
	for i := range 8 {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			t.Parallel()
			expect(t, troupetest.Start(t), "INCR|n", ":1", "DBSIZE", ":1", "ACL|SETUSER|app", "OK",
				"FUNCTION|LOAD|#!lua name=lib\nredis.register_function('f', function() return 7 end)", "lib",
				"FCALL|f|0", ":7")
		})
	}
}

func TestSettings(t *testing.T) {
	node := troupetest.Start(t, troupetest.Setting{Name: "requirepass", Value: "secret"},
		troupetest.Setting{Name: "maxmemory", Value: "1mb"})
	expect(t, node, "GET|k", "NOAUTH", "AUTH|secret", "OK", "CONFIG|GET|maxmemory", "1048576")
}

// fatalRecorder records the message of Fatalf instead of failing the test.
type fatalRecorder struct {
	testing.TB
	message string
}

func (r *fatalRecorder) Fatalf(format string, args ...any) { r.message = fmt.Sprintf(format, args...) }

func TestRefusedSettings(t *testing.T) {
	for name, value := range map[string]string{
		"no-such-setting": "1", "maxmemory": "much", "bind": "127.0.0.2", "port": "1", "dir": t.TempDir(),
	} {
		r := &fatalRecorder{TB: t}
		troupetest.Start(r, troupetest.Setting{Name: name, Value: value})
		if !strings.Contains(r.message, name) {
			t.Errorf("%s %s: got the failure %q, want one that names the setting", name, value, r.message)
		}
	}
}

// processSettings describes the settings that the troupe program changes for its whole process.
func processSettings(t *testing.T) string {
	samples := []metrics.Sample{{Name: "/gc/gogc:percent"}, {Name: "/gc/gomemlimit:bytes"}}
	metrics.Read(samples)
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("GOGC %d, GOMEMLIMIT %d, GOMAXPROCS %d, open files %v, logger %p",
		samples[0].Value.Uint64(), samples[1].Value.Uint64(), runtime.GOMAXPROCS(0), files, slog.Default())
}

func TestNodeLeavesNothingBehind(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	settings, goroutines := processSettings(t), runtime.NumGoroutine()
	var node *troupetest.Node
	parent := t
	t.Run("node", func(t *testing.T) {
		node = troupetest.Start(t)
		blocked, err := net.Dial("tcp", node.Addr()) // This client is still connected when the node stops.
		if err != nil {
			t.Fatal(err)
		}
		parent.Cleanup(func() { blocked.Close() })
		if _, err := blocked.Write(client.AppendCommand(nil, "BLPOP", "x", "y", "0")); err != nil {
			t.Fatal(err)
		}
		expect(t, node, "MSET|a|1|b|2", "OK", "EVAL|return redis.call('INCR', 'a')|0", ":2", "SAVE", "OK",
			"SUBSCRIBE|news", "news")
		if got := processSettings(t); got != settings {
			t.Errorf("the node changed the process from %s to %s", settings, got)
		}
	})
	if conn, err := net.Dial("tcp", node.Addr()); err == nil {
		conn.Close()
		t.Error("the node still accepts connections")
	}
	if files, err := os.ReadDir(dir); err != nil || len(files) > 0 {
		t.Errorf("the working directory has %v, %v", files, err)
	}
	for end := time.Now().Add(timeout); runtime.NumGoroutine() > goroutines; time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("the node left goroutines behind", pprof.Lookup("goroutine").WriteTo(t.Output(), 1))
		}
	}
}

// cleanupRecorder records the function that is passed to Cleanup.
type cleanupRecorder struct {
	testing.TB
	stop func()
}

func (c *cleanupRecorder) Cleanup(f func()) { c.stop = f }

func BenchmarkStartAndStop(b *testing.B) {
	for b.Loop() {
		c := &cleanupRecorder{TB: b}
		troupetest.Start(c)
		c.stop()
	}
}
