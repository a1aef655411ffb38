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

	"github.com/troupedb/troupe/actors/auth"
	"github.com/troupedb/troupe/bench/freeport"
)

const (
	// programStart is how long a server with nothing to load may take to answer.
	programStartTimeout = 10 * time.Second
	// programStop is how long it may take to end on SIGTERM with nothing to save.
	// A node of a cluster hands its shards over first.
	programStopTimeout = 20 * time.Second
	// programPoll is how often a first answer is looked for.
	programPollInterval = 20 * time.Millisecond
)

// program is a server process that this one started, with a temporary directory
// of its own.
type program struct {
	kind    string // how errors call it
	addr    string // where it serves clients
	busPort string // the port where the others of its cluster reach it
	cmd     *exec.Cmd
	dir     string
	output  bytes.Buffer
	exited  chan struct{} // closed once the process has ended; output is whole then
}

// temporary makes a directory for a program.
func makeTempDir() (string, error) {
	dir, err := os.MkdirTemp("", "troupe-bench-")
	if err != nil {
		return "", fmt.Errorf("making a server's directory: %w", err)
	}
	return dir, nil
}

// start starts a server that is to listen at addr. dir is removed by stop.
func start(kind, addr, dir, path string, args ...string) (*program, error) {
	p := &program{kind: kind, addr: addr, dir: dir, exited: make(chan struct{})}
	p.cmd = exec.Command(path, args...)
	p.cmd.Env = environment()
	p.cmd.Stdout, p.cmd.Stderr = &p.output, &p.output
	if err := p.cmd.Start(); err != nil {
		return nil, errors.Join(fmt.Errorf("starting %s: %w", path, err), os.RemoveAll(dir))
	}
	go func() {
		defer close(p.exited)
		// The exit status of a server that is told to end says nothing more
		// than its output, which await reports when it ends too early.
		_ = p.cmd.Wait()
	}()
	return p, nil
}

// environment is this process's own without the variables that stand for flags
// of troupe: what a server is told stands on its command line. But that it saves no
// keys and writes no log, older ones do not know; and the numbers of copies and shards are what people compare.
func environment() []string {
	var kept []string
	for _, v := range os.Environ() {
		if name, _, _ := strings.Cut(v, "="); !strings.HasPrefix(name, "TROUPE_") || name == "TROUPE_REPLICATION_FACTOR" || name == "TROUPE_SHARDS" {
			kept = append(kept, v)
		}
	}
	return append(kept, `TROUPE_SAVE=""`, "TROUPE_APPENDONLY=no", "TROUPE_CLUSTER_SECRET="+clusterSecret())
}

// clusterSecret is shared by the nodes that this process starts, so that they stay apart from the user's own nodes.
var clusterSecret = sync.OnceValue(auth.Generate)

// await calls ready until it succeeds, the process ends, or time is up.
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
			return fmt.Errorf("the %s %s ended at once: %s", p.kind, p.cmd.Path, bytes.TrimSpace(p.output.Bytes()))
		case <-ctx.Done():
			return fmt.Errorf("the %s %s was not ready within %v: %w", p.kind, p.cmd.Path, limit, err)
		case <-time.After(programPollInterval):
		}
	}
}

// answers is ready once the process serves connections.
func (p *program) waitForPing(ctx context.Context) error {
	return p.await(ctx, programStartTimeout, func(ctx context.Context) error {
		c, err := Endpoint{Addr: p.addr}.control(ctx)
		if err != nil {
			return err
		}
		defer c.conn.Close()
		_, err = c.do("PING")
		return err
	})
}

// commands sends commands of which none may be refused.
func (p *program) runCommands(ctx context.Context, all [][]string) error {
	c, err := Endpoint{Addr: p.addr}.control(ctx)
	if err != nil {
		return err
	}
	defer c.conn.Close()
	for _, args := range all {
		if _, err := c.do(args...); err != nil {
			return fmt.Errorf("%s at the %s %s: %w", strings.Join(args[:2], " "), p.kind, p.addr, err)
		}
	}
	return nil
}

// stop ends the process and removes its directory.
func (p *program) stop() error {
	err := p.cmd.Process.Signal(syscall.SIGTERM)
	if errors.Is(err, os.ErrProcessDone) {
		err = nil
	}
	select {
	case <-p.exited:
	case <-time.After(programStopTimeout):
		err = errors.Join(fmt.Errorf("the %s did not end within %v of SIGTERM and was killed", p.kind, programStopTimeout), p.cmd.Process.Kill())
		<-p.exited
	}
	return errors.Join(err, os.RemoveAll(p.dir))
}

// stopAll ends the processes, the last one first.
func stopAll(programs []*program) error {
	var errs []error
	for i := len(programs) - 1; i >= 0; i-- {
		errs = append(errs, programs[i].stop())
	}
	return errors.Join(errs...)
}

// freePorts returns so many different ports of the loopback that are free now.
func freePorts(n int) (ports []string, err error) {
	found, err := freeport.Find(n)
	for _, p := range found {
		ports = append(ports, strconv.Itoa(p))
	}
	return ports, err
}

func loopback(port string) string { return net.JoinHostPort("127.0.0.1", port) }
