package sim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/troupedb/troupe/actors/network"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/resp/client"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
)

// conn is a client connection for a fault that needs particular commands at particular moments.
type conn struct {
	client  *client.Conn
	dialErr error
}

// connect connects to a node. If that fails, every command returns the error.
func (c *cluster) connect(m *machine) conn { return c.connectTo(m, ClientPort) }

// connectTo is like connect, for another port.
func (c *cluster) connectTo(m *machine, port int) conn {
	socket, err := network.DialTimeout(context.Background(), c.clients, m.addr(port), commandTimeout)
	if err != nil {
		return conn{dialErr: err}
	}
	return conn{client: client.NewConn(socket)}
}

// do sends a command. An error reply is returned as an error.
func (c conn) do(args ...string) (client.Value, error) {
	if c.dialErr != nil {
		return client.Value{}, c.dialErr
	}
	v, err := c.client.Do(commandTimeout, args...)
	if err == nil && v.Kind == client.Error {
		err = errors.New(string(v.Text))
	}
	return v, err
}

// pipeline sends commands in one write and returns a reply for each. Only a failure of the connection is an error, and
// the missing replies are then zero values.
func (c conn) pipeline(commands ...[]string) ([]client.Value, error) {
	replies := make([]client.Value, len(commands))
	if c.dialErr != nil {
		return replies, c.dialErr
	}
	var w reply.Writer
	for _, command := range commands {
		w.Array(len(command))
		for _, arg := range command {
			w.BulkString(arg)
		}
	}
	err := c.client.SendRaw(w.Buf)
	for i := 0; i < len(commands) && err == nil; i++ {
		replies[i], err = c.client.Read(commandTimeout)
	}
	return replies, err
}

func (c conn) close() {
	if c.client != nil {
		_ = c.client.Close()
	}
}

// layout shows the roles of the nodes at one moment.
type layout struct {
	status   *control.ClusterStatus
	machines map[topology.MemberNumber]*machine
}

// balancedLayout rebalances the cluster, so that every data node has shards, and returns its layout. It returns false
// if the run has failed.
func (c *cluster) balancedLayout() (l layout, ok bool) {
	if !c.rebalance() {
		return l, false
	}
	return c.currentLayout()
}

// currentLayout is like balancedLayout, but moves no shards.
func (c *cluster) currentLayout() (l layout, ok bool) {
	ok = c.retry("the status", func() (err error) {
		l.status, err = c.status(c.running()[0])
		return err
	})
	if !ok {
		return l, false
	}
	l.machines = map[topology.MemberNumber]*machine{}
	for _, n := range l.status.Nodes {
		i := slices.IndexFunc(c.machines, func(m *machine) bool { return m.name == n.Name })
		l.machines[n.Number] = c.machines[i]
	}
	return l, true
}

// leader returns the catalog's leader.
func (l layout) leader() *machine { return l.machines[l.status.Leader] }

// node returns the status of a node.
func (l layout) node(m *machine) control.NodeStatus {
	i := slices.IndexFunc(l.status.Nodes, func(n control.NodeStatus) bool { return n.Name == m.name })
	return l.status.Nodes[i]
}

// replicaOf returns an in-sync replica of a node.
func (l layout) replicaOf(m *machine) *machine { return l.machines[l.node(m).InSync[0]] }

// unpairedPrimary returns a primary that does not hold the replica of its own replica, if there is one. Two nodes may
// be each other's replicas, and a fault that strikes both would then affect the shards of both.
func (c *cluster) unpairedPrimary(l layout) *machine {
	nodes := slices.DeleteFunc(c.shuffled(), func(m *machine) bool { return l.node(m).Shards == 0 })
	return nodes[max(0, slices.IndexFunc(nodes, func(m *machine) bool {
		return len(l.node(m).InSync) > 0 && !slices.Contains(l.node(l.replicaOf(m)).InSync, l.node(m).Number)
	}))]
}

// apartFromLeader returns a primary that is not the catalog's leader, and whose replica is not the leader either.
func (c *cluster) apartFromLeader(l layout) *machine {
	nodes := c.shuffled()
	return nodes[slices.IndexFunc(nodes, func(m *machine) bool {
		return m != l.leader() && len(l.node(m).InSync) > 0 && l.replicaOf(m) != l.leader()
	})]
}

// shardOn returns the first shard of a node.
func (l layout) shardOn(m *machine) control.ShardStatus {
	shards := l.status.Shards
	return shards[slices.IndexFunc(shards, func(s control.ShardStatus) bool { return l.machines[s.Primary] == m })]
}

// shardOf returns the shard that has a slot.
func (l layout) shardOf(slot int) control.ShardStatus {
	has := func(s control.ShardStatus) bool { return s.FirstSlot <= slot && slot <= s.LastSlot }
	return l.status.Shards[slices.IndexFunc(l.status.Shards, has)]
}

// keyOn returns a key in the first shard of a node. No workload uses it.
func (l layout) keyOn(m *machine) string { return keyIn(l.shardOn(m)) }

func keyIn(shard control.ShardStatus) string {
	for i := 0; ; i++ {
		key := fmt.Sprint("probe", i)
		if s := int(slot.Of([]byte(key))); shard.FirstSlot <= s && s <= shard.LastSlot {
			return key
		}
	}
}

// expectAvailable fails the run unless, for every shard, at least one node executes a command on one of its keys.
func (c *cluster) expectAvailable(l layout, command string) {
	var probes sync.WaitGroup
	errs := make([][]error, len(l.status.Shards))
	for i, shard := range l.status.Shards {
		errs[i] = make([]error, len(c.machines))
		for j, m := range c.machines {
			probes.Go(func() { _, errs[i][j] = c.command(m, command, keyIn(shard)) })
		}
	}
	probes.Wait()
	for i := range errs {
		if !slices.Contains(errs[i], nil) {
			c.journal.fail(fmt.Errorf("%s on shard %d fails at every node: %v", command, i, errs[i]))
		}
	}
}

// recoveryTime is how long a key may stay unavailable once a quorum and an up-to-date copy are running.
const recoveryTime = 12 * time.Second

// probeValue is the value of the keys that writeProbes writes.
const probeValue = "acknowledged"

// writeProbes writes one key in every shard, and waits until a recovery point covers them.
func (c *cluster) writeProbes(l layout) {
	for _, shard := range l.status.Shards {
		c.insist(l.leader(), "SET", keyIn(shard), probeValue)
	}
	time.Sleep(2500 * time.Millisecond)
}

// expectProbes fails the run unless the keys of writeProbes can all be read within recoveryTime.
func (c *cluster) expectProbes(l layout) (ok bool) {
	deadline := time.Now().Add(recoveryTime)
	for _, shard := range l.status.Shards {
		text, err := c.command(c.running()[0], "GET", keyIn(shard))
		for ; err != nil && time.Now().Before(deadline); time.Sleep(statusInterval) {
			text, err = c.command(c.running()[0], "GET", keyIn(shard))
		}
		if err != nil {
			c.journal.fail(fmt.Errorf("shard %d is unavailable: %w", shard.Shard, err))
			return false
		}
		if string(text) != probeValue {
			c.journal.fail(fmt.Errorf("shard %d has lost an acknowledged write", shard.Shard))
			return false
		}
	}
	return true
}
