package target

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"syscall"

	"github.com/troupedb/troupe/gateway/node/control"
)

// TroupeLaunch returns the Launch for a Troupe binary. The flags are added to those that set the ports and form the
// cluster.
func TroupeLaunch(program string, flags ...string) Launch {
	return Launch{Program: program, Args: append([]string{
		"node", "--port={port}", "--gossip-port={gossip-port}", "--actor-port={actor-port}", "--peer-port={peer-port}",
		"--cluster-mode-port=0", "--console-port=0", "--join={join}", "--bootstrap-expect={nodes}",
	}, flags...)}
}

// LogFlags returns the flags that make a node log every change to disk. A directory alone does not, because the
// environment of a child server turns persistence off.
func LogFlags() []string { return []string{"--dir={dir}", "--appendonly=yes"} }

// TroupeCluster is a cluster of Troupe nodes that run as children of this process. No method waits for the cluster to
// react to a change; callers poll Status for that. A TroupeCluster is not safe for concurrent use.
type TroupeCluster struct {
	launch   Launch
	seeds    []nodePorts // the nodes in --join
	programs []*program  // the nodes that have not been killed or stopped, in the order in which they started
	stopped  []*program  // the nodes that RestartNodes will start
	leader   string      // the client address of the node that Status asks
	traffic  *trafficMeter
}

// maxSeeds limits the addresses in --join. Until the cluster exists, every node contacts all of them again and again,
// so listing all nodes would make that work grow with the square of their number.
const maxSeeds = 3

// StartTroupe starts n nodes that will form a cluster. The caller must call Close.
func StartTroupe(l Launch, n int) (*TroupeCluster, error) {
	ports, err := freeNodePorts(n)
	if err != nil {
		return nil, err
	}
	c := &TroupeCluster{
		launch: l, seeds: ports[:min(n, maxSeeds)], leader: loopback(ports[0].client), traffic: newTrafficMeter(),
	}
	for _, own := range ports {
		if err := c.start(own, n); err != nil {
			return nil, errors.Join(err, c.Close())
		}
	}
	return c, nil
}

// AddNode starts a node that will join the cluster.
func (c *TroupeCluster) AddNode() error {
	ports, err := freeNodePorts(1)
	if err != nil {
		return err
	}
	return c.start(ports[0], 0)
}

func (c *TroupeCluster) start(own nodePorts, expect int) error {
	p, err := c.launch.start(own, c.seeds, expect)
	if err != nil {
		return err
	}
	c.programs = append(c.programs, p)
	for _, port := range []string{own.actor, own.peer} {
		c.traffic.listeners[netip.MustParseAddrPort(loopback(port))] = true
	}
	return nil
}

// KillNode ends the node with the given client address by SIGKILL.
func (c *TroupeCluster) KillNode(addr string) error {
	i := c.index(addr)
	if i < 0 {
		return fmt.Errorf("the cluster has no node at %s", addr)
	}
	p := c.programs[i]
	c.programs = slices.Delete(c.programs, i, i+1)
	return p.kill()
}

// StopNode sends SIGTERM to the node with the given client address, and then acts like AwaitExit.
func (c *TroupeCluster) StopNode(ctx context.Context, addr string) error {
	if i := c.index(addr); i >= 0 {
		if err := c.programs[i].cmd.Process.Signal(syscall.SIGTERM); err != nil {
			return err
		}
	}
	return c.AwaitExit(ctx, addr)
}

// AwaitExit waits until a node that has been told to stop has exited, and keeps its directory for RestartNodes.
func (c *TroupeCluster) AwaitExit(ctx context.Context, addr string) error {
	i := c.index(addr)
	if i < 0 {
		return fmt.Errorf("the cluster has no node at %s", addr)
	}
	p := c.programs[i]
	select {
	case <-ctx.Done():
		return fmt.Errorf("the node at %s has not exited: %w", addr, ctx.Err())
	case <-p.exited:
	}
	if !p.cmd.ProcessState.Success() {
		return c.Exited()
	}
	c.programs, c.stopped = slices.Delete(c.programs, i, i+1), append(c.stopped, p)
	return nil
}

// RestartNodes starts all stopped nodes again, with the same arguments and directories.
func (c *TroupeCluster) RestartNodes() error {
	for ; len(c.stopped) > 0; c.stopped = c.stopped[1:] {
		old := c.stopped[0]
		p, err := start(old.kind, old.Endpoint, old.dir, old.cmd.Path, old.cmd.Args[1:]...)
		if err != nil {
			return err
		}
		c.programs = append(c.programs, p)
	}
	return nil
}

// ReadLogs returns the complete lines that the running nodes have printed since the previous call, node by node.
func (c *TroupeCluster) ReadLogs() (lines []byte) {
	for _, p := range c.programs {
		output := p.output.Bytes()
		end := bytes.LastIndexByte(output, '\n') + 1
		lines, p.outputRead = append(lines, output[p.outputRead:end]...), end
	}
	return lines
}

// Close kills all nodes. A graceful stop would take much longer, because each node would first hand off its shards.
func (c *TroupeCluster) Close() error {
	var errs []error
	for _, p := range c.programs {
		errs = append(errs, p.kill())
	}
	for _, p := range c.stopped {
		errs = append(errs, os.RemoveAll(p.dir))
	}
	c.programs, c.stopped = nil, nil
	return errors.Join(errs...)
}

func (c *TroupeCluster) index(addr string) int {
	return slices.IndexFunc(c.programs, func(p *program) bool { return p.Addr == addr })
}

// Endpoints returns the client endpoints of the running nodes, in the order in which they started.
func (c *TroupeCluster) Endpoints() []Endpoint {
	endpoints := make([]Endpoint, len(c.programs))
	for i, p := range c.programs {
		endpoints[i] = p.Endpoint
	}
	return endpoints
}

// ClientAddr returns the client address of a member of a TroupeCluster.
func ClientAddr(n *control.NodeStatus) string { return loopback(strconv.Itoa(n.ClientPort)) }

// maxQuotedOutput is how many of the last bytes of a node's output an error includes.
const maxQuotedOutput = 2 << 10

// Exited returns an error that includes the node's last output if a node has exited by itself, and nil otherwise.
func (c *TroupeCluster) Exited() error {
	for _, p := range c.programs {
		select {
		case <-p.exited:
			output := bytes.TrimSpace(p.output.Bytes())
			return fmt.Errorf("the node at %s ended unexpectedly (%s: %v): %s", p.Addr, p.cmd.Path, p.cmd.ProcessState,
				output[max(0, len(output)-maxQuotedOutput):])
		default:
		}
	}
	return nil
}

// Status returns the cluster's status as the catalog's leader sees it. Only the leader has all of the facts, and it
// responds without sending anything to other nodes. Status fails while there is no leader, and once after the leader
// has changed.
func (c *TroupeCluster) Status(ctx context.Context) (*control.ClusterStatus, error) {
	if c.index(c.leader) < 0 {
		c.leader = c.programs[0].Addr
	}
	conn, err := c.programs[c.index(c.leader)].control(ctx)
	if err != nil {
		return nil, fmt.Errorf("the node at %s does not accept connections", c.leader)
	}
	defer conn.conn.Close()
	defer context.AfterFunc(ctx, func() { conn.conn.Close() })()
	var st control.ClusterStatus
	text, err := conn.do("TROUPE", "STATUS")
	if err == nil {
		err = json.Unmarshal([]byte(text), &st)
	}
	if err != nil {
		return nil, fmt.Errorf("TROUPE STATUS at %s: %w", c.leader, err)
	}
	leader := st.Node(st.Leader)
	switch {
	case leader == nil:
		return nil, errors.New("the catalog has no leader")
	case st.Leader != st.Self:
		c.leader = ClientAddr(leader)
		return nil, errors.New("the catalog's leader has changed")
	}
	return &st, nil
}

// Traffic returns the traffic so far on the connections between the nodes, which carry commands, transactions,
// replication, shard moves and the catalog. It excludes clients and gossip. A connection that closes is counted only up
// to the previous call, so call Traffic often while nodes join or fail.
//
// Traffic fails on systems that do not provide the counters, that is, on all except Linux. A sandbox that emulates
// Linux may instead report no traffic at all.
func (c *TroupeCluster) Traffic() (Traffic, error) { return c.traffic.read() }
