package replication

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/data/bulk"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// maxBacklog is how many bytes of the log are kept for disconnected replicas. A replica that has missed more needs a
// full sync.
const maxBacklog = 64 << 20

// backlogChunk is the minimum capacity of a chunk.
const backlogChunk = 1 << 20

// backlog holds the most recent records of a log. A primary uses it to let disconnected replicas catch up.
type backlog struct {
	mu         sync.Mutex
	reader     *changelog.Reader // nil until the first replica connects
	chunks     []chunk           // contiguous, oldest first
	start      uint64            // log position at which the first chunk starts
	bytes      int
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
	b.add(records, end, maxBacklog)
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

// trim drops the chunks that end at or before position.
func (b *backlog) trim(position uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for len(b.chunks) > 0 && b.chunks[0].end <= position {
		b.dropOldest()
	}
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

// all returns all records in the backlog.
func (b *backlog) all() []chunk {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.sharedUpTo = b.start + uint64(b.bytes)
	return slices.Clone(b.chunks)
}

// start begins streaming the log to the replica. If the replica has a position from an earlier link and the backlog
// still covers it, streaming resumes there. Otherwise the replica is reset and streaming starts at the current
// position.
//
// If replayBacklog is set, a replica that is reset also receives the whole backlog, because it may have the copies from
// which the log has opened shards. expired is true if the replica had a position that the backlog no longer covers.
func (l *replicaLink) start(
	ctx context.Context, log *changelog.Log, b *backlog, replayBacklog bool,
) (resumed, expired bool, err error) {
	if log.Last() == 0 {
		log.LogEmpty() // A position of 0 means that a replica has nothing.
	}
	response, err := l.request(ctx, requestPosition)
	if err != nil {
		return false, false, errors.Join(err, l.cause())
	}
	replicaPos := response.GetPosition()
	if _, available := b.since(replicaPos); replicaPos > 0 && !available {
		if _, err := l.request(ctx, requestRelease); err != nil {
			return false, false, errors.Join(err, l.cause())
		}
	}
	log.Barrier(func(position uint64) {
		l.mu.Lock()
		defer l.mu.Unlock()
		missed, available := b.since(replicaPos)
		if l.position, resumed, expired = replicaPos, replicaPos > 0 && available, replicaPos > 0 &&
			!available; !resumed {
			l.send(make([]byte, lengthBytes), []byte{frameReset}, true)
			l.position, missed = position, nil
			if replayBacklog {
				missed = b.all()
			}
		}
		for _, n := range response.GetShards() {
			if resumed && n < topology.MaxShards {
				l.filter.Carry(int(n))
			}
		}
		for _, c := range missed {
			l.sendRecords(c.records, c.end, true)
		}
		// An empty records frame tells the replica its position.
		l.sendRecords(nil, position, true)
		l.log = log.AddReaderAtBarrier(l.onRecords)
	})
	return resumed, expired, nil
}
