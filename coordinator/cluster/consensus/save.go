package consensus

import (
	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/troupedb/troupe/coordinator/cluster/consensus/wal"
)

const (
	// maxUnsavedBytes limits the updates and messages that wait for the disk. Beyond it, a node refuses proposals and
	// ignores everything but heartbeats and reads.
	maxUnsavedBytes = 32 << 20
	// unsavedOverhead is what each such update, entry or message counts in addition to its data, in bytes.
	unsavedOverhead = 256
	// syncMemoryTicks is how long the duration of a sync is taken to predict that of the next.
	syncMemoryTicks = 200
)

// saveQueue holds what waits for the disk. One batch is being saved while the next one grows.
//
// Invariant: a message is released only once every update that was queued before it has been saved.
type saveQueue struct {
	saving, next saveBatch
	released     []*pb.Message
	// ticks is the age of the sync in progress, and lastTicks is the duration of the previous sync.
	ticks, lastTicks int
	idleTicks        int // since the last sync ended
}

// saveBatch is a sequence of updates, and the messages that wait for them. It holds messages only if it has updates.
type saveBatch struct {
	updates []wal.Update
	held    []*pb.Message
	bytes   int
	syncs   bool
}

func (q *saveQueue) add(u wal.Update) {
	b := &q.next
	b.updates, b.syncs = append(b.updates, u), b.syncs || u.Sync
	b.bytes += unsavedOverhead
	for _, e := range u.Entries {
		b.bytes += unsavedOverhead + len(e.Data)
	}
	if u.Snapshot != nil {
		b.bytes += len(u.Snapshot.Data)
	}
}

// hold delays m until all updates that have been queued so far are saved.
func (q *saveQueue) hold(m *pb.Message) {
	for _, b := range []*saveBatch{&q.next, &q.saving} {
		if b.updates != nil {
			b.held, b.bytes = append(b.held, m), b.bytes+unsavedOverhead
			return
		}
	}
	q.released = append(q.released, m)
}

func (q *saveQueue) canBegin() bool { return q.saving.updates == nil && q.next.updates != nil }

// begin returns the updates to save now, or nil if there are none or a batch is still being saved.
func (q *saveQueue) begin() []wal.Update {
	if !q.canBegin() {
		return nil
	}
	q.saving, q.next = q.next, saveBatch{}
	return q.saving.updates
}

func (q *saveQueue) tick() {
	if q.saving.syncs {
		q.ticks++
	} else if q.idleTicks++; q.idleTicks > syncMemoryTicks {
		q.lastTicks = 0
	}
}

// syncTicks estimates how many whole ticks a sync takes.
func (q *saveQueue) syncTicks() int { return max(q.ticks, q.lastTicks, 1) - 1 }

func (q *saveQueue) full() bool { return q.saving.bytes+q.next.bytes > maxUnsavedBytes }

// forbids reports whether the node must ignore m, because its response would wait in a queue that is full.
func (q *saveQueue) forbids(m *pb.Message) bool {
	switch m.GetType() {
	case pb.MsgApp, pb.MsgSnap, pb.MsgVote, pb.MsgPreVote, pb.MsgTimeoutNow:
		return q.full()
	}
	return false
}

// Saved reports that the last Ready.Save has been written. The next Ready has the messages that waited for it.
func (n *RaftMember) Saved() {
	q := &n.unsaved
	if q.saving.syncs {
		q.lastTicks, q.idleTicks = q.ticks, 0
	}
	q.released, q.saving, q.ticks = append(q.released, q.saving.held...), saveBatch{}, 0
}

// Close returns the updates that no Ready has returned yet. The caller writes them after the last Ready.Save. Only
// Status and Salvage may be called afterwards.
func (n *RaftMember) Close() []wal.Update { return n.unsaved.next.updates }
