package engine

import (
	"errors"
	"slices"

	"github.com/troupedb/troupe/shard/feed"
)

// Feed returns the shard's connection to the node's change feed, or nil if there are no downstream servers.
func (e *Engine) Feed() *feed.Shard { return e.outbox.feed }

// BeginFeed makes the shard report its changes to f under the given shard number. It does nothing if the shard already
// has a feed. wrap receives the shard's handlers and returns versions that report each command. Swapping the handlers
// keeps commands free of overhead while there is no feed.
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

var errReplaced = errors.New("a shard moved, was split or had its data replaced")

// breakFeed breaks the feed when the shard's data is replaced or moves to another node.
func (e *Engine) breakFeed() {
	if e.outbox.feed != nil {
		e.outbox.feed.Break(errReplaced)
		e.EndFeed()
	}
}

// feedID returns the ID of the branch's saga in the feed.
func (b *branch) feedID() feed.Saga { return feed.Saga{ID: uint64(b.saga), Attempt: b.attempt} }

// ReachSnapshotPoint finds the scan with the given SnapshotID, calls its OnSnapshotPoint and returns the result. It
// returns false if there is no such scan.
func (e *Engine) ReachSnapshotPoint(snapshotID string) bool {
	i := slices.IndexFunc(e.transfers.scans, func(scan *SnapshotScan) bool { return scan.SnapshotID == snapshotID })
	return i >= 0 && e.transfers.scans[i].OnSnapshotPoint()
}
