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
)

// Shards change hands while clients write, and nodes learn of it one after the other,
// in any order: every command is carried out once, in the order of its client's, and
// none fails. A shard is empty after each change, as the process that had it before
// counts as gone.
func TestWritersWhileShardsMove(t *testing.T) {
	eachDriver(t, func(t *testing.T, portable bool) {
		tc := newTestCluster(t, 3, portable)
		var stop atomic.Bool
		var writing sync.WaitGroup
		var empties, commands atomic.Int64
		for writer := range 6 {
			c := tc.dial(writer % 3)
			writing.Go(func() {
				n, e := c.writeSequences(writer, &stop)
				commands.Add(int64(n))
				empties.Add(int64(e))
			})
		}
		r := rand.New(rand.NewPCG(1, 1))
		moves := 0
		for began := time.Now(); time.Since(began) < time.Second || moves < 50; moves++ {
			tc.move(r)
			time.Sleep(time.Duration(r.IntN(4)) * time.Millisecond)
		}
		stop.Store(true)
		writing.Wait()
		t.Logf("%d commands, %d moves, %d keys were lost on purpose", commands.Load(), moves, empties.Load())
		// Each of six writers has two keys a shard.
		if limit := int64(moves)*6*2 + 6*2*testShards; empties.Load() > limit || commands.Load() == 0 {
			t.Errorf("%d keys were empty after %d moves and %d commands", empties.Load(), moves, commands.Load())
		}
	})
}

// move gives a shard to another node. The one that has it learns of it first.
func (tc *testCluster) move(r *rand.Rand) {
	index := r.IntN(testShards)
	from := int(tc.topo.Assignments[index].Primary) - 1
	to := (from + 1 + r.IntN(2)) % 3
	tc.change(func(d *topology.Topology) {
		p := &d.Assignments[index]
		p.Primary, p.Epoch, p.LostAt = topology.MemberNumber(to+1), p.Epoch+1, int64(d.Epoch)
	})
	tc.applyTopology(from)
	tc.settle(from, index)
	for _, i := range r.Perm(3) {
		tc.applyTopology(i)
		if r.IntN(2) == 0 {
			time.Sleep(time.Duration(r.IntN(1000)) * time.Microsecond)
		}
	}
}

// successors pipelines SET key n GET with growing n until it is to stop: each must
// answer the n before, or nothing where the key's shard has changed hands.
func (c *rawClient) writeSequences(writer int, stop *atomic.Bool) (commands, empties int) {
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
			in = append(in, encodeCommand("SET", keyAt(k%testShards, 1000+100*writer+k), fmt.Sprint(last[k]), "GET")...)
			last[k]++
			in = append(in, encodeCommand("SET", keyAt(k%testShards, 1000+100*writer+k), fmt.Sprint(last[k]), "GET")...)
			last[k]--
			order = append(order, k)
			last[k]++
		}
		c.send(in)
		sofar := last
		for _, k := range order {
			sofar[k]--
		}
		for _, k := range order {
			sofar[k]++
			commands++
			switch got := c.read(); got {
			case "nil":
				empties++
			case fmt.Sprint("$", sofar[k]-1):
			default:
				c.t.Errorf("client %d: SET key%d %d GET answers %.100q", writer, k, sofar[k], got)
				return commands, empties
			}
		}
	}
	return commands, empties
}

// A node dies with commands under way: of a write it is said that its outcome is not
// known, of a read that the node is down. What went to other nodes is answered, in
// order. Once the directory has it that the node is down, that is said at once.
func TestNodeFailsWithCommandsInFlight(t *testing.T) {
	eachDriver(t, func(t *testing.T, portable bool) {
		tc := newTestCluster(t, 3, portable)
		c, later := tc.dial(0), tc.dial(0)
		dead, remoteKey, localKey := keyAt(1, 1), keyAt(2, 1), keyAt(0, 1)
		stopped := make(chan struct{})
		tc.withLockedShard(1, 1, func(waiting func(int)) {
			c.send(slices.Concat(
				encodeCommand("SET", dead, "x"), encodeCommand("SET", remoteKey, "x"), encodeCommand("GET", dead),
				encodeCommand("SET", localKey, "x"), encodeCommand("INCR", dead), encodeCommand("GET", localKey),
			))
			waiting(3)
			go func() { defer close(stopped); tc.stop(1) }()
			for _, want := range []string{
				"-UNKNOWN The connection to the node that has the key broke; it is unknown whether the command was carried out", "+OK",
				"-CLUSTERDOWN The node that has the key is down", "+OK", "-UNKNOWN", "$x",
			} {
				if got := c.read(); !strings.HasPrefix(got, want) {
					t.Errorf("%q, want %q", got, want)
				}
			}
		})
		<-stopped
		// Before anybody says that it is down it is waited for.
		c.send(encodeCommand("SET", dead, "y"))
		c.send(encodeCommand("GET", remoteKey))
		later.send(encodeCommand("GET", dead))
		tc.change(func(d *topology.Topology) { d.Members[1].State = topology.Down })
		tc.applyTopology(0)
		tc.applyTopology(2)
		for _, want := range []string{"-CLUSTERDOWN", "$x"} {
			if got := c.read(); !strings.HasPrefix(got, want) {
				t.Errorf("%q, want %q", got, want)
			}
		}
		if got := later.read(); !strings.HasPrefix(got, "-CLUSTERDOWN") {
			t.Errorf("a read is answered %q", got)
		}
		began := time.Now()
		for range 10 {
			c.expect("GET "+dead, "-CLUSTERDOWN The node that has the key is down", "GET "+localKey, "$x")
		}
		if took := time.Since(began); took > testTimeout/2 {
			t.Errorf("it took %v", took)
		}
	})
}

// What a node has whose log is copied is waited for, in order, until the copy has taken over. Nobody is told that
// the node is down. Who was blocked on its keys goes on to wait there.
func TestCommandsWaitForFailover(t *testing.T) {
	eachDriver(t, func(t *testing.T, portable bool) {
		tc := newTestCluster(t, 3, portable)
		tc.change(func(d *topology.Topology) {
			d.ReplicationFactor, d.Members[1].InSync[0] = 2, topology.Replica{Member: 3, IncarnationID: 3}
		})
		for i := range tc.nodes {
			tc.applyTopology(i)
		}
		lost, list, localKey := keyAt(1, 1), keyAt(1, 2), keyAt(0, 1)
		c, blocked := tc.dial(0), tc.dial(0)
		blocked.send(encodeCommand("BLPOP", list, "0"))
		tc.await("the blocked client", func() bool { return c.info("blocked_clients") == "1" })
		reader, stopped := tc.dial(0), make(chan struct{})
		tc.withLockedShard(1, 1, func(waiting func(int)) {
			reader.send(slices.Concat(encodeCommand("GET", lost), encodeCommand("SET", lost, "unknown"), encodeCommand("GET", localKey), encodeCommand("GET", lost)))
			waiting(3)
			go func() { defer close(stopped); tc.stop(1) }()
			tc.await("the end of the stream", func() bool { return !tc.nodes[0].Connected(2) })
		})
		<-stopped
		c.send(slices.Concat(encodeCommand("SET", lost, "x"), encodeCommand("GET", localKey), encodeCommand("GET", lost)))
		tc.change(func(d *topology.Topology) { d.Members[1].State = topology.Down })
		tc.applyTopology(0)
		tc.applyTopology(2)
		time.Sleep(20 * time.Millisecond)
		tc.change(func(d *topology.Topology) {
			d.Members[1].InSync, d.Members[1].IncarnationID = [topology.MaxReplicationFactor - 1]topology.Replica{}, 4
			for i := range d.Assignments {
				if p := &d.Assignments[i]; p.Primary == 2 {
					p.Primary, p.Epoch, p.UnderReplicated = 3, p.Epoch+1, true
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
		// What was under way, and only reads, was asked again, unless it might see what came later.
		for i, want := range []string{"-CLUSTERDOWN", "-UNKNOWN", "nil", ""} {
			if got := reader.read(); !strings.HasPrefix(got, want) {
				t.Errorf("reply %d to who had asked before is %q, want %q", i, got, want)
			}
		}
		c.expect("RPUSH "+list+" y", ":1")
		if got := blocked.read(); got != "*[$"+list+" $y]" {
			t.Errorf("the blocked client is answered %q", got)
		}
	})
}

// A node that has handed over its shards and leaves answers what it was asked before:
// nobody is told that an outcome is unknown, or a node down.
func TestNodeLeavesWithCommandsInFlight(t *testing.T) {
	eachDriver(t, func(t *testing.T, portable bool) {
		tc := newTestCluster(t, 3, portable)
		c := tc.dial(0)
		key, other := keyAt(1, 1), keyAt(4, 1) // at the node that leaves
		tc.withLockedShard(1, 1, func(waiting func(int)) {
			c.send(slices.Concat(encodeCommand("SET", key, "x"), encodeCommand("GET", key), encodeCommand("SET", other, "x")))
			waiting(1)
			tc.change(func(d *topology.Topology) {
				d.Members = append(d.Members[:1], d.Members[2:]...)
				for i := range d.Assignments {
					if p := &d.Assignments[i]; p.Primary == 2 {
						p.Primary, p.Epoch, p.LostAt = 3, p.Epoch+1, int64(d.Epoch)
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
		c.expect("GET "+key, "nil") // which the new owner has
		tc.await("the end of the streams", func() bool { return !tc.nodes[0].Connected(2) })
	})
}

// A shard that nobody opens is waited for, but not for ever, and nothing was done.
func TestCommandForUnopenedShardTimesOut(t *testing.T) {
	t.Parallel()
	tc := newTestCluster(t, 3, false)
	c := tc.dial(0)
	lost, localKey := keyAt(1, 1), keyAt(0, 1)
	// Node 1 takes it that the shard is at node 2 under a newer epoch.
	tc.change(func(d *topology.Topology) { d.Assignments[1].Epoch = 9 })
	tc.applyTopology(0)
	began := time.Now()
	c.expect("SET "+localKey+" x", "+OK")
	c.send(encodeCommand("SET", lost, "x"))
	c.send(encodeCommand("GET", localKey))
	for _, want := range []string{"-CLUSTERDOWN The node that has the key cannot be reached", "$x"} {
		if got := c.read(); !strings.HasPrefix(got, want) {
			t.Errorf("%q, want %q", got, want)
		}
	}
	if took := time.Since(began); took < 2*time.Second {
		t.Errorf("given up after %v", took)
	}
	if got := tc.dial(1).do("GET", lost); got != "nil" {
		t.Errorf("it was carried out all the same: %q", got)
	}
	c.send(encodeCommand("SET", lost, "x"))
	time.Sleep(20 * time.Millisecond)
	tc.applyTopology(1)
	tc.applyTopology(2)
	if got := c.read(); got != "+OK" {
		t.Errorf("once the shard is there: %q", got)
	}
}

// Streams break again and again under writers: what is not known is said to be, and
// nothing is carried out twice.
func TestNoCommandExecutesTwice(t *testing.T) {
	eachDriver(t, func(t *testing.T, portable bool) {
		tc := newTestCluster(t, 3, portable)
		var stop atomic.Bool
		var writing sync.WaitGroup
		type count struct{ acknowledged, unknown int }
		var counts [6]map[string]*count
		for writer := range counts {
			c := tc.dial(writer % 3)
			counts[writer] = map[string]*count{}
			for k := range testShards {
				counts[writer][keyAt(k, 2000+writer)] = &count{}
			}
			writing.Go(func() {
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
						case strings.HasPrefix(got, "-CLUSTERDOWN"): // nothing was done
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
		writing.Wait()
		unknown := 0
		for writer := range counts {
			c := tc.dial((writer + 1) % 3)
			for k, n := range counts[writer] {
				var got string
				tc.await("the streams", func() bool { got = c.do("GET", k); return got[0] != '-' })
				done, err := strconv.Atoi(strings.TrimPrefix(strings.Replace(got, "nil", "$0", 1), "$"))
				if err != nil || done < n.acknowledged || done > n.acknowledged+n.unknown {
					t.Errorf("%s is %s after %d acknowledged and %d unknown", k, got, n.acknowledged, n.unknown)
				}
				unknown += n.unknown
			}
		}
		t.Logf("%d of unknown outcome", unknown)
	})
}
