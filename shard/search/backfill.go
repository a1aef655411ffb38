package search

import (
	"fmt"
	"runtime"
	"time"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/work"
	"github.com/troupedb/troupe/shard/txn"
)

const (
	// backfillStepWork is the allowance of one step, which takes about 100 µs. Visiting a key counts as visitWork.
	backfillStepWork = work.Slice / 2
	visitWork        = 4
	// backfillScanKeys is about the number of keys after which a step checks its limit.
	backfillScanKeys = 4
	// smallSourceKeys and smallSourceBytes limit the size of a source whose first step is taken at once, so that a new
	// index on little data needs no time.
	smallSourceKeys  = 64
	smallSourceBytes = 64 << 10
	// backfillWait is how long a search waits for a backfill.
	backfillWait = 5 * time.Second
)

// Backfill implements keyspace.IndexSource. It also frees saved values and corrects the charges, because it is called
// regularly.
func (s *source) Backfill() (hasMore bool) {
	if len(s.saved.order) > 0 {
		s.saved.trim(s.node, s.node.horizon())
	}
	for _, p := range s.parts {
		p.charge(0)
		hasMore = hasMore || !p.complete && p.backfillStep()
	}
	return hasMore
}

// startBackfills does as much of the backfills as a commit has time for. If the writer has written all keys, that is
// all of them, because it would also have indexed them if the definitions had existed before.
func (s *source) startBackfills(hasWrittenAll bool) {
	keys, bytes := s.ks.Len(0), s.ks.Arena.Footprint()
	switch {
	case hasWrittenAll:
		s.allowance.addDocuments(keys, bytes)
	case keys*len(s.parts) <= smallSourceKeys && bytes <= smallSourceBytes:
		s.allowance.work = len(s.parts) * backfillStepWork
	default:
		return
	}
	for _, p := range s.parts {
		if !p.complete {
			p.backfill()
		}
	}
}

// postpone makes the backfill visit a key, which the caller must then remove from the index.
func (p *part) postpone(key string) {
	s := p.source
	slot := uint64(s.ks.SlotOf([]byte(key)))
	start, end := slot<<data.ScanBits, (slot+1)<<data.ScanBits
	if !p.complete {
		p.cursor, p.end = min(p.cursor, start), max(p.end, end)
		return
	}
	p.cursor, p.end = start, end
	p.scanned.Store(0)
	s.node.mu.Lock()
	defer s.node.mu.Unlock()
	p.toScan, p.complete, s.node.summary = s.ks.Len(0), false, nil
	if s.isServed() {
		s.node.revokePinsLocked()
	}
}

func (p *part) backfillStep() (progressed bool) {
	p.source.allowance = allowance{work: backfillStepWork}
	return p.backfill()
}

// backfill spends the source's allowance on an incomplete part. It does nothing and returns false while the node has no
// memory to spare, and while an uncommitted flush or swap hides the keys.
func (p *part) backfill() (progressed bool) {
	s := p.source
	for _, w := range s.writers {
		if w.pending.replaced {
			return false
		}
		// The scan skips the keys that a writer has changed or deleted, so the index will never have their committed
		// values.
		w.restartsSearches = w.restartsSearches || p.mayLackKeysOf(w)
	}
	first, count, _ := s.ks.Params()
	a, end := &s.allowance, min(p.end, uint64(first+count)<<data.ScanBits)
	for p.cursor < end {
		if a.work <= 0 || !s.node.opts.Memory.Fits(a.grown) {
			return progressed
		}
		p.cursor, progressed = s.ks.Scan(0, p.cursor, backfillScanKeys, p.backfillKey), true
		a.work -= backfillScanKeys * visitWork
	}
	s.node.mu.Lock()
	defer s.node.mu.Unlock()
	p.complete, s.node.summary = true, nil
	return true
}

// maxComparedKeys limits the keys of one writer that each step of a backfill looks up.
const maxComparedKeys = 64

// mayLackKeysOf reports whether a writer may have changed a key that the backfill has yet to index.
func (p *part) mayLackKeysOf(w *writer) bool {
	if len(w.pending.keys) > maxComparedKeys {
		return true
	}
	for key := range w.pending.keys {
		if p.documents[key] == nil && p.index.def.Covers([]byte(key)) {
			return true
		}
	}
	return false
}

// backfillKey indexes the key in record r, unless a write has done so or is going to. It needs no version, because no
// search reads an index before its backfill has ended.
func (p *part) backfillKey(r data.Ref) {
	p.scanned.Add(1)
	name := p.source.ks.Arena.Key(r)
	if !p.index.def.Covers(name) || p.documents[string(name)] != nil {
		return
	}
	for _, w := range p.source.writers {
		if _, changed := w.pending.keys[string(name)]; changed {
			return
		}
	}
	key := string(name)
	record := p.analyze(key, r)
	size := sizeOf(record)
	p.source.allowance.grown += int64(size)
	p.put(key, record, size, txn.Version{})
}

// completeBackfills runs the backfills of the search's index until they end or the deadline passes. That is several
// times faster than the background work, which leaves most of the time to clients.
func (s *Search) completeBackfills(deadline time.Duration) error {
	for _, b := range s.index.backfills {
		for complete := false; !complete; {
			if s.node.opts.Clock.Elapsed() >= deadline || !s.node.opts.Memory.Fits(0) {
				return s.backfillError()
			}
			runtime.Gosched()
			err := s.callShard(b.shard, func(*source) error {
				progressed := b.complete || b.backfillStep()
				if !progressed {
					return ErrOutdated
				}
				complete = b.complete
				return nil
			})
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// BackfillPrefix begins the error of a search whose index is incomplete.
const BackfillPrefix = "LOADING "

func (s *Search) backfillError() reply.Error {
	status := s.status()
	text := fmt.Sprintf("The index is still being built, and is %d%% complete on one node", int(100*status.Progress()))
	if !s.node.opts.Memory.Fits(0) {
		text += ", which needs more memory to continue"
	}
	return reply.Error(BackfillPrefix + text)
}
