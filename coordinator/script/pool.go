package script

import (
	"sync"
	"sync/atomic"
)

// spareSlots is the number of interpreters that a pool reserves for particular callers; see Request.Affinity.
const spareSlots = 64

// pool holds idle interpreters.
type pool struct {
	// spares are available without locking. Each has a cache line of its own, because event loops use them at once.
	spares [spareSlots]struct {
		atomic.Pointer[vm]
		_ [56]byte
	}
	mu   sync.Mutex
	idle []*vm
}

// get returns an idle interpreter, or nil if there is none for this affinity.
func (p *pool) get(affinity uint32) *vm {
	if m := p.spares[affinity%spareSlots].Swap(nil); m != nil {
		return m
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	n := len(p.idle)
	if n == 0 {
		return nil
	}
	m := p.idle[n-1]
	p.idle[n-1] = nil
	p.idle = p.idle[:n-1]
	return m
}

// put returns an interpreter to the pool. If the interpreter is tainted or the pool is full, put closes it instead.
func (p *pool) put(m *vm, affinity uint32) {
	if !m.tainted && p.spares[affinity%spareSlots].CompareAndSwap(nil, m) {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if m.tainted || len(p.idle) >= m.engine.opts.Idle {
		m.close()
		return
	}
	p.idle = append(p.idle, m)
}

// clear closes all idle interpreters.
func (p *pool) clear() {
	for affinity := range uint32(spareSlots) {
		for m := p.get(affinity); m != nil; m = p.get(affinity) {
			m.close()
		}
	}
}

// interpreter returns an interpreter for a function or a script, and the pool to return it to.
func (e *Engine) interpreter(forFunction bool, affinity uint32) (*vm, *pool) {
	p := &e.forScripts
	if forFunction {
		p = &e.forFunctions
	}
	m := p.get(affinity)
	if m == nil {
		m = newVM(e, forFunction)
	}
	return m, p
}
