//go:build linux

package main

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/reaper"
)

// waitTimeout is generous enough for a busy machine.
const waitTimeout = 2 * time.Minute

func TestMain(m *testing.M) {
	reaper.Start()
	m.Run()
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// requireTools skips the test if a tool is missing, or fails it if TROUPE_REQUIRE_CLIENTS is set.
func requireTools(t *testing.T, tools ...string) {
	t.Helper()
	for _, tool := range tools {
		if _, err := exec.LookPath(tool); err != nil && os.Getenv("TROUPE_REQUIRE_CLIENTS") == "1" {
			t.Fatal(err)
		} else if err != nil {
			t.Skip(err)
		}
	}
}

// output runs a program and returns its standard output. It fails the test if the program fails.
func output(t *testing.T, program string, args ...string) string {
	t.Helper()
	var stderr bytes.Buffer
	cmd := exec.Command(program, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s %v: %v\n%s%s", program, args, err, out, &stderr)
	}
	return string(out)
}

// await polls condition until it returns nil, and fails the test after waitTimeout.
func await(t *testing.T, condition func() error) {
	t.Helper()
	for end := time.Now().Add(waitTimeout); ; time.Sleep(50 * time.Millisecond) {
		if err := condition(); err == nil {
			return
		} else if time.Now().After(end) {
			t.Fatal(err)
		}
	}
}

// freePorts returns n distinct free ports.
func freePorts(t *testing.T, n int) (ports []string) {
	for range n {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		check(t, err)
		defer l.Close()
		ports = append(ports, fmt.Sprint(l.Addr().(*net.TCPAddr).Port))
	}
	return ports
}

// process is a child process that is killed when its test ends.
type process struct {
	*exec.Cmd
	done chan struct{}
}

func start(t *testing.T, cmd *exec.Cmd) *process {
	t.Helper()
	var combined bytes.Buffer
	cmd.Stdout, cmd.Stderr = &combined, &combined
	check(t, cmd.Start())
	p := &process{cmd, make(chan struct{})}
	go func() {
		_ = cmd.Wait() // process.wait checks the exit status
		close(p.done)
	}()
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		<-p.done
		if t.Failed() {
			t.Logf("%v wrote:\n%s", cmd.Args, &combined)
		}
	})
	return p
}

// wait waits for the process to exit successfully.
func (p *process) wait(t *testing.T) {
	t.Helper()
	select {
	case <-p.done:
	case <-time.After(waitTimeout):
		_ = p.Process.Signal(syscall.SIGQUIT) // make it dump its goroutines
		<-p.done
		t.Fatal("the process did not exit")
	}
	if !p.ProcessState.Success() {
		t.Fatal(p.ProcessState)
	}
}

func (p *process) stop(t *testing.T) {
	t.Helper()
	check(t, p.Process.Signal(syscall.SIGTERM))
	p.wait(t)
}
