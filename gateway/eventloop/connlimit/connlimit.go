package connlimit

import (
	"net"
	"slices"
	"sync"
	"time"
)

// Pool is a bounded set of connections. It is safe for concurrent use.
type Pool struct {
	size  int
	grace time.Duration

	mu           sync.Mutex
	conns        []*Conn        // oldest first
	byHost       map[string]int // number of unprotected connections per remote host
	numProtected int
}

// New returns a pool that holds up to size connections. At most half of them may be protected from eviction (see
// Conn.Protect). A new connection is not evicted until the grace period has elapsed.
func New(size int, grace time.Duration) *Pool {
	return &Pool{size: size, grace: grace, byHost: map[string]int{}}
}

// Conn is a connection in a Pool.
type Conn struct {
	net.Conn
	pool     *Pool
	host     string
	admitted time.Time
	// These are guarded by pool.mu.
	protected, released bool
}

// Admit adds a connection. If the pool is full, Admit evicts a connection from the host that has the most unprotected
// connections, so that a flood from one host does not affect the others. It chooses that host's oldest unprotected
// connection, and blocks until that connection's grace period has ended.
func (p *Pool) Admit(sock net.Conn) *Conn {
	c := &Conn{Conn: sock, pool: p}
	if a, ok := sock.RemoteAddr().(*net.TCPAddr); ok {
		c.host = a.IP.String()
	}
	for {
		victim := p.tryAdd(c)
		if victim == nil {
			return c
		}
		if wait := p.grace - time.Since(victim.admitted); wait > 0 {
			time.Sleep(min(wait, recheckInterval))
		} else {
			victim.evict()
		}
	}
}

// recheckInterval is how often Admit checks for free capacity while it waits for a grace period to end.
const recheckInterval = 5 * time.Millisecond

// tryAdd adds c and returns nil if the pool is not full. Otherwise it returns the connection to evict.
func (p *Pool) tryAdd(c *Conn) (victim *Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.conns) < p.size {
		c.admitted = time.Now()
		p.conns = append(p.conns, c)
		p.adjustHostCount(c.host, 1)
		return nil
	}
	maxCount := 0
	for _, other := range p.conns {
		if n := p.byHost[other.host]; !other.protected && n > maxCount {
			victim, maxCount = other, n
		}
	}
	return victim
}

func (p *Pool) adjustHostCount(host string, delta int) {
	if p.byHost[host] += delta; p.byHost[host] == 0 {
		delete(p.byHost, host)
	}
}

// evict closes the connection, unless it has been protected or released since it was chosen.
func (c *Conn) evict() {
	c.pool.mu.Lock()
	evicted := !c.protected && c.removeLocked()
	c.pool.mu.Unlock()
	if evicted {
		_ = c.Conn.Close() // its owner gets an error from the next read or write
	}
}

// Release removes the connection from the pool without closing it. It returns false if the connection has already been
// evicted or released.
func (c *Conn) Release() bool {
	c.pool.mu.Lock()
	defer c.pool.mu.Unlock()
	return c.removeLocked()
}

// removeLocked implements Release. The caller must hold pool.mu.
func (c *Conn) removeLocked() bool {
	if c.released {
		return false
	}
	p := c.pool
	c.unprotect()
	c.released = true
	p.adjustHostCount(c.host, -1)
	at := slices.Index(p.conns, c)
	p.conns = slices.Delete(p.conns, at, at+1)
	return true
}

// Close closes the connection and removes it from the pool.
func (c *Conn) Close() error {
	defer c.Release()
	return c.Conn.Close()
}

// Protect exempts the connection from eviction until Unprotect is called. It returns false if half of the pool is
// already protected, because the other half must remain available to new connections. It also returns false if the
// connection is already protected or has left the pool.
func (c *Conn) Protect() bool {
	p := c.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	if c.released || c.protected || p.numProtected >= p.size/2 {
		return false
	}
	c.protected = true
	p.numProtected++
	p.adjustHostCount(c.host, -1)
	return true
}

// Unprotect makes the connection eligible for eviction again.
func (c *Conn) Unprotect() {
	c.pool.mu.Lock()
	defer c.pool.mu.Unlock()
	c.unprotect()
}

func (c *Conn) unprotect() {
	if c.protected {
		c.protected = false
		c.pool.numProtected--
		c.pool.adjustHostCount(c.host, 1)
	}
}

// Listener returns a listener whose connections are of type *Conn and belong to the pool.
func (p *Pool) Listener(l net.Listener) net.Listener { return listener{l, p} }

type listener struct {
	net.Listener
	pool *Pool
}

func (l listener) Accept() (net.Conn, error) {
	sock, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return l.pool.Admit(sock), nil
}
