package peer

import (
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/wire"
)

// prefetched are requests of one turn that have arrived together. They are parsed before the first of them
// runs, so that the memory of all their keys is prefetched together. Orders are parsed one by one: waiting
// for memory is only a small part of their time.
type prefetched struct {
	list  [shard.MaxPrefetch]upcoming
	at, n int // list[at:n] are to be run
	used  int // how many of list must be cleared
	keys  shard.Prefetcher
	now   *upcoming // the frame that next has returned last, if it is in list
}

// upcoming is a frame with a request.
type upcoming struct {
	frame      frame
	size       int // in the input
	generation uint64
	request    wire.Request
}

// end forgets the requests that have not run: they are parsed again from the input.
func (a *prefetched) end() {
	for i := range a.list[:a.used] {
		forget(&a.list[i].request)
		a.list[i].frame = frame{}
	}
	a.at, a.n, a.used, a.now = 0, 0, 0, nil
}

// next is the function next, but also parses and prefetches for the requests behind the next one.
func (s *serving) next(in []byte, most int) (f frame, n int, err error) {
	a := &s.prefetched
	if a.now = nil; a.at == a.n {
		f, n, err = next(in, most)
		if err != nil || n == 0 || n == len(in) || f.kind != kindRequest || s.from == 0 || !s.net.env.Cold.Load() {
			return f, n, err
		}
		if s.prefetch(in); a.n == 0 {
			return f, n, err // it is malformed
		}
	}
	a.now = &a.list[a.at]
	a.at++
	return a.now.frame, a.now.size, nil
}

// prefetch parses the requests that in begins with, and prefetches the memory of their keys.
func (s *serving) prefetch(in []byte) {
	a := &s.prefetched
	a.at, a.n = 0, 0
	for a.n < len(a.list) {
		u := &a.list[a.n]
		f, n, err := next(in, MaxFrame)
		if err != nil || n == 0 || f.kind != kindRequest {
			break
		}
		a.used = max(a.used, a.n+1)
		u.frame, u.size = f, n
		if u.generation, err = s.parse(&f, &u.request); err != nil {
			break
		}
		r := &u.request
		a.keys.Add(s.net.env.Shards[s.net.env.Slots.Shard(r.Slot)], r.DB, r.Slot, r.Args[r.Cmd.KeyPos])
		a.n++
		in = in[n:]
	}
	s.unlockShard()
	a.keys.Fetch()
}

// read returns the request in the frame that next has returned last.
func (s *serving) read(f *frame) (generation uint64, r *wire.Request, err error) {
	if u := s.prefetched.now; u != nil {
		return u.generation, &u.request, nil
	}
	generation, err = s.parse(f, &s.request)
	return generation, &s.request, err
}

func (s *serving) parse(f *frame, r *wire.Request) (generation uint64, err error) {
	generation, content, ok := takeUint(f.content, true)
	if !ok {
		return 0, errFrame
	}
	return generation, wire.ParseRequest(content, s.net.env.Table, r)
}
