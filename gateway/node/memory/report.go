package memory

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/shardtable"
	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/shard/keyspace"
)

// topicMemory is the peer topic on which a node reports whether it is full, meaning that it exceeds maxmemory and
// cannot evict. Other nodes then reject up front any command that would need memory on the full node. A full node
// repeats the message periodically. A node whose disk is full does the same.
//
// A message is one byte of flags, followed by a two-byte index for each of the node's shards that has reached
// data.Capacity.
const topicMemory peer.Topic = 'R'

// These are the flags of a topicMemory message.
const (
	memoryFull = 1 << iota
	diskFull
)

var errMemoryMessage = errors.New("malformed memory status message")

// handleReport handles a topicMemory message from another node.
func (r *Reporter) handleReport(from topology.MemberNumber, content []byte, _ func([]byte)) error {
	if len(content)%2 != 1 || content[0] > memoryFull|diskFull {
		return errMemoryMessage
	}
	r.admission.ReportFull(from, content[0]&memoryFull != 0)
	var shards []int
	for b := range slices.Chunk(content[1:], 2) {
		shards = append(shards, int(binary.LittleEndian.Uint16(b)))
	}
	r.admission.ReportFullShards(from, shards, content[0]&diskFull != 0)
	return nil
}

// Reporter exchanges memory status with the node's peers.
type Reporter struct {
	admission *admission.Controller
	shards    *shardtable.Table
	peers     *peer.Network
	age       topologyAge

	mu         sync.Mutex
	flags      byte // flags and fullShards are the last status sent
	fullShards []int
}

// NewReporter returns a Reporter. It must be called before peer connections are opened.
func NewReporter(shards *shardtable.Table, peers *peer.Network, controller *admission.Controller) *Reporter {
	r := &Reporter{admission: controller, shards: shards, peers: peers}
	peers.Listen(topicMemory, r.handleReport)
	return r
}

// Observe must be called on every tick of a cluster member, so that ReplicaHeadroom can tell whether the topology has
// settled. Calls must not overlap.
func (r *Reporter) Observe(now time.Time) { r.age.observe(r.shards.Topology.Load(), now) }

// Broadcast sends the node's memory status to its peers if the status has changed. If periodic is set, it also resends
// an unchanged status while the node or one of its shards is full.
func (r *Reporter) Broadcast(periodic bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	m, topo := r.shards.Memory, r.shards.Topology.Load()
	flags, shards := byte(0), r.findFullShards()
	if m.OverLimit() && !m.Freeing() && !r.canEvict() {
		flags |= memoryFull
	}
	if r.admission.Limits().DiskFull {
		flags |= diskFull
	}
	changed := flags != r.flags || !slices.Equal(shards, r.fullShards)
	if changed || periodic { // The periodic call also expires the reports of failed nodes.
		r.admission.ReportFullShards(topo.Self, shards, false)
	}
	repeated := periodic && (flags != 0 || shards != nil)
	if !changed && !repeated {
		return
	}
	r.flags, r.fullShards = flags, shards
	content := []byte{flags}
	for _, shard := range shards {
		content = binary.LittleEndian.AppendUint16(content, uint16(shard))
	}
	for i := range topo.Members {
		if n := topo.Members[i].Number; n != topo.Self && topo.Members[i].State != topology.Down {
			r.peers.Send(n, topicMemory, content)
		}
	}
}

// findFullShards returns the shards of this node that had reached data.Capacity at their last tick.
func (r *Reporter) findFullShards() (shards []int) {
	for i, h := range r.shards.All() {
		if h.RemotePrimary() == 0 && h.Stats().Utilization.Load() >= 1000 { // in thousandths
			shards = append(shards, i)
		}
	}
	return shards
}

// canEvict reports whether the node can free memory by evicting keys.
func (r *Reporter) canEvict() bool {
	return !r.shards.Memory.NothingToEvict() && r.shards.Config().Policy != keyspace.NoEviction
}

// ReplicaHeadroom returns how many more bytes of replica data the node accepts. A node with an eviction policy evicts
// its own keys to make space, because a cache is always full and could otherwise never accept a new replica. It does so
// only after the topology has settled, because until then the shortage may be temporary.
func (r *Reporter) ReplicaHeadroom() int64 {
	switch m := r.shards.Memory; {
	case m.Limit() == 0:
		return math.MaxInt64
	case r.canEvict() && r.age.settled.Load():
		return m.Limit() - m.Replicas.Load()
	default:
		return m.Limit() - m.Used()
	}
}

const (
	// settleTime is how long the topology must go without shard moves or node state changes to count as settled.
	settleTime = 10 * time.Second
	// settleTimeWithNodeDown replaces settleTime while any member is not up, because that member may return and provide
	// its memory again.
	settleTimeWithNodeDown = 10 * time.Minute
)

// topologyAge tracks how long the topology has been unchanged. Only settled may be used concurrently.
type topologyAge struct {
	layout    uint64
	up, total int // node counts
	changedAt time.Time
	settled   atomic.Bool
}

// observe is called on every tick with the current topology.
func (a *topologyAge) observe(topo *topology.Topology, now time.Time) {
	up := 0
	for i := range topo.Members {
		if topo.Members[i].State == topology.Up {
			up++
		}
	}
	moving := slices.ContainsFunc(topo.Assignments, func(s topology.Assignment) bool { return s.MoveTarget != 0 })
	if layout := topo.LayoutVersion(); moving || layout != a.layout || up != a.up || len(topo.Members) != a.total {
		a.layout, a.up, a.total, a.changedAt = layout, up, len(topo.Members), now
	}
	wait := settleTime
	if up < len(topo.Members) {
		wait = settleTimeWithNodeDown
	}
	a.settled.Store(now.Sub(a.changedAt) >= wait)
}
