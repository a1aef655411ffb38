package session_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/slowtest"
)

// Shards move while clients write, and the nodes learn of each move in random order. Every command must succeed and
// execute exactly once, in the order in which its client sent it. The test does not transfer data, so a shard is empty
// after each move.
func TestWritersWhileShardsMove(t *testing.T) {
	slowtest.BeforeMerge(t)
	eachDriver(t, func(t *testing.T, portable bool) {
		tc := newTestCluster(t, 3, portable)
		var stop atomic.Bool
		var writers sync.WaitGroup
		var nilReplies, commands atomic.Int64
		for writer := range 6 {
			c := tc.dial(writer % 3)
			writers.Go(func() {
				n, e := c.writeSequences(writer, &stop)
				commands.Add(int64(n))
				nilReplies.Add(int64(e))
			})
		}
		r := rand.New(rand.NewPCG(1, 1))
		moves := 0
		for began := time.Now(); time.Since(began) < time.Second || moves < 50; moves++ {
			tc.moveRandomShard(r)
			time.Sleep(time.Duration(r.IntN(4)) * time.Millisecond)
		}
		stop.Store(true)
		writers.Wait()
		t.Logf("%d commands, %d moves, %d keys deliberately lost", commands.Load(), moves, nilReplies.Load())
		// Each of the six writers has two keys per shard.
		if limit := int64(moves)*6*2 + 6*2*testShards; nilReplies.Load() > limit || commands.Load() == 0 {
			t.Errorf("%d keys were empty after %d moves and %d commands", nilReplies.Load(), moves, commands.Load())
		}
	})
}

// moveRandomShard reassigns a random shard to another node. The current primary learns of the change first.
func (tc *testCluster) moveRandomShard(r *rand.Rand) {
	index := r.IntN(testShards)
	from := int(tc.topo.Assignments[index].Primary) - 1
	to := (from + 1 + r.IntN(2)) % 3
	tc.changeTopology(func(topo *topology.Topology) {
		p := &topo.Assignments[index]
		p.Primary, p.Epoch, p.LostAt = topology.MemberNumber(to+1), p.Epoch+1, int64(topo.Epoch)
	})
	tc.applyTopology(from)
	tc.syncShard(from, index)
	for _, i := range r.Perm(3) {
		tc.applyTopology(i)
		if r.IntN(2) == 0 {
			time.Sleep(time.Duration(r.IntN(1000)) * time.Microsecond)
		}
	}
}

// writeSequences pipelines "SET key n GET" commands with increasing n until stop is set. Each command must return the
// key's previous n, or nil if the key's shard has moved. The results are the number of commands and the number of nil
// replies.
func (c *rawClient) writeSequences(writer int, stop *atomic.Bool) (commands, nilReplies int) {
	const keys = 2 * testShards
	var last [keys]int
	r := rand.New(rand.NewPCG(uint64(writer), 7))
	for !stop.Load() {
		var in []byte
		var order []int
		for range 1 + r.IntN(64) {
			k := r.IntN(keys)
			if r.IntN(3) == 0 && len(order) > 0 {
				k = order[len(order)-1]
			}
			order = append(order, k)
			last[k]++
			in = append(in,
				encodeCommand("SET", keyInShard(k%testShards, 1000+100*writer+k), fmt.Sprint(last[k]), "GET")...)
			last[k]++
			in = append(in,
				encodeCommand("SET", keyInShard(k%testShards, 1000+100*writer+k), fmt.Sprint(last[k]), "GET")...)
			last[k]--
			order = append(order, k)
			last[k]++
		}
		c.send(in)
		expected := last
		for _, k := range order {
			expected[k]--
		}
		for _, k := range order {
			expected[k]++
			commands++
			switch got := c.read(); got {
			case "nil":
				nilReplies++
			case fmt.Sprint("$", expected[k]-1):
			default:
				c.t.Errorf("client %d: SET key%d %d GET replied %.100q", writer, k, expected[k], got)
				return commands, nilReplies
			}
		}
	}
	return commands, nilReplies
}

// When a node fails with commands in flight, reads get CLUSTERDOWN, and writes get UNKNOWN once its incarnation has
// ended. Commands for other nodes still succeed, and all replies stay in order. Once the topology marks the node as
// down, its commands fail immediately.
func TestNodeFailsWithCommandsInFlight(t *testing.T) {
	eachDriver(t, func(t *testing.T, portable bool) {
		tc := newTestCluster(t, 3, portable)
		c, second := tc.dial(0), tc.dial(0)
		failedNodeKey, remoteKey, localKey := keyInShard(1, 1), keyInShard(2, 1), keyInShard(0, 1)
		stopped := make(chan struct{})
		tc.withLockedShard(1, 1, func(awaitQueued func(int)) {
			c.send(slices.Concat(
				encodeCommand("SET", failedNodeKey, "x"), encodeCommand("SET", remoteKey, "x"),
				encodeCommand("GET", failedNodeKey),
				encodeCommand("SET", localKey, "x"), encodeCommand("INCR", failedNodeKey),
				encodeCommand("GET", localKey),
			))
			awaitQueued(3)
			go func() { defer close(stopped); tc.stop(1) }()
			tc.await("the peer connection to close", func() bool { return !tc.nodes[0].Connected(2) })
			tc.changeTopology(func(topo *topology.Topology) { topo.Members[1].Incarnation++ })
			tc.applyTopology(0)
			for _, want := range []string{
				"-UNKNOWN Lost the connection to the primary for this key; the command may or may not have been " +
					"executed", "+OK",
				"-CLUSTERDOWN The primary for this key is down", "+OK", "-UNKNOWN", "$x",
			} {
				if got := c.read(); !strings.HasPrefix(got, want) {
					t.Errorf("got %q, want prefix %q", got, want)
				}
			}
		})
		<-stopped
		// Until the node is marked as down, commands for it are retried.
		c.send(encodeCommand("SET", failedNodeKey, "y"))
		c.send(encodeCommand("GET", remoteKey))
		second.send(encodeCommand("GET", failedNodeKey))
		tc.changeTopology(func(topo *topology.Topology) { topo.Members[1].State = topology.Down })
		tc.applyTopology(0)
		tc.applyTopology(2)
		for _, want := range []string{"-CLUSTERDOWN", "$x"} {
			if got := c.read(); !strings.HasPrefix(got, want) {
				t.Errorf("got %q, want prefix %q", got, want)
			}
		}
		if got := second.read(); !strings.HasPrefix(got, "-CLUSTERDOWN") {
			t.Errorf("a read replied %q, want CLUSTERDOWN", got)
		}
		began := time.Now()
		for range 10 {
			c.expect("GET "+failedNodeKey, "-CLUSTERDOWN The primary for this key is down", "GET "+localKey, "$x")
		}
		if took := time.Since(began); took > testTimeout/2 {
			t.Errorf("commands for a node that is down took %v to fail", took)
		}
	})
}

// If a failed node has a replica, commands for its keys wait for the failover instead of failing with CLUSTERDOWN, and
// they stay in order. Clients that are blocked on its keys keep waiting on the new primary.
func TestCommandsWaitForFailover(t *testing.T) {
	eachDriver(t, func(t *testing.T, portable bool) {
		tc := newTestCluster(t, 3, portable, withOneLoop)
		tc.changeTopology(replicateSecondNode)
		for i := range tc.nodes {
			tc.applyTopology(i)
		}
		failedNodeKey, list, localKey := keyInShard(1, 1), keyInShard(1, 2), keyInShard(0, 1)
		c, blocked := tc.dial(0), tc.dial(0)
		blocked.send(encodeCommand("BLPOP", list, "0"))
		tc.await("the client to block", func() bool { return c.info("blocked_clients") == "1" })
		reader, stopped := tc.dial(0), make(chan struct{})
		tc.withLockedShard(1, 1, func(awaitQueued func(int)) {
			reader.send(
				slices.Concat(encodeCommand("GET", failedNodeKey), encodeCommand("SET", failedNodeKey, "unknown"),
					encodeCommand("GET", localKey), encodeCommand("GET", failedNodeKey)))
			awaitQueued(3)
			go func() { defer close(stopped); tc.stop(1) }()
			tc.await("the peer connection to close", func() bool { return !tc.nodes[0].Connected(2) })
		})
		<-stopped
		c.send(
			slices.Concat(encodeCommand("SET", failedNodeKey, "x"), encodeCommand("GET", localKey),
				encodeCommand("GET", failedNodeKey)))
		tc.changeTopology(func(topo *topology.Topology) { topo.Members[1].State = topology.Down })
		tc.applyTopology(0)
		tc.applyTopology(2)
		time.Sleep(20 * time.Millisecond)
		tc.changeTopology(func(topo *topology.Topology) {
			clear(topo.Members[1].InSync[:])
			topo.Members[1].Incarnation, topo.Members[1].IncarnationID = 0, 4
			for i := range topo.Assignments {
				if p := &topo.Assignments[i]; p.Primary == 2 {
					p.Primary, p.Epoch, p.InSync = 3, p.Epoch+1, topology.MemberSet{3}
				}
			}
		})
		tc.applyTopology(2)
		tc.applyTopology(0)
		for i, want := range []string{"+OK", "nil", "$x"} {
			if got := c.read(); got != want {
				t.Errorf("reply %d is %q, want %q", i, got, want)
			}
		}
		// A read that was in flight is resent, unless it could observe a later write.
		for i, want := range []string{"-CLUSTERDOWN", "-UNKNOWN", "nil", ""} {
			if got := reader.read(); !strings.HasPrefix(got, want) {
				t.Errorf("reply %d to the in-flight commands is %q, want %q", i, got, want)
			}
		}
		c.expect("RPUSH "+list+" y", ":1")
		if got := blocked.read(); got != "*[$"+list+" $y]" {
			t.Errorf("the blocked client got %q", got)
		}
	})
}

// A node that hands off its shards and leaves the cluster still replies to the commands that it has received. No client
// gets an UNKNOWN or CLUSTERDOWN error.
func TestNodeLeavesWithCommandsInFlight(t *testing.T) {
	eachDriver(t, func(t *testing.T, portable bool) {
		tc := newTestCluster(t, 3, portable)
		c := tc.dial(0)
		key, other := keyInShard(1, 1), keyInShard(4, 1) // both are on the departing node
		tc.withLockedShard(1, 1, func(awaitQueued func(int)) {
			c.send(slices.Concat(encodeCommand("SET", key, "x"), encodeCommand("GET", key),
				encodeCommand("SET", other, "x")))
			// The queue's length alone does not show that the commands have arrived, because timers post messages too.
			observer := tc.dial(1)
			tc.await("the last command to run", func() bool { return observer.do("GET", other) == "$x" })
			awaitQueued(2)
			tc.changeTopology(func(topo *topology.Topology) {
				topo.Members = append(topo.Members[:1], topo.Members[2:]...)
				for i := range topo.Assignments {
					if p := &topo.Assignments[i]; p.Primary == 2 {
						p.Primary, p.Epoch, p.LostAt = 3, p.Epoch+1, int64(topo.Epoch)
					}
				}
			})
			tc.applyTopology(0)
			tc.applyTopology(2)
			time.Sleep(20 * time.Millisecond)
		})
		for i, want := range []string{"+OK", "$x", "+OK"} {
			if got := c.read(); got != want {
				t.Errorf("reply %d is %q, want %q", i, got, want)
			}
		}
		c.expect("GET "+key, "nil") // the shard is empty on its new primary
		tc.await("the peer connections to close", func() bool { return !tc.nodes[0].Connected(2) })
	})
}

// A command for a shard that no node has opened is retried until it times out, and is not executed.
func TestCommandForUnopenedShardTimesOut(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	tc := newTestCluster(t, 3, false)
	c := tc.dial(0)
	unopenedKey, localKey := keyInShard(1, 1), keyInShard(0, 1)
	// Only the client's node learns of the shard's new epoch, so the primary does not open the shard in that epoch.
	tc.changeTopology(func(topo *topology.Topology) { topo.Assignments[1].Epoch = 9 })
	tc.applyTopology(0)
	began := time.Now()
	c.expect("SET "+localKey+" x", "+OK")
	c.send(encodeCommand("SET", unopenedKey, "x"))
	c.send(encodeCommand("GET", localKey))
	for _, want := range []string{"-CLUSTERDOWN The primary for this key is unreachable", "$x"} {
		if got := c.read(); !strings.HasPrefix(got, want) {
			t.Errorf("got %q, want prefix %q", got, want)
		}
	}
	if took := time.Since(began); took < 2*time.Second {
		t.Errorf("the command failed after only %v", took)
	}
	if got := tc.dial(1).do("GET", unopenedKey); got != "nil" {
		t.Errorf("the failed command was executed: %q", got)
	}
	c.send(encodeCommand("SET", unopenedKey, "x"))
	time.Sleep(20 * time.Millisecond)
	tc.applyTopology(1)
	tc.applyTopology(2)
	if got := c.read(); got != "+OK" {
		t.Errorf("after the shard was opened: got %q, want +OK", got)
	}
}

// Peer connections break repeatedly while clients write. Uncertain outcomes are reported as UNKNOWN, and no command
// executes twice.
func TestNoCommandExecutesTwice(t *testing.T) {
	slowtest.BeforeMerge(t)
	eachDriver(t, func(t *testing.T, portable bool) {
		tc := newTestCluster(t, 3, portable)
		var stop atomic.Bool
		var writers sync.WaitGroup
		type count struct{ acknowledged, unknown int }
		var counts [6]map[string]*count
		for writer := range counts {
			c := tc.dial(writer % 3)
			counts[writer] = map[string]*count{}
			for k := range testShards {
				counts[writer][keyInShard(k, 2000+writer)] = &count{}
			}
			writers.Go(func() {
				for !stop.Load() {
					var in []byte
					var order []string
					for range 5 {
						for k := range counts[writer] {
							in = append(in, encodeCommand("INCR", k)...)
							order = append(order, k)
						}
					}
					c.send(in)
					for _, k := range order {
						switch got := c.read(); {
						case got[0] == ':':
							counts[writer][k].acknowledged++
						case strings.HasPrefix(got, "-UNKNOWN"):
							counts[writer][k].unknown++
						case strings.HasPrefix(got, "-CLUSTERDOWN"): // the command was not executed
						default:
							t.Error(got)
						}
					}
				}
			})
		}
		for i := range 60 {
			node, other := tc.nodes[i%3], topology.MemberNumber((i+1+i/3%2)%3+1)
			node.Server.PeerNet.Suspect(other, true)
			node.Server.PeerNet.Suspect(other, false)
			time.Sleep(5 * time.Millisecond)
		}
		stop.Store(true)
		writers.Wait()
		unknown := 0
		for writer := range counts {
			c := tc.dial((writer + 1) % 3)
			for k, n := range counts[writer] {
				var got string
				tc.await("the peer connections to recover", func() bool { got = c.do("GET", k); return got[0] != '-' })
				executed, err := strconv.Atoi(strings.TrimPrefix(strings.Replace(got, "nil", "$0", 1), "$"))
				if err != nil || executed < n.acknowledged || executed > n.acknowledged+n.unknown {
					t.Errorf("%s is %s after %d acknowledged and %d unknown increments",
						k, got, n.acknowledged, n.unknown)
				}
				unknown += n.unknown
			}
		}
		t.Logf("%d commands had an unknown outcome", unknown)
	})
}

// If a failover does not come, the commands of a pipeline time out together and not one after the other.
func TestPipelineTimesOutOnce(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	tc := newTestCluster(t, 3, false, withOneLoop)
	tc.changeTopology(replicateSecondNode)
	tc.stop(1)
	tc.setState(1, topology.Down, 0)
	tc.await("the peer connection to close", func() bool { return !tc.nodes[0].Connected(2) })
	for _, reply := range tc.dial(0).doAll(times(1000, "INCR", keyInShard(1, 1))) {
		if !strings.Contains(reply, "failover is taking too long") {
			t.Fatalf("got %s", reply)
		}
	}
}

// replicateSecondNode makes member 3 the in-sync replica of member 2.
func replicateSecondNode(topo *topology.Topology) {
	topo.ReplicationFactor, topo.Members[1].InSync = 2, []topology.Replica{{Member: 3, IncarnationID: 3}}
	for i := range topo.Assignments {
		if a := &topo.Assignments[i]; a.Primary == 2 {
			a.InSync = topology.MemberSet{2, 3}
		}
	}
}
