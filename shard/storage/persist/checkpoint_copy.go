package persist

import (
	"context"
	"time"

	"github.com/troupedb/troupe/actors/pace"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/keyspace"
)

// CopyHolder lets a checkpoint round cover the shards that the node stores but does not serve.
type CopyHolder interface {
	// RepeatQueues appends a QueueEntry for each replica, and returns false if it cannot. A round calls it after it has
	// started a new segment.
	RepeatQueues() bool
	// Inventory lists the copies and the replicas' arrivals. It returns false if some data may be in no list, because
	// it is on its way to one of the node's own shards.
	Inventory() (Inventory, bool)
}

// Inventory lists what a CopyHolder has, by shard.
type Inventory struct {
	Copies   map[int][]Copy
	Arrivals map[int][]Arrival
	// Transferred reports whether a log has released the shard, or opened it from a released copy, since the holder
	// began to take the inventory. The shard's lists may then be incomplete.
	Transferred func(shard int) bool
}

// noCopies is the CopyHolder of a node that stores only its own shards.
type noCopies struct{}

func (noCopies) RepeatQueues() bool { return true }

func (noCopies) Inventory() (Inventory, bool) {
	return Inventory{Transferred: func(int) bool { return false }}, true
}

// Copy is a shard of a replica, or one that a log has released.
type Copy struct {
	Log      topology.IncarnationID
	Shard    int
	Released bool
	// With calls f with the copy's data, its epoch and its position in Log, unless the copy is gone. During the call,
	// the data must not change or be passed on, and the journal must not receive entries of a replica's log. Whoever
	// passes the data on later must call its CloseScans method.
	With func(f func(ks *keyspace.Keyspace, epoch, position uint64))
}

const (
	// copyChunkBytes is the approximate number of bytes of a copy that are read at a time, which takes about 100 µs.
	copyChunkBytes = 64 << 10
	// copyPauseFactor throttles the checkpoint of a copy while its log advances. After each chunk, the checkpoint
	// pauses for this multiple of the time that the chunk took.
	copyPauseFactor = 3
	// copyRetryDelay is how long the checkpoint of a copy sleeps when it has made no progress.
	copyRetryDelay = time.Millisecond
)

func (c *Copy) key() checkpointKey {
	if c.Released {
		return checkpointKey{c.Shard, roleReleased, c.Log}
	}
	return checkpointKey{c.Shard, roleReplica, c.Log}
}

// copyScan reads a Copy in chunks.
type copyScan struct {
	Copy
	offset func() uint64 // returns the end of the journal
	ks     *keyspace.Keyspace
	scan   *keyspace.SnapshotScan
	meta   checkpointMeta
	done   bool
}

// next returns the next operations, which are valid until the following call. The first call returns none. The
// error is errNotCovered if the copy has been freed, passed on, replaced or split.
func (c *copyScan) next() (ops []byte, err error) {
	err = errNotCovered
	c.With(func(ks *keyspace.Keyspace, epoch, position uint64) {
		switch {
		case c.ks == nil:
			c.ks, c.scan = ks, keyspace.NewSnapshotScan(ks, nil)
			c.meta.First, c.meta.Slots, c.meta.Seed = ks.Params()
		case ks != c.ks || c.scan.Closed():
			return
		case c.hasKeysLeft(), c.scan.WaitsForStaged():
			ops, _ = c.scan.Next(copyChunkBytes, false)
		default:
			// The result is always consistent, because no transaction locks keys in a copy.
			c.scan.Finish(func(b []byte) { ops = append(ops, b...) })
			c.scan.Close()
			c.meta.Offset, c.done = c.offset(), true
		}
		c.meta.Shard, c.meta.Epoch, c.meta.Position, c.meta.Time, err = c.Shard, epoch, position, ks.Now(), nil
	})
	return ops, err
}

// hasKeysLeft reports whether the scan has keys to copy. Those include a large value that the log has stored since the
// last chunk, which Finish would copy in one step.
func (c *copyScan) hasKeysLeft() bool {
	c.scan.CommandDone()
	return c.scan.Remaining() > 0
}

// abandon ends an unfinished scan.
func (c *copyScan) abandon() {
	if !c.done {
		c.With(func(ks *keyspace.Keyspace, _, _ uint64) {
			if ks == c.ks {
				c.scan.Close()
			}
		})
	}
}

// checkpointCopy writes a checkpoint of a copy. The error is errNotCovered if the copy does not last until the end.
func (s *Store) checkpointCopy(ctx context.Context, c Copy) (checkpoint, error) {
	return s.checkpoint(ctx, c.key(), func(ctx context.Context, w *checkpointFile) (checkpointMeta, error) {
		return w.writeCopy(ctx, c, s.Offset)
	})
}

// writeCopy writes a snapshot of a copy. offset returns the current end of the journal.
func (w *checkpointFile) writeCopy(ctx context.Context, c Copy, offset func() uint64) (checkpointMeta, error) {
	scan := &copyScan{Copy: c, offset: offset}
	defer scan.abandon()
	_, err := scan.next()
	if err == nil {
		err = w.begin(&scan.meta)
	}
	pacer := pace.Pacer{Factor: copyPauseFactor}
	for err == nil && !scan.done {
		if err := ctx.Err(); err != nil {
			return scan.meta, err
		}
		began := time.Now()
		var ops []byte
		if ops, err = scan.next(); len(ops) > 0 {
			err = w.write(ops)
		} else if err == nil && !scan.done {
			time.Sleep(copyRetryDelay)
		}
		pacer.Pause(began, scan.meta.Position)
	}
	if err == nil {
		err = w.end(&scan.meta)
	}
	return scan.meta, err
}
