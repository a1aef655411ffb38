package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"sync"
	"time"

	"github.com/troupedb/troupe/bench/terminal"
	"github.com/troupedb/troupe/gateway/suggest"
)

// Waits of `troupe dev`.
const (
	readyTimeout      = 60 * time.Second // for a node's first answer
	joinTimeout       = 10 * time.Second // for the nodes to be one cluster
	readyPollInterval = 100 * time.Millisecond
	stopTimeout       = 15 * time.Second // for nodes that were told to stop
	// hurryAfter is from when on another Ctrl-C is meant as one: some shells and
	// tools send a signal twice.
	forceStopDelay = time.Second
)

// dev is a cluster of children.
type devCluster struct {
	mu       sync.Mutex // of out
	out      io.Writer
	pass     string
	children []*child
	exited   chan *child
}

// child is one node.
type child struct {
	name            string
	port            int
	clusterModePort int // where it is a node of a Redis Cluster
	cmd             *exec.Cmd
	stdin           io.Closer     // its standard input: it ends when that does
	done            chan struct{} // closed when the process has ended; nil: it was not started
	err             error         // how; valid once done is closed
}

func (d *devCluster) printf(format string, args ...any) {
	d.mu.Lock()
	defer d.mu.Unlock()
	fmt.Fprintf(d.out, format+"\n", args...)
}

func (d *devCluster) start(c *child) error {
	if d.exited == nil {
		d.exited = make(chan *child, len(d.children))
	}
	out := &prefixWriter{d: d, prefix: c.name + " | "}
	c.cmd.Stdout, c.cmd.Stderr = out, out
	life, err := c.cmd.StdinPipe()
	if err == nil {
		err = c.cmd.Start()
	}
	if err != nil {
		return fmt.Errorf("start %s: %w", c.name, err)
	}
	c.stdin = life
	c.done = make(chan struct{})
	go func() {
		c.err = c.cmd.Wait()
		out.flush()
		close(c.done)
		d.exited <- c
	}()
	return nil
}

// errOver is why a node ends with `troupe dev`: as all do, none has anybody to hand its data to.
var errDevExited = errors.New("troupe dev has ended")

// untilOver returns a node's context that ends with `troupe dev`, in whatever way that ends: it
// holds the other end of the node's standard input.
func withParentLifetime(ctx context.Context, in io.Reader) context.Context {
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		_, _ = io.Copy(io.Discard, in)
		cancel(errDevExited)
	}()
	return ctx
}

// awaitReady waits until every node answers, and for a while longer until all of
// them are one cluster.
func (d *devCluster) awaitReady(ctx context.Context) error {
	for _, c := range d.children {
		r := &nodeClient{host: "127.0.0.1", port: c.port, pass: d.pass}
		err := d.await(ctx, readyTimeout, func() bool {
			_, err := r.call("PING")
			return err == nil
		})
		r.close()
		if err != nil {
			return fmt.Errorf("%s: %w", c.name, err)
		}
	}
	r := &nodeClient{host: "127.0.0.1", port: d.children[0].port, pass: d.pass}
	defer r.close()
	err := d.await(ctx, joinTimeout, func() bool { return d.joined(r) })
	if errors.Is(err, errWaitTimeout) {
		d.printf("The nodes run, but are not one cluster yet: see `%s`.", d.target().Troupe("cluster status"))
		return nil
	}
	return err
}

var errWaitTimeout = errors.New("no answer in time")

// await looks again and again until ready says yes.
func (d *devCluster) await(ctx context.Context, limit time.Duration, ready func() bool) error {
	deadline := time.After(limit)
	for !ready() {
		select {
		case <-ctx.Done():
			return errStopped
		case c := <-d.exited:
			return fmt.Errorf("it takes all nodes to begin with, and %s has ended: %w", c.name, c.exitReason())
		case <-deadline:
			return errWaitTimeout
		case <-time.After(readyPollInterval):
		}
	}
	return nil
}

// joined tells whether r knows all nodes and each shard is served.
func (d *devCluster) joined(r *nodeClient) bool {
	st, err := r.status()
	if err != nil || len(st.Nodes) < len(d.children) {
		return false
	}
	for i := range st.Nodes {
		if st.Nodes[i].State != "up" {
			return false
		}
	}
	for i := range st.Shards {
		if !st.Shards[i].Up {
			return false
		}
	}
	return true
}

func (d *devCluster) printBanner() {
	var ports []string
	for _, c := range d.children[1:] {
		ports = append(ports, fmt.Sprint(c.port))
	}
	others := ""
	if len(ports) > 0 {
		others = fmt.Sprintf("   (or %s: any node answers for any key)", strings.Join(ports, ", "))
	}
	d.printf("\nNodes that run: %d.\n  Connect:  %s%s\n            %s\n  Watch:    %s\n  Stop:     Ctrl-C\n",
		len(d.children), d.target().RedisCLI(), others, clusterModeHint(d.children[0].clusterModePort), withProgramName(d.target().Troupe("cluster status --watch")))
}

// target returns the node that suggested commands connect to.
func (d *devCluster) target() suggest.Target {
	return suggest.Target{Host: "127.0.0.1", Port: d.children[0].port, Password: d.pass != ""}
}

// supervise stays until the user stops the cluster or no node is left. One that
// ends, perhaps because the user wants to see what happens then, is reported.
func (d *devCluster) supervise(ctx context.Context) error {
	for left := len(d.children); left > 0; {
		select {
		case <-ctx.Done():
			return nil
		case c := <-d.exited:
			if left--; ctx.Err() != nil {
				return nil
			}
			d.printf("%s has ended: %v. The others go on; to start it again:\n  %s", c.name, c.exitReason(), c.restartCommand())
		}
	}
	return errors.New("all nodes have ended")
}

// again is the command that starts the child once more.
func (c *child) restartCommand() string {
	args := []string{terminal.Program()}
	for _, arg := range c.cmd.Args[1:] {
		args = append(args, terminal.Quote(arg))
	}
	return strings.Join(args, " ")
}

// how tells how a process has ended.
func (c *child) exitReason() error {
	if c.err == nil {
		return errors.New("it has stopped by itself")
	}
	return c.err
}

// stop tells the children to end and waits for them. Those that take too long, or
// longer than the user likes (another Ctrl-C), are killed.
func (d *devCluster) stop() {
	stopped := make(chan struct{})
	for _, c := range d.children {
		if c.done != nil {
			_ = c.stdin.Close() // it may have ended
		}
	}
	go func() {
		defer close(stopped)
		for _, c := range d.children {
			if c.done != nil {
				<-c.done
			}
		}
	}()
	select {
	case <-stopped:
		return
	case <-time.After(forceStopDelay):
	}
	interrupt := make(chan os.Signal, 1)
	signal.Notify(interrupt, os.Interrupt)
	defer signal.Stop(interrupt)
	select {
	case <-stopped:
	case <-time.After(stopTimeout):
	case <-interrupt:
	}
	d.kill()
	<-stopped
}

// kill ends at once what has not ended.
func (d *devCluster) kill() {
	for _, c := range d.children {
		if c.done == nil {
			continue
		}
		select {
		case <-c.done:
		default:
			d.printf("%s does not stop: it is killed.", c.name)
			_ = c.cmd.Process.Kill() // it may have ended meanwhile
		}
	}
}

// maxLine bounds a line that is held back until its end is there.
const maxLine = 16 << 10

// prefixed writes lines with the name of the child that they come from. Wait of
// the child's command ends after its last Write.
type prefixWriter struct {
	d       *devCluster
	prefix  string
	pending []byte
}

func (p *prefixWriter) Write(b []byte) (int, error) {
	p.pending = append(p.pending, b...)
	for {
		i := bytes.IndexByte(p.pending, '\n')
		if i < 0 {
			if len(p.pending) >= maxLine {
				p.flush()
			}
			return len(b), nil
		}
		p.d.printf("%s%s", p.prefix, p.pending[:i])
		p.pending = p.pending[i+1:]
	}
}

func (p *prefixWriter) flush() {
	if len(p.pending) > 0 {
		p.d.printf("%s%s", p.prefix, p.pending)
		p.pending = nil
	}
}
