package search

import (
	"fmt"
	"runtime"
	"time"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/txn"
)

const (
	// backfillStepBytes is how much one step adds to an index, which takes about 100 µs. A key that is only visited
	// counts as visitBytes.
	backfillStepBytes = 4 << 10
	visitBytes        = 8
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
		hasMore = hasMore || !p.complete && p.backfill()
	}
	return hasMore
}

// startBackfills does as much of the backfills as a commit has time for. If the writer has written all keys, that is
// all of them, because it would also have indexed them if the definitions had existed before.
func (s *source) startBackfills(hasWrittenAll bool) {
	isSmall := s.ks.Len(0)*len(s.parts) <= smallSourceKeys && s.ks.Arena.Footprint() <= smallSourceBytes
	for _, p := range s.parts {
		for more := hasWrittenAll || isSmall; more && !p.complete; {
			more = p.backfill() && hasWrittenAll
		}
	}
}

// backfill takes one step of an incomplete part. It does nothing and returns false while the node has no memory to
// spare, and while an uncommitted flush or swap hides the keys.
func (p *part) backfill() (progressed bool) {
	s := p.source
	for _, w := range s.writers {
		if w.pending.replaced {
			return false
		}
	}
	if !s.node.opts.Memory.Fits(backfillStepBytes) {
		return false
	}
	first, count, _ := s.ks.Params()
	end, before, visited := uint64(first+count)<<data.ScanBits, p.estimate, int64(0)
	for p.cursor < end && p.estimate-before+visited*visitBytes < backfillStepBytes {
		p.cursor = s.ks.Scan(0, p.cursor, backfillScanKeys, p.backfillKey)
		visited += backfillScanKeys
	}
	if p.cursor >= end {
		s.node.mu.Lock()
		defer s.node.mu.Unlock()
		p.complete, s.node.summary = true, nil
	}
	return true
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
			w.restartsSearches = true // The index will never have the key's committed value.
			return
		}
	}
	p.put(string(name), r, txn.Version{})
}

// completeBackfills runs the backfills of the search's index until they end or the deadline passes. That is several
// times faster than the background work, which leaves most of the time to clients.
func (s *Search) completeBackfills(deadline time.Duration) error {
	for _, b := range s.index.backfills {
		for complete := false; !complete; {
			if s.node.opts.Clock.Elapsed() >= deadline || !s.node.opts.Memory.Fits(backfillStepBytes) {
				return s.backfillError()
			}
			s.caller.Detach()
			runtime.Gosched()
			err := s.visit(b.shard, func(*source) error {
				progressed := b.complete || b.backfill()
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
	if !s.node.opts.Memory.Fits(backfillStepBytes) {
		text += ", which needs more memory to continue"
	}
	return reply.Error(BackfillPrefix + text)
}
