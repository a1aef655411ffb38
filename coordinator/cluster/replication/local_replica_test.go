package replication

import (
	"bytes"
	"math"
	"net"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
)

// A long response that the socket accepts in parts arrives intact, even while acknowledgements are being sent.
func TestLongResponse(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	primaryConn, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	replicaConn, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer replicaConn.Close()
	p, link := newPair(t, 1), newTestLink(newTestWriter(t, primaryConn))
	defer link.fail(errClosed)
	if err := p.primary.opts.Network.Adopt(primaryConn, link); err != nil {
		t.Fatal(err)
	}
	replica := &inboundLink{sock: &lockedWriter{LinkWriter: newTestWriter(t, replicaConn)}}
	p.replica.attach(topology.Replica{}, replica)
	go func() {
		for replica.acknowledge() == nil {
		}
	}()
	response := bytes.Repeat([]byte{'x'}, maxResponse-1)
	go replica.respond(response)
	select {
	case got := <-link.responses:
		if !bytes.Equal(got, response) {
			t.Error("acknowledgements were interleaved with the response")
		}
	case <-link.done:
		t.Error(link.cause())
	}
}

// TestReplicaSurvivesPanic verifies that a panic in a replica's actor costs only a full sync.
func TestReplicaSurvivesPanic(t *testing.T) {
	var panicked atomic.Bool
	p := newPair(t, 1, func(o *Options) {
		o.Memory.Headroom = func(int, bool) int64 {
			if !panicked.Swap(true) {
				panic("injected")
			}
			return math.MaxInt64
		}
	})
	p.work(1000)
	p.primary.ApplyTopology(p.topo.Load())
	p.workUntil("the replica to be in sync", p.synced)
	if !panicked.Load() || p.links.Load() < 2 {
		t.Errorf("panicked = %t, but there were %d links", panicked.Load(), p.links.Load())
	}
	p.awaitCommit()
	p.promoteAndCompare()
}

// TestReplicaCollectsGarbage verifies that one call of Collect frees a deleted value that takes many steps, although no
// further records arrive.
func TestReplicaCollectsGarbage(t *testing.T) {
	p := newPair(t, 1)
	p.primary.ApplyTopology(p.topo.Load())
	p.workUntil("the replica to be in sync", p.synced)
	p.node.ResolveAll(false)
	p.node.Shards[0].TestingCall(func(*engine.Engine) {
		for i := range 50_000 {
			p.node.Clients[0].DoArgs("SADD", "large", "member"+strconv.Itoa(i))
		}
	})
	p.awaitCommit()
	p.node.Shards[0].TestingCall(func(*engine.Engine) { p.node.Clients[0].Do("SET large small") })
	p.awaitCommit()
	link := p.primary.findRemote(2).link.Load()
	if _, err := link.request(t.Context(), requestInventory); err != nil { // waits until the records are applied
		t.Fatal(err)
	}
	replica := p.replica.findLocal(1)
	hasGarbage := func() (found bool) {
		replica.whenIdle(func() {
			replica.mirror.Wait()
			replica.mirror.With(0, func(ks *keyspace.Keyspace, _ uint64) { found = ks.HasGarbage() })
		})
		return found
	}
	// Collect skips a busy replica, so the link must be closed first.
	p.primary.Stop()
	_ = replica.awaitStored(t.Context(), math.MaxUint64)
	if !hasGarbage() {
		t.Fatal("the value was freed at once")
	}
	p.replica.Collect(time.Hour)
	replica.markServedElsewhere() // Unlike whenIdle, this waits without interrupting the collection.
	if hasGarbage() {
		t.Error("the deleted value has not been freed")
	}
}
