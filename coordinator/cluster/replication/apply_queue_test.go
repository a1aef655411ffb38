package replication

import (
	"encoding/binary"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/storage/mirror"
)

// TestSlowReplicaStopsReading verifies that a lagging replica stops reading at maxApplyQueue while the primary keeps
// running commands. Once it catches up, it must match the primary.
func TestSlowReplicaStopsReading(t *testing.T) {
	slowtest.Skip(t)
	p := newPair(t, 1)
	p.primary.ApplyTopology(p.topo.Load())
	p.workUntil("the replica to be in sync", p.synced)
	p.awaitCommit()
	p.replica.mu.Lock()
	replica := p.replica.local[1]
	p.replica.mu.Unlock()
	replica.mu.Lock()
	for replica.applying {
		replica.idle.Wait()
	}
	replica.applying = true // simulates a starved apply goroutine
	replica.mu.Unlock()
	const size = 1 << 20
	value := strings.Repeat("v", size)
	queuedBytes := func() int {
		replica.mu.Lock()
		defer replica.mu.Unlock()
		return replica.log.ReadyBytes()
	}
	for range maxApplyQueue / size * 3 / 2 {
		p.node.Shards[0].TestingCall(func(*engine.Engine) { p.node.Clients[0].DoArgs("SET", "large", value) })
		p.node.Log.Flush()
		// Only committed frames count toward the limit, so the writer waits for each commit, as a client does.
		last := p.node.Log.Last()
		p.workUntil("a commit", func() bool { return p.node.Log.Committed() >= last || queuedBytes() > maxApplyQueue })
	}
	p.workUntil("the apply queue to fill", func() bool { return queuedBytes() > maxApplyQueue })
	for before := 0; before != queuedBytes(); time.Sleep(100 * time.Millisecond) {
		before = queuedBytes()
	}
	if queuedBytes() > maxApplyQueue+4*size || p.node.Log.Committed() == p.node.Log.Last() {
		t.Errorf("%d bytes are queued on the replica, and the log is committed up to %d of %d",
			queuedBytes(), p.node.Log.Committed(), p.node.Log.Last())
	}
	p.replica.opts.System.Root.Send(replica.pid, entriesReady{})
	p.awaitCommit()
	p.promoteAndCompare()
}

// discardingWriter is a link on which the primary ignores all acknowledgements.
type discardingWriter struct{ LinkWriter }

func (discardingWriter) Write(b []byte) (int, error) { return len(b), nil }
func (discardingWriter) Disconnect()                 {}

// TestUncommittedLimit verifies that a replica accepts one frame of any size, but closes its link if further frames
// arrive while too many are uncommitted.
func TestUncommittedLimit(t *testing.T) {
	const limit = 1000
	l := newInboundLink(discardingWriter{})
	l.uncommittedLimit = limit
	p := newPair(t, 1)
	p.replica.attach(topology.Replica{Member: 1, IncarnationID: 1}, l)
	receive := func(start, end uint64) error {
		frame := append(mirror.AppendRecordsHeader(nil, end, 0), make([]byte, end-start)...)
		_, err := l.OnData(nil, append(binary.LittleEndian.AppendUint32(nil, uint32(len(frame))), frame...))
		return err
	}
	if err := receive(0, 2*limit); err != nil {
		t.Fatal("first frame: ", err)
	}
	if err := receive(2*limit, 2*limit+1); !errors.Is(err, errUncommitted) {
		t.Errorf("second frame: got %v, want %v", err, errUncommitted)
	}
}
