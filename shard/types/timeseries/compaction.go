package timeseries

import (
	"math"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/aggregate"
	"github.com/troupedb/troupe/shard/data/gorilla"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// A step that changes the samples of a source also updates the open buckets of its rules. It cannot reach their
// destinations, so its reply is followed by the changes that those need, as pairs of bulk strings: the destination, and
// the argument <change> of ~tscompact. A change begins with one of these bytes.
const (
	closeBucket       = iota // followed by a sample
	updateBucket             // followed by a sample
	deleteBuckets            // followed by the two ends of a range
	createDestination        // followed by settings and labels
)

// compactor applies the rules of a series after its samples have changed.
type compactor struct {
	*Series
	out     *reply.Writer
	buffers *buffers
}

func (c compactor) emit(r *rule, change []byte) {
	c.out.Bulk(r.destination)
	c.out.Bulk(change)
}

func (c compactor) emitSample(r *rule, kind byte, b *ruleBucket) {
	c.buffers.text = AppendSample(append(c.buffers.text[:0], kind), b.sample())
	c.emit(r, c.buffers.text)
}

func (c compactor) emitDeletion(r *rule, from, to int64) {
	c.emit(r, appendInt(appendInt([]byte{deleteBuckets}, from), to))
}

// appended applies a rule to a sample that is later than all others.
func (c compactor) appended(r *rule, sample gorilla.Sample) {
	open := r.ruleBucket
	if start := r.Start(sample.Time); start > open.start {
		closed := open
		open = emptyBucket(start, r.Func)
		if !closed.Empty() {
			open.Enter(closed.Previous, uint64(start))
			closed.Leave(sample, r.End(closed.start))
			c.emitSample(r, closeBucket, &closed)
		}
	}
	open.Add(sample)
	c.setBucket(r, &open, c.buffers)
}

// changed recomputes the bucket that contains the given time, and updates the rule or its destination. If the bucket is
// closed and now empty, it updates neither and returns false.
func (c compactor) changed(r *rule, time int64) (remains bool) {
	switch b := c.recompute(r, time); {
	case b.start == r.Start(c.last.Last.Time):
		c.setBucket(r, &b, c.buffers)
	case b.Empty():
		return false
	default:
		c.emitSample(r, updateBucket, &b)
	}
	return true
}

// deleted applies a rule after the samples in [from, to] have been deleted. oldLast is the last timestamp before that.
// As in Redis, the destination loses the buckets that are now empty, even if it has not got them from the rule.
func (c compactor) deleted(r *rule, from, to, oldLast int64) {
	if c.last == nil {
		none := emptyBucket(noBucket, r.Func)
		c.setBucket(r, &none, c.buffers)
		c.emitDeletion(r, r.Start(from), to)
		return
	}
	open := r.Start(c.last.Last.Time)
	if open != r.Start(oldLast) { // An earlier bucket is open again.
		c.emitDeletion(r, open, open)
		c.emitDeletion(r, r.Start(from), oldLast)
	}
	first, last := min(r.Start(from), open), min(r.Start(to), open)
	from, to = first, last
	lastRemains := c.changed(r, last)
	if lastRemains {
		to = r.previous(last)
	}
	if first < last {
		firstRemains := c.changed(r, first)
		if firstRemains {
			from = int64(r.End(first))
		}
	}
	if from <= to {
		c.emitDeletion(r, from, to)
	}
}

// previous returns the start of the bucket before the one with the given start, or noBucket.
func (r *rule) previous(start int64) int64 {
	if start == 0 {
		return noBucket
	}
	return r.Start(start - 1)
}

// bounds returns the first and the last timestamp of the bucket that contains the given time.
func (r *rule) bounds(time int64) (from, to int64) {
	return r.Start(time), int64(min(r.End(time)-1, math.MaxInt64))
}

// recompute aggregates the bucket that contains the given time from the samples of the series.
func (c compactor) recompute(r *rule, time int64) ruleBucket {
	defer c.buffers.trim()
	from, to := r.bounds(time)
	b := emptyBucket(from, r.Func)
	if r.Func == aggregate.TWA {
		if before, ok := c.firstIn(0, from-1, true, c.buffers); ok {
			b.Enter(before, uint64(from))
		}
	}
	for batch := range c.Samples(from, to, false, &c.buffers.samples) {
		b.Add(batch...)
	}
	if r.Func == aggregate.TWA && to < c.last.Last.Time {
		if after, ok := c.firstIn(to+1, math.MaxInt64, false, c.buffers); ok {
			b.Leave(after, r.End(time))
		}
	}
	return b
}

// maxRecomputed limits the samples that one change may aggregate again, which takes less than a second.
const maxRecomputed = 1 << 25

const errTooManyRecomputed reply.Error = "ERR TSDB: the rules of this series would have to aggregate more than " +
	"33 million samples again" + reply.Undone

// mayRecompute reports whether a step can afford to recompute the buckets at the given times now. If not, it has
// abandoned the step or written an error.
func (s *Series) mayRecompute(c *engine.Ctx, times ...int64) bool {
	work := 0
	for _, r := range s.rules {
		for _, time := range times {
			from, to := r.bounds(time)
			work += s.Work(from, to, maxRecomputed-work)
		}
	}
	if work > maxRecomputed {
		c.Out.Error(errTooManyRecomputed)
		return false
	}
	return !exceedsBudget(c, work)
}

// ~tscompact <key> <source> <change> applies a change to the destination of a rule, and replies with 1. If the rule is
// void, it replies with 0 instead.
var stepCompactSpec = step(861, "~tscompact", 4, command.Write)

func stepCompact(c *engine.Ctx) {
	source, change := c.Args[2], fields(c.Args[3])
	kind := change.byte()
	s, exists := lookup(c)
	switch {
	case kind == createDestination && !exists:
		var d definition // The source has validated it; see checkPolicy.
		d.settings, _ = decodeSettings(change.next(settingsBytes))
		d.labels, _ = decodeLabels(change)
		d.store(c).setSource(copyKey(source))
	case kind == createDestination, s == nil, !s.hasLink(Source, source):
		c.Out.Int(0)
		return
	case kind == deleteBuckets:
		from, to := change.int(), change.int()
		if exceedsBudget(c, s.Work(from, to, maxEstimate)) {
			return
		}
		s.deleteRange(from, to, buffersOf(c))
	case kind == closeBucket && s.discards(DecodeSample(change)):
	default:
		s.put(change.sample(), keepLast, buffersOf(c))
	}
	if kind == closeBucket {
		c.Changed(engine.NotifyModule, "ts.add:dest")
	} else {
		changedQuietly(c)
	}
	c.Out.Int(1)
}

// discards reports whether a destination drops the sample for a closed bucket, because of its retention or IGNORE.
func (s *Series) discards(sample gorilla.Sample) bool {
	return sample.Time < s.retainedFrom() || s.ignores(sample)
}

// changedQuietly ends a change for which Redis has no keyspace event.
func changedQuietly(c *engine.Ctx) { c.Changed(0, "") }

// ~tsopenbucket <key> <destination> replies with the encoded sample for the open bucket of a rule. The reply is an
// empty string if there is no such rule or bucket.
var stepOpenBucketSpec = step(862, "~tsopenbucket", 3, command.ReadOnly)

func stepOpenBucket(c *engine.Ctx) {
	var sample []byte
	if s, _ := lookup(c); s != nil {
		if r := s.ruleTo(c.Args[2]); r != nil && r.hasValue() {
			sample = AppendSample(nil, r.sample())
		}
	}
	c.Out.Bulk(sample)
}
