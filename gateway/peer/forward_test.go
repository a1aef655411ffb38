package peer

import (
	"context"
	"encoding/binary"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/nodeauth"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/wire"
)

func TestForward(t *testing.T) {
	eachDriver(t, func(t *testing.T, portable bool) {
		nodes, _ := startCluster(t, 3, options{portable: portable})
		n := nodes[0]
		rec := newRecorder(t)
		const count = 2000
		n.onLoop(func() {
			for i := range count {
				to := 1 + i%2 // nodes 2 and 3
				if !n.loop.Forward(topology.MemberNumber(to+1), n.request(5, "INCR", keyInShard(to, 1)), n.conn, rec,
					uint64(i)) {
					t.Errorf("request %d was not sent", i)
				}
			}
		})
		last := map[uint64]int{}
		for range count {
			o := rec.next()
			last[o.ticket%2]++
			if want := fmt.Sprint(":", last[o.ticket%2]); o.kind != "replied" || o.content != want ||
				int(o.ticket)/2+1 != last[o.ticket%2] {
				t.Fatalf("got %v, want %s", o, want)
			}
		}
		for i, other := range nodes[1:] {
			if got, want :=
				other.getLocal(keyInShard(i+1, 1)),
				fmt.Sprintf("$%d %d", len(fmt.Sprint(count/2)), count/2); got != want {
				t.Errorf("node %d has %s, want %s", i+2, got, want)
			}
		}
		if o := n.do(2, "LPUSH", keyInShard(1, 1), "x"); !strings.HasPrefix(o.content, "-WRONGTYPE") {
			t.Errorf("LPUSH on a string: %v", o)
		}
		r := n.request(5, "HGETALL", keyInShard(1, 2))
		r.Proto = 3
		n.forward(2, rec, 0, r)
		if o := rec.next(); o.content != "%0" {
			t.Errorf("in RESP3: %v", o)
		}
		if o := n.do(4, "GET", keyInShard(1, 1)); o.kind != "not sent" {
			t.Errorf("request to an unknown node: %v", o)
		}
	})
}

// A request must not run if its shard has deferred an earlier one while the request was being admitted.
func TestDeferredRequestIsNotOvertaken(t *testing.T) {
	var beforeLock atomic.Pointer[func()]
	nodes, _ := startCluster(t, 2, options{change: func(o *Options) {
		o.Evict = func(*shard.Handle) bool {
			if f := beforeLock.Load(); f != nil {
				(*f)()
			}
			return false
		}
	}})
	n, rec, h := nodes[0], newRecorder(t), nodes[1].node.Shards.Get(1)
	key, large := keyInShard(1, 1), keyInShard(1, 2)
	n.do(2, "SETRANGE", large, fmt.Sprint(burstWindow), "x")
	await(t, "the mailbox lock", h.TryLock)
	seen := 0
	beforeLock.Store(new(func() {
		if seen++; seen == 3 { // The first two requests are in the mailbox, and the first exhausts the window.
			h.Unlock()
			await(t, "the shard to be idle", func() bool { return isIdle(h) })
		}
	}))
	for i, args := range [][]string{{"GET", large}, {"SET", key, "old"}, {"SET", key, "new"}} {
		r := n.request(5, args...)
		r.Burst = wire.Burst{Client: 1, Number: 1}
		n.forward(2, rec, uint64(i), r)
	}
	for range 3 {
		if o := rec.next(); o.ticket > 0 && o.kind != "deferred" {
			t.Errorf("request %d was %s", o.ticket, o.kind)
		}
	}
}

// A request with the wrong epoch is returned unchanged and is not executed.
func TestOldEpochIsRefused(t *testing.T) {
	eachDriver(t, func(t *testing.T, portable bool) {
		nodes, _ := startCluster(t, 2, options{portable: portable})
		n, rec := nodes[0], newRecorder(t)
		for _, epoch := range []uint64{4, 6} {
			r := n.request(epoch, "SET", keyInShard(1, 1), "x")
			n.forward(2, rec, epoch, r)
			o := rec.next()
			if o.kind != "refused" || o.ticket != epoch || o.content != string(wire.AppendRequest(nil, r)) {
				t.Errorf("epoch %d: %v", epoch, o)
			}
		}
		n.forward(2, rec, 0, n.request(5, "SET", keyInShard(0, 1), "x")) // a shard of the sending node
		if o := rec.next(); o.kind != "refused" {
			t.Errorf("another node's shard: %v", o)
		}
		nodes[1].fenced.Store(true)
		n.forward(2, rec, 0, n.request(5, "SET", keyInShard(1, 1), "x"))
		if o := rec.next(); o.kind != "refused" {
			t.Errorf("without a lease: %v", o)
		}
		nodes[1].fenced.Store(false)
		if got := nodes[1].getLocal(keyInShard(1, 1)); got != "$-1" {
			t.Errorf("a refused write was executed: %s", got)
		}
		if o := n.do(2, "SET", keyInShard(1, 1), "x"); o.content != "+OK" {
			t.Errorf("with the correct epoch: %v", o)
		}
	})
}

// If a shard opens between two requests of the same generation, the first request is refused and the second must not
// overtake it.
func TestRefusedRequestIsNotOvertaken(t *testing.T) {
	nodes, topo := startCluster(t, 2, options{})
	n := nodes[0]
	// Shard 2 belongs to this node, under an epoch that the node does not know yet.
	nextTopo := modifiedTopology(topo, func(topo *topology.Topology) { topo.Assignments[2].Epoch = 9 })
	r := dialAsMember(t, n, topo, 2, 1)
	push := func(seq uint64) *wire.Request { return n.request(9, "RPUSH", keyInShard(2, 1), fmt.Sprint(seq)) }
	r.command(1, 0, push(0))
	first := r.frame()
	n.applyTopology(nextTopo, 1)
	r.command(2, 0, push(0))
	r.command(3, 0, n.request(5, "SET", keyInShard(0, 1), "x"))
	r.command(4, 1, push(1))
	r.command(5, 1, push(2))
	for i, want := range []struct {
		kind    frameKind
		content string
	}{{kindRefused, ""}, {kindRefused, ""}, {kindReply, "+OK\r\n"}, {kindReply, ":1\r\n"}, {kindReply, ":2\r\n"}} {
		f := first
		if i > 0 {
			f = r.frame()
		}
		if f.kind != want.kind || f.id != uint64(i+1) || want.kind == kindReply && string(f.content) != want.content {
			t.Errorf("response %d: kind %d, ID %d, %q", i+1, f.kind, f.id, f.content)
		}
		if seq, request, ok := readUvarint(f.content, true); f.kind == kindRefused &&
			(!ok || seq != 0 || string(request) != string(wire.AppendRequest(nil, push(0)))) {
			t.Errorf("response %d returns %q with generation %d", i+1, request, seq)
		}
	}
}

// Requests that are queued in a busy shard's mailbox must not overtake a refused request either.
func TestRefusedRequestIsNotOvertakenInMailbox(t *testing.T) {
	nodes, topo := startCluster(t, 2, options{})
	n := nodes[0]
	h := n.node.Shards.Get(2)
	r := dialAsMember(t, n, topo, 2, 1)
	for !h.TryLock() {
		time.Sleep(time.Millisecond)
	}
	r.command(1, 0, n.request(9, "RPUSH", keyInShard(2, 1), "a"))
	await(t, "a message in the shard's mailbox", func() bool { return h.QueueLen() == 1 })
	h.TestingSend(func(e *engine.Engine) { e.Close(); e.Open(9) })
	r.command(2, 0, n.request(9, "RPUSH", keyInShard(2, 1), "b"))
	await(t, "messages in the shard's mailbox", func() bool { return h.QueueLen() == 3 })
	h.Unlock()
	for id := uint64(1); id <= 2; id++ {
		if f := r.frame(); f.kind != kindRefused || f.id != id {
			t.Errorf("kind %d, ID %d, %q", f.kind, f.id, f.content)
		}
	}
	r.command(3, 1, n.request(9, "RPUSH", keyInShard(2, 1), "a"))
	if f := r.frame(); f.kind != kindReply || string(f.content) != ":1\r\n" {
		t.Errorf("kind %d, %q", f.kind, f.content)
	}
}

// A fenced node also refuses requests that were queued before it was fenced.
func TestFencingRefusesQueuedRequests(t *testing.T) {
	nodes, topo := startCluster(t, 2, options{})
	n := nodes[0]
	h := n.node.Shards.Get(2)
	r := dialAsMember(t, n, topo, 2, 1)
	for !h.TryLock() {
		time.Sleep(time.Millisecond)
	}
	r.command(1, 0, n.request(5, "SET", keyInShard(2, 1), "a"))
	await(t, "a message in the shard's mailbox", func() bool { return h.QueueLen() == 1 })
	n.fenced.Store(true)
	h.Unlock()
	if f := r.frame(); f.kind != kindRefused {
		t.Errorf("kind %d, %q", f.kind, f.content)
	}
	n.fenced.Store(false)
	if got := n.getLocal(keyInShard(2, 1)); got != "$-1" {
		t.Errorf("a refused write was executed: %s", got)
	}
}

// fakePeer is a listener that stands in for a node of the topology. The test controls the connections that it accepts.
type fakePeer struct {
	t     testing.TB
	l     net.Listener
	conns chan *rawConn
}

func newFakePeer(t testing.TB) *fakePeer {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p := &fakePeer{t, l, make(chan *rawConn, 16)}
	var accepting sync.WaitGroup
	accepting.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			server := nodeauth.Server{Purpose: nodeauth.Peer, IsRecipient: func(string) bool { return true }}
			if server.Accept(context.Background(), c) != nil {
				continue
			}
			if f, err := readFrame(c); err != nil || f.kind != kindHello {
				c.Close()
				continue
			}
			if _, err := c.Write(appendWelcome(nil, nil)); err != nil {
				c.Close()
				continue
			}
			p.conns <- &rawConn{t, c}
		}
	})
	t.Cleanup(func() {
		l.Close()
		accepting.Wait()
		for len(p.conns) > 0 {
			(<-p.conns).Close()
		}
	})
	return p
}

func (p *fakePeer) accept() *rawConn {
	p.t.Helper()
	select {
	case r := <-p.conns:
		p.t.Cleanup(func() { r.Close() })
		if err := r.SetDeadline(time.Now().Add(waitTimeout)); err != nil {
			p.t.Fatal(err)
		}
		return r
	case <-time.After(waitTimeout):
		p.t.Fatal("timed out waiting for a connection")
		panic("unreachable")
	}
}

// withFakePeer starts a node that is connected to a fakePeer with node number 2.
func withFakePeer(t testing.TB, o options) (*node, *fakePeer, *rawConn, *topology.Topology) {
	t.Helper()
	n, p, topo := startNode(t, o), newFakePeer(t), newTopology(2)
	topo.Members[1].PeerPort = p.l.Addr().(*net.TCPAddr).Port
	n.applyTopology(topo, 1)
	r := p.accept()
	n.awaitConnected(topo)
	return n, p, r, topo
}

// Replies may arrive in any order. Requests that are unanswered when the connection breaks have an unknown outcome, and
// later requests use the next connection.
func TestConnectionBreaks(t *testing.T) {
	eachDriver(t, func(t *testing.T, portable bool) {
		n, p, r, _ := withFakePeer(t, options{portable: portable})
		rec := newRecorder(t)
		const count = 300
		for i := range count {
			n.forward(2, rec, uint64(i), n.request(5, "GET", keyInShard(1, 1)))
		}
		var ids []uint64
		for range count {
			f := r.frame()
			if _, request, ok := readUvarint(f.content, true); f.kind != kindRequest || !ok ||
				string(request) != string(wire.AppendRequest(nil, n.request(5, "GET", keyInShard(1, 1)))) {
				t.Fatalf("kind %d, %q", f.kind, f.content)
			}
			ids = append(ids, f.id)
		}
		for i := count - 1; i >= count/2; i-- {
			r.send(encode(kindReply, ids[i], fmt.Appendf(nil, "+%d\r\n", i)))
			if o := rec.next(); o.kind != "replied" || o.content != fmt.Sprintf("+%d", o.ticket) ||
				o.ticket != uint64(i) {
				t.Fatalf("%d: %v", i, o)
			}
		}
		r.Close()
		for i := range count / 2 {
			if o := rec.next(); o.kind != "unknown" || o.ticket != uint64(i) {
				t.Fatalf("%d: %v", i, o)
			}
		}
		r = p.accept()
		await(t, "a new connection", func() bool { return n.net.Reachable(2) })
		await(t, "a request to be sent on it", func() bool {
			return n.forward(2, rec, 7, n.request(5, "GET", keyInShard(1, 1)))
		})
		r.send(encode(kindReply, r.frame().id, []byte("+again\r\n")))
		if o := rec.next(); o != (outcome{7, "replied", "+again"}) {
			t.Error(o)
		}
	})
}

// The generation advances only once, however many of its requests are refused. With the portable driver, a client's
// loop keeps using the old generation until it has no requests in flight.
func TestGenerations(t *testing.T) {
	eachDriver(t, func(t *testing.T, portable bool) {
		n, _, r, _ := withFakePeer(t, options{portable: portable})
		rec := newRecorder(t)
		send := func(ticket uint64) (id, generation uint64) {
			t.Helper()
			if !n.forward(2, rec, ticket, n.request(5, "GET", keyInShard(1, 1))) {
				t.Fatal("not sent")
			}
			f := r.frame()
			generation, _, _ = readUvarint(f.content, true)
			return f.id, generation
		}
		refuse := func(id, generation uint64) {
			r.send(encode(kindRefused, id, append(binary.AppendUvarint(nil, generation), "request"...)))
			if o := rec.next(); o.kind != "refused" || o.content != "request" {
				t.Fatal(o)
			}
		}
		first, gen1 := send(1)
		second, gen2 := send(2)
		refuse(first, gen1)
		third, gen3 := send(3)
		refuse(second, gen2)
		_, gen4 := send(4)
		refuse(third, gen3)
		_, gen5 := send(5)
		want := []uint64{0, 0, 1, 1, 2}
		if portable {
			want = make([]uint64, 5)
		}
		if got := []uint64{gen1, gen2, gen3, gen4, gen5}; !slices.Equal(got, want) {
			t.Errorf("got generations %d, want %d", got, want)
		}
	})
}

// An invalid frame from the peer closes an outbound connection.
func TestInvalidResponses(t *testing.T) {
	ran := wire.AppendSagaResponse(nil,
		&engine.SagaResponse{Kind: engine.ResponseRan, Saga: 1, Out: []byte("+OK\r\n"), Ends: []int{5}})
	for name, in := range map[string][]byte{
		"unsolicited reply":            encode(kindReply, 1, []byte("+OK\r\n")),
		"unsolicited refusal":          encode(kindRefused, 1, []byte{0}),
		"refusal without a generation": encode(kindRefused, 0, nil),
		"a request":                    encode(kindRequest, 1, []byte{0}),
		"a saga request":               encode(kindSagaRequest, 1, []byte{0}),
		"a hello":                      encode(kindHello, 1, nil),
		"a second welcome":             appendWelcome(nil, nil),
		"truncated saga response":      encode(kindSagaResponse, 0, ran[:len(ran)-1]),
		"garbage":                      []byte("what is this, and what am I to do with it?"),
		"zeros":                        make([]byte, 16),
		"oversized frame":              binary.LittleEndian.AppendUint32(nil, MaxFrame+1),
		"saga response for a nonexistent shard": encode(kindSagaResponse, 0,
			wire.AppendSagaResponse(nil, &engine.SagaResponse{Kind: engine.ResponseKeyOffered, Shard: shards})),
	} {
		t.Run(name, func(t *testing.T) {
			n, p, r, _ := withFakePeer(t, options{})
			rec := newRecorder(t)
			n.forward(2, rec, 3, n.request(5, "GET", keyInShard(1, 1)))
			r.frame()
			before := n.net.Refused()
			r.send(in)
			if o := rec.next(); o.kind != "unknown" {
				t.Errorf("the in-flight request ended as %v, want unknown", o)
			}
			r.awaitClose()
			if got := n.net.Refused(); got != before+1 {
				t.Errorf("counted %d refusals, want 1", got-before)
			}
			p.accept() // the peer is redialed
			if got := n.panics.Load(); got != 0 {
				t.Errorf("%d panics", got)
			}
		})
	}
}

// A panic in a ReplyHandler closes its connection, and has no other effect.
func TestHandlerPanicIsContained(t *testing.T) {
	n, p, r, _ := withFakePeer(t, options{})
	rec := newRecorder(t)
	n.forward(2, rec, 1, n.request(5, "GET", keyInShard(1, 1)))
	n.onLoop(func() { n.loop.Forward(2, n.request(5, "GET", keyInShard(1, 1)), n.conn, panickingHandler{rec}, 2) })
	r.frame()
	r.send(encode(kindReply, r.frame().id, []byte("+OK\r\n")))
	if o := rec.next(); o.kind != "unknown" || o.ticket != 1 {
		t.Error(o)
	}
	p.accept()
	if got := n.panics.Load(); got != 1 {
		t.Errorf("counted %d panics, want 1", got)
	}
}

type panickingHandler struct{ *recorder }

func (panickingHandler) Replied(uint64, []byte) { panic("on purpose") }

// The queue for a peer that does not read is bounded. Forwarding resumes once the peer reads again.
func TestBackpressure(t *testing.T) {
	eachDriver(t, func(t *testing.T, portable bool) {
		n, _, r, _ := withFakePeer(t, options{portable: portable})
		rec := newRecorder(t)
		big := n.request(5, "SET", keyInShard(1, 1), strings.Repeat("x", 1<<20))
		sent := 0
		await(t, "the connection to fill up", func() bool {
			if n.forward(2, rec, uint64(sent), big) {
				sent++
				return false
			}
			return true
		})
		// The socket buffers hold a few more megabytes.
		if sent < softUnsentLimit>>20 || sent > softUnsentLimit>>20+64 {
			t.Errorf("%d MB were accepted", sent)
		}
		if o := n.do(3, "GET", "x"); o.kind != "not sent" {
			t.Error(o)
		}
		for range sent {
			r.send(encode(kindReply, r.frame().id, []byte("+OK\r\n")))
			if o := rec.next(); o.kind != "replied" {
				t.Fatal(o)
			}
		}
		await(t, "the connection to accept more", func() bool { return n.forward(2, rec, 1, big) })
	})
}

// A node must keep reading replies while its peer is not reading its requests. Otherwise two nodes with large transfers
// in both directions would deadlock.
func TestLargeTransfersInBothDirections(t *testing.T) {
	eachDriver(t, func(t *testing.T, portable bool) {
		nodes, _ := startCluster(t, 2, options{portable: portable})
		var wg sync.WaitGroup
		for i, n := range nodes {
			to := 2 - i
			wg.Go(func() {
				rec := newRecorder(t)
				set := n.request(5, "SET", keyInShard(to-1, 1), strings.Repeat("x", 2<<20))
				get := n.request(5, "GET", keyInShard(to-1, 1))
				await(t, "the first value", func() bool {
					return n.do(topology.MemberNumber(to), "SET", keyInShard(to-1, 1), "x").content == "+OK"
				})
				const count = 24
				inFlight, sent := 0, 0
				for sent < count || inFlight > 0 {
					r := get
					if sent%2 == 0 {
						r = set
					}
					if sent < count && n.forward(topology.MemberNumber(to), rec, uint64(sent), r) {
						sent, inFlight = sent+1, inFlight+1
						continue
					}
					if o := rec.next(); o.kind != "replied" {
						t.Error(o.kind)
						return
					}
					inFlight--
				}
			})
		}
		wg.Wait()
	})
}
