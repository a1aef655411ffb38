package search

import (
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/search/call"
	"github.com/troupedb/troupe/shard/search/index"
	"github.com/troupedb/troupe/shard/search/stored"
	"github.com/troupedb/troupe/shard/txn"
)

// part holds the documents that one source has in one index.
type part struct {
	source *source
	index  *sharedIndex

	// These fields belong to the source's owner.
	documents   map[string]*indexedKey
	cursor, end uint64 // the range of scan positions that the backfill has yet to visit
	users       int    // the source, and a writer whose abort would restore the part
	estimate    int64  // the sum of the documents' bytes

	// The owner changes these fields, and other goroutines read them.
	count, bytes atomic.Int64 // the number of documents, and what the keyspace has been charged for them
	scanned      atomic.Int64 // the keys that the backfill has visited
	uncommitted  atomic.Bool  // The part is incomplete only because of changes that source.Expose has indexed.

	// The owner changes these fields under Node.mu.
	toScan   int  // the keys that the source had at the start of the backfill
	complete bool // The backfill has ended.
	failures call.Failures

	// sharedIndex.mu guards these fields.
	entries entrySet
	visible bool // The node serves the source.
}

// indexedKey connects a key to its current entry.
type indexedKey struct {
	id    index.ID // guarded by sharedIndex.mu, and index.None until the first update has been applied
	bytes uint32   // the estimated size
}

// size returns 0 if k is nil.
func (k *indexedKey) size() int {
	if k == nil {
		return 0
	}
	return int(k.bytes)
}

// indexedKeyBytes is about the size of an indexedKey and of its element of part.documents.
const indexedKeyBytes = 44

func newPart(s *source, x *sharedIndex) *part {
	return &part{source: s, index: x, end: keyspace.ScanEnd, toScan: s.ks.Len(0), complete: s.ks.Len(0) == 0}
}

// update passes a write to the index. r is the key's record, or 0 if it has none.
func (p *part) update(key string, r data.Ref, version txn.Version) {
	a := &p.source.allowance
	if r == 0 || a.work > 0 {
		record := p.analyze(key, r)
		size := sizeOf(record)
		fits := a.grow(p.source.node.opts.Memory, record, size-p.documents[key].size())
		if fits {
			p.put(key, record, size, version)
			return
		}
	}
	p.postpone(key)
	p.put(key, nil, 0, version)
}

// sizeOf returns the estimated size of a key that has the given record, which may be nil.
func sizeOf(record *index.Record) int {
	if record == nil {
		return 0
	}
	return record.MemBytes() + indexedKeyBytes
}

// put gives a key an entry for record, or removes the key from the index if that is nil. It charges
// the keyspace at once, because eviction would overshoot if deletions took effect only when the index applies them.
func (p *part) put(key string, record *index.Record, size int, version txn.Version) {
	doc := p.documents[key]
	switch {
	case record == nil && doc == nil:
		return
	case record == nil:
		delete(p.documents, key)
	case doc == nil:
		if p.documents == nil {
			p.documents = map[string]*indexedKey{}
		}
		doc = &indexedKey{id: index.None}
		p.documents[key] = doc
	}
	previous := doc.size()
	doc.bytes = uint32(size)
	p.charge(int64(size - previous))
	p.index.post(update{kind: putDocument, part: p, key: doc, record: record, bytes: previous + size, version: version})
}

// analyze returns nil unless record r holds a document that the index can have. It spends the source's allowance.
func (p *part) analyze(key string, r data.Ref) *index.Record {
	s, spent := p.source, 0
	record, err := p.tryAnalyze(key, r, &spent)
	s.allowance.work -= spent
	if err != nil {
		s.node.mu.Lock()
		defer s.node.mu.Unlock()
		s.node.lastFailure = max(time.UnixMilli(s.ks.Now()).UnixMicro(), s.node.lastFailure+1)
		p.failures.Record(key, err, s.node.lastFailure)
	}
	return record
}

// tryAnalyze turns a panic into an error, because every replica analyzes the same value.
func (p *part) tryAnalyze(key string, r data.Ref, spent *int) (record *index.Record, err error) {
	defer p.source.node.containPanic(&err)
	if doc, ok := stored.Open(p.source.ks, r); ok && doc.IsJSON() == p.index.def.OnJSON {
		doc.Work = spent
		record, err = index.Analyze(p.index.def, key, doc)
	}
	return record, err
}

// charge accounts for a change of the documents, which has added the given number of bytes to their estimated size.
func (p *part) charge(added int64) {
	count, estimates := int64(len(p.documents)), &p.index.estimates
	estimates.count.Add(count - p.count.Swap(count))
	estimates.bytes.Add(added)
	p.estimate += added
	bytes := p.estimate + p.estimate*estimates.missingPercent.Load()/100
	p.source.ks.Arena.AddHeapBytes(bytes - p.bytes.Swap(bytes))
	if len(p.documents) == 0 {
		p.documents = nil // A map never shrinks.
	}
}

// narrow removes the documents whose slots the keyspace has lost. The node must not be serving the source.
func (p *part) narrow() {
	ks, u, freed := p.source.ks, update{kind: dropDocuments, part: p}, int64(0)
	for key, doc := range p.documents {
		if !ks.Covers(ks.SlotOf([]byte(key))) {
			u.dropped, freed = append(u.dropped, doc), freed+int64(doc.bytes)
			delete(p.documents, key)
		}
	}
	p.charge(-freed)
	p.index.post(u)
}

// release removes the part from its index if the caller is its last user. The part must be hidden by then.
func (p *part) release() {
	p.users--
	if p.users > 0 {
		return
	}
	p.documents = nil
	p.charge(-p.estimate)
	p.index.post(update{kind: dropPart, part: p})
	p.source.node.releaseIndex(p.index)
}

// estimates adds up the estimated sizes of all parts of an index. Those assume that documents share most of their
// words, and are several times too low otherwise.
type estimates struct {
	count, bytes   atomic.Int64
	missingPercent atomic.Int64 // what each part must add to its estimate
}

// correct compares the estimates with the size of the index. It uses means, because the entries that are waiting to be
// added or removed must not cause eviction.
func (e *estimates) correct(size index.Size) {
	count, estimate := float64(e.count.Load()), float64(e.bytes.Load())
	if size.Entries == 0 || estimate <= 0 {
		return
	}
	total := size.Bytes()
	actual := min(float64(total), float64(total)*count/float64(size.Entries)) + float64(count*indexedKeyBytes)
	e.missingPercent.Store(int64(100 * max(actual/estimate-1, 0)))
}
