package main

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
)

const (
	// daemonFlag marks the process that daemonize has started.
	daemonFlag = "daemon-child"
	// serving is the line by which that process tells that it has started.
	readySignal = "\x00\n"
	// daemonPatience is how long it is waited for. A node may wait for others that are started only after it.
	daemonStartTimeout = 10 * time.Second
)

// whyForeground returns why the process must not end while the node runs, "" if it may.
func foregroundReason() string {
	switch {
	case os.Getenv("NOTIFY_SOCKET") != "":
		return "systemd watches this process"
	case os.Getpid() == 1:
		return "the container would end with this process"
	}
	return ""
}

// daemonize starts the same command in the background, and shows what that says until it serves. Unlike with Redis, a
// start that fails is seen, and is this process's failure.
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
			fmt.Fprintf(out, "The node goes on starting in the background, as process %d.\n", child.Process.Pid)
			return nil
		case err != nil:
			_ = child.Wait() // it has said why it has ended
			return exitCode(1)
		}
	}
}

// pidFile is the file with the number of the node's process.
type pidFile struct {
	cfg     *server.Config
	once    sync.Once
	written string
}

// write writes it once. The node must have its ports: a second start with the same settings must not take the first one's
// file. As in Redis, the node runs without if that fails.
func (p *pidFile) write() {
	p.once.Do(func() {
		path := p.cfg.Settings["pidfile"]
		if path == "" {
			return
		}
		if err := os.WriteFile(path, fmt.Appendln(nil, os.Getpid()), 0o644); err != nil {
			p.cfg.Logger.Warn("the pidfile cannot be written", "error", err)
			return
		}
		p.written = path
	})
}

func (p *pidFile) remove() {
	if p.written != "" {
		_ = os.Remove(p.written) // the process ends in any case
	}
}
