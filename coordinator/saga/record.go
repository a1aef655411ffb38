package saga

import (
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/feed"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// recording collects the effects of an inline call for the node's log. The call's changes on all shards form one
// record.
type recording struct {
	after         uint64                // the log position that the reply depends on; see reply.Writer.After
	events        engine.Events         // in order, to be sent once the record is in the log
	invalidations []engine.Invalidation // for client-side caching
	shards        []*changelog.Shard    // scratch
	feeds         []*feed.Shard         // scratch
}

func (c *recording) begin() { c.after, c.events = 0, c.events[:0] }

// afterStep collects the effects of a step that has replied to w.
func (c *recording) afterStep(e *engine.Engine, w *reply.Writer) {
	if e.Changelog() != nil {
		c.after = max(c.after, w.After)
	}
	c.events = e.DrainEvents(c.events)
}

func (c *recording) applyTo(out *reply.Writer) { out.After = max(out.After, c.after) }

// record appends the call's log record and publishes its events. It is called when the call has finished.
func (r *Runner) record(out *reply.Writer) {
	c := &r.recording
	c.shards, c.feeds = c.shards[:0], c.feeds[:0]
	r.locked.each(func(i int) {
		e := r.env.Shards[i].Engine
		if s := e.Feed(); s != nil {
			c.feeds = append(c.feeds, s)
		}
		if s := e.Changelog(); s != nil {
			c.shards = append(c.shards, s)
		}
	})
	if len(c.shards) > 0 {
		c.after = max(c.after, changelog.AppendCombined(c.shards))
		c.applyTo(out)
	}
	if len(c.feeds) > 0 {
		feed.FlushCombined(c.feeds)
	}
	if len(c.events) > 0 {
		r.env.Shards[0].Engine.PublishEvents(c.events)
	}
}

// dependOnWholeLog makes the reply depend on all of the node's changes so far. It is for calls that have read engines
// directly.
func (r *Runner) dependOnWholeLog() {
	if log := r.env.Log; log != nil {
		r.recording.after = log.Last()
	}
}
