package engine

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/troupedb/troupe/shard/data/rng"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/txn"
)

// Errors returned by imports. An import can continue after ErrGap or ErrOtherMove, but not after any other error.
var (
	ErrGap       = errors.New("engine: an earlier chunk is missing")
	ErrOtherMove = errors.New("engine: chunk belongs to another move")
	errChunk     = errors.New("engine: malformed chunk")
	errPartial   = errors.New("engine: import is incomplete")
)

// maxPartialBytes limits the total size of operations that span several chunks. It is larger than any single element
// can be.
const maxPartialBytes = 1 << 30

type importState struct {
	move        uint64
	seq         uint64 // sequence number of the next chunk
	bytes       int64
	makers      *keyspace.Makers
	ks          *keyspace.Keyspace // nil before the first chunk
	data        *keyspace.Import
	partial     []byte // operations that continue in the next chunk
	engineState [4]uint64
	complete    bool
	err         error
}

// BeginImport prepares a closed shard to receive the data of a move. It drops the shard's old data and aborts any
// import in progress. The data determines the shard's slots, because splits may have changed them.
func (e *Engine) BeginImport(move uint64, makers *keyspace.Makers) {
	if !e.assignment.closed {
		panic("engine: cannot import into an open shard")
	}
	e.AbortImport()
	e.transfers.incoming = &importState{move: move, makers: makers}
	for db := range keyspace.Databases {
		if e.KS.Len(db) > 0 {
			_, _, seed := e.KS.Params()
			e.installKeyspace(e.newEmptyKeyspace(seed))
			return
		}
	}
}

// ImportChunk applies a chunk, which comes from the network and may be malformed. Duplicate chunks are ignored.
func (e *Engine) ImportChunk(chunk []byte) error {
	imp := e.transfers.incoming
	if imp == nil || len(chunk) < chunkHeaderSize {
		return errChunk
	}
	if imp.err != nil {
		return imp.err
	}
	move, seq := binary.LittleEndian.Uint64(chunk[1:]), binary.LittleEndian.Uint64(chunk[9:])
	switch {
	case move != imp.move:
		return ErrOtherMove
	case seq < imp.seq:
		return nil
	case seq > imp.seq:
		return ErrGap
	}
	if err := e.importNext(imp, chunk); err != nil {
		imp.err = fmt.Errorf("chunk %d: %w", seq, err)
		return imp.err
	}
	imp.seq++
	imp.bytes += int64(len(chunk))
	return nil
}

func (e *Engine) importNext(imp *importState, chunk []byte) error {
	kind, body := chunk[0], chunk[chunkHeaderSize:]
	now := binary.LittleEndian.Uint64(chunk[17:])
	if now > MaxTime || imp.complete || (kind == chunkBegin) != (imp.seq == 0) || len(chunk) > MaxChunkBytes {
		return errChunk
	}
	if kind == chunkBegin {
		return e.importParams(imp, body)
	}
	imp.ks.Advance(int64(now))
	switch kind {
	case chunkPartial:
		if imp.partial = append(imp.partial, body...); len(imp.partial) > maxPartialBytes {
			return errChunk
		}
		return nil
	case chunkData:
		if len(imp.partial) > 0 {
			body, imp.partial = append(imp.partial, body...), nil
		}
		if e.outbox.log != nil {
			e.outbox.log.LogMoveData(imp.move, int64(now), body)
		}
		err := imp.data.Apply(body)
		if err == nil && imp.ks.Indexed {
			imp.ks.IndexSource.Commit(0, txn.Version{})
		}
		return err
	case chunkEnd:
		if err := imp.finish(body); err != nil || e.outbox.log == nil {
			return err
		}
		e.outbox.log.LogMoveFinished(imp.move)
		return nil
	}
	return errChunk
}

func (e *Engine) importParams(imp *importState, body []byte) error {
	if len(body) != 12 {
		return errChunk
	}
	first, count := int(binary.LittleEndian.Uint16(body)), int(binary.LittleEndian.Uint16(body[2:]))
	if count == 0 || first+count > slot.Count {
		return fmt.Errorf("%w: the %d slots starting at %d are not a valid range", errChunk, count, first)
	}
	imp.ks = e.KS.NewReplacementFor(first, count, binary.LittleEndian.Uint64(body[4:]))
	imp.data = keyspace.NewImport(imp.ks, imp.makers)
	e.memory.chargeBacklog(imp.ks)
	if e.outbox.indexer != nil {
		e.outbox.indexer.Attach(imp.ks)
	}
	if e.outbox.log != nil {
		e.outbox.log.LogMoveStarted(imp.move, imp.ks)
	}
	return nil
}

func (imp *importState) finish(body []byte) error {
	if len(body) != 8*len(imp.engineState) {
		return errChunk
	}
	for i := range imp.engineState {
		imp.engineState[i] = binary.LittleEndian.Uint64(body[8*i:])
		// All values after the seed are counters that will keep growing.
		if i > 0 && imp.engineState[i] > math.MaxInt64 {
			return errChunk
		}
	}
	imp.complete = true
	imp.data.Finish()
	return nil
}

// ImportComplete reports whether the last chunk has been applied.
func (e *Engine) ImportComplete() bool {
	return e.transfers.incoming != nil && e.transfers.incoming.complete
}

// ImportProgress returns the progress of the current import. Remaining is not set, because only the source knows it.
func (e *Engine) ImportProgress() Progress {
	imp := e.transfers.incoming
	if imp == nil || imp.data == nil {
		return Progress{}
	}
	return Progress{Keys: imp.data.Keys(), Bytes: imp.bytes}
}

// EndImport installs the imported data as the shard's keyspace. now is in Unix milliseconds. The shard stays closed
// until Open is called.
func (e *Engine) EndImport(now int64) error {
	imp := e.transfers.incoming
	if imp == nil || !imp.complete {
		return errPartial
	}
	e.transfers.incoming = nil
	e.installKeyspace(imp.ks)
	e.transfers.origin = changelog.OpenInfo{From: changelog.Moved, Move: imp.move}
	e.clock.resume(e.KS, now)
	if e.cfg != nil {
		e.KS.SetAccessPolicy(e.cfg.AccessPolicy)
	}
	*e.rand = *rng.New(imp.engineState[0])
	e.watches.skipTo(imp.engineState[1])
	e.blocked.lastPosition = max(e.blocked.lastPosition, imp.engineState[2])
	e.Changes = imp.engineState[3]
	return nil
}

// AbortImport cancels the import, if there is one, and drops its data.
func (e *Engine) AbortImport() {
	if imp := e.transfers.incoming; imp != nil && imp.ks != nil {
		e.transfers.discard(imp.ks)
	}
	e.transfers.incoming = nil
}
