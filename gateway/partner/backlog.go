package partner

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/troupedb/troupe/shard/changelog"
	"github.com/troupedb/troupe/shard/data/bulk"
	"github.com/troupedb/troupe/shard/standby"
)

// maxBacklog is how many bytes of the log are kept for partners that are away. One that has missed more is filled anew.
const maxBacklog = 64 << 20

// backlogChunk is how much memory for that is allocated at once, and spareChunks how many of those wait to be used again.
const backlogChunk, spareChunks = 1 << 20, 2

// backlog is the end of a log: of this node's, for partners whose link has broken, or of one that it has a copy of.
type backlog struct {
	mu     sync.Mutex
	reader *changelog.Reader // nil: there is no partner yet
	pieces []piece           // without gaps
	from   uint64            // position at which the first piece begins
	bytes  int
	spare  [][]byte // memory of pieces that were dropped
	shared uint64   // since or all has given out the records up to this position, whose memory must not change
}

// piece is whole records. Its memory does not change, but more is appended to that of the last one.
type piece struct {
	records []byte
	end     uint64
}

// follow begins to keep the log.
func (b *backlog) follow(log *changelog.Log) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.reader == nil {
		b.reader = log.AddReader(b.take)
		b.from = b.reader.From()
	}
}

// take is a changelog reader's.
func (b *backlog) take(r *changelog.Reader, records []byte, end uint64) {
	r.Commit(end)
	b.add(records, end, maxBacklog)
}

// add appends records, and keeps most bytes. After a gap it has these only.
func (b *backlog) add(records []byte, end uint64, most int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if start := end - uint64(len(records)); start != b.from+uint64(b.bytes) {
		b.pieces, b.from, b.bytes = nil, start, 0
	}
	last := len(b.pieces) - 1
	if last < 0 || cap(b.pieces[last].records)-len(b.pieces[last].records) < len(records) {
		b.pieces = append(b.pieces, piece{records: b.room(len(records))})
		last++
	}
	p := &b.pieces[last]
	p.records, p.end = bulk.Append(p.records, records), end
	for b.bytes += len(records); b.bytes > most && len(b.pieces) > 0; {
		b.drop()
	}
}

// room returns memory for at least n bytes. The caller holds the mutex.
func (b *backlog) room(n int) []byte {
	last := len(b.spare) - 1
	if last < 0 || n > backlogChunk {
		return make([]byte, 0, max(backlogChunk, n))
	}
	room := b.spare[last]
	b.spare = slices.Delete(b.spare, last, last+1)
	return room
}

// drop forgets the oldest piece. The caller holds the mutex.
func (b *backlog) drop() {
	if old := b.pieces[0].records; b.from >= b.shared && cap(old) == backlogChunk && len(b.spare) < spareChunks {
		b.spare = append(b.spare, old[:0])
	}
	b.from, b.bytes = b.pieces[0].end, b.bytes-len(b.pieces[0].records)
	b.pieces[0] = piece{}
	b.pieces = b.pieces[1:]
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
	for len(b.pieces) > 0 && b.pieces[0].end <= position {
		b.drop()
	}
}

// since returns the records after a position; false: some are not there any more.
func (b *backlog) since(position uint64) (list []piece, ok bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if position < b.from {
		return nil, false
	}
	for _, p := range b.pieces {
		if start := p.end - uint64(len(p.records)); start < position && p.end > position {
			p.records = p.records[position-start:]
		}
		if p.end > position {
			b.shared = p.end
			list = append(list, piece{p.records[:len(p.records):len(p.records)], p.end})
		}
	}
	return list, true
}

// after is since in one piece, which is empty if some records are not there any more.
func (b *backlog) after(position uint64) (records []byte) {
	list, _ := b.since(position)
	for _, p := range list {
		records = append(records, p.records...)
	}
	return records
}

// all returns all records that are there.
func (b *backlog) all() []piece {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.shared = b.from + uint64(b.bytes)
	return slices.Clone(b.pieces)
}

// start begins to give the log to the partner: from where that is, if it has come so far by an earlier link, and the rest is still
// there. Else it gets the log from now on, or with lent all that is there: it has what its shards had when it lent them.
func (l *link) start(ctx context.Context, log *changelog.Log, b *backlog, lent bool) (resumed, lapsed bool, err error) {
	has, err := l.requestUint64(ctx, frameWhere)
	if err != nil {
		return false, false, errors.Join(err, l.why())
	}
	log.Barrier(func(position uint64) {
		l.mu.Lock()
		defer l.mu.Unlock()
		missed, there := b.since(has)
		if l.position, resumed, lapsed = has, has > 0 && there, has > 0 && !there; !resumed {
			l.send(make([]byte, lengthBytes), []byte{frameAnew}, true)
			if l.position, missed = position, nil; lent {
				missed = b.all()
			}
		}
		for _, p := range missed {
			l.send(standby.AppendRecordsHeader(make([]byte, lengthBytes), p.end), p.records, true)
		}
		l.send(standby.AppendRecordsHeader(make([]byte, lengthBytes), position), nil, true) // so that the partner knows where it is
		l.log = log.AddReaderAtBarrier(l.records)
	})
	return resumed, lapsed, nil
}
