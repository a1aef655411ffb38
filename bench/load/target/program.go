package target

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/troupedb/troupe/actors/nodeauth"
	"github.com/troupedb/troupe/bench/freeport"
)

const (
	// programStartTimeout is how long a server with no data to load has to start responding.
	programStartTimeout = 10 * time.Second
	// programStopTimeout is how long a server with no data to save has to exit after SIGTERM. A cluster node hands off
	// its shards first.
	programStopTimeout = 20 * time.Second
	// programPollInterval is how often a starting server is polled.
	programPollInterval = 20 * time.Millisecond
)

// program is a child server process with its own temporary directory.
type program struct {
	Endpoint // for clients

	kind            string // "node" or "peer", for error messages
	replicationPort string // the port that Redis replicas connect to
	busPort         string // Redis Cluster bus port
	cmd             *exec.Cmd
	outputRead      int // the bytes of output that TroupeCluster.ReadLogs has returned
	dir             string
	output          outputBuffer
	exited          chan struct{} // closed when the process has exited and output is complete
}

// outputBuffer collects a program's output. It is safe for concurrent use.
type outputBuffer struct {
	mu   sync.Mutex
	text []byte
}

func (b *outputBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.text = append(b.text, p...)
	return len(p), nil
}

// Bytes returns the output so far, which the caller must not change.
func (b *outputBuffer) Bytes() []byte {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text
}

// makeTempDir creates a temporary directory for a program.
func makeTempDir() (string, error) {
	dir, err := os.MkdirTemp("", "troupe-bench-")
	if err != nil {
		return "", fmt.Errorf("creating a server directory: %w", err)
	}
	return dir, nil
}

// start starts a server that will listen at e. The returned program owns dir and removes it when stopped.
func start(kind string, e Endpoint, dir, path string, args ...string) (*program, error) {
	p := &program{Endpoint: e, kind: kind, dir: dir, exited: make(chan struct{})}
	p.cmd = exec.Command(path, args...)
	p.cmd.Env = environment()
	p.cmd.Stdout, p.cmd.Stderr = &p.output, &p.output
	if err := p.cmd.Start(); err != nil {
		return nil, errors.Join(fmt.Errorf("starting %s: %w", path, err), os.RemoveAll(dir))
	}
	go func() {
		defer close(p.exited)
		// Ignore the exit status. If the server exits early, await reports its output, which is more informative.
		_ = p.cmd.Wait()
	}()
	return p, nil
}

// environment returns the environment for a child server. It drops the TROUPE_* variables, so that the server is
// configured by its command line. It keeps the replication factor and the shard count, because users vary them in
// comparisons. Persistence and gathering are disabled through variables rather than flags, because another Troupe build
// may not accept the same flags.
func environment() []string {
	var kept []string
	for _, v := range os.Environ() {
		if name, _, _ := strings.Cut(v, "="); !strings.HasPrefix(name, "TROUPE_") ||
			name == "TROUPE_REPLICATION_FACTOR" || name == "TROUPE_SHARDS" {
			kept = append(kept, v)
		}
	}
	return append(kept, `TROUPE_SAVE=""`, "TROUPE_APPENDONLY=no", "TROUPE_PLACEMENT=sparse",
		"TROUPE_CLUSTER_SECRET="+clusterSecret())
}

// clusterSecret is a random secret for the nodes that this process starts. It keeps them from joining the user's own
// cluster.
var clusterSecret = sync.OnceValue(nodeauth.Generate)

// await calls ready until it succeeds, the process exits, or the time limit passes.
func (p *program) await(ctx context.Context, limit time.Duration, ready func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for {
		err := ready(ctx)
		if err == nil {
			return nil
		}
		select {
		case <-p.exited:
			return fmt.Errorf("the %s %s exited during startup: %s",
				p.kind, p.cmd.Path, bytes.TrimSpace(p.output.Bytes()))
		case <-ctx.Done():
			return fmt.Errorf("the %s %s was not ready within %v: %w", p.kind, p.cmd.Path, limit, err)
		case <-time.After(programPollInterval):
		}
	}
}

// waitForPing waits until the process responds to PING.
func (p *program) waitForPing(ctx context.Context) error {
	return p.await(ctx, programStartTimeout, func(ctx context.Context) error {
		c, err := p.control(ctx)
		if err != nil {
			return err
		}
		defer c.conn.Close()
		_, err = c.do("PING")
		return err
	})
}

// runCommands sends the commands in order, and fails at the first error.
func (p *program) runCommands(ctx context.Context, commands [][]string) error {
	c, err := p.control(ctx)
	if err != nil {
		return err
	}
	defer c.conn.Close()
	for _, args := range commands {
		if _, err := c.do(args...); err != nil {
			return fmt.Errorf("%s on the %s %s: %w", strings.Join(args[:2], " "), p.kind, p.Addr, err)
		}
	}
	return nil
}

// stop stops the process and removes its directory.
func (p *program) stop() error {
	err := p.cmd.Process.Signal(syscall.SIGTERM)
	if errors.Is(err, os.ErrProcessDone) {
		err = nil
	}
	select {
	case <-p.exited:
	case <-time.After(programStopTimeout):
		err = errors.Join(fmt.Errorf("the %s did not exit within %v of SIGTERM and was killed",
			p.kind, programStopTimeout), p.cmd.Process.Kill())
		<-p.exited
	}
	return errors.Join(err, os.RemoveAll(p.dir))
}

// kill ends the process with SIGKILL and removes its directory.
func (p *program) kill() error {
	if err := p.cmd.Process.Kill(); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return fmt.Errorf("killing the %s at %s (pid %d): %w", p.kind, p.Addr, p.cmd.Process.Pid, err)
	}
	<-p.exited
	return os.RemoveAll(p.dir)
}

// stopAll stops the processes in reverse order.
func stopAll(programs []*program) error {
	var errs []error
	for i := len(programs) - 1; i >= 0; i-- {
		errs = append(errs, programs[i].stop())
	}
	return errors.Join(errs...)
}

// freePorts returns n distinct loopback ports that are currently free.
func freePorts(n int) (ports []string, err error) {
	found, err := freeport.Find(n)
	for _, p := range found {
		ports = append(ports, strconv.Itoa(p))
	}
	return ports, err
}

func loopback(port string) string { return net.JoinHostPort("127.0.0.1", port) }
