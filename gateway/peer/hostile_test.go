package peer

import (
	"fmt"
	"net"
	"runtime"
	"slices"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/txn"
	"github.com/troupedb/troupe/shard/wire"
)

// sendHostile connects as a member, sends the given bytes, and waits for the node to close the connection.
func sendHostile(t *testing.T, n *node, topo *topology.Topology, in []byte) {
	t.Helper()
	r := dialAsMember(t, n, topo, 2, 1)
	_, _ = r.Write(in) // the node may already have closed the connection
	_ = r.Conn.(*net.TCPConn).CloseWrite()
	r.awaitClose()
	r.Close()
}

// Corrupted, truncated or duplicated frames from an authenticated peer affect only their own connection.
func TestHostileFrames(t *testing.T) {
	nodes, topo := startCluster(t, 2, options{})
	n := nodes[0]
	get := n.request(5, "GET", keyInShard(0, 1))
	set := n.request(5, "SET", keyInShard(0, 2), "x")
	sagaReq := &engine.SagaRequest{
		Kind: engine.RequestRun, Saga: 1<<40 | 2, Attempt: 1, Round: 1, Proto: 2,
		Work: []engine.Work{
			{Epoch: 5, Steps: []engine.SagaStep{{Cmd: get.Cmd, Key: 1, Args: [][]byte{nil, []byte(keyInShard(0, 1))}}}},
		},
	}
	shards := []txn.ShardEpoch{{Shard: 0, Epoch: 5}}
	abort := &engine.SagaRequest{Kind: engine.RequestAbort, Saga: sagaReq.Saga, Attempt: 1, Participants: shards}
	commit := &txn.Message{
		Kind: txn.Commit, Home: txn.ShardEpoch{Shard: 2, Epoch: 5}, Txn: txn.ID{Home: 2, Epoch: 5, Seq: 1},
		Shards: shards,
	}
	removal := keyRemoval{shard: 0, id: 5, key: []byte(keyInShard(0, 1))}
	request := func(r *wire.Request) []byte { return append([]byte{0}, wire.AppendRequest(nil, r)...) }
	frames := [][]byte{
		encode(kindRequest, 1, request(get)), encode(kindRequest, 2, request(set)),
		encode(kindSagaRequest, 0, wire.AppendSagaRequest(nil, sagaReq)),
		encode(kindSagaRequest, 0, wire.AppendSagaRequest(nil, abort)),
		encode(kindTxnMessage, 0, commit.Append(nil)),
		encode(kindRemoveWaiter, 0, removal.append(nil)), encode(kindUnwatch, 0, removal.append(nil)),
		encode(kindMessage, 1, []byte{'x'}), encode(kindQuery, 1, []byte{'x'}),
		encode(kindSagaResponse, 0,
			wire.AppendSagaResponse(nil, &engine.SagaResponse{Kind: engine.ResponseAborted, Saga: 9, Attempt: 1})),
	}
	complete := slices.Concat(frames...)
	for i := range complete {
		sendHostile(t, n, topo, complete[:i])
	}
	sendHostile(t, n, topo, append(slices.Clone(complete), complete...))
	for i, f := range frames {
		for offset := range f {
			for _, delta := range []byte{1, 0x80, 0xff} {
				changed := slices.Clone(f)
				changed[offset] ^= delta
				if offset == 3 {
					continue // would announce up to a gigabyte; see TestAnnouncedSizeIsNotAllocated
				}
				sendHostile(t, n, topo, changed)
			}
		}
		_ = i
	}
	n.awaitShards()
	checkHealthy(t, nodes)
}

// awaitShards waits until the shards have processed all queued messages.
func (n *node) awaitShards() {
	for _, h := range n.node.Shards.All() {
		done := make(chan struct{})
		h.Ping(func() { close(done) })
		<-done
	}
}

// A well-formed frame is refused if it is addressed to the wrong shard or contains an invalid step.
func TestMisroutedSagaRequests(t *testing.T) {
	nodes, topo := startCluster(t, 2, options{})
	n := nodes[0]
	get := n.node.Table.Lookup([]byte("get"))
	localKey, remoteKey := []byte(keyInShard(0, 1)), []byte(keyInShard(2, 1))
	run := func(w engine.Work) []byte {
		w.Epoch = 5
		o := &engine.SagaRequest{
			Kind: engine.RequestRun, Saga: 1<<40 | 2, Attempt: 1, Round: 1, Proto: 2, Work: []engine.Work{w},
		}
		return encode(kindSagaRequest, 0, wire.AppendSagaRequest(nil, o))
	}
	step := func(s engine.SagaStep) []byte { return run(engine.Work{Steps: []engine.SagaStep{s}}) }
	lock := func(l engine.Lock, name []byte) []byte {
		l.Name = string(name)
		return run(engine.Work{Locks: []engine.Lock{l}})
	}
	waiter := &engine.Waiter{Saga: 7}
	misrouted := keyRemoval{shard: 0, id: 5, key: remoteKey}
	for name, c := range map[string]struct {
		in   []byte
		good bool
	}{
		"a step": {step(engine.SagaStep{Cmd: get, Key: 1, Args: [][]byte{nil, localKey}}),
			true},
		"a step for another shard": {step(engine.SagaStep{Cmd: get, Key: 1, Args: [][]byte{nil, remoteKey}}),
			false},
		"a step that is not a shard command": {
			step(engine.SagaStep{Cmd: n.node.Env.Table.Find("~exec"), Args: [][]byte{nil}}), false},
		"a waiter": {step(engine.SagaStep{Wait: waiter, Key: 1, Args: [][]byte{nil, localKey}}),
			true},
		"a waiter for another shard": {
			step(engine.SagaStep{Wait: waiter, Key: 1, Args: [][]byte{nil, remoteKey}}), false},
		"a lock":                         {lock(engine.Lock{}, localKey), true},
		"a lock for another shard":       {lock(engine.Lock{}, remoteKey), false},
		"a serve lock for another shard": {lock(engine.Lock{Serve: true}, remoteKey), false},
		"an impossible shard":            {run(engine.Work{Shard: engine.WholeNode + 1}), false},
		"a shard command as a node step": {run(engine.Work{Shard: engine.WholeNode, Steps: []engine.SagaStep{
			{Cmd: get, Key: 1, Args: [][]byte{nil, remoteKey}},
		}}), true},
		"a waiter removal for another shard": {encode(kindRemoveWaiter, 0, misrouted.append(nil)), true},
		"an unwatch for another shard":       {encode(kindUnwatch, 0, misrouted.append(nil)), true},
		"an unknown topic":                   {encode(kindMessage, 1, []byte{'?'}), false},
		"no topic":                           {encode(kindQuery, 1, nil), false},
		"a reply":                            {encode(kindReply, 1, []byte("+OK\r\n")), false},
		"a welcome":                          {appendWelcome(nil, nil), false},
	} {
		before := n.net.Refused()
		sendHostile(t, n, topo, append(c.in, encode(kindRequest, 1,
			append([]byte{0}, wire.AppendRequest(nil, n.request(5, "PERSIST", keyInShard(0, 3)))...))...))
		want := before
		if !c.good {
			want++
		}
		if got := n.net.Refused(); got != want {
			t.Errorf("%s: counted %d refusals", name, got-before)
		}
		n.awaitShards()
		if p := n.panics.Load(); p != 0 {
			t.Fatalf("%s: the node recovered from a panic", name)
		}
		for i, h := range n.node.Shards.All() {
			if p := h.Panics(); p != 0 {
				t.Fatalf("%s: shard %d recovered from a panic", name, i)
			}
		}
	}
	checkHealthy(t, nodes)
}

// Memory use depends on the bytes received, not on the announced frame size.
func TestAnnouncedSizeIsNotAllocated(t *testing.T) {
	nodes, topo := startCluster(t, 2, options{})
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for range 100 {
		r := dialAsMember(t, nodes[0], topo, 2, 1)
		f := encode(kindRequest, 1, make([]byte, 1000))
		f[3] = 0x3f // almost a gigabyte
		r.send(f)
	}
	checkHealthy(t, nodes)
	runtime.ReadMemStats(&after)
	if allocated := int64(after.HeapAlloc) - int64(before.HeapAlloc); allocated > 64<<20 {
		t.Errorf("100 announced frames use %d MB", allocated>>20)
	}
}

// A peer receives replies to all its requests even if it closes its sending side.
func TestHalfClosedPeer(t *testing.T) {
	eachDriver(t, func(t *testing.T, portable bool) {
		nodes, topo := startCluster(t, 2, options{portable: portable})
		n := nodes[0]
		r := dialAsMember(t, n, topo, 2, 1)
		const count = 100
		var all []byte
		for i := range count {
			all = append(all, encode(kindRequest, uint64(i),
				append([]byte{0}, wire.AppendRequest(nil, n.request(5, "INCR", keyInShard(0, 1)))...))...)
		}
		r.send(all)
		if err := r.Conn.(*net.TCPConn).CloseWrite(); err != nil {
			t.Fatal(err)
		}
		for i := range count {
			if f := r.frame(); f.id != uint64(i) || string(f.content) != fmt.Sprintf(":%d\r\n", i+1) {
				t.Fatalf("reply %d: ID %d, %q", i, f.id, f.content)
			}
		}
		r.awaitClose()
	})
}

// A large argument slice is not retained, and a retained slice does not keep its arguments alive.
func TestArgsAreNotRetained(t *testing.T) {
	s := &inboundConn{}
	s.request.Args = make([][]byte, maxRetainedArgs+1)
	s.finishInput()
	if s.request.Args != nil {
		t.Error("a large slice was retained")
	}
	s.request.Args = append(make([][]byte, 0, maxRetainedArgs), []byte("large"))[:0]
	s.finishInput()
	if s.request.Args == nil || s.request.Args[:1][0] != nil {
		t.Error("a small slice was not retained and cleared")
	}
}
