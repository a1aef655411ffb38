package nodecmd

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"time"

	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
)

const (
	// daemonFlag marks the child process that daemonize starts.
	daemonFlag = "daemon-child"
	// readySignal is the line that the child writes once it serves clients.
	readySignal = "\x00\n"
	// daemonStartTimeout is how long the parent waits for readySignal. The wait is bounded because the node may be
	// waiting for other nodes, which a script starts only after this command returns.
	daemonStartTimeout = 10 * time.Second
)

// foregroundReason explains why the process must not daemonize, or returns "" if daemonizing is allowed.
func foregroundReason() string {
	switch {
	case os.Getenv("NOTIFY_SOCKET") != "":
		return "systemd supervises this process"
	case os.Getpid() == 1:
		return "the container would exit with this process"
	}
	return ""
}

// daemonize reruns this command in a background process and relays the child's output until the child serves clients.
// Unlike in Redis, a failed startup is visible and makes the parent fail too.
func daemonize(out io.Writer) error {
	program, err := os.Executable()
	if err != nil {
		return fmt.Errorf("--daemonize: %w", err)
	}
	r, w, err := os.Pipe()
	if err != nil {
		return fmt.Errorf("--daemonize: %w", err)
	}
	defer r.Close()
	child := exec.Command(program, append(os.Args[1:], "--"+daemonFlag)...)
	child.Args[0], child.Stdout, child.Stderr = os.Args[0], w, w
	detach(child)
	if err := cmp.Or(child.Start(), w.Close(), r.SetReadDeadline(time.Now().Add(daemonStartTimeout))); err != nil {
		return fmt.Errorf("--daemonize: %w", err)
	}
	for output := bufio.NewReader(r); ; {
		line, err := output.ReadString('\n')
		fmt.Fprint(out, strings.TrimSuffix(line, readySignal))
		switch {
		case line == readySignal:
			return nil
		case errors.Is(err, os.ErrDeadlineExceeded):
			fmt.Fprintf(out, "The node is still starting in the background as process %d.\n", child.Process.Pid)
			return nil
		case err != nil:
			_ = child.Wait() // the child has already printed its error
			return cli.ExitCode(1)
		}
	}
}

// pidFile is the file that holds the node's process ID.
type pidFile struct {
	cfg         *server.Config
	once        sync.Once
	writtenPath string
}

// write creates the pidfile; later calls do nothing. Call it only after the node has bound its ports, so that a second
// process with the same settings cannot overwrite the file. As in Redis, a failure is not fatal.
func (p *pidFile) write() {
	p.once.Do(func() {
		path := p.cfg.Settings["pidfile"]
		if path == "" {
			return
		}
		if err := os.WriteFile(path, fmt.Appendln(nil, os.Getpid()), 0o644); err != nil {
			p.cfg.Logger.Warn("cannot write pidfile", "error", err)
			return
		}
		p.writtenPath = path
	})
}

func (p *pidFile) remove() {
	if p.writtenPath != "" {
		_ = os.Remove(p.writtenPath) // the process is exiting anyway
	}
}
