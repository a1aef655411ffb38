package engine

import (
	"errors"
	"slices"

	"github.com/troupedb/troupe/shard/feed"
)

// feedState is the state of a shard while downstream Redis servers follow it.
type feedState struct {
	feed          *feed.Shard // nil if there are no downstream servers
	plainHandlers []Handler   // the shard's original, unwrapped handlers
}

// Feed returns the shard's part of the node's feed, or nil if no downstream server follows it.
func (f *feedState) Feed() *feed.Shard { return f.feed }

// BeginFeed makes the shard report its changes to f under the given shard number, unless it already does. wrap returns
// handlers that report each command. They replace the shard's own handlers, so that commands have no extra cost while
// there is no feed.
func (e *Engine) BeginFeed(f *feed.Feed, number int, wrap func([]Handler) []Handler) {
	if e.feed == nil {
		e.feedState = feedState{f.Shard(number, e.KS), e.handlers}
		e.handlers = wrap(e.plainHandlers)
	}
}

// EndFeed undoes BeginFeed.
func (e *Engine) EndFeed() {
	if e.feed != nil {
		e.feed.Close()
		e.handlers, e.feedState = e.plainHandlers, feedState{}
	}
}

var errReplaced = errors.New("a shard moved or its data was replaced")

// breakFeed breaks the feed when the shard's data is replaced or moves to another node.
func (e *Engine) breakFeed() {
	if e.feed != nil {
		e.feed.Break(errReplaced)
		e.EndFeed()
	}
}

// feedID returns the ID by which the feed knows the branch's saga.
func (b *branch) feedID() feed.Saga { return feed.Saga{ID: uint64(b.saga), Attempt: b.attempt} }

// ReachSnapshotPoint calls OnSnapshotPoint of the scan with the given SnapshotID and returns its result. It returns
// false if there is no such scan.
func (e *Engine) ReachSnapshotPoint(snapshotID string) bool {
	i := slices.IndexFunc(e.scans, func(w *SnapshotScan) bool { return w.SnapshotID == snapshotID })
	return i >= 0 && e.scans[i].OnSnapshotPoint()
}
