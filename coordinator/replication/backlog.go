package replication

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/troupedb/troupe/shard/data/bulk"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/storage/standby"
)

// maxBacklog is how many bytes of the log are kept for partners that are away. One that has missed more is filled anew.
const maxBacklog = 64 << 20

// backlogChunk is how much memory for that is allocated at once, and spareChunks how many of those wait to be used again.
const backlogChunk, maxSpareChunks = 1 << 20, 2

// backlog is the end of a log: of this node's, for partners whose link has broken, or of one that it has a copy of.
type backlog struct {
	mu         sync.Mutex
	reader     *changelog.Reader // nil: there is no partner yet
	chunks     []chunk           // without gaps
	start      uint64            // position at which the first piece begins
	bytes      int
	spare      [][]byte // memory of pieces that were dropped
	sharedUpTo uint64   // since or all has given out the records up to this position, whose memory must not change
}

// piece is whole records. Its memory does not change, but more is appended to that of the last one.
type chunk struct {
	records []byte
	end     uint64
}

// follow begins to keep the log.
func (b *backlog) attach(log *changelog.Log) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.reader == nil {
		b.reader = log.AddReader(b.onRecords)
		b.start = b.reader.From()
	}
}

// take is a changelog reader's.
func (b *backlog) onRecords(r *changelog.Reader, records []byte, end uint64) {
	r.Commit(end)
	b.add(records, end, maxBacklog)
}

// add appends records, and keeps most bytes. After a gap it has these only.
func (b *backlog) add(records []byte, end uint64, limit int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if first := end - uint64(len(records)); first != b.start+uint64(b.bytes) {
		b.chunks, b.start, b.bytes = nil, first, 0
	}
	last := len(b.chunks) - 1
	if last < 0 || cap(b.chunks[last].records)-len(b.chunks[last].records) < len(records) {
		b.chunks = append(b.chunks, chunk{records: b.allocate(len(records))})
		last++
	}
	p := &b.chunks[last]
	p.records, p.end = bulk.Append(p.records, records), end
	for b.bytes += len(records); b.bytes > limit && len(b.chunks) > 0; {
		b.dropOldest()
	}
}

// room returns memory for at least n bytes. The caller holds the mutex.
func (b *backlog) allocate(n int) []byte {
	last := len(b.spare) - 1
	if last < 0 || n > backlogChunk {
		return make([]byte, 0, max(backlogChunk, n))
	}
	buf := b.spare[last]
	b.spare = slices.Delete(b.spare, last, last+1)
	return buf
}

// drop forgets the oldest piece. The caller holds the mutex.
func (b *backlog) dropOldest() {
	if old := b.chunks[0].records; b.start >= b.sharedUpTo && cap(old) == backlogChunk && len(b.spare) < maxSpareChunks {
		b.spare = append(b.spare, old[:0])
	}
	b.start, b.bytes = b.chunks[0].end, b.bytes-len(b.chunks[0].records)
	b.chunks[0] = chunk{}
	b.chunks = b.chunks[1:]
}

// size returns the bytes of the records that are kept.
func (b *backlog) size() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return int64(b.bytes)
}

// trim forgets what is before a position, but for the piece that this is in.
func (b *backlog) trim(position uint64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for len(b.chunks) > 0 && b.chunks[0].end <= position {
		b.dropOldest()
	}
}

// since returns the records after a position; false: some are not there any more.
func (b *backlog) since(position uint64) (list []chunk, ok bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if position < b.start {
		return nil, false
	}
	for _, p := range b.chunks {
		if start := p.end - uint64(len(p.records)); start < position && p.end > position {
			p.records = p.records[position-start:]
		}
		if p.end > position {
			b.sharedUpTo = p.end
			list = append(list, chunk{p.records[:len(p.records):len(p.records)], p.end})
		}
	}
	return list, true
}

// after is since in one piece, which is empty if some records are not there any more.
func (b *backlog) bytesSince(position uint64) (records []byte) {
	list, _ := b.since(position)
	for _, p := range list {
		records = append(records, p.records...)
	}
	return records
}

// all returns all records that are there.
func (b *backlog) all() []chunk {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.sharedUpTo = b.start + uint64(b.bytes)
	return slices.Clone(b.chunks)
}

// start begins to give the log to the partner: from where that is, if it has come so far by an earlier link, and the rest is still
// there. Else it gets the log from now on, or with lent all that is there: it has what its shards had when it lent them.
func (l *replicaLink) start(ctx context.Context, log *changelog.Log, b *backlog, returning bool) (resumed, expired bool, err error) {
	replicaPos, err := l.requestUint64(ctx, frameGetPosition)
	if err != nil {
		return false, false, errors.Join(err, l.cause())
	}
	log.Barrier(func(position uint64) {
		l.mu.Lock()
		defer l.mu.Unlock()
		missed, available := b.since(replicaPos)
		if l.position, resumed, expired = replicaPos, replicaPos > 0 && available, replicaPos > 0 && !available; !resumed {
			l.send(make([]byte, lengthBytes), []byte{frameReset}, true)
			if l.position, missed = position, nil; returning {
				missed = b.all()
			}
		}
		for _, p := range missed {
			l.send(standby.AppendRecordsHeader(make([]byte, lengthBytes), p.end), p.records, true)
		}
		l.send(standby.AppendRecordsHeader(make([]byte, lengthBytes), position), nil, true) // so that the partner knows where it is
		l.log = log.AddReaderAtBarrier(l.onRecords)
	})
	return resumed, expired, nil
}
