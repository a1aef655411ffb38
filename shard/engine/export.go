package engine

import (
	"encoding/binary"

	"github.com/troupedb/troupe/shard/keyspace"
)

// A shard moves as a sequence of chunks. ExportChunk produces them on the source node, and ImportChunk consumes them in
// order on the target. Each chunk has a little-endian header followed by a body. The header is:
//
//   - byte 0: the kind
//   - bytes 1-8: the move number
//   - bytes 9-16: the sequence number, starting at 0
//   - bytes 17-24: the shard's time in Unix milliseconds
//
// The first chunk carries the shard's slot range and hash seed. A SCAN cursor is a position in hash order, so keeping
// the seed keeps cursors valid. The last chunk marks the data as complete and carries the latest WATCH version. The
// target continues from that version, so a key that was watched before the move counts as changed after it.
const (
	chunkBegin   = iota // first slot, slot count, hash seed
	chunkData           // keyspace.SnapshotScan operations; completes any preceding chunkPartial
	chunkEnd            // random seed, last WATCH version, last waiter position, change count
	chunkPartial        // operations that continue in the next chunk

	chunkHeaderSize = 25
	// MaxChunkBytes is the maximum size of a chunk in bytes, including its header.
	MaxChunkBytes = MaxChunkBody + chunkHeaderSize
	// MaxChunkBody is the maximum size of a chunk's body in bytes.
	MaxChunkBody = 256 << 10
)

type export struct {
	move  uint64
	seq   uint64
	bytes int64
	ks    *keyspace.Keyspace
	scan  *SnapshotScan
	ops   []byte // produced by scan but not sent yet
	done  bool
	// splitAt is the first slot to export in a split, and 0 if the whole shard moves.
	splitAt int
}

// Progress describes the progress of a move.
type Progress struct {
	Keys         int   // keys sent; a large key is counted again whenever it is resent
	Bytes        int64 // total size of the chunks
	Remaining    int   // approximate number of keys that the scan has not reached
	PendingBytes int   // approximate bytes of scanned data and changes that have not been sent
	// Unsealable reports that a seal cannot complete until another node returns, because a transaction in doubt holds
	// locks and cannot move with the shard.
	Unsealable bool
}

// BeginExport starts exporting the shard, ending any earlier export. The shard keeps serving.
func (e *Engine) BeginExport(move uint64) {
	e.EndExport(true)
	e.transfers.export = &export{move: move, ks: e.KS, scan: NewSnapshotScan(e)}
}

// ExportChunk returns the next chunk of the move, with a body of at most maxSize bytes, or nil if there is nothing to
// send right now. The body may be empty if the scan found no keys in its current range. done is true once the shard is
// Sealed and everything has been sent. After that, call EndExport before Unseal.
func (e *Engine) ExportChunk(move uint64, maxSize int) (chunk []byte, done bool) {
	x := e.transfers.export
	switch {
	case x == nil || x.move != move || x.done:
		return nil, x != nil && x.move == move
	case x.seq == 0:
		return x.finishChunk(e.appendParams(x.newChunk(chunkBegin, 0))), false
	}
	maxSize = min(maxSize, MaxChunkBody)
	hasMore := false
	if len(x.ops) == 0 {
		x.ops, hasMore = x.scan.Next(maxSize, e.sealHeld())
	}
	switch {
	case len(x.ops) > maxSize:
		chunk = append(x.newChunk(chunkPartial, maxSize), x.ops[:maxSize]...)
		x.ops = x.ops[maxSize:]
	case len(x.ops) > 0 || hasMore:
		chunk = append(x.newChunk(chunkData, len(x.ops)), x.ops...)
		x.ops = nil
	case !e.Sealed():
		return nil, false
	case x.splitAt != 0 && e.KS.Txns.HasPrepared():
		return nil, false // A transaction in doubt may have keys on both sides of the boundary.
	default:
		x.done = true
		chunk = e.appendState(x.newChunk(chunkEnd, 0))
	}
	e.Stats.ExportPendingBytes.Store(int64(x.pendingBytes()))
	return x.finishChunk(chunk), x.done
}

// pendingBytes computes Progress.PendingBytes.
func (x *export) pendingBytes() int { return len(x.ops) + x.scan.PendingBytes() }

// ExportProgress returns the progress of the current export.
func (e *Engine) ExportProgress() Progress {
	x := e.transfers.export
	if x == nil {
		return Progress{}
	}
	return Progress{
		Keys: x.scan.Sent(), Bytes: x.bytes, Remaining: x.scan.Remaining(), PendingBytes: x.pendingBytes(),
		Unsealable: e.branches.unsealable(),
	}
}

// EndExport ends the export, if there is one. If keep is false, it also drops the shard's data, which now lives on
// another node; the shard must already be closed. Tick then frees the memory incrementally.
func (e *Engine) EndExport(keep bool) {
	if e.transfers.export != nil {
		e.transfers.export.scan.End()
		e.transfers.export = nil
		e.Stats.ExportPendingBytes.Store(0)
	}
	if keep {
		return
	}
	if !e.assignment.closed {
		panic("engine: cannot drop the data of an open shard")
	}
	_, _, seed := e.KS.Params()
	e.installKeyspace(e.newEmptyKeyspace(seed))
}

// newChunk returns the header of a chunk, with spare capacity for its body.
func (x *export) newChunk(kind byte, capacity int) []byte {
	b := binary.LittleEndian.AppendUint64(append(make([]byte, 0, chunkHeaderSize+max(capacity, 64)), kind), x.move)
	b = binary.LittleEndian.AppendUint64(b, x.seq)
	return binary.LittleEndian.AppendUint64(b, uint64(x.ks.Now()))
}

func (x *export) finishChunk(b []byte) []byte {
	x.seq++
	x.bytes += int64(len(b))
	return b
}

func (e *Engine) appendParams(b []byte) []byte {
	first, count, seed := e.KS.Params()
	if at := e.transfers.export.splitAt; at != 0 {
		first, count = at, first+count-at
	}
	b = binary.LittleEndian.AppendUint16(b, uint16(first))
	b = binary.LittleEndian.AppendUint16(b, uint16(count))
	return binary.LittleEndian.AppendUint64(b, seed)
}

func (e *Engine) appendState(b []byte) []byte {
	changes := e.Changes
	if e.transfers.export.splitAt != 0 {
		changes = 0 // The parent keeps the count.
	}
	for _, n := range []uint64{e.rand.Uint64(), e.watches.version, e.blocked.lastPosition, changes} {
		b = binary.LittleEndian.AppendUint64(b, n)
	}
	return b
}
