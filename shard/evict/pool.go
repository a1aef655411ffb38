package evict

// poolSize is how many keys a Pool remembers, as in Redis.
const poolSize = 16

// Candidate is a key that could be evicted.
type Candidate struct {
	Score uint64 // how good it is to evict: the greater, the better
	Shard int
	DB    int
	Name  []byte
}

// Pool has the best candidates of those that were offered. Its zero value is empty.
type Pool struct {
	list [poolSize]Candidate // the first n, the best last; the names of the others are memory to use again
	n    int
}

// Offer takes a candidate, with a copy of its name, unless the pool is full of better ones.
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

// keptName is how much memory for a name is kept, in bytes.
const maxReusedNameBytes = 1 << 10

// Best removes the best candidate and returns it; false: there is none. It is valid until the next Offer.
func (p *Pool) PopBest() (c *Candidate, ok bool) {
	if p.n == 0 {
		return nil, false
	}
	p.n--
	return &p.list[p.n], true
}

// Clear empties the pool.
func (p *Pool) Clear() { p.n = 0 }
