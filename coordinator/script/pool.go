package script

import (
	"sync"
	"sync/atomic"
)

// pool holds idle interpreters.
type pool struct {
	spare atomic.Pointer[vm] // one idle interpreter that is available without locking
	mu    sync.Mutex
	idle  []*vm
}

// get returns an idle interpreter, or nil if there is none.
func (p *pool) get() *vm {
	if m := p.spare.Swap(nil); m != nil {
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
func (p *pool) put(m *vm) {
	if !m.tainted && p.spare.CompareAndSwap(nil, m) {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if m.tainted || len(p.idle) >= m.engine.opts.Idle {
		m.L.Close()
		return
	}
	p.idle = append(p.idle, m)
}

// interpreter returns an interpreter for a function or a script, and the pool to return it to.
func (e *Engine) interpreter(forFunction bool) (*vm, *pool) {
	p := &e.forScripts
	if forFunction {
		p = &e.forFunctions
	}
	m := p.get()
	if m == nil {
		if m = newVM(e); forFunction {
			m.host = newHost(m)
		}
	}
	return m, p
}
