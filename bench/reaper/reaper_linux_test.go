package reaper_test

import (
	"io"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/reaper"
)

// endEnv tells TestChild how to end.
const endEnv = "REAPER_TEST_END"

func TestDescendantsEndWithTheTestBinary(t *testing.T) {
	reaper.Start()
	for _, end := range []string{"return", "panic", "kill"} {
		t.Run(end, func(t *testing.T) {
			r, w, err := os.Pipe()
			if err != nil {
				t.Fatal(err)
			}
			defer r.Close()
			child := exec.Command(os.Args[0], "-test.run=^TestChild$")
			child.Env, child.Stdout = append(os.Environ(), endEnv+"="+end, "PATH="+t.TempDir()), w
			if err := child.Run(); (err == nil) != (end == "return") {
				t.Errorf("the child ended with %v", err)
			}
			w.Close()

			// The daemon shares the child's output, which therefore ends only when the daemon has exited.
			_ = r.SetReadDeadline(time.Now().Add(time.Minute))
			if output, err := io.ReadAll(r); err != nil || !strings.Contains(string(output), "started") {
				t.Errorf("the daemon did not start and exit: %q, %v", output, err)
			}
		})
	}
}

// TestChild starts a paused daemon, and ends without stopping it.
func TestChild(t *testing.T) {
	end := os.Getenv(endEnv)
	if end == "" {
		t.Skip("runs only as a child of another test")
	}
	reaper.Start()
	cmd := exec.Command("/bin/sh", "-c", `trap "" HUP; /bin/sleep 600 & kill -STOP $! && echo started`)
	cmd.Stdout, cmd.SysProcAttr = os.Stdout, &syscall.SysProcAttr{Setsid: true}
	if err := cmd.Run(); err != nil {
		t.Fatal(err)
	}
	switch end {
	case "panic": // A timeout also ends a test binary with a panic in another goroutine.
		go func() { panic("deliberate") }()
		select {}
	case "kill":
		_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
		select {}
	}
}
