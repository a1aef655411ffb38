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
	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/data/bulk"
	"github.com/troupedb/troupe/shard/storage/replay"
	"github.com/troupedb/troupe/shard/storage/standby"
)

// maxBehind is how many bytes of frames may wait to be carried out. With more the link is not read.
const maxApplyQueue = 64 << 20

// drainAfter is after what time the link is not read, if frames keep on coming while somebody waits until all are carried out.
const drainPauseDelay = 20 * time.Millisecond

// errDiffers: a slot is not what it is at the owner, by a defect.
var errDiverged = errors.New("it differs from the original")

// copied is the copy of another process's shards that this node keeps. What has come is acknowledged at once. A few records
// are carried out at once too, the rest by a goroutine.
type localReplica struct {
	mgr            *Manager
	primary        topology.Replica
	sock           eventloop.SocketWriter
	disconnectedAt atomic.Pointer[time.Time] // when its link ended, nil: it has not
	// failed is why it is of no use, nil: it is of use.
	failed atomic.Pointer[error]

	mu sync.Mutex

	standby    *standby.Standby                // of the goroutine, while busy
	standbyRef atomic.Pointer[standby.Standby] // the same, for whoever asks how much memory it takes
	disk       diskState
	tail       backlog

	resumePosition uint64 // up to where it had the log by an earlier link
	closed         bool   // it was taken or dropped: nothing is acknowledged any more
	frozen         bool   // its owner is dead: nothing is acknowledged any more either
	partialBytes   int    // bytes of a frame that has not come whole

	queue        [][]byte
	queuedBytes  int // of those, and of what the goroutine has
	applying     bool
	waiters      int       // by so many calls of with
	waitingSince time.Time // when the first of them came
	idle         sync.Cond
	paused       *eventloop.Conn // nil: the link is read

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
	c := &localReplica{primary: primary, sock: &lockedWriter{SocketWriter: eventloop.NewSocketWriter(sock)}, mgr: mgr}
	c.setStandby(standby.New(shard.Makers(), mgr.baseKeyspace))
	c.idle.L = &c.mu
	return c
}

// take implements taker.
func (c *localReplica) onData(conn *eventloop.Conn, in []byte) (used int, err error) {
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
	for b := range splitFrames(in) { // also if the link is broken: the next one goes on after them
		if err := c.applyOrQueue(b); err != nil {
			c.failed.Store(&err)
			return 0, err
		}
	}
	if ackErr != nil {
		return 0, ackErr
	}
	if c.queuedBytes > maxApplyQueue || c.applying && c.waiters > 0 && time.Since(c.waitingSince) > drainPauseDelay {
		conn.Pause()
		c.paused = conn
	}
	return used, nil
}

// frames returns the whole frames that in begins with, without their lengths.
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

// acknowledge tells the owner how much has come.
func (c *localReplica) acknowledge() error {
	b := binary.LittleEndian.AppendUint32(c.ackBuf[:0], ackBytes-lengthBytes)
	b = binary.LittleEndian.AppendUint64(append(b, frameAck), c.received)
	c.ackBuf = binary.LittleEndian.AppendUint64(b, c.position)
	_, err := c.sock.Write(c.ackBuf)
	return err
}

// carryOut carries out a frame, now or later. The caller holds the mutex.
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

// work carries out the frames that wait.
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
				c.failed.Store(&err) // a standby with an error takes no more
				c.sock.Disconnect()
			}
		}
		c.mu.Lock()
		if c.queuedBytes -= size; c.paused != nil && c.queuedBytes < maxApplyQueue/2 && (c.waiters == 0 || c.queuedBytes == 0) {
			conn := c.paused
			c.paused = nil
			conn.Post(conn.Resume)
		}
	}
	c.applying = false
	c.idle.Broadcast()
}

// collect frees some of what the owner has deleted, unless the copy is in use, and tells whether there is more.
func (c *localReplica) collect() (more bool) {
	if !c.mu.TryLock() {
		return false
	}
	defer c.mu.Unlock()
	return !c.applying && !c.closed && c.standby.Collect()
}

// goOn makes the copy of an earlier link this one's, as far as that had come.
func (c *localReplica) resumeFrom(prev *localReplica) {
	if !prev.stop() {
		return // it was taken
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

// tell sends a frameHas. If the link is broken the copy is of use all the same.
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
	done, err := c.standby.TryApplyInline(b) // without other goroutines, which would have to wake for a few records
	if !done && err == nil {
		err = c.standby.Apply(b)
	}
	if err != nil {
		return err
	}
	if c.standby.Diverged.Load() { // it is filled anew
		return errDiverged
	}
	return nil
}

// ended implements taker. The copy stays.
func (c *localReplica) onClose(error) {
	if err := c.failed.Load(); err != nil && !errors.Is(*err, errFull) {
		c.mgr.opts.Logger.Error("the copy of another node's shards is of no use: that node fills it anew", "member", c.primary.Member, "error", *err)
	}
	now := time.Now()
	c.disconnectedAt.Store(&now)
	c.sock.Disconnect()
}

// endedFor tells whether the link has ended so long ago.
func (c *localReplica) disconnectedFor(d time.Duration) bool {
	t := c.disconnectedAt.Load()
	return t != nil && time.Since(*t) >= d
}

// stop ends the copy once all that has come is carried out, and tells whether it had not ended before. Nothing is
// acknowledged any more.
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

// with calls f with the mutex held, once all that has come is carried out. It returns false instead if the copy is over.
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

// freeze ends the link of a copy whose owner was taken over from; false: the copy is over.
func (c *localReplica) freeze() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.frozen = true
	c.sock.Disconnect()
	return !c.closed
}

// hand returns copies of shards once all that has come is carried out, and goes on without them.
func (c *localReplica) extractShards(shards []int) (all map[int]replay.Shard, err error) {
	all = map[int]replay.Shard{}
	c.whenApplied(func() {
		var note []byte // the owner's log says so too, but that may never come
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

// part frees the copies of shards that their owner has given away, once this node has taken those that it was to have.
func (c *localReplica) dropMovedShards(d *topology.Topology) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.applying { // this is not worth a pause of the link, as with would make
		c.idle.Wait()
	}
	if !c.closed {
		c.standby.FreeHandedOff(func(n int) uint64 {
			a := d.Assignments[n]
			if a.UnderReplicated && a.FromSwitchover() && a.PromotedFrom == c.primary.IncarnationID && replicates(d, a.Primary) {
				return a.Epoch - 1 // see passedOn
			}
			return a.Epoch
		})
	}
}

// drop ends the copy, and frees it.
func (c *localReplica) drop() {
	if c.stop() {
		c.free()
	}
}

// free frees a copy that has stopped. Its files stay.
func (c *localReplica) free() {
	c.standby.Close()
	if err := c.disk.files.close(); err != nil {
		c.mgr.opts.Logger.Warn("the end of a copy may not be on the disk", "member", c.primary.Member, "error", err)
	}
}

// has tells what a partner has: the epochs of shards whose data it has, and which of them are arriving.
type shardInventory struct {
	epochs    map[int]uint64
	importing map[int]bool
}

// encodeHas returns the shards with their epochs, 8 bytes each, and 0 for those that are arriving.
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
