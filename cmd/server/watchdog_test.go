package server_test

import (
	"bytes"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

func (c *observedCluster) awaitReady(i, want int) (text string) {
	eventually(c.t, "/ready to return "+http.StatusText(want), func() bool {
		var code int
		code, text = c.get(i, "/ready")
		return code == want
	})
	return text
}

// TestBlockedLoopFailsOver blocks one of two event loops on the catalog leader.
func TestBlockedLoopFailsOver(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	c := startObserved(t, 3, 2)
	leader := status(t, c.clients[0]).Leader
	blocked := c.index(leader)
	other := (blocked + 1) % len(c.nodes)
	keys := c.fill(blocked)
	expect(t, c.clients[blocked], "OK", "CONFIG", "SET", "stall-timeout", 8)

	defer c.nodes[blocked].BlockLastLoop()()
	if text := c.awaitReady(blocked, http.StatusServiceUnavailable); !strings.Contains(text, "event loop 1") {
		t.Errorf("/ready says %q", text)
	}
	eventually(t, "the stall to appear in the status", func() bool { return c.finding(other, "node_stalled") != nil })
	eventually(t, "the failover", func() bool {
		st := status(t, c.clients[other])
		return st.Node(leader).Shards == 0 && st.Leader != leader
	})
	c.awaitKeys(other, keys)
	if f := c.finding(other, "data_lost"); f != nil {
		t.Errorf("unexpected data loss: %+v", f)
	}
}

// TestSingleNodeRecoversFromStall blocks a shard on a node that has no replica to fail over to.
func TestSingleNodeRecoversFromStall(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	c := startObserved(t, 1, 1)
	keys := c.fill(0)
	expect(t, c.clients[0], "OK", "CONFIG", "SET", "stall-timeout", 1)

	resumed := make(chan struct{})
	resume := sync.OnceFunc(func() { close(resumed) })
	defer resume()
	c.nodes[0].Coordinator.Shards.Get(0).TestingSend(func(*engine.Engine) { <-resumed })
	eventually(t, "the stall to appear in the status", func() bool {
		f := c.finding(0, "node_stalled")
		return f != nil && strings.Contains(f.Summary, "shard 0")
	})
	c.awaitReady(0, http.StatusServiceUnavailable)

	resume()
	c.awaitReady(0, http.StatusOK)
	c.awaitKeys(0, keys)
}

// TestExpensiveCommandOutlastsStallTimeout keeps a shard from returning from an expensive command.
func TestExpensiveCommandOutlastsStallTimeout(t *testing.T) {
	slowtest.BeforeMerge(t)
	t.Parallel()
	nodes, _ := startStaticCluster(t, 1, 1, false)
	configureAll(t, nodes, "stall-timeout", "2")
	node, resumed := nodes[0], make(chan struct{})
	defer close(resumed)
	node.Coordinator.Shards.Get(0).TestingSend(func(e *engine.Engine) {
		args := bytes.Fields([]byte("SETRANGE k 30000000 x"))
		cmd := node.Coordinator.Env.Table.Find("setrange")
		e.Step(&engine.Request{Cmd: cmd, Args: args, Key: 1, Slot: e.KS.SlotOf(args[1]), Out: &reply.Writer{}}, nil)
		<-resumed
	})
	eventually(t, "the stall to be reported", func() bool { return node.Watchdog.Stall().Description != "" })
	if stall := node.Watchdog.Stall(); stall.TimedOut {
		t.Errorf("the node would fail over: %s", stall.Description)
	}
}
