package replication

import (
	"encoding/binary"
	"errors"
	"iter"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/data/bulk"
	"github.com/troupedb/troupe/shard/storage/replay"
	"github.com/troupedb/troupe/shard/storage/standby"
)

// maxApplyQueue is how many bytes of frames may be waiting to be applied. Beyond that, reading from the link is paused.
const maxApplyQueue = 64 << 20

// drainPauseDelay is how long a caller of whenApplied waits for the queue to drain before reading from the link is
// paused.
const drainPauseDelay = 20 * time.Millisecond

// errDiverged means that a slot's digest differs from the primary's, which indicates a bug.
var errDiverged = errors.New("replica has diverged from the primary")

// localReplica is this node's replica of another node's shards, tied to one incarnation of that node. It acknowledges
// frames as soon as they arrive. Small batches of records are applied inline, and everything else is queued for a
// goroutine.
type localReplica struct {
	mgr            *Manager
	primary        topology.Replica
	sock           LinkWriter
	lastGrant      *grantTime
	disconnectedAt atomic.Pointer[time.Time] // when the link closed; nil while it is open
	// failure holds the error that made the replica unusable, or nil.
	failure atomic.Pointer[error]
	// memoryOnly is set from a disk error until all of the replica's shards are on disk again.
	memoryOnly atomic.Bool

	mu sync.Mutex

	standby *standby.Standby // owned by the apply goroutine while applying is set
	// Mirrors standby, so that memory accounting can read it without the lock.
	standbyRef atomic.Pointer[standby.Standby]
	disk       diskState
	tail       backlog

	resumePosition uint64 // log position reached over an earlier link
	closed         bool   // promoted or dropped; nothing more is acknowledged
	frozen         bool   // the primary has failed; nothing more is acknowledged
	partialBytes   int    // bytes received so far of an incomplete frame

	queue        [][]byte
	queuedBytes  int // includes the frames that are being applied
	applying     bool
	awaitedBase  baseID    // set while the apply goroutine is in awaitBase
	waiters      int       // number of callers blocked in whenApplied
	waitingSince time.Time // when the first waiter started waiting
	idle         sync.Cond
	paused       FlowControl // non-nil while reading from the link is paused

	received uint64
	position uint64
	ackBuf   []byte
}

func (r *localReplica) setStandby(s *standby.Standby) {
	r.standby = s
	r.standbyRef.Store(s)
	s.SetPromotedData(r.awaitBase)
	s.ChargeTo(r.accounts())
}

func newLocalReplica(primary topology.Replica, sock net.Conn, mgr *Manager) *localReplica {
	replica := &localReplica{
		primary: primary, sock: &lockedWriter{LinkWriter: mgr.opts.Network.NewWriter(sock)}, mgr: mgr,
		lastGrant: mgr.lastGrantTo(primary.IncarnationID),
	}
	replica.setStandby(standby.New(shard.Makers()))
	replica.idle.L = &replica.mu
	return replica
}

// OnData implements LinkReader. It writes the complete frames to disk, acknowledges them, and then applies or queues
// them.
func (r *localReplica) OnData(flow FlowControl, in []byte) (used int, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed || r.frozen {
		return 0, errClosed
	}
	reset, keepTail := false, r.mgr.opts.Topology.Load().ReplicationFactor > 2
	for b := range splitFrames(in) {
		used += lengthBytes + len(b)
		records, end := standby.ParseRecords(b)
		if r.position = max(r.position, end); keepTail && len(records) > 0 {
			r.tail.add(records, end, maxTail)
		}
		reset = reset || len(b) == 1 && b[0] == frameReset
	}
	if used > 0 && !isHeartbeat(in[lengthBytes:used]) {
		diskManager{r.mgr}.write(r, in[:used], reset)
	}
	r.received += uint64(len(in) - r.partialBytes)
	r.partialBytes = len(in) - used
	ackErr := r.acknowledge()
	// Apply them even if the ack failed, because the next link resumes after these frames.
	for b := range splitFrames(in) {
		if err := r.applyOrQueue(b); err != nil {
			r.failure.Store(&err)
			return 0, err
		}
	}
	if ackErr != nil {
		return 0, ackErr
	}
	if r.queuedBytes > maxApplyQueue || r.applying && r.waiters > 0 && time.Since(r.waitingSince) > drainPauseDelay {
		flow.Pause()
		r.paused = flow
	}
	return used, nil
}

// splitFrames iterates over the complete frames at the start of in, without their length prefixes.
func splitFrames(in []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for len(in) >= lengthBytes {
			size := lengthBytes + int(binary.LittleEndian.Uint32(in))
			if size > len(in) || !yield(in[lengthBytes:size]) {
				return
			}
			in = in[size:]
		}
	}
}

// acknowledge sends the primary the number of bytes received and the replica's log position. That grants a lease.
func (r *localReplica) acknowledge() error {
	r.lastGrant.Store(int64(r.mgr.opts.Clock.Elapsed()))
	b := binary.LittleEndian.AppendUint32(r.ackBuf[:0], ackBytes-lengthBytes)
	b = binary.LittleEndian.AppendUint64(append(b, frameAck), r.received)
	r.ackBuf = binary.LittleEndian.AppendUint64(b, r.position)
	_, err := r.sock.Write(r.ackBuf)
	return err
}

// applyOrQueue applies a frame inline if possible, and otherwise queues it. The caller must hold r.mu.
func (r *localReplica) applyOrQueue(b []byte) error {
	if isHeartbeat(b) {
		return nil
	}
	if !r.applying {
		if done, err := r.standby.TryApplyInline(b); done || err != nil {
			return err
		}
		r.applying = true
		go r.applyQueued()
	}
	r.queue = append(r.queue, bulk.Append(nil, b))
	r.queuedBytes += len(b)
	return nil
}

// applyQueued applies queued frames until the queue is empty. It runs on its own goroutine.
func (r *localReplica) applyQueued() {
	r.mu.Lock()
	defer r.mu.Unlock()
	for len(r.queue) > 0 {
		frames, size := r.queue, 0
		r.queue = nil
		r.mu.Unlock()
		for _, b := range frames {
			size += len(b)
			if err := r.applyFrame(b); err != nil {
				r.failure.Store(&err) // a failed standby rejects all further frames
				r.sock.Disconnect()
			}
		}
		r.mu.Lock()
		if r.queuedBytes -= size; r.paused != nil && r.queuedBytes < maxApplyQueue/2 &&
			(r.waiters == 0 || r.queuedBytes == 0) {
			flow := r.paused
			r.paused = nil
			flow.Post(flow.Resume)
		}
	}
	r.applying = false
	r.idle.Broadcast()
}

// collect does one step of freeing the values that the primary has deleted, or else of compacting the replica. It does
// not run if the replica is busy. now is in Unix milliseconds.
func (r *localReplica) collect(now int64) (ran, hasMore bool) {
	if !r.mu.TryLock() {
		return false, false
	}
	defer r.mu.Unlock()
	switch {
	case r.applying || r.closed:
		return false, false
	case r.standby.Collect():
		return true, true
	}
	return r.standby.Compact(now)
}

// resumeFrom takes over the data, position and files of prev, the same primary's replica from an earlier link.
func (r *localReplica) resumeFrom(prev *localReplica) {
	if !prev.stop() {
		return // already promoted or dropped
	}
	if prev.failure.Load() != nil {
		prev.free()
		return
	}
	r.standby.Close()
	r.setStandby(prev.standby)
	r.resumePosition, r.position = prev.position, prev.position
	r.disk = prev.disk
}

// respond sends a frameResponse. If the write fails, it closes the link, but the replica stays usable.
func (r *localReplica) respond(body []byte) {
	out := binary.LittleEndian.AppendUint32(nil, uint32(len(body)+1))
	if _, err := r.sock.Write(append(append(out, frameResponse), body...)); err != nil {
		r.sock.Disconnect()
	}
}

func (r *localReplica) applyFrame(b []byte) error {
	if len(b) > 0 {
		switch b[0] {
		case frameGetInventory:
			r.respond(encodeInventory(r.standby))
			return nil
		case frameTail, frameMerge:
			r.respond(promoter{r.mgr}.handleReconcile(r, b[0], b[1:]))
			return nil
		case frameGetHeadroom:
			r.respond(binary.LittleEndian.AppendUint64(nil, uint64(r.mgr.opts.Memory.Headroom())))
			return nil
		case frameGetEpoch:
			r.respond(binary.LittleEndian.AppendUint64(nil, diskManager{r.mgr}.appliedEpoch(r)))
			return nil
		case frameGetUnsaved:
			r.respond(binary.LittleEndian.AppendUint64(nil, diskManager{r.mgr}.unsavedShards(r)))
			return nil
		case frameGetDiskTrouble:
			r.respond(binary.LittleEndian.AppendUint64(nil, diskManager{r.mgr}.trouble(r)))
			return nil
		case frameFree:
			return errFull
		case frameReload:
			diskManager{r.mgr}.open(r, true)
			return nil
		case frameGetPosition:
			diskManager{r.mgr}.open(r, false)
			r.respond(binary.LittleEndian.AppendUint64(nil, r.resumePosition))
			return nil
		case frameReset:
			r.standby.Close()
			r.setStandby(standby.New(shard.Makers()))
			return nil
		}
	}
	done, err := r.standby.TryApplyInline(b) // avoids waking other goroutines for a few records
	if !done && err == nil {
		err = r.standby.Apply(b)
	}
	if err != nil {
		return err
	}
	if r.standby.Diverged.Load() { // the primary will perform a full sync
		return errDiverged
	}
	return nil
}

// OnClose implements LinkReader. The replica keeps its data.
func (r *localReplica) OnClose(error) {
	if err := r.failure.Load(); err != nil && !errors.Is(*err, errFull) {
		r.mgr.opts.Logger.Error("local replica is unusable and needs a full sync",
			"primary", r.mgr.opts.Topology.Load().NameOf(r.primary.Member), "error", *err)
	}
	now := time.Now()
	r.disconnectedAt.Store(&now)
	r.sock.Disconnect()
}

// disconnectedFor reports whether the link has been closed for at least d.
func (r *localReplica) disconnectedFor(d time.Duration) bool {
	t := r.disconnectedAt.Load()
	return t != nil && time.Since(*t) >= d
}

// stop closes the link and waits until all received frames have been applied. Nothing is acknowledged afterwards. It
// returns false if the replica was already stopped.
func (r *localReplica) stop() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	wasClosed := r.closed
	r.closed = true
	r.sock.Disconnect()
	for r.applying {
		r.idle.Wait()
	}
	return !wasClosed
}

func (r *localReplica) stopped() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.closed
}

// whenApplied waits until all received frames have been applied, and then calls f with r.mu held. If the replica has
// been stopped, it returns false without calling f.
func (r *localReplica) whenApplied(f func()) bool {
	return r.whenAppliedOr(func() bool { return false }, f)
}

// whenAppliedUpTo is like whenApplied, but needs only the frames that preceded the switchover with the given catalog
// index. Those have also been applied if the replica is waiting for the base of a later switchover. Waits therefore
// follow the catalog's order, and cannot form a cycle between two replicas or with the next topology.
func (r *localReplica) whenAppliedUpTo(index uint64, f func()) bool {
	return r.whenAppliedOr(func() bool { return r.awaitedBase.switchedOverAfter(r.mgr.opts.Topology.Load(), index) }, f)
}

// appliedWithin reports whether all received frames are applied before the timeout.
func (r *localReplica) appliedWithin(timeout time.Duration) bool {
	applied := make(chan bool, 1)
	go func() { applied <- r.whenApplied(func() {}) }()
	select {
	case ok := <-applied:
		return ok
	case <-time.After(timeout):
		return false
	}
}

// whenAppliedOr is like whenApplied, but also stops waiting once farEnough, which runs under r.mu, returns true.
func (r *localReplica) whenAppliedOr(farEnough func() bool, f func()) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.waiters++; r.waiters == 1 {
		r.waitingSince = time.Now()
	}
	for r.applying && !farEnough() {
		r.idle.Wait()
	}
	if r.waiters--; !r.closed {
		f()
	}
	return !r.closed
}

// freeze closes the link to a primary that has been failed over. It returns false if the replica has been stopped.
func (r *localReplica) freeze() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.frozen = true
	r.sock.Disconnect()
	return !r.closed
}

// extractShards waits until all changes to the given shards have been applied, and then removes them from the replica
// and returns them. Replication of the other shards continues.
func (r *localReplica) extractShards(shards []int) (result map[int]replay.Shard, err error) {
	result = map[int]replay.Shard{}
	topo, latest := r.mgr.opts.Topology.Load(), uint64(0)
	for _, n := range shards {
		latest = max(latest, topo.AssignmentOf(n).SourceMoveID)
	}
	r.whenAppliedUpTo(latest, func() {
		var frames []byte // the primary logs the switchover too, but that record may never arrive
		defer func() { diskManager{r.mgr}.write(r, frames, false) }()
		for _, n := range shards {
			var extracted replay.Shard
			if extracted, err = r.standby.Detach(n); err != nil {
				return
			}
			if extracted.KS != nil {
				result[n], r.disk.switchedOver = extracted, r.disk.files != nil
				frames = binary.LittleEndian.AppendUint32(frames, switchedOverBytes)
				frames = binary.LittleEndian.AppendUint32(append(frames, frameSwitchedOver), uint32(n))
			}
		}
	})
	return result, err
}

// dropMovedShards frees the shards that topo no longer assigns to the primary. Any shards that moved to this node must
// already have been extracted. A shard whose handoff the replica has not received is kept, but no longer counts toward
// maxmemory.
func (r *localReplica) dropMovedShards(topo *topology.Topology) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for r.applying { // Unlike whenApplied, this wait never pauses the link, because freeing is not urgent.
		r.idle.Wait()
	}
	if !r.closed {
		r.standby.FreeHandedOff(func(n int) uint64 {
			a := topo.AssignmentOf(n)
			if mustKeepBase(topo, n, a.SinceEpoch-1) || a.UnderReplicated && a.FromSwitchover() &&
				a.PromotedFrom == r.primary.IncarnationID && replicates(topo, a.Primary) {
				return a.SinceEpoch - 1 // see takeBase
			}
			return a.Epoch
		})
		latest := r.mgr.opts.Topology.Load() // Calls for successive topologies may run out of order.
		r.standby.MarkServedElsewhere(func(n int) bool { return latest.AssignmentOf(n).Primary != r.primary.Member })
	}
}

// drop stops the replica and frees it.
func (r *localReplica) drop() {
	if r.stop() {
		r.free()
	}
}

// free releases the memory of a stopped replica. Its files stay on disk.
func (r *localReplica) free() {
	r.standby.Close()
	if err := r.disk.files.close(); err != nil {
		r.mgr.opts.Logger.Warn("cannot sync and close replica files; recent changes may not be on disk", "primary",
			r.primary.Member, "error", err)
	}
}

// shardInventory describes what a replica holds: the epoch of each complete shard, and the shards that are still being
// imported.
type shardInventory struct {
	epochs    map[int]uint64
	importing map[int]bool
}

// encodeInventory encodes a replica's shards as pairs of 8-byte shard index and epoch. Shards that are being imported
// have epoch 0.
func encodeInventory(s *standby.Standby) (b []byte) {
	epochs := s.Epochs()
	for _, n := range slices.Sorted(maps.Keys(epochs)) {
		b = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(b, uint64(n)), epochs[n])
	}
	for _, n := range s.Arriving() {
		b = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(b, uint64(n)), 0)
	}
	return b
}

func parseInventory(b []byte) (shardInventory, error) {
	inventory := shardInventory{map[int]uint64{}, map[int]bool{}}
	if len(b)%16 != 0 {
		return inventory, errFrame
	}
	for ; len(b) > 0; b = b[16:] {
		n, epoch := int(binary.LittleEndian.Uint64(b)), binary.LittleEndian.Uint64(b[8:])
		if epoch == 0 {
			inventory.importing[n] = true
		} else {
			inventory.epochs[n] = epoch
		}
	}
	return inventory, nil
}
