package peer

import (
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/wire"
)

// prefetchBatch holds requests that arrived in the same read. They are all parsed before any of them runs, so that
// their keys can be prefetched into the CPU cache together. Saga requests are not batched, because cache misses account
// for little of their cost.
type prefetchBatch struct {
	list    [shard.MaxPrefetch]parsedRequest
	next, n int // list[next:n] has yet to run
	used    int // number of entries in list that must be cleared
	keys    shard.Prefetcher
	current *parsedRequest // the entry that nextFrame returned last, or nil if that frame is not in list
}

// parsedRequest is a request frame that was parsed ahead of time.
type parsedRequest struct {
	frame      frame
	size       int // encoded size of the frame
	generation uint64
	request    wire.Request
}

// reset clears the batch. Requests that have not run will be parsed again from the input.
func (b *prefetchBatch) reset() {
	for i := range b.list[:b.used] {
		clearArgs(&b.list[i].request)
		b.list[i].frame = frame{}
	}
	b.next, b.n, b.used, b.current = 0, 0, 0, nil
}

// nextFrame returns the frame at the start of in, with the same results as parseFrame. It may also parse the following
// requests ahead of time and prefetch their keys.
func (c *inboundConn) nextFrame(in []byte, limit int) (f frame, n int, err error) {
	batch := &c.prefetched
	batch.current = nil
	if batch.next == batch.n {
		f, n, err = parseFrame(in, limit)
		if err != nil || n == 0 || n == len(in) || f.kind != kindRequest || c.from == 0 ||
			!c.net.Shards.ShouldPrefetch.Load() {
			return f, n, err
		}
		c.prefetch(in)
		if batch.n == 0 {
			return f, n, err // the request is malformed
		}
	}
	batch.current = &batch.list[batch.next]
	batch.next++
	return batch.current.frame, batch.current.size, nil
}

// prefetch parses the requests at the start of in and prefetches their keys into the CPU cache.
func (c *inboundConn) prefetch(in []byte) {
	batch := &c.prefetched
	batch.next, batch.n = 0, 0
	for batch.n < len(batch.list) {
		parsed := &batch.list[batch.n]
		f, n, err := parseFrame(in, MaxFrame)
		if err != nil || n == 0 || f.kind != kindRequest {
			break
		}
		batch.used = max(batch.used, batch.n+1)
		parsed.frame, parsed.size = f, n
		if parsed.generation, err = c.parse(&f, &parsed.request); err != nil {
			break
		}
		r := &parsed.request
		h := c.net.Shards.Get(c.net.Shards.Topology.Load().Shard(r.Slot))
		batch.keys.Add(h, r.DB, r.Slot, r.Args[r.Cmd.KeyPos])
		batch.n++
		in = in[n:]
	}
	c.unlockShard()
	batch.keys.Fetch()
}

// currentRequest returns the request in f, which must be the frame that nextFrame returned last.
func (c *inboundConn) currentRequest(f *frame) (generation uint64, r *wire.Request, err error) {
	if parsed := c.prefetched.current; parsed != nil {
		return parsed.generation, &parsed.request, nil
	}
	generation, err = c.parse(f, &c.request)
	return generation, &c.request, err
}

func (c *inboundConn) parse(f *frame, r *wire.Request) (generation uint64, err error) {
	generation, content, ok := readUvarint(f.content, true)
	if !ok {
		return 0, errFrame
	}
	return generation, wire.ParseRequest(content, c.net.Table, r)
}
