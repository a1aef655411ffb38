package peer

import (
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/wire"
)

// prefetched are requests of one turn that have arrived together. They are parsed before the first of them
// runs, so that the memory of all their keys is prefetched together. Orders are parsed one by one: waiting
// for memory is only a small part of their time.
type prefetchBatch struct {
	list    [shard.MaxPrefetch]parsedRequest
	at, n   int // list[at:n] are to be run
	used    int // how many of list must be cleared
	keys    shard.Prefetcher
	current *parsedRequest // the frame that next has returned last, if it is in list
}

// upcoming is a frame with a request.
type parsedRequest struct {
	frame      frame
	size       int // in the input
	generation uint64
	request    wire.Request
}

// end forgets the requests that have not run: they are parsed again from the input.
func (b *prefetchBatch) reset() {
	for i := range b.list[:b.used] {
		clearArgs(&b.list[i].request)
		b.list[i].frame = frame{}
	}
	b.at, b.n, b.used, b.current = 0, 0, 0, nil
}

// next is the function next, but also parses and prefetches for the requests behind the next one.
func (c *inboundConn) nextFrame(in []byte, limit int) (f frame, n int, err error) {
	a := &c.prefetched
	if a.current = nil; a.at == a.n {
		f, n, err = parseFrame(in, limit)
		if err != nil || n == 0 || n == len(in) || f.kind != kindRequest || c.from == 0 || !c.net.env.Cold.Load() {
			return f, n, err
		}
		if c.prefetch(in); a.n == 0 {
			return f, n, err // it is malformed
		}
	}
	a.current = &a.list[a.at]
	a.at++
	return a.current.frame, a.current.size, nil
}

// prefetch parses the requests that in begins with, and prefetches the memory of their keys.
func (c *inboundConn) prefetch(in []byte) {
	a := &c.prefetched
	a.at, a.n = 0, 0
	for a.n < len(a.list) {
		u := &a.list[a.n]
		f, n, err := parseFrame(in, MaxFrame)
		if err != nil || n == 0 || f.kind != kindRequest {
			break
		}
		a.used = max(a.used, a.n+1)
		u.frame, u.size = f, n
		if u.generation, err = c.parse(&f, &u.request); err != nil {
			break
		}
		r := &u.request
		a.keys.Add(c.net.env.Shards[c.net.env.Slots.Shard(r.Slot)], r.DB, r.Slot, r.Args[r.Cmd.KeyPos])
		a.n++
		in = in[n:]
	}
	c.unlockShard()
	a.keys.Fetch()
}

// read returns the request in the frame that next has returned last.
func (c *inboundConn) currentRequest(f *frame) (generation uint64, r *wire.Request, err error) {
	if u := c.prefetched.current; u != nil {
		return u.generation, &u.request, nil
	}
	generation, err = c.parse(f, &c.request)
	return generation, &c.request, err
}

func (c *inboundConn) parse(f *frame, r *wire.Request) (generation uint64, err error) {
	generation, content, ok := readUvarint(f.content, true)
	if !ok {
		return 0, errFrame
	}
	return generation, wire.ParseRequest(content, c.net.env.Table, r)
}
