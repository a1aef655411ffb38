package nodecmd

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
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/gateway/node/suggest"
)

// Timeouts of `troupe dev`.
const (
	readyTimeout      = 60 * time.Second // for a node's first reply
	joinTimeout       = 10 * time.Second // for the nodes to form one cluster
	readyPollInterval = 100 * time.Millisecond
	stopTimeout       = 15 * time.Second // for the nodes to exit
	// forceStopDelay is how long further interrupts are ignored after the first Ctrl-C, because some shells and tools
	// deliver a signal twice.
	forceStopDelay = time.Second
)

// devCluster is a cluster of child processes.
type devCluster struct {
	mu          sync.Mutex // guards out
	out         io.Writer
	pass        string
	consolePort int // of the first node, or 0 if there are no consoles
	children    []*child
	exited      chan *child
}

// child is the process of one node.
type child struct {
	name            string
	port            int
	clusterModePort int
	cmd             *exec.Cmd
	stdin           io.Closer     // the child shuts down when this is closed
	done            chan struct{} // closed when the process has exited; nil if it was never started
	err             error         // the exit status; valid once done is closed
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
	stdin, err := c.cmd.StdinPipe()
	if err == nil {
		err = c.cmd.Start()
	}
	if err != nil {
		return fmt.Errorf("start %s: %w", c.name, err)
	}
	c.stdin = stdin
	c.done = make(chan struct{})
	go func() {
		c.err = c.cmd.Wait()
		out.flush()
		close(c.done)
		d.exited <- c
	}()
	return nil
}

// errDevExited is the cause of a node's shutdown when `troupe dev` exits. All nodes stop together, so none hands off
// its data.
var errDevExited = errors.New("troupe dev has exited")

// withParentLifetime returns a context that is cancelled when `troupe dev` exits for any reason. The parent holds the
// write end of the node's standard input, so EOF means that the parent has exited or is stopping the cluster.
func withParentLifetime(ctx context.Context, in io.Reader) context.Context {
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		_, _ = io.Copy(io.Discard, in)
		cancel(errDevExited)
	}()
	return ctx
}

// awaitReady waits until every node responds, and then up to joinTimeout for the nodes to form one cluster.
func (d *devCluster) awaitReady(ctx context.Context) error {
	for _, c := range d.children {
		node := &cli.NodeClient{Host: "127.0.0.1", Port: c.port, Pass: d.pass}
		err := d.await(ctx, readyTimeout, func() bool {
			_, err := node.Call("PING")
			return err == nil
		})
		node.Close()
		if err != nil {
			return fmt.Errorf("%s: %w", c.name, err)
		}
	}
	node := &cli.NodeClient{Host: "127.0.0.1", Port: d.children[0].port, Pass: d.pass}
	defer node.Close()
	err := d.await(ctx, joinTimeout, func() bool { return d.joined(node) })
	if errors.Is(err, errWaitTimeout) {
		d.printf("The nodes are running but have not formed a cluster yet. See `%s`.",
			d.target().Troupe("cluster status"))
		return nil
	}
	return err
}

var errWaitTimeout = errors.New("timed out waiting for a reply")

// await polls ready until it returns true. It fails if the timeout passes, a child exits or ctx is cancelled.
func (d *devCluster) await(ctx context.Context, timeout time.Duration, ready func() bool) error {
	deadline := time.After(timeout)
	for !ready() {
		select {
		case <-ctx.Done():
			return errStopped
		case c := <-d.exited:
			return fmt.Errorf("startup needs all nodes, but %s has exited: %w", c.name, c.exitReason())
		case <-deadline:
			return errWaitTimeout
		case <-time.After(readyPollInterval):
		}
	}
	return nil
}

// joined reports whether node sees all nodes as up and all shards as available.
func (d *devCluster) joined(node *cli.NodeClient) bool {
	st, err := node.Status()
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
		others = fmt.Sprintf("   (or %s; any node serves any key)", strings.Join(ports, ", "))
	}
	console := ""
	if d.consolePort != 0 {
		console = fmt.Sprintf("  Console:  http://127.0.0.1:%d\n", d.consolePort)
	}
	d.printf("\nNodes running: %d.\n  Connect:  %s%s\n            %s\n%s  Watch:    %s\n  Stop:     Ctrl-C\n",
		len(d.children), d.target().RedisCLI(), others, clusterModeHint(d.children[0].clusterModePort), console,
		cli.WithProgramName(d.target().Troupe("cluster status --watch")))
}

// target returns the node to connect to in any suggested command.
func (d *devCluster) target() suggest.Target {
	return suggest.Target{Host: "127.0.0.1", Port: d.children[0].port, Password: d.pass != ""}
}

// supervise runs until the user stops the cluster or all nodes have exited. If a single node exits, supervise reports
// that and continues, because the user may have killed the node to observe a failover. It succeeds if the last node
// exits cleanly, for example after `troupe cluster stop`.
func (d *devCluster) supervise(ctx context.Context) error {
	for left := len(d.children); ; {
		select {
		case <-ctx.Done():
			return nil
		case c := <-d.exited:
			switch left--; {
			case ctx.Err() != nil:
				return nil
			case left == 0 && c.err != nil:
				return fmt.Errorf("all nodes have exited; %s was the last: %w", c.name, c.err)
			case left == 0:
				d.printf("All nodes have stopped.")
				return nil
			case c.err == nil: // The other nodes may be stopping too.
				d.printf("%s has stopped. To restart it:\n  %s", c.name, c.restartCommand())
			default:
				d.printf("%s exited: %v. The other nodes are still running. To restart it:\n  %s",
					c.name, c.err, c.restartCommand())
			}
		}
	}
}

// restartCommand returns the command line that starts the child again.
func (c *child) restartCommand() string {
	args := []string{terminal.Program()}
	for _, arg := range c.cmd.Args[1:] {
		args = append(args, terminal.Quote(arg))
	}
	return strings.Join(args, " ")
}

// exitReason describes why the process exited. It never returns nil.
func (c *child) exitReason() error {
	if c.err == nil {
		return errors.New("clean shutdown")
	}
	return c.err
}

// stop asks the children to shut down and waits for them. It kills them after stopTimeout or on a second Ctrl-C.
func (d *devCluster) stop() {
	stopped := make(chan struct{})
	for _, c := range d.children {
		if c.done != nil {
			_ = c.stdin.Close() // the child may have exited already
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

// kill kills the children that are still running.
func (d *devCluster) kill() {
	for _, c := range d.children {
		if c.done == nil {
			continue
		}
		select {
		case <-c.done:
		default:
			d.printf("%s did not stop; killing it.", c.name)
			_ = c.cmd.Process.Kill() // the child may have just exited
		}
	}
}

// maxLine limits how much of an unterminated line is buffered.
const maxLine = 16 << 10

// prefixWriter prefixes each line of a child's output with the child's name. It needs no lock, because flush is called
// after Cmd.Wait, which returns only after the last Write.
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
