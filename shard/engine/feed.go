package engine

import (
	"errors"
	"slices"

	"github.com/troupedb/troupe/shard/feed"
)

// feeding is what a shard has while replicas that are Redis servers follow it.
type feedState struct {
	feed          *feed.Shard // nil: none does
	plainHandlers []Handler   // the shard's handlers without a feed
}

// Feed returns the shard's part of the node's feed, nil if no replica follows it.
func (f *feedState) Feed() *feed.Shard { return f.feed }

// BeginFeed makes the shard with this number report its changes to f, if it does not yet. wrap returns handlers that do so
// for commands; they replace the shard's own, so that commands cost nothing more without a feed.
func (e *Engine) BeginFeed(f *feed.Feed, number int, wrap func([]Handler) []Handler) {
	if e.feed == nil {
		e.feedState = feedState{f.Shard(number, e.KS), e.handlers}
		e.handlers = wrap(e.plainHandlers)
	}
}

// EndFeed ends what BeginFeed has begun.
func (e *Engine) EndFeed() {
	if e.feed != nil {
		e.feed.Close()
		e.handlers, e.feedState = e.plainHandlers, feedState{}
	}
}

var errReplaced = errors.New("a shard has moved, or its data was replaced")

// breakFeed is called when the shard's data is replaced, or goes to another node.
func (e *Engine) breakFeed() {
	if e.feed != nil {
		e.feed.Break(errReplaced)
		e.EndFeed()
	}
}

// inFeed returns the feed's identity of the branch's saga.
func (b *branch) feedID() feed.Saga { return feed.Saga{ID: uint64(b.saga), Attempt: b.attempt} }

// Reach calls Walk.Reached of the walk that waits for this moment, and returns its result; false: there is no such walk.
func (e *Engine) ReachSnapshotPoint(snapshotID string) bool {
	i := slices.IndexFunc(e.scans, func(w *SnapshotScan) bool { return w.SnapshotID == snapshotID })
	return i >= 0 && e.scans[i].OnSnapshotPoint()
}
