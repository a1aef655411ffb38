package stream

import (
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// groupRead is the state of one ~xreadgroup.
type groupRead struct {
	s        *Stream
	g        *group
	consumer *consumer
	n, limit int64 // the number of entries written so far, and its maximum
	noAck    bool
	claims   bool
	minIdle  int64 // in milliseconds
}

// parseOptions parses the options of a step, which are always valid.
func (r *groupRead) parseOptions(options [][]byte) {
	if r.claims = len(options) >= 2; r.claims {
		r.minIdle, _ = num.ParseInt(options[1])
	}
	r.noAck = len(options)%2 == 1
}

// hasWork reports whether there are new entries or entries to claim.
func (r *groupRead) hasWork(now int64) bool {
	if r.s.hasEntriesAfter(r.g.lastDelivered) {
		return true
	}
	d := r.longestIdle()
	return d != nil && d.idleFor(now, r.minIdle)
}

// eachClaimable calls f with the pending entries that still exist, starting with the longest idle, until f returns
// false.
func (r *groupRead) eachClaimable(f func(ID, *delivery) bool) {
	r.g.byIdle.each(ID{}, func(_ ID, id *ID) bool {
		_, exists := r.s.entries.get(*id)
		return !exists || f(*id, r.g.pending.get(*id))
	})
}

// longestIdle returns the delivery state of the entry that would be claimed first, or nil if there is none or the read
// does not claim.
func (r *groupRead) longestIdle() (first *delivery) {
	if r.claims {
		r.eachClaimable(func(_ ID, d *delivery) bool {
			first = d
			return false
		})
	}
	return first
}

// claimIdle transfers the entries that have been idle for long enough to the consumer, and writes them to the reply.
func (r *groupRead) claimIdle(c *engine.Ctx) {
	var ids []ID
	r.eachClaimable(func(id ID, d *delivery) bool {
		if int64(len(ids)) == r.limit || !d.idleFor(c.StreamTime(), r.minIdle) {
			return false
		}
		ids = append(ids, id)
		return true
	})
	for _, id := range ids {
		e, _ := r.s.entries.get(id)
		old := r.g.pending.get(id)
		r.write(c.Out, &e, max(c.StreamTime()-old.time, 0), old.count)
		r.deliver(c, id, old.repeated())
	}
}

// readNew delivers new entries to the consumer and writes them to the reply.
func (r *groupRead) readNew(c *engine.Ctx) {
	last, entriesRead := r.g.lastDelivered, r.g.entriesRead
	if r.n == r.limit || !r.s.hasEntriesAfter(last) {
		return
	}
	from, _ := last.Next()
	r.s.entries.each(from, maxID, false, func(e *Entry) bool {
		entriesRead, last = r.s.entriesReadAfter(entriesRead, last, e.ID), e.ID
		r.write(c.Out, e, 0, 0)
		if !r.noAck {
			r.deliver(c, e.ID, 1)
		}
		return r.n < r.limit
	})
	r.s.setGroup([]byte(r.g.name), last, entriesRead)
}

// deliver makes an entry pending for the consumer, with the given delivery count.
func (r *groupRead) deliver(c *engine.Ctx, id ID, count int64) {
	r.s.markActive(r.g, r.consumer, c.StreamTime())
	r.s.deliver(r.g, id, delivery{time: c.StreamTime(), count: count, consumerNum: r.consumer.number})
}

// write writes an entry. With CLAIM, it includes the entry's idle time and its number of earlier deliveries.
func (r *groupRead) write(w *reply.Writer, e *Entry, idle, deliveries int64) {
	r.n++
	if !r.claims {
		writeEntry(w, e)
		return
	}
	w.Array(4)
	writeIDAndFields(w, e)
	w.Int(idle)
	w.Int(deliveries)
}

// readPending redelivers the consumer's pending entries after the given ID and writes them to the reply. For a deleted
// entry it writes only the ID.
func (r *groupRead) readPending(c *engine.Ctx, after ID) {
	from, _ := after.Next()
	for ; r.n < r.limit; r.n++ {
		pos, _ := r.consumer.pending.seek(from)
		next := r.consumer.pending.at(pos)
		if next == nil {
			return
		}
		id := next.id
		if e, exists := r.s.entries.get(id); exists {
			writeEntry(c.Out, &e)
			r.s.deliver(r.g, id, delivery{time: c.StreamTime(), count: r.g.pending.get(id).repeated(),
				consumerNum: r.consumer.number})
		} else {
			c.Out.Array(2)
			writeID(c.Out, id)
			c.Out.NullArray()
		}
		var more bool
		if from, more = id.Next(); !more {
			r.n++
			return
		}
	}
}
