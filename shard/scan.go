package shard

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/feed"
	"github.com/troupedb/troupe/shard/feed/propagate"
)

// Scan copies one shard for a cluster-wide snapshot. Unlike with Handle.Snapshot, the shard does not choose the copy's
// point in time. That point, called the cut, is when one saga holds locks on all keys of the cluster. All methods
// block.
type Scan struct {
	h    *Handle
	opts ScanOptions

	// The shard's mailbox lock guards these fields.
	active   *engine.SnapshotScan // nil after the cut
	finalOps []byte               // the last operations, as of the cut
	changes  uint64               // the shard's change counter at the cut
}

// ScanOptions configures Handle.BeginScan.
type ScanOptions struct {
	// SnapshotID names the snapshot; see engine.Engine.ReachSnapshotPoint.
	SnapshotID string
	// OnCut is called on the shard at the cut. exact reports whether the copy is complete and consistent.
	OnCut func(exact bool)
	// Feed, if not nil, receives the shard's changes after the cut, provided that the copy is exact. It starts after
	// OnCut has returned. Table is the node's command table, which the feed needs.
	Feed  *feed.Feed
	Table *command.Table
}

// BeginScan starts a scan, or returns nil if the shard is closed. It blocks. The caller must call End.
func (h *Handle) BeginScan(opts ScanOptions) (s *Scan) {
	h.call(func(e *engine.Engine) {
		if !e.Closed() {
			s = &Scan{h: h, opts: opts, active: engine.NewSnapshotScan(e)}
			s.active.OmitBacklog()
			s.active.SnapshotID, s.active.OnSnapshotPoint = opts.SnapshotID, func() bool { return s.cut(e) }
		}
	})
	return s
}

// cut ends the scan and starts the shard's feed.
func (s *Scan) cut(e *engine.Engine) (exact bool) {
	exact = !s.active.Invalidated() && s.active.Finish(func(ops []byte) { s.finalOps = append(s.finalOps, ops...) })
	s.active.End()
	s.active, s.changes = nil, e.Changes
	s.opts.OnCut(exact)
	if exact && s.opts.Feed != nil {
		e.BeginFeed(s.opts.Feed, s.h.Index, func(plain []engine.Handler) []engine.Handler {
			return propagate.Handlers(s.opts.Table, plain)
		})
	}
	return exact
}

// Index returns the shard's number.
func (s *Scan) Index() int { return s.h.Index }

// Next returns about size bytes of operations for a keyspace.Import, or all remaining ones after the cut. hasMore
// reports whether some keys have not been copied yet. The only possible error is ErrShardMoved.
func (s *Scan) Next(size int) (ops []byte, hasMore bool, err error) {
	s.h.call(func(*engine.Engine) {
		switch {
		case s.active == nil:
			ops, s.finalOps = s.finalOps, nil
		case s.active.Invalidated():
			err = ErrShardMoved
		default:
			ops, _ = s.active.Next(size, false)
			hasMore = s.active.Remaining() > 0
		}
	})
	return ops, hasMore, err
}

// Changes returns the shard's change counter at the cut, or 0 before the cut.
func (s *Scan) Changes() (n uint64) {
	s.h.call(func(*engine.Engine) { n = s.changes })
	return n
}

// End stops the scan if it has not reached the cut. It does not stop the feed; see Handle.EndUnusedFeed.
func (s *Scan) End() {
	s.h.call(func(*engine.Engine) {
		if s.active != nil {
			s.active.End()
		}
	})
}

// EndUnusedFeed stops sending the shard's changes to f, unless f has readers when the shard gets to it.
func (h *Handle) EndUnusedFeed(f *feed.Feed) {
	h.runOrSend(func(e *engine.Engine) {
		if !f.Active() {
			e.EndFeed()
		}
	})
}
