package saga

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/txn"
)

// nodeState is a coordinator's state for one node that has participants in the attempt.
type nodeState struct {
	member         topology.MemberNumber
	incarnation    topology.IncarnationID
	round          uint32
	kind           engine.RequestKind // the kind of the latest request that needs a response
	silentSince    int64              // when its silence was first noticed, by Liveness.Clock, or 0
	mayHaveArrived bool               // A request may have reached the node.
	mayBePrepared  bool               // It has been asked to vote, and has not confirmed an abort.
	waiting        bool               // The latest request is unanswered.
	idleSinceTick  bool               // Nothing has been sent since the last tick.
	waitsForLocks  bool
	wrote          bool
	stepsSent      bool // A run request was sent to it and did not get an immediate response.
	lost           bool // It became unreachable before the attempt was decided.

	// The replies of the latest round.
	out  []byte
	ends []int // where each reply ends in out
}

// nodeList holds the nodes of an attempt, in order of first use.
type nodeList []nodeState

// indexOfMember returns the index of the node with the given member number, or -1 if there is none.
func (list nodeList) indexOfMember(n topology.MemberNumber) int {
	for i := range list {
		if list[i].member == n {
			return i
		}
	}
	return -1
}

// indexOfIncarnation returns the index of the node with the given incarnation, or -1 if there is none.
func (list nodeList) indexOfIncarnation(id topology.IncarnationID) int {
	return slices.IndexFunc(list, func(node nodeState) bool { return node.incarnation == id })
}

// anyRemote reports whether any node is a member other than self.
func (list nodeList) anyRemote(self topology.MemberNumber) bool {
	return slices.ContainsFunc(list, func(node nodeState) bool { return node.member != self })
}

// coordinatorBuffers holds the memory that a coordinator reuses for its next call.
type coordinatorBuffers struct {
	planRun  run
	request  engine.SagaRequest
	message  txn.Message
	shards   []txn.ShardEpoch // the shards on which the attempt has or is about to have a branch
	shardSet []bool           // for each shard, whether it is in shards
	work     []int32          // for each shard, its 1-based index in the request's Work, or 0
	starts   []int32          // for each element of Work, the number of replies that precede it
	replies  []byte           // the replies of the current round
	ends     []int            // their end offsets
}

// Memory returns the approximate capacity of the reply buffers in bytes.
func (b *coordinatorBuffers) Memory() int {
	return cap(b.replies) + cap(b.planRun.out.Buf) + cap(b.planRun.tx.scratch.Buf)
}

// saveReplies copies the replies out of a response. The copies stay valid until the next round.
func (b *coordinatorBuffers) saveReplies(resp *engine.SagaResponse) (out []byte, ends []int) {
	n, k := len(b.replies), len(b.ends)
	b.replies, b.ends = append(b.replies, resp.Out...), append(b.ends, resp.Ends...)
	return b.replies[n:len(b.replies):len(b.replies)], b.ends[k:len(b.ends):len(b.ends)]
}
