package engine

import (
	"errors"
	"slices"

	"github.com/troupedb/troupe/shard/feed"
)

// Feed returns the shard's part of the node's feed, or nil if no downstream server follows it.
func (e *Engine) Feed() *feed.Shard { return e.outbox.feed }

// BeginFeed makes the shard report its changes to f under the given shard number, unless it already does. wrap returns
// handlers that report each command. They replace the shard's own handlers, so that commands have no extra cost while
// there is no feed.
func (e *Engine) BeginFeed(f *feed.Feed, number int, wrap func([]Handler) []Handler) {
	if e.outbox.feed == nil {
		e.outbox.feed, e.plainHandlers = f.Shard(number, e.KS), e.handlers
		e.handlers = wrap(e.plainHandlers)
	}
}

// EndFeed undoes BeginFeed.
func (e *Engine) EndFeed() {
	if e.outbox.feed != nil {
		e.outbox.feed.Close()
		e.outbox.feed, e.handlers, e.plainHandlers = nil, e.plainHandlers, nil
	}
}

var errReplaced = errors.New("a shard moved or its data was replaced")

// breakFeed breaks the feed when the shard's data is replaced or moves to another node.
func (e *Engine) breakFeed() {
	if e.outbox.feed != nil {
		e.outbox.feed.Break(errReplaced)
		e.EndFeed()
	}
}

// feedID returns the ID by which the feed knows the branch's saga.
func (b *branch) feedID() feed.Saga { return feed.Saga{ID: uint64(b.saga), Attempt: b.attempt} }

// ReachSnapshotPoint calls OnSnapshotPoint of the scan with the given SnapshotID and returns its result. It returns
// false if there is no such scan.
func (e *Engine) ReachSnapshotPoint(snapshotID string) bool {
	i := slices.IndexFunc(e.transfers.scans, func(scan *SnapshotScan) bool { return scan.SnapshotID == snapshotID })
	return i >= 0 && e.transfers.scans[i].OnSnapshotPoint()
}
