package replication

import (
	"sync"

	"github.com/troupedb/troupe/shard/data/bulk"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/storage/persist"
)

const (
	// maxBacklog is how many bytes of the log a node without a journal keeps for disconnected replicas. A replica that
	// has missed more needs a full sync.
	maxBacklog = 64 << 20
	// maxJournaledBacklog is the limit on a node that can read older records from its journal.
	maxJournaledBacklog = 4 << 20
)

// backlogChunk is the minimum capacity of a chunk.
const backlogChunk = 1 << 20

// backlog holds the most recent records of a log. A primary uses it to let disconnected replicas catch up.
type backlog struct {
	journal *persist.Store // has the records before the chunks; may be nil

	mu         sync.Mutex
	reader     *changelog.Reader // nil until the first replica connects
	chunks     []chunk           // contiguous, oldest first
	start      uint64            // log position at which the first chunk starts
	bytes      int
	neededFrom uint64 // no replica is expected to need the records up to this position
	sharedUpTo uint64 // records up to this position have been handed to callers, so their buffers must not be reused
}

// chunk holds a run of whole records. Existing bytes never change, but the last chunk may be appended to.
type chunk struct {
	records []byte
	end     uint64
}

// attach starts recording log. Calls after the first have no effect.
func (b *backlog) attach(log *changelog.Log) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.reader == nil {
		b.reader = log.AddReader(b.onRecords)
		b.start = b.reader.From()
	}
}

// onRecords is the callback of the backlog's log reader. It never holds back the commit position.
func (b *backlog) onRecords(r *changelog.Reader, records []byte, end uint64) {
	r.Commit(end)
	limit := maxBacklog
	if b.journal != nil {
		limit = maxJournaledBacklog
	}
	b.add(records, end, limit)
}

// add appends records that end at position end, and drops old chunks to stay within limit bytes. If the new records are
// not contiguous with the backlog, it discards the backlog first.
func (b *backlog) add(records []byte, end uint64, limit int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if first := end - uint64(len(records)); first != b.start+uint64(b.bytes) {
		b.chunks, b.start, b.bytes = nil, first, 0
	}
	last := len(b.chunks) - 1
	if last < 0 || cap(b.chunks[last].records)-len(b.chunks[last].records) < len(records) {
		b.chunks = append(b.chunks, chunk{records: bulk.Get(max(backlogChunk, len(records)))})
		last++
	}
	c := &b.chunks[last]
	c.records, c.end = bulk.Append(c.records, records), end
	for b.bytes += len(records); b.bytes > limit && len(b.chunks) > 0; {
		b.dropOldest()
	}
}

// dropOldest removes the oldest chunk. The caller must hold b.mu.
func (b *backlog) dropOldest() {
	if b.start >= b.sharedUpTo {
		bulk.Put(b.chunks[0].records)
	}
	b.start, b.bytes = b.chunks[0].end, b.bytes-len(b.chunks[0].records)
	b.chunks[0] = chunk{}
	b.chunks = b.chunks[1:]
}

// size returns the number of record bytes in the backlog.
func (b *backlog) size() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return int64(b.bytes)
}

// trim records that no replica needs the records up to position, unless that was already known of a later position.
// lagging says whether a replica is absent or is catching up, in which case the journal keeps the other records.
func (b *backlog) trim(position uint64, lagging bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.neededFrom = max(b.neededFrom, position)
	for len(b.chunks) > 0 && b.chunks[0].end <= position {
		b.dropOldest()
	}
	switch {
	case b.journal == nil:
	case lagging:
		b.journal.RetainLog(b.neededFrom)
	default:
		b.journal.RetainLog(persist.RetainNothing)
	}
}

// inMemory reports whether the chunks have all records after position.
func (b *backlog) inMemory(position uint64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return position >= b.start
}

// covers reports whether the records after position are in memory or in the journal.
func (b *backlog) covers(position uint64) bool {
	return b.inMemory(position) || b.journal != nil && b.journal.HasLog(position)
}

// oldest returns the position after which the backlog has kept this incarnation's records. attach must have been
// called.
func (b *backlog) oldest() uint64 {
	b.mu.Lock()
	start, needed := b.start, max(b.neededFrom, b.reader.From())
	b.mu.Unlock()
	if needed < start && b.covers(needed) {
		return needed
	}
	return start
}

// since returns the records after position. ok is false if some of them have already been dropped.
func (b *backlog) since(position uint64) (list []chunk, ok bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if position < b.start {
		return nil, false
	}
	for _, c := range b.chunks {
		if start := c.end - uint64(len(c.records)); start < position && c.end > position {
			c.records = c.records[position-start:]
		}
		if c.end > position {
			b.sharedUpTo = c.end
			list = append(list, chunk{c.records[:len(c.records):len(c.records)], c.end})
		}
	}
	return list, true
}
