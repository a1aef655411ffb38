package memory

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"
	"sync"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/shardtable"
	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/ledger"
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
	overdrawn // see ledger.Ledger.Overdrawn
)

var errMemoryMessage = errors.New("malformed memory status message")

// handleReport handles a topicMemory message from another node.
func (r *Reporter) handleReport(from topology.MemberNumber, content []byte, _ func([]byte)) error {
	if len(content)%2 != 1 || content[0] > memoryFull|diskFull|overdrawn {
		return errMemoryMessage
	}
	r.admission.ReportFull(from, content[0]&memoryFull != 0, content[0]&overdrawn != 0)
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

// Broadcast sends the node's memory status to its peers if the status has changed. If periodic is set, it also resends
// an unchanged status while the node or one of its shards is full.
func (r *Reporter) Broadcast(periodic bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	m, topo := r.shards.Memory, r.shards.Topology.Load()
	flags, shards := byte(0), r.findFullShards()
	if m.OverLimit() && !m.Freeing() && !r.canEvict() {
		flags |= memoryFull
		if m.Overdrawn() {
			flags |= overdrawn
		}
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

// ReplicaHeadroom implements replication.Memory.Headroom. The leader has planned the replica with sizes that may be out
// of date, so this is the last check. A cache is always full, and must eventually evict keys to accept a missing
// replica.
func (r *Reporter) ReplicaHeadroom(firstSlot int, mayOverdraw bool) int64 {
	m := r.shards.Memory
	limit := min(m.Limit(), math.MaxInt64/2)
	free := limit - m.Total() + m.Counted(firstSlot)
	switch {
	case limit == 0:
		return math.MaxInt64
	case !mayOverdraw:
		return free
	case m.EvictsForRepairs.Load() && r.canEvict():
		return max(free+ledger.Overdraft(limit), limit-m.Replicas.Load())
	}
	return free + ledger.Overdraft(limit)
}
