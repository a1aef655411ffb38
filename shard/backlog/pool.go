package backlog

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
)

// Pool limits the total size of the backlogs on a node. At the limit, it discards the oldest bytes of the largest
// backlog, which leaves a gap in the archive but never delays a write. The zero value has no limit. It is safe for
// concurrent use.
type Pool struct {
	limit atomic.Int64
	used  atomic.Int64

	mu      sync.Mutex // acquired before Backlog.mu
	members []*Backlog
}

// SetLimit sets the limit in bytes. Zero means no limit.
func (p *Pool) SetLimit(bytes int64) {
	p.limit.Store(bytes)
	p.enforceLimit()
}

// Used returns the total size of the backlogs in bytes.
func (p *Pool) Used() int64 { return p.used.Load() }

// HalfFull reports whether the backlogs use at least half of the limit.
func (p *Pool) HalfFull() bool {
	limit := p.limit.Load()
	return limit > 0 && p.Used() >= limit/2
}

func (p *Pool) overLimit() bool {
	limit := p.limit.Load()
	return limit > 0 && p.Used() > limit
}

// enforceLimit discards chunks until the pool is within its limit. p may be nil.
func (p *Pool) enforceLimit() {
	if p == nil || !p.overLimit() {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for p.overLimit() && len(p.members) > 0 {
		largest := slices.MaxFunc(p.members, func(a, b *Backlog) int {
			return cmp.Compare(a.size.Load(), b.size.Load())
		})
		largest.mu.Lock()
		n := min(len(largest.chunks), 1)
		largest.dropChunks(n)
		largest.mu.Unlock()
		if n == 0 { // The excess belongs to a backlog that is just joining or leaving.
			return
		}
	}
}

// ChargeTo makes the backlog count toward the limit of p instead of that of its previous pool. p may be nil. Only the
// owner of the shard's copy may call it.
func (b *Backlog) ChargeTo(p *Pool) {
	b.mu.Lock()
	previous, size := b.pool, b.size.Load()
	if previous != p {
		b.charge(-size)
		b.pool = p
		b.charge(size)
	}
	b.mu.Unlock()
	if previous == p {
		return
	}
	if previous != nil {
		previous.mu.Lock()
		previous.members = slices.DeleteFunc(previous.members, func(member *Backlog) bool { return member == b })
		previous.mu.Unlock()
	}
	if p != nil {
		p.mu.Lock()
		p.members = append(p.members, b)
		p.mu.Unlock()
		p.enforceLimit()
	}
}
