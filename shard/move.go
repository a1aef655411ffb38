package shard

import (
	"errors"

	"github.com/troupedb/troupe/shard/engine"
)

// errMovePanic is the result of a move step that panicked on the shard.
var errMovePanic = errors.New("internal error: a move step panicked on the shard")

// BeginExport starts exporting the shard for a move. The shard keeps serving.
//
// Like SealForMove, UnsealForMove and AbortExport, it does nothing unless the shard is open under the given epoch,
// because the shard may already have applied a newer topology in which the move has ended.
func (h *Handle) BeginExport(epoch, move uint64) {
	h.inEpoch(epoch, func(e *engine.Engine) { e.BeginExport(move) })
}

// BeginSplit is like BeginExport, but exports only the slots from at onward, without the transaction tables. Both parts
// must have at least one slot. The last chunk is produced only once the shard is sealed and no transaction is prepared.
func (h *Handle) BeginSplit(epoch, move uint64, at int) {
	h.inEpoch(epoch, func(e *engine.Engine) { e.BeginSplit(move, at) })
}

// SealForMove starts holding back commands so that the export can finish, and then calls started on the shard.
func (h *Handle) SealForMove(epoch uint64, started func()) {
	h.inEpoch(epoch, func(e *engine.Engine) {
		e.Seal()
		started()
	})
}

// UnsealForMove undoes SealForMove. The export continues.
func (h *Handle) UnsealForMove(epoch uint64) { h.inEpoch(epoch, (*engine.Engine).Unseal) }

// AbortExport ends the export and undoes SealForMove. The shard keeps its data.
func (h *Handle) AbortExport(epoch uint64) {
	h.inEpoch(epoch, func(e *engine.Engine) {
		e.EndExport(true)
		e.Unseal()
	})
}

// inEpoch is like runOrSend, but skips op unless the shard is open under the given epoch.
func (h *Handle) inEpoch(epoch uint64, op operation) {
	h.runOrSend(func(e *engine.Engine) {
		if !e.Closed() && e.Epoch() == epoch {
			op(e)
		}
	})
}

// ExportedChunk is the result of Handle.ExportChunk; see engine.Engine.ExportChunk.
type ExportedChunk struct {
	Data     []byte
	Last     bool
	Progress engine.Progress
}

// ExportChunk exports the next chunk of a move and calls done on the shard. A panic is reported as an error.
func (h *Handle) ExportChunk(move uint64, maxSize int, done func(ExportedChunk, error)) {
	h.runOrSend(func(e *engine.Engine) {
		chunk, err := ExportedChunk{}, errMovePanic
		defer func() { done(chunk, err) }()
		chunk.Data, chunk.Last = e.ExportChunk(move, maxSize)
		chunk.Progress, err = e.ExportProgress(), nil
	})
}

// BeginImport starts importing the data of a move. It does nothing if the shard is open.
func (h *Handle) BeginImport(move uint64) {
	h.runOrSend(func(e *engine.Engine) {
		if e.Closed() {
			e.BeginImport(move, makers)
		}
	})
}

// ImportChunk applies a chunk of a move and calls done on the shard. complete reports whether the last chunk has been
// applied. A panic is reported as an error.
func (h *Handle) ImportChunk(chunk []byte, done func(complete bool, err error)) {
	h.runOrSend(func(e *engine.Engine) {
		complete, err := false, errMovePanic
		defer func() { done(complete, err) }()
		err = e.ImportChunk(chunk)
		complete = e.ImportComplete()
	})
}

// AbortImport cancels the import, if there is one, and drops its data.
func (h *Handle) AbortImport() { h.runOrSend((*engine.Engine).AbortImport) }

// LogMoveAborted makes the node's replicas drop what they have received of an incoming move. The catalog must have
// aborted the move. AbortImport does not log, because a replica may be promoted with an import that this node drops.
func (h *Handle) LogMoveAborted(move uint64) {
	h.runOrSend(func(e *engine.Engine) {
		if log := e.Changelog(); log != nil {
			log.LogMoveAborted(move)
		}
	})
}
