package engine

import (
	"encoding/binary"

	"github.com/troupedb/troupe/shard/keyspace"
)

// A shard moves as a sequence of chunks. ExportChunk makes them at one node, and ImportChunk takes
// them at another, in order. A chunk is
//
//	byte 0        its kind
//	bytes 1-8     the move
//	bytes 9-16    its number, from 0 on
//	bytes 17-24   the shard's time, Unix milliseconds
//
// all little endian, and then its body. The first chunk has the shard's slots and the seed of its
// hashes: a SCAN's cursor is a position in the order of hashes, and stays valid. The last chunk
// says that the data is complete. It has the last version of watched keys, so that versions go on
// from there: a key that was watched before the move counts as changed after it.
const (
	chunkBegin   = iota // first slot, slots, seed
	chunkData           // operations of keyspace.Walk, or the end of some
	chunkEnd            // seed of random numbers, versions, positions, changes
	chunkPartial        // operations that go on in the next chunk

	chunkHeaderSize = 25
	// MaxChunk is more than any chunk has that was made with a max of at most
	// MaxChunkSize.
	MaxChunk = MaxChunkSize + chunkHeaderSize
	// MaxChunkSize bounds what ExportChunk is asked for.
	MaxChunkSize = 256 << 10
)

type export struct {
	move  uint64
	seq   uint64
	bytes int64
	ks    *keyspace.Keyspace
	scan  *SnapshotScan
	ops   []byte // from data, still to be sent
	done  bool
}

// Progress tells how far a move has come.
type Progress struct {
	Keys         int   // keys sent; a large one that is sent again counts again
	Bytes        int64 // of chunks
	Remaining    int   // about how many keys the walk has not reached yet
	PendingBytes int   // about how many bytes the walk has read, or changes have added, that are still to be sent
}

// BeginExport begins an export of the shard, which goes on serving, and ends an earlier one.
func (e *Engine) BeginExport(move uint64) {
	e.EndExport(true)
	e.export = &export{move: move, ks: e.KS, scan: NewSnapshotScan(e)}
}

// ExportChunk returns the next chunk of the move, with a body of max bytes at most; nil: there is
// nothing to send now. The body may be empty, if the walk has found no keys in this part. done is
// true once the shard is Sealed and all has been sent. After that, call EndExport before Unseal.
func (e *Engine) ExportChunk(move uint64, max int) (chunk []byte, done bool) {
	x := e.export
	switch {
	case x == nil || x.move != move || x.done:
		return nil, x != nil && x.move == move
	case x.seq == 0:
		return x.finishChunk(e.appendParams(x.newChunk(chunkBegin, 0))), false
	}
	max = min(max, MaxChunkSize)
	more := false
	if len(x.ops) == 0 {
		x.ops, more = x.scan.Next(max, e.sealHeld())
	}
	switch {
	case len(x.ops) > max:
		chunk = append(x.newChunk(chunkPartial, max), x.ops[:max]...)
		x.ops = x.ops[max:]
	case len(x.ops) > 0 || more:
		chunk = append(x.newChunk(chunkData, len(x.ops)), x.ops...)
		x.ops = nil
	case !e.Sealed():
		return nil, false
	default:
		x.done = true
		chunk = e.appendState(x.newChunk(chunkEnd, 0))
	}
	e.ExportPendingBytes.Store(int64(x.pendingBytes()))
	return x.finishChunk(chunk), x.done
}

// behind is Progress.Behind.
func (x *export) pendingBytes() int { return len(x.ops) + x.scan.PendingBytes() }

// ExportProgress tells how far the export has come.
func (e *Engine) ExportProgress() Progress {
	x := e.export
	if x == nil {
		return Progress{}
	}
	return Progress{Keys: x.scan.Sent(), Bytes: x.bytes, Remaining: x.scan.Remaining(), PendingBytes: x.pendingBytes()}
}

// EndExport ends the export, if there is one. Without keep it drops the shard's data, which another
// node has now, and which Tick frees bit by bit. The shard must be Closed for that.
func (e *Engine) EndExport(keep bool) {
	if e.export != nil {
		e.export.scan.End()
		e.export = nil
		e.ExportPendingBytes.Store(0)
	}
	if keep {
		return
	}
	if !e.closed {
		panic("engine: data of an open shard is to be dropped")
	}
	_, _, seed := e.KS.Params()
	e.retire(e.newEmptyKeyspace(seed))
}

// newChunk returns the head of a chunk, with room for so many bytes more.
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
	b = binary.LittleEndian.AppendUint16(b, uint16(first))
	b = binary.LittleEndian.AppendUint16(b, uint16(count))
	return binary.LittleEndian.AppendUint64(b, seed)
}

func (e *Engine) appendState(b []byte) []byte {
	for _, n := range []uint64{e.rand.Uint64(), e.versions, e.positions, e.Changes} {
		b = binary.LittleEndian.AppendUint64(b, n)
	}
	return b
}
