package sim

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// The faults in this file check cells of the table of node failures in docs/guarantees.md. A history shows that no
// write was lost, but not whether a key was available while its node was down.

// keyState is what a read of an acknowledged write finds.
type keyState string

const (
	keyServed      keyState = "served"
	keyUnavailable keyState = "unavailable"
	keyLost        keyState = "lost"
)

// nodeFailure is a row of the table.
type nodeFailure struct {
	stop  func(*cluster, *machine)
	nodes int // 1, or 2 if the node's replica fails with it. Any other node does if there is no replica.
	// removed is set if the operator removes the node from the cluster, so that it restarts as a new member.
	removed bool
}

var (
	terminated = nodeFailure{stop: (*cluster).terminate, nodes: 1}
	crashed    = nodeFailure{stop: (*cluster).crash, nodes: 1}
	destroyed  = nodeFailure{stop: (*cluster).destroy, nodes: 1, removed: true}
	twoCrashed = nodeFailure{stop: (*cluster).crash, nodes: 2}
)

// failureDetectionTime is how long the cluster may take to declare a node down.
const failureDetectionTime = 4 * time.Second

// leaves returns a fault that writes a key and makes its primary fail. The key must be in the state whileDown until the
// primary restarts, even once the other failed node has restarted, and in the state afterRestart from then on.
func (f nodeFailure) leaves(whileDown, afterRestart keyState) fault {
	return func(c *cluster) {
		l, ok := c.balancedLayout()
		if !ok {
			return
		}
		nodes := c.shuffled()
		primary := nodes[slices.IndexFunc(nodes, func(m *machine) bool { return l.node(m).Shards > 0 })]
		others := slices.DeleteFunc(nodes, func(m *machine) bool { return m == primary })
		second := others[0]
		if c.scenario.ReplicationFactor > 1 {
			second = l.replicaOf(primary)
		}
		failed := []*machine{primary, second}[:f.nodes]
		key, value := l.keyOn(primary), fmt.Sprint(c.random.Uint64())
		c.insist(primary, "SET", key, value)
		for _, m := range failed {
			f.stop(c, m)
		}
		survivor := c.running()[0]
		for _, m := range slices.Backward(failed) {
			if whileDown == keyUnavailable {
				time.Sleep(failureDetectionTime) // A failover would have happened by then.
			}
			c.expectKey(survivor, key, value, whileDown)
			if f.removed {
				c.insist(survivor, "TROUPE", "REMOVE", m.name, "YES")
			}
			c.restart(m)
		}
		c.expectKey(survivor, key, value, afterRestart)
	}
}

// expectKey fails the run unless a key that was set to value is in the wanted state. It waits for an unavailable key,
// unless that is the wanted state.
func (c *cluster) expectKey(via *machine, key, value string, want keyState) {
	c.journal.event("expect %s to be %s", key, want)
	c.retry(fmt.Sprint(key, " to be ", want), func() error {
		var got keyState
		switch text, err := c.command(via, "GET", key); {
		case err == nil && string(text) == value:
			got = keyServed
		case err == nil:
			got = keyLost
		case want == keyUnavailable && strings.HasPrefix(err.Error(), "CLUSTERDOWN"):
			got = keyUnavailable
		default:
			return err
		}
		if got != want {
			c.journal.fail(fmt.Errorf("%s is %s, but should be %s", key, got, want))
		}
		return nil
	})
}

// inTurn returns a fault that injects all of the given ones, and lets the cluster recover between them.
func inTurn(faults ...fault) fault {
	return func(c *cluster) {
		for _, f := range faults {
			f(c)
			if c.journal.err() != nil || !c.settle() {
				return
			}
		}
	}
}
