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

// maxApplyQueue is how many bytes of frames may be queued for applying. Beyond that, reading from the link is paused.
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
	disconnectedAt atomic.Pointer[time.Time] // when the link closed; nil while it is open
	// failed holds the error that made the replica unusable, or nil.
	failed atomic.Pointer[error]

	mu sync.Mutex

	standby    *standby.Standby                // owned by the apply goroutine while applying is set
	standbyRef atomic.Pointer[standby.Standby] // the same value, for memory accounting without the lock
	disk       diskState
	tail       backlog

	resumePosition uint64 // log position reached over an earlier link
	closed         bool   // promoted or dropped; nothing more is acknowledged
	frozen         bool   // the primary has failed; nothing more is acknowledged
	partialBytes   int    // bytes received of an incomplete frame

	queue        [][]byte
	queuedBytes  int // includes the frames that are being applied
	applying     bool
	waiters      int       // number of callers blocked in whenApplied
	waitingSince time.Time // when the first of them started waiting
	idle         sync.Cond
	paused       FlowControl // non-nil while reading from the link is paused

	received uint64
	position uint64
	ackBuf   []byte
}

func (c *localReplica) setStandby(s *standby.Standby) {
	c.standby = s
	c.standbyRef.Store(s)
	s.ChargeTo(c.accounts())
}

func newLocalReplica(primary topology.Replica, sock net.Conn, mgr *Manager) *localReplica {
	c := &localReplica{primary: primary, sock: &lockedWriter{LinkWriter: mgr.opts.Network.NewWriter(sock)}, mgr: mgr}
	c.setStandby(standby.New(shard.Makers(), mgr.baseKeyspace))
	c.idle.L = &c.mu
	return c
}

// OnData implements LinkReader. It writes the complete frames to disk, acknowledges them, and then applies or queues
// them.
func (c *localReplica) OnData(flow FlowControl, in []byte) (used int, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed || c.frozen {
		return 0, errClosed
	}
	reset, keepTail := false, c.mgr.opts.Topology.Load().ReplicationFactor > 2
	for b := range splitFrames(in) {
		used += lengthBytes + len(b)
		records, end := standby.ParseRecords(b)
		if c.position = max(c.position, end); keepTail && len(records) > 0 {
			c.tail.add(records, end, maxTail)
		}
		reset = reset || len(b) == 1 && b[0] == frameReset
	}
	diskManager{c.mgr}.write(c, in[:used], reset)
	c.received += uint64(len(in) - c.partialBytes)
	c.partialBytes = len(in) - used
	ackErr := c.acknowledge()
	for b := range splitFrames(in) { // even if the ack failed, because the next link resumes after these frames
		if err := c.applyOrQueue(b); err != nil {
			c.failed.Store(&err)
			return 0, err
		}
	}
	if ackErr != nil {
		return 0, ackErr
	}
	if c.queuedBytes > maxApplyQueue || c.applying && c.waiters > 0 && time.Since(c.waitingSince) > drainPauseDelay {
		flow.Pause()
		c.paused = flow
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

// acknowledge sends the primary the number of bytes received and the replica's log position.
func (c *localReplica) acknowledge() error {
	b := binary.LittleEndian.AppendUint32(c.ackBuf[:0], ackBytes-lengthBytes)
	b = binary.LittleEndian.AppendUint64(append(b, frameAck), c.received)
	c.ackBuf = binary.LittleEndian.AppendUint64(b, c.position)
	_, err := c.sock.Write(c.ackBuf)
	return err
}

// applyOrQueue applies a frame inline if possible, and otherwise queues it. The caller must hold r.mu.
func (c *localReplica) applyOrQueue(b []byte) error {
	if !c.applying {
		if done, err := c.standby.TryApplyInline(b); done || err != nil {
			return err
		}
		c.applying = true
		go c.applyQueued()
	}
	c.queue = append(c.queue, bulk.Append(nil, b))
	c.queuedBytes += len(b)
	return nil
}

// applyQueued applies queued frames until the queue is empty. It runs on its own goroutine.
func (c *localReplica) applyQueued() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for len(c.queue) > 0 {
		frames, size := c.queue, 0
		c.queue = nil
		c.mu.Unlock()
		for _, b := range frames {
			size += len(b)
			if err := c.applyFrame(b); err != nil {
				c.failed.Store(&err) // a failed standby rejects all further frames
				c.sock.Disconnect()
			}
		}
		c.mu.Lock()
		if c.queuedBytes -= size; c.paused != nil && c.queuedBytes < maxApplyQueue/2 &&
			(c.waiters == 0 || c.queuedBytes == 0) {
			flow := c.paused
			c.paused = nil
			flow.Post(flow.Resume)
		}
	}
	c.applying = false
	c.idle.Broadcast()
}

// collect frees some of the values that the primary has deleted, and reports whether more remain. It does nothing if
// the replica is in use.
func (c *localReplica) collect() (more bool) {
	if !c.mu.TryLock() {
		return false
	}
	defer c.mu.Unlock()
	return !c.applying && !c.closed && c.standby.Collect()
}

// resumeFrom takes over the data, position and files of prev, the replica that was fed by an earlier link.
func (c *localReplica) resumeFrom(prev *localReplica) {
	if !prev.stop() {
		return // already promoted or dropped
	}
	if prev.failed.Load() != nil {
		prev.free()
		return
	}
	c.standby.Close()
	c.setStandby(prev.standby)
	c.resumePosition, c.position = prev.position, prev.position
	c.disk = prev.disk
}

// respond sends a frameResponse. If the write fails, it closes the link, but the replica stays usable.
func (c *localReplica) respond(body []byte) {
	out := binary.LittleEndian.AppendUint32(nil, uint32(len(body)+1))
	if _, err := c.sock.Write(append(append(out, frameResponse), body...)); err != nil {
		c.sock.Disconnect()
	}
}

func (c *localReplica) applyFrame(b []byte) error {
	if len(b) > 0 {
		switch b[0] {
		case frameGetInventory:
			c.respond(encodeInventory(c.standby))
			return nil
		case frameTail, frameMerge:
			c.respond(promoter{c.mgr}.handleReconcile(c, b[0], b[1:]))
			return nil
		case frameGetHeadroom:
			c.respond(binary.LittleEndian.AppendUint64(nil, uint64(c.mgr.opts.Memory.Headroom())))
			return nil
		case frameGetEpoch:
			c.respond(binary.LittleEndian.AppendUint64(nil, diskManager{c.mgr}.appliedEpoch(c)))
			return nil
		case frameGetUnsaved:
			c.respond(binary.LittleEndian.AppendUint64(nil, diskManager{c.mgr}.unsavedShards(c)))
			return nil
		case frameFree:
			return errFull
		case frameReload:
			diskManager{c.mgr}.open(c, true)
			return nil
		case frameGetPosition:
			diskManager{c.mgr}.open(c, false)
			c.respond(binary.LittleEndian.AppendUint64(nil, c.resumePosition))
			return nil
		case frameReset:
			c.standby.Close()
			c.setStandby(standby.New(shard.Makers(), c.mgr.baseKeyspace))
			return nil
		}
	}
	done, err := c.standby.TryApplyInline(b) // avoids waking other goroutines for a few records
	if !done && err == nil {
		err = c.standby.Apply(b)
	}
	if err != nil {
		return err
	}
	if c.standby.Diverged.Load() { // the primary will perform a full sync
		return errDiverged
	}
	return nil
}

// OnClose implements LinkReader. The replica keeps its data.
func (c *localReplica) OnClose(error) {
	if err := c.failed.Load(); err != nil && !errors.Is(*err, errFull) {
		c.mgr.opts.Logger.Error("local replica is unusable and needs a full sync", "primary", c.primary.Member, "error",
			*err)
	}
	now := time.Now()
	c.disconnectedAt.Store(&now)
	c.sock.Disconnect()
}

// disconnectedFor reports whether the link has been closed for at least d.
func (c *localReplica) disconnectedFor(d time.Duration) bool {
	t := c.disconnectedAt.Load()
	return t != nil && time.Since(*t) >= d
}

// stop closes the link and waits until all received frames have been applied. Nothing is acknowledged afterwards. It
// returns false if the replica was already stopped.
func (c *localReplica) stop() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	wasClosed := c.closed
	c.closed = true
	c.sock.Disconnect()
	for c.applying {
		c.idle.Wait()
	}
	return !wasClosed
}

// whenApplied waits until all received frames have been applied, and then calls f with r.mu held. If the replica has
// been stopped, it returns false without calling f.
func (c *localReplica) whenApplied(f func()) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.waiters++; c.waiters == 1 {
		c.waitingSince = time.Now()
	}
	for c.applying {
		c.idle.Wait()
	}
	if c.waiters--; !c.closed {
		f()
	}
	return !c.closed
}

// freeze closes the link to a primary that has been failed over. It returns false if the replica has been stopped.
func (c *localReplica) freeze() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.frozen = true
	c.sock.Disconnect()
	return !c.closed
}

// extractShards waits until all received frames have been applied, and then removes the given shards from the replica
// and returns them. Replication of the other shards continues.
func (c *localReplica) extractShards(shards []int) (all map[int]replay.Shard, err error) {
	all = map[int]replay.Shard{}
	c.whenApplied(func() {
		var note []byte // the primary logs the switchover too, but that record may never arrive
		defer func() { diskManager{c.mgr}.write(c, note, false) }()
		for _, n := range shards {
			var extracted replay.Shard
			if extracted, err = c.standby.Detach(n); err != nil {
				return
			}
			if extracted.KS != nil {
				all[n], c.disk.switchedOver = extracted, c.disk.files != nil
				note = binary.LittleEndian.AppendUint32(note, switchedOverBytes)
				note = binary.LittleEndian.AppendUint32(append(note, frameSwitchedOver), uint32(n))
			}
		}
	})
	return all, err
}

// dropMovedShards frees the shards that topo no longer assigns to the primary. This node must already have extracted
// the shards that topo assigns to it.
func (c *localReplica) dropMovedShards(d *topology.Topology) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.applying { // not whenApplied, because this is not worth pausing the link for
		c.idle.Wait()
	}
	if !c.closed {
		c.standby.FreeHandedOff(func(n int) uint64 {
			a := d.Assignments[n]
			if a.UnderReplicated && a.FromSwitchover() && a.PromotedFrom == c.primary.IncarnationID &&
				replicates(d, a.Primary) {
				return a.Epoch - 1 // see baseFromOtherReplica
			}
			return a.Epoch
		})
	}
}

// drop stops the replica and frees it.
func (c *localReplica) drop() {
	if c.stop() {
		c.free()
	}
}

// free releases the memory of a stopped replica. Its files stay on disk.
func (c *localReplica) free() {
	c.standby.Close()
	if err := c.disk.files.close(); err != nil {
		c.mgr.opts.Logger.Warn("cannot sync and close replica files; recent changes may not be on disk", "primary",
			c.primary.Member, "error", err)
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
	h := shardInventory{map[int]uint64{}, map[int]bool{}}
	if len(b)%16 != 0 {
		return h, errFrame
	}
	for ; len(b) > 0; b = b[16:] {
		n, epoch := int(binary.LittleEndian.Uint64(b)), binary.LittleEndian.Uint64(b[8:])
		if epoch == 0 {
			h.importing[n] = true
		} else {
			h.epochs[n] = epoch
		}
	}
	return h, nil
}
