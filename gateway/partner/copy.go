package partner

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

	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/gateway/netloop"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/data/bulk"
	"github.com/troupedb/troupe/shard/replay"
	"github.com/troupedb/troupe/shard/standby"
)

// maxBehind is how many bytes of frames may wait to be carried out. With more the link is not read.
const maxBehind = 64 << 20

// drainAfter is after what time the link is not read, if frames keep on coming while somebody waits until all are carried out.
const drainAfter = 20 * time.Millisecond

// errDiffers: a slot is not what it is at the owner, by a defect.
var errDiffers = errors.New("it differs from the original")

// copied is the copy of another process's shards that this node keeps. What has come is acknowledged at once. A few records
// are carried out at once too, the rest by a goroutine.
type localReplica struct {
	p    *Partners
	of   directory.Replica
	sock netloop.Wire
	end  atomic.Pointer[time.Time] // when its link ended, nil: it has not
	// failed is why it is of no use, nil: it is of use.
	failed atomic.Pointer[error]

	mu sync.Mutex

	standby *standby.Standby                // of the goroutine, while busy
	weighed atomic.Pointer[standby.Standby] // the same, for whoever asks how much memory it takes
	disk    stored
	tail    backlog

	had    uint64 // up to where it had the log by an earlier link
	over   bool   // it was taken or dropped: nothing is acknowledged any more
	frozen bool   // its owner is dead: nothing is acknowledged any more either
	left   int    // bytes of a frame that has not come whole

	frames [][]byte
	bytes  int // of those, and of what the goroutine has
	busy   bool
	wanted int       // by so many calls of with
	since  time.Time // when the first of them came
	idle   sync.Cond
	paused *netloop.Conn // nil: the link is read

	received uint64
	position uint64
	answer   []byte
}

func (c *localReplica) keep(s *standby.Standby) {
	c.standby = s
	c.weighed.Store(s)
	s.ChargeTo(c.accounts())
}

func newLocalReplica(of directory.Replica, sock net.Conn, p *Partners) *localReplica {
	c := &localReplica{of: of, sock: &shared{Wire: netloop.NewWire(sock)}, p: p}
	c.keep(standby.New(shard.Makers(), p.former))
	c.idle.L = &c.mu
	return c
}

// take implements taker.
func (c *localReplica) take(conn *netloop.Conn, in []byte) (used int, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.over || c.frozen {
		return 0, errClosed
	}
	anew, others := false, c.p.o.Topology.Load().ReplicationFactor > 2
	for b := range frames(in) {
		used += lengthBytes + len(b)
		records, end := standby.ParseRecords(b)
		if c.position = max(c.position, end); others && len(records) > 0 {
			c.tail.add(records, end, maxTail)
		}
		anew = anew || len(b) == 1 && b[0] == frameAnew
	}
	keeper{c.p}.write(c, in[:used], anew)
	c.received += uint64(len(in) - c.left)
	c.left = len(in) - used
	broken := c.acknowledge()
	for b := range frames(in) { // also if the link is broken: the next one goes on after them
		if err := c.carryOut(b); err != nil {
			c.failed.Store(&err)
			return 0, err
		}
	}
	if broken != nil {
		return 0, broken
	}
	if c.bytes > maxBehind || c.busy && c.wanted > 0 && time.Since(c.since) > drainAfter {
		conn.Pause()
		c.paused = conn
	}
	return used, nil
}

// frames returns the whole frames that in begins with, without their lengths.
func frames(in []byte) iter.Seq[[]byte] {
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
	b := binary.LittleEndian.AppendUint32(c.answer[:0], ackBytes-lengthBytes)
	b = binary.LittleEndian.AppendUint64(append(b, frameAck), c.received)
	c.answer = binary.LittleEndian.AppendUint64(b, c.position)
	_, err := c.sock.Write(c.answer)
	return err
}

// carryOut carries out a frame, now or later. The caller holds the mutex.
func (c *localReplica) carryOut(b []byte) error {
	if !c.busy {
		if done, err := c.standby.TryApplyInline(b); done || err != nil {
			return err
		}
		c.busy = true
		go c.work()
	}
	c.frames = append(c.frames, bulk.Append(nil, b))
	c.bytes += len(b)
	return nil
}

// work carries out the frames that wait.
func (c *localReplica) work() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for len(c.frames) > 0 {
		frames, size := c.frames, 0
		c.frames = nil
		c.mu.Unlock()
		for _, b := range frames {
			size += len(b)
			if err := c.frame(b); err != nil {
				c.failed.Store(&err) // a standby with an error takes no more
				c.sock.HangUp()
			}
		}
		c.mu.Lock()
		if c.bytes -= size; c.paused != nil && c.bytes < maxBehind/2 && (c.wanted == 0 || c.bytes == 0) {
			conn := c.paused
			c.paused = nil
			conn.Post(conn.Resume)
		}
	}
	c.busy = false
	c.idle.Broadcast()
}

// collect frees some of what the owner has deleted, unless the copy is in use, and tells whether there is more.
func (c *localReplica) collect() (more bool) {
	if !c.mu.TryLock() {
		return false
	}
	defer c.mu.Unlock()
	return !c.busy && !c.over && c.standby.Collect()
}

// goOn makes the copy of an earlier link this one's, as far as that had come.
func (c *localReplica) goOn(before *localReplica) {
	if !before.stop() {
		return // it was taken
	}
	if before.failed.Load() != nil {
		before.free()
		return
	}
	c.standby.Close()
	c.keep(before.standby)
	c.had, c.position = before.position, before.position
	c.disk = before.disk
}

// tell sends a frameHas. If the link is broken the copy is of use all the same.
func (c *localReplica) tell(has []byte) {
	out := binary.LittleEndian.AppendUint32(nil, uint32(len(has)+1))
	if _, err := c.sock.Write(append(append(out, frameHas), has...)); err != nil {
		c.sock.HangUp()
	}
}

func (c *localReplica) frame(b []byte) error {
	if len(b) > 0 {
		switch b[0] {
		case frameAsk:
			c.tell(encodeHas(c.standby))
			return nil
		case frameTail, frameInherit:
			c.tell(promoter{c.p}.answer(c, b[0], b[1:]))
			return nil
		case frameRoom:
			c.tell(binary.LittleEndian.AppendUint64(nil, uint64(c.p.o.Memory.Spare())))
			return nil
		case frameFollowed:
			c.tell(binary.LittleEndian.AppendUint64(nil, keeper{c.p}.settled(c)))
			return nil
		case frameUnsaved:
			c.tell(binary.LittleEndian.AppendUint64(nil, keeper{c.p}.unsaved(c)))
			return nil
		case frameFree:
			return errFull
		case frameRecall:
			keeper{c.p}.open(c, true)
			return nil
		case frameWhere:
			keeper{c.p}.open(c, false)
			c.tell(binary.LittleEndian.AppendUint64(nil, c.had))
			return nil
		case frameAnew:
			c.standby.Close()
			c.keep(standby.New(shard.Makers(), c.p.former))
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
		return errDiffers
	}
	return nil
}

// ended implements taker. The copy stays.
func (c *localReplica) ended(error) {
	if err := c.failed.Load(); err != nil && !errors.Is(*err, errFull) {
		c.p.o.Logger.Error("the copy of another node's shards is of no use: that node fills it anew", "member", c.of.Member, "error", *err)
	}
	now := time.Now()
	c.end.Store(&now)
	c.sock.HangUp()
}

// endedFor tells whether the link has ended so long ago.
func (c *localReplica) endedFor(d time.Duration) bool {
	t := c.end.Load()
	return t != nil && time.Since(*t) >= d
}

// stop ends the copy once all that has come is carried out, and tells whether it had not ended before. Nothing is
// acknowledged any more.
func (c *localReplica) stop() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	before := c.over
	c.over = true
	c.sock.HangUp()
	for c.busy {
		c.idle.Wait()
	}
	return !before
}

// with calls f with the mutex held, once all that has come is carried out. It returns false instead if the copy is over.
func (c *localReplica) with(f func()) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.wanted++; c.wanted == 1 {
		c.since = time.Now()
	}
	for c.busy {
		c.idle.Wait()
	}
	if c.wanted--; !c.over {
		f()
	}
	return !c.over
}

// freeze ends the link of a copy whose owner was taken over from; false: the copy is over.
func (c *localReplica) freeze() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.frozen = true
	c.sock.HangUp()
	return !c.over
}

// hand returns copies of shards once all that has come is carried out, and goes on without them.
func (c *localReplica) hand(shards []int) (all map[int]replay.Shard, err error) {
	all = map[int]replay.Shard{}
	c.with(func() {
		var note []byte // the owner's log says so too, but that may never come
		defer func() { keeper{c.p}.write(c, note, false) }()
		for _, n := range shards {
			var one replay.Shard
			if one, err = c.standby.Detach(n); err != nil {
				return
			}
			if one.KS != nil {
				all[n], c.disk.handed = one, c.disk.files != nil
				note = binary.LittleEndian.AppendUint32(note, handedBytes)
				note = binary.LittleEndian.AppendUint32(append(note, frameHanded), uint32(n))
			}
		}
	})
	return all, err
}

// part frees the copies of shards that their owner has given away, once this node has taken those that it was to have.
func (c *localReplica) part(d *directory.Topology) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.busy { // this is not worth a pause of the link, as with would make
		c.idle.Wait()
	}
	if !c.over {
		c.standby.FreeHandedOff(func(n int) uint64 {
			a := d.Assignments[n]
			if a.UnderReplicated && a.FromSwitchover() && a.PromotedFrom == c.of.IncarnationID && mutual(d, a.Primary) {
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
		c.p.o.Logger.Warn("the end of a copy may not be on the disk", "member", c.of.Member, "error", err)
	}
}

// has tells what a partner has: the epochs of shards whose data it has, and which of them are arriving.
type has struct {
	epochs   map[int]uint64
	arriving map[int]bool
}

// encodeHas returns the shards with their epochs, 8 bytes each, and 0 for those that are arriving.
func encodeHas(s *standby.Standby) (b []byte) {
	epochs := s.Epochs()
	for _, n := range slices.Sorted(maps.Keys(epochs)) {
		b = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(b, uint64(n)), epochs[n])
	}
	for _, n := range s.Arriving() {
		b = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(b, uint64(n)), 0)
	}
	return b
}

func parseHas(b []byte) (has, error) {
	h := has{map[int]uint64{}, map[int]bool{}}
	if len(b)%16 != 0 {
		return h, errFrame
	}
	for ; len(b) > 0; b = b[16:] {
		n, epoch := int(binary.LittleEndian.Uint64(b)), binary.LittleEndian.Uint64(b[8:])
		if epoch == 0 {
			h.arriving[n] = true
		} else {
			h.epochs[n] = epoch
		}
	}
	return h, nil
}
