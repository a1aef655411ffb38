//go:build unix

package membership

import (
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/network"
	"github.com/troupedb/troupe/bench/reaper"
	"github.com/troupedb/troupe/bench/slowtest"
)

// TestMain lets the test binary also run as a child node.
func TestMain(m *testing.M) {
	base, err := strconv.Atoi(os.Getenv("MEMBERSHIP_TEST_BASE"))
	if err != nil {
		reaper.Start()
		slowtest.RaiseParallelism(6) // The tests mostly wait for gossip.
		os.Exit(m.Run())
	}
	c := Config{
		Network: network.OS{},
		Name:    "child", BasePort: base, Cluster: "test", ID: id("c"), Incarnation: 1, Secret: testSecret,
	}
	node, err := Start(c)
	if err == nil {
		err = node.Join([]string{fmt.Sprint("127.0.0.1:", base)})
	}
	if err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
	time.Sleep(3 * time.Minute) // The parent kills this process much sooner.
}

// TestPause verifies that a pause of less than half a second does not get a process marked failed. After a longer pause
// the process is marked failed, and is readmitted when it resumes.
func TestPause(t *testing.T) {
	slowtest.Skip(t)
	base := freeBasePort(t)
	var failures atomic.Int64
	c := testConfig(t, base, "a")
	c.OnChange = func(list []Member) {
		for _, m := range list {
			if m.Status == Failed {
				failures.Add(1)
			}
		}
	}
	a := start(t, c)
	child := exec.Command(os.Args[0])
	child.Env = append(os.Environ(), "MEMBERSHIP_TEST_BASE="+strconv.Itoa(base))
	if err := child.Start(); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = child.Process.Kill(); _ = child.Wait() }()
	running := fmt.Sprint("alive 1 at 127.0.0.1:", base+1)
	awaitView(t, a, "child", running)
	pausedAt := time.Now()
	_ = child.Process.Signal(syscall.SIGSTOP)
	time.Sleep(400 * time.Millisecond)
	_ = child.Process.Signal(syscall.SIGCONT)
	pause := time.Since(pausedAt)
	time.Sleep(1200 * time.Millisecond) // Let any suspicions time out.
	if pause < 500*time.Millisecond && failures.Load() > 0 {
		t.Errorf("marked failed after a pause of %v", pause)
	}
	_ = child.Process.Signal(syscall.SIGSTOP)
	awaitView(t, a, "child", fmt.Sprint("failed 1 at 127.0.0.1:", base+1))
	_ = child.Process.Signal(syscall.SIGCONT)
	awaitView(t, a, "child", running)
}
