package evict

// poolSize is the number of candidates in a full Pool, as in Redis.
const poolSize = 16

// Candidate is a key that could be evicted.
type Candidate struct {
	Score uint64 // keys with higher scores are evicted first
	Shard int
	DB    int
	Name  []byte
}

// Pool holds the best of the candidates that have been offered to it. The zero value is an empty pool.
type Pool struct {
	// The first n entries are in use, sorted with the best candidate last. The remaining entries keep their name
	// buffers for reuse.
	list [poolSize]Candidate
	n    int
}

// Offer adds a candidate, copying its name, unless the pool is full of better ones.
func (p *Pool) Offer(c Candidate) {
	if p.n == poolSize && c.Score <= p.list[0].Score {
		return
	}
	at := p.n
	for at > 0 && p.list[at-1].Score > c.Score {
		at--
	}
	var spare []byte
	if p.n < poolSize {
		spare = p.list[p.n].Name
		copy(p.list[at+1:p.n+1], p.list[at:p.n])
		p.n++
	} else {
		spare = p.list[0].Name
		at--
		copy(p.list[:at], p.list[1:at+1])
	}
	if cap(spare) > maxReusedNameBytes {
		spare = nil
	}
	c.Name = append(spare[:0], c.Name...)
	p.list[at] = c
}

// maxReusedNameBytes is the largest name buffer that is kept for reuse.
const maxReusedNameBytes = 1 << 10

// PopBest removes and returns the best candidate, which is valid until the next Offer. ok is false if the pool is
// empty.
func (p *Pool) PopBest() (c *Candidate, ok bool) {
	if p.n == 0 {
		return nil, false
	}
	p.n--
	return &p.list[p.n], true
}

// Clear empties the pool.
func (p *Pool) Clear() { p.n = 0 }
