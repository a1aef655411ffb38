package stream

import (
	"encoding/binary"
	"slices"

	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/zeebo/xxh3"
)

// A producer can give XADD an idempotent ID, so that a retry returns the first entry's ID instead of adding another
// entry. The stream remembers a limited number of such IDs per producer, each until its entry has reached a certain
// age. Commands ignore expired IDs, and each XADD frees some of them.

// The largest values of a stream's deduplication settings, and of the server settings that provide their defaults.
const (
	MaxDedupSeconds = 86_400
	MaxDedupSize    = 10_000
)

// errLongProducer is the reply to a producer's name that is longer than MaxName. The undo journal and the replication
// log repeat the name for each of the producer's records.
const errLongProducer reply.Error = "ERR a producer ID may have at most 1024 bytes" + reply.Undone

// dedupState holds a stream's deduplication settings and counters.
type dedupState struct {
	seconds    int64 // how long an idempotent ID is remembered
	size       int64 // how many are remembered per producer
	added      int64 // total number of idempotent IDs ever recorded
	duplicates int64 // total number of duplicates refused
}

func newDedupState(cfg *engine.Config) dedupState {
	return dedupState{seconds: cfg.StreamDedupSeconds, size: cfg.StreamDedupSize}
}

// valid reports whether the settings are within their limits.
func (d *dedupState) valid() bool {
	return d.seconds >= 1 && d.seconds <= MaxDedupSeconds && d.size >= 1 && d.size <= MaxDedupSize
}

// isExpired reports whether a record has expired at the time now, in Unix milliseconds.
func (d *dedupState) isExpired(r *iidRecord, now int64) bool {
	cutoff := now - 1000*d.seconds
	return cutoff >= 0 && r.entry.Ms <= uint64(cutoff)
}

// contentID returns the idempotent ID that IDMPAUTO derives from an entry's fields and values. It does not depend on
// the order of the fields.
func contentID(pairs [][]byte) []byte {
	var sum xxh3.Uint128
	for pair := range slices.Chunk(pairs, 2) {
		field := xxh3.Hash128(pair[0])
		sum.Lo += xxh3.HashSeed(pair[1], field.Lo)
		sum.Hi += xxh3.HashSeed(pair[1], field.Hi)
	}
	return binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(nil, sum.Lo), sum.Hi)
}

// liveRecord returns the record of an idempotent ID, or nil if there is none or it has expired.
func (s *Stream) liveRecord(c *engine.Ctx, name, iid []byte) *iidRecord {
	if r := s.producers.find(name).lookup(iid); r != nil && !s.dedup.isExpired(r, c.StreamTime()) {
		return r
	}
	return nil
}

// replyIfDuplicate reports whether the producer has used the idempotent ID recently, and if so replies with the ID of
// the entry that it added.
func (s *Stream) replyIfDuplicate(c *engine.Ctx, name, iid []byte) bool {
	switch r := s.liveRecord(c, name, iid); {
	case r != nil:
		writeID(c.Out, r.entry)
	case c.Cfg.HasUpstream(): // an upstream server leaves the entry's ID open only for a duplicate
		c.Out.Null()
	default:
		return false
	}
	newState := s.state
	newState.dedup.duplicates++
	s.setState(newState)
	return true
}

// recordIID remembers that the producer has added an entry with an idempotent ID.
func (s *Stream) recordIID(c *engine.Ctx, name, iid []byte, entry ID) {
	if old := s.producers.find(name).lookup(iid); old != nil {
		s.dropRecord(name, old.number)
	}
	r := iidRecord{iid: string(iid), entry: entry}
	if p := s.producers.find(name); p != nil {
		r.number = p.records[len(p.records)-1].number + 1
	}
	s.putRecord(name, r)
	s.forgetOld(s.producers.find(name), c.StreamTime())
	newState := s.state
	newState.dedup.added++
	s.setState(newState)
}

// sweepProducers frees the expired records of one random producer, so that producers that have stopped disappear.
func (s *Stream) sweepProducers(c *engine.Ctx) {
	if list := s.producers.list; len(list) > 0 {
		s.forgetOld(list[c.Rand.Intn(len(list))], c.StreamTime())
	}
}

// forgetOld removes a producer's oldest records while they have expired or there are too many.
func (s *Stream) forgetOld(p *producer, now int64) {
	for len(p.records) > 0 && (int64(len(p.records)) > s.dedup.size || s.dedup.isExpired(&p.records[0], now)) {
		s.dropRecord([]byte(p.name), p.records[0].number)
	}
}

// countLive returns the number of producers and of records that have not expired.
func (s *Stream) countLive(now int64) (names, records int64) {
	for _, p := range s.producers.list {
		first := slices.IndexFunc(p.records, func(r iidRecord) bool { return !s.dedup.isExpired(&r, now) })
		if first >= 0 {
			names, records = names+1, records+int64(len(p.records)-first)
		}
	}
	return names, records
}

func (s *Stream) putRecord(name []byte, r iidRecord) {
	s.ks.WillSetPart(s, s.scratch.recordName(name, r.number))
	s.producers.put(name, r)
	s.charge()
}

func (s *Stream) dropRecord(name []byte, number uint64) {
	s.ks.WillSetPart(s, s.scratch.recordName(name, number))
	s.producers.drop(name, number)
	s.charge()
}
