package shard

import (
	"github.com/troupedb/troupe/shard/backlog"
	"github.com/troupedb/troupe/shard/engine"
)

// The methods in this file block. They do nothing unless the shard is open and unsealed and has its log enabled.

// StartBacklog starts the shard's backlog, unless it is on. checksum must be random. All sagas that began before the
// log was enabled must have ended.
func (h *Handle) StartBacklog(checksum uint32) {
	h.call(func(e *engine.Engine) {
		if !e.KS.Backlog.On() {
			e.ChangeBacklog(backlog.StartOp(checksum))
		}
	})
}

// TrimBacklog frees the part of the shard's backlog that precedes p, on all copies of the shard. It does nothing if the
// backlog does not have that position.
func (h *Handle) TrimBacklog(p backlog.Position) {
	h.call(func(e *engine.Engine) {
		if e.KS.Backlog.CanTrim(p) {
			e.ChangeBacklog(backlog.TrimOp(p))
		}
	})
}

// StopBacklog stops and frees the shard's backlog, on all copies of the shard.
func (h *Handle) StopBacklog() {
	h.call(func(e *engine.Engine) {
		if e.KS.Backlog.On() {
			e.ChangeBacklog(backlog.StopOp())
		}
	})
}
