package peer

import (
	"context"
	"fmt"
	"net"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/slowtest"
)

// restartMember starts a new incarnation of the given member and stores it in nodes.
func restartMember(
	t *testing.T, nodes []*node, topo *topology.Topology, number topology.MemberNumber, o options,
) *topology.Topology {
	t.Helper()
	n := startNode(t, o)
	next := modifiedTopology(topo, func(topo *topology.Topology) {
		m := topo.Member(number)
		m.Incarnation, m.PeerPort = m.Incarnation+1000, n.addr.Port
		for i := range topo.Assignments {
			if topo.Assignments[i].Primary == number {
				topo.Assignments[i].Epoch = 5 // the epoch that node.do uses
			}
		}
	})
	nodes[number-1] = n
	for i, n := range nodes {
		n.applyTopology(next, topology.MemberNumber(i+1))
	}
	return next
}

// When a peer stops, its in-flight requests have an unknown outcome. Its new incarnation is dialed as soon as the
// topology lists it.
func TestPeerRestarts(t *testing.T) {
	eachDriver(t, func(t *testing.T, portable bool) {
		o := options{portable: portable}
		nodes, topo := startCluster(t, 3, o)
		n, rec := nodes[0], newRecorder(t)
		if o := n.do(2, "SET", keyInShard(1, 1), "x"); o.content != "+OK" {
			t.Fatal(o)
		}
		// Keep the key's shard busy, so that the request stays queued.
		h := nodes[1].node.Shards.Get(1)
		for !h.TryLock() {
			time.Sleep(time.Millisecond)
		}
		n.forward(2, rec, 1, n.request(5, "SET", keyInShard(1, 1), "y"))
		await(t, "the request to be queued", func() bool { return h.QueueLen() > 0 })
		stopped := make(chan struct{})
		go func() { defer close(stopped); nodes[1].net.Stop(); nodes[1].driver.Close() }()
		if o := rec.next(); o.kind != "unknown" {
			t.Error(o)
		}
		<-stopped
		h.Unlock()
		await(t, "the connection to close", func() bool { return !n.net.Reachable(2) })
		if o := n.do(2, "GET", keyInShard(1, 1)); o.kind != "not sent" {
			t.Error(o)
		}
		if o := n.do(3, "SET", keyInShard(2, 1), "x"); o.content != "+OK" {
			t.Error("request to another peer: ", o)
		}
		topo = restartMember(t, nodes, topo, 2, o)
		for _, n := range nodes {
			n.awaitConnected(topo)
		}
		if o := n.do(2, "GET", keyInShard(1, 1)); o.content != "$-1" {
			t.Error("request to the new incarnation: ", o)
		}
		if o := nodes[1].do(1, "SET", keyInShard(0, 1), "x"); o.content != "+OK" {
			t.Error("request from the new incarnation: ", o)
		}
	})
}

// A peer that is down or no longer a member is disconnected, even if its state flaps.
func TestUpdate(t *testing.T) {
	eachDriver(t, func(t *testing.T, portable bool) {
		nodes, topo := startCluster(t, 2, options{portable: portable})
		n := nodes[0]
		for range 20 {
			topo = modifiedTopology(topo, func(topo *topology.Topology) { topo.Members[1].State = topology.Down })
			n.applyTopology(topo, 1)
			up := modifiedTopology(topo, func(topo *topology.Topology) { topo.Members[1].State = topology.Up })
			n.applyTopology(up, 1) // possibly before the old connection has closed
			topo = modifiedTopology(up, func(topo *topology.Topology) { topo.Members[1].State = topology.Down })
			n.applyTopology(topo, 1)
			await(t, "the connection to close", func() bool { return !n.net.Reachable(2) })
		}
		topo = modifiedTopology(topo, func(topo *topology.Topology) { topo.Members[1].State = topology.Up })
		n.applyTopology(topo, 1)
		n.awaitConnected(topo)
		if o := n.do(2, "SET", keyInShard(1, 1), "x"); o.content != "+OK" {
			t.Error(o)
		}
		topo = modifiedTopology(topo, func(topo *topology.Topology) {
			topo.Members = topo.Members[:1]
			for i := range topo.Assignments {
				topo.Assignments[i].Primary = 1
			}
		})
		n.applyTopology(topo, 1)
		await(t, "the connection to close", func() bool { return !n.net.Reachable(2) })
		if links := n.net.Links(); len(links) != 0 {
			t.Errorf("unexpected links %v", links)
		}
	})
}

// The connections to a suspected peer are closed and redialed.
func TestSuspect(t *testing.T) {
	n, p, r, _ := withFakePeer(t, options{})
	rec := newRecorder(t)
	n.forward(2, rec, 1, n.request(5, "GET", keyInShard(1, 1)))
	n.net.Suspect(2, true)
	if o := rec.next(); o.kind != "unknown" || !n.net.Suspected(2) {
		t.Error(o)
	}
	r.awaitClose()
	p.accept()
	n.net.Suspect(2, false)
	if n.net.Suspected(2) {
		t.Error("still suspected")
	}
}

// A peer that hangs up right after its welcome is redialed with backoff.
func TestRedialBacksOff(t *testing.T) {
	n, p, r, _ := withFakePeer(t, options{})
	r.Close()
	began, dials := time.Now(), 0
	for time.Since(began) < 300*time.Millisecond {
		p.accept().Close()
		dials++
	}
	// The delays are 40, 80, 160, ... milliseconds.
	if limit := 5 + int(time.Since(began)/(100*time.Millisecond)); dials > limit {
		t.Errorf("dialed %d times in %v", dials, time.Since(began))
	}
	_ = n
}

func TestSend(t *testing.T) {
	const topic Topic = 'M'
	eachDriver(t, func(t *testing.T, portable bool) {
		var mu sync.Mutex
		var got []string
		listener := func(from topology.MemberNumber, content []byte, response func([]byte)) error {
			mu.Lock()
			defer mu.Unlock()
			got = append(got, fmt.Sprintf("%d %s", from, content))
			if response != nil {
				t.Error("a one-way message has a response callback")
			}
			return nil
		}
		nodes, _ := startCluster(t, 2,
			options{portable: portable, loops: 2, topics: map[Topic]Listener{topic: listener}})
		const writers, perWriter = 8, 200
		var writing sync.WaitGroup
		for w := range writers {
			writing.Go(func() {
				for i := range perWriter {
					for !nodes[0].net.Send(2, topic, fmt.Appendf(nil, "%d %d", w, i)) {
						t.Error("not sent")
						return
					}
				}
			})
		}
		writing.Wait()
		await(t, "all messages", func() bool {
			mu.Lock()
			defer mu.Unlock()
			return len(got) == writers*perWriter
		})
		next := map[int]int{}
		for _, line := range got {
			var from, w, i int
			if _, err := fmt.Sscanf(line, "%d %d %d", &from, &w, &i); err != nil || from != 1 || i != next[w] {
				t.Fatalf("got %q, want message %d of writer %d: %v", line, next[w], w, err)
			}
			next[w]++
		}
		if nodes[0].net.Send(3, topic, nil) {
			t.Error("Send to an unknown node succeeded")
		}
	})
}

func TestQuery(t *testing.T) {
	const topic Topic = 'A'
	eachDriver(t, func(t *testing.T, portable bool) {
		response := func(_ topology.MemberNumber, content []byte, response func([]byte)) error {
			echo := append([]byte("you said "), content...)
			if strings.HasPrefix(string(content), "slow") {
				go func() { time.Sleep(time.Millisecond); response(echo) }()
			} else {
				response(echo)
			}
			return nil
		}
		nodes, _ := startCluster(t, 2, options{portable: portable, topics: map[Topic]Listener{topic: response}})
		const count = 200
		responses := make(chan string, 2*count)
		for i := range count {
			text := fmt.Sprint([]string{"quick ", "slow "}[i%2], i)
			nodes[0].net.Query(2, topic, []byte(text), func(response []byte, ok bool) {
				responses <- fmt.Sprintf("%s: %s %v", text, response, ok)
			})
		}
		for range count {
			select {
			case got := <-responses:
				text, rest, _ := strings.Cut(got, ": ")
				if rest != "you said "+text+" true" {
					t.Error(got)
				}
			case <-time.After(waitTimeout):
				t.Fatal("timed out waiting for a response")
			}
		}
		nodes[0].net.Query(3, topic, nil, func(_ []byte, ok bool) { responses <- fmt.Sprint(ok) })
		if got := <-responses; got != "false" {
			t.Errorf("query to an unknown node: got ok = %s", got)
		}
		if len(responses) > 0 {
			t.Error("a query completed twice")
		}
	})
}

// A query completes exactly once whatever happens to its connection, and only the queried peer can respond to it.
func TestQueriesCompleteOnce(t *testing.T) {
	n, p, r, _ := withFakePeer(t, options{})
	var completed atomic.Int64
	result := make(chan bool, 1)
	n.net.Query(2, 'A', []byte("question"), func(_ []byte, ok bool) { result <- ok })
	f := r.frame()
	if f.kind != kindQuery || string(f.content) != "Aquestion" {
		t.Fatalf("kind %d, %q", f.kind, f.content)
	}
	r.send(encode(kindQueryResponse, f.id+1, []byte("of another question")))
	other := &outboundConn{net: n.net}
	n.net.handleQueryResponse(other, f.id, []byte("by another peer"))
	if len(result) > 0 {
		t.Error("the query was completed by an unrelated response")
	}
	r.Close()
	if ok := <-result; ok {
		t.Error("the query succeeded without a response")
	}
	r = p.accept()
	var senders sync.WaitGroup
	var started atomic.Int64
	for range 4 {
		senders.Go(func() {
			for range 500 {
				started.Add(1)
				n.net.Query(2, 'A', nil, func([]byte, bool) { completed.Add(1) })
			}
		})
	}
	for range 3 { // break the connection while queries are being sent
		r.Close()
		r = p.accept()
	}
	senders.Wait()
	r.Close()
	await(t, "all queries to complete", func() bool { return completed.Load() >= started.Load() })
	time.Sleep(10 * time.Millisecond) // allow time for a duplicate completion
	if completed.Load() != started.Load() {
		t.Errorf("%d queries completed %d times", started.Load(), completed.Load())
	}
}

// Frames that are still queued when a connection closes are failed instead of being dropped silently.
func TestPostedFramesFailOnClose(t *testing.T) {
	eachDriver(t, func(t *testing.T, portable bool) {
		n, _, _, _ := withFakePeer(t, options{portable: portable})
		s := (*n.net.conns[2].Load())[0]
		held, end := make(chan struct{}), make(chan struct{})
		s.conn.PostLoop(func() { close(held); <-end; s.conn.Close() })
		<-held
		rec, result := newRecorder(t), make(chan bool, 2)
		// With epoll, forward would hang, because it runs on the loop that is blocked.
		if portable && !n.forward(2, rec, 7, n.request(5, "GET", keyInShard(1, 1))) {
			t.Error("the request was not accepted")
		}
		n.net.Query(2, 'A', nil, func(_ []byte, ok bool) { result <- ok })
		close(end)
		if ok := <-result; ok {
			t.Error("the query succeeded")
		}
		if portable {
			if o := rec.next(); o != (outcome{7, "unknown", ""}) {
				t.Error(o)
			}
		}
		if s.post(kindMessage, 0, nil) {
			t.Error("a closed connection accepted a frame")
		}
	})
}

// A query whose connection breaks while it is being posted completes exactly once.
func TestQueryOverBreakingConnection(t *testing.T) {
	n, _, _, _ := withFakePeer(t, options{})
	s := (*n.net.conns[2].Load())[0]
	var completed atomic.Int64
	s.mu.Lock()
	done := make(chan struct{})
	go func() { defer close(done); n.net.Query(2, 'A', nil, func([]byte, bool) { completed.Add(1) }) }()
	await(t, "the query to be registered", func() bool {
		n.net.queries.mu.Lock()
		defer n.net.queries.mu.Unlock()
		return len(n.net.queries.pending) == 1
	})
	n.net.queries.failAll(s)
	s.postsClosed = true
	s.mu.Unlock()
	<-done
	await(t, "the query to complete", func() bool { return completed.Load() > 0 })
	time.Sleep(10 * time.Millisecond) // allow time for a duplicate completion
	if got := completed.Load(); got != 1 {
		t.Errorf("the query completed %d times", got)
	}
}

// A connection that opens just after its peer was dropped is not registered.
func TestConnectionToDroppedPeer(t *testing.T) {
	n := startNode(t, options{})
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if s := (&outboundConn{net: n.net, loop: n.loop, to: 2}); n.net.addConn(ctx, s) || n.net.Reachable(2) ||
		n.loop.conns[2] != nil {
		t.Error("the connection was registered")
	}
}

// Stopping a node leaks no goroutines or files, whatever state its connections are in.
func TestStopLeaksNothing(t *testing.T) {
	eachDriver(t, func(t *testing.T, portable bool) {
		for range 2 { // the first run performs one-time initialization
			goroutines, files := runtime.NumGoroutine(), openFiles(t)
			t.Run("nodes", func(t *testing.T) {
				n, _, r, topo := withFakePeer(t, options{portable: portable, loops: 2})
				rec := newRecorder(t)
				n.forward(2, rec, 1, n.request(5, "GET", keyInShard(1, 1)))
				n.net.Query(2, 'A', nil, func([]byte, bool) {})
				idleConn := dial(t, n)
				idleConn.send([]byte{1})
				// Add a peer that accepts connections but never responds, and one that is not listening.
				l, err := net.Listen("tcp", "127.0.0.1:0")
				if err != nil {
					t.Fatal(err)
				}
				defer l.Close()
				n.applyTopology(modifiedTopology(topo, func(topo *topology.Topology) {
					for i, port := range []int{l.Addr().(*net.TCPAddr).Port, 1} {
						m := topo.Members[1]
						m.Number, m.ID, m.PeerPort = topology.MemberNumber(3+i), fmt.Sprint(i), port
						topo.Members = append(topo.Members, m)
					}
				}), 1)
				began := time.Now()
				n.stop()
				if took := time.Since(began); took > handshakeTimeout && slowtest.TimeLimits() {
					t.Errorf("stopping took %v", took)
				}
				if !portable { // with the portable driver, the handler's loop may have stopped first
					if o := rec.next(); o.kind != "unknown" {
						t.Error(o)
					}
				}
				r.Close()
			})
			if t.Failed() {
				return
			}
			awaitNoLeaks(t, goroutines, files)
		}
	})
}
