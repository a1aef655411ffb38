package programs

import (
	"slices"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/list"
	"github.com/troupedb/troupe/shard/types/sort"
)

const (
	// sortChunk is the maximum number of elements that SORT handles in one round, whether it reads them or looks up
	// their BY and GET keys. A chunk keeps a shard busy for a few milliseconds at most.
	sortChunk = 1 << 14
	// maxInlineSort is the number of elements and looked-up keys that a SORT may process while it runs on an event loop
	// or holds mailbox locks.
	maxInlineSort = 1 << 15
	// storeChunkBytes is approximately how many bytes of the result list each step stores.
	storeChunkBytes = 1 << 20
)

const errSortScores reply.Error = "ERR One or more scores can't be converted into double"

// sorter is one execution of SORT. It reads the elements, then the BY keys of all elements, and finally the GET keys of
// the elements in the reply. If there are few elements and the reply includes all of them, it reads the BY and GET keys
// in one round.
type sorter struct {
	t       *saga.Tx
	scratch *sortScratch
	sortQuery
	elements      reply.Writer // the elements as bulk strings
	offsets       []int        // offset of each element in elements
	order         []sortItem   // nil if the elements keep their original order
	found         reply.Writer // values fetched in the last round
	names, values peakText     // of the lookups of one round
	excess        int          // bytes charged against the reply limit; see sortLookupBytes
}

func sortElements(t *saga.Tx) {
	q, ok := parseSort(t)
	if !ok {
		return
	}
	scratch := getSortScratch()
	s := &sorter{
		t: t, scratch: scratch, sortQuery: q, offsets: scratch.offsets[:0],
		elements: reply.Writer{Proto: reply.RESP2, Buf: scratch.elements[:0]},
		found:    reply.Writer{Proto: reply.RESP2, Buf: scratch.found[:0]},
	}
	s.run()
	scratch.offsets, scratch.elements, scratch.found = s.offsets, s.elements.Buf, s.found.Buf
	putSortScratch(scratch) // deliberately skipped after a panic
}

func (s *sorter) run() {
	t := s.t
	if !s.load() {
		return
	}
	from, end := s.window()
	if len(s.gets) > 1 {
		t.CheckReplyLimit((end - from) * len(s.gets) * len("$-1\r\n"))
	}
	gets := planLookups(nil, s.gets)
	singleRound := s.by != nil && !s.unsorted && len(s.offsets) <= sortChunk && end-from == len(s.offsets)
	if !s.unsorted && !s.rank(from, end, gets, singleRound) {
		t.Out.Error(errSortScores)
		return
	}
	var out sortOutput = &sortReply{t.Out}
	if s.store != nil {
		out = &sortStore{t: t, key: s.store, limited: len(s.gets) > 0}
	}
	out.begin((end - from) * max(1, len(s.gets)))
	if len(gets) == 0 || singleRound {
		s.write(out, gets, from, end, func(_, element int) int { return element })
	} else {
		for chunkStart := from; chunkStart < end && !t.Out.Exceeded(); chunkStart += sortChunk {
			to := min(chunkStart+sortChunk, end)
			s.fetch(gets, to-chunkStart, func(i int) int { return s.element(chunkStart + i) })
			s.write(out, gets, chunkStart, to, func(pos, _ int) int { return pos - chunkStart })
		}
	}
	out.end()
}

// load reads the elements and adapts the query to the type of the key. It returns false if it wrote an error reply.
func (s *sorter) load() bool {
	t := s.t
	skip, count, reverse := int64(0), int64(-1), int64(0)
	if s.unsorted { // for a list or sorted set, only the LIMIT range needs to be read
		if skip, count = s.skip, s.count; s.desc {
			reverse = 1
		}
	}
	limit := max(1, maxInlineSort/(1+s.lookupsPerElement()))
	arg := func(n int64) []byte { return num.AppendInt(nil, n) }
	for next := int64(0); ; {
		step := []saga.Step{{
			Cmd: t.Find(sort.ElementsStep), Key: 1,
			Args: [][]byte{
				nil, t.Args[1], arg(next), arg(int64(min(limit, sortChunk))), arg(skip), arg(count), arg(reverse),
			},
		}}
		t.DoIn(&s.elements, step)
		resp := step[0].Reply
		if len(resp) == 0 {
			return true
		}
		if !checkStepReply(t, resp) {
			return false
		}
		chunk, elements := sort.ParseChunk(resp)
		reserveText(t, len(elements))
		t.Reserve(chunk.Elements * sortElementBytes)
		at := step[0].Offset() + len(resp) - len(elements)
		s.offsets = slices.Grow(s.offsets, chunk.Elements)
		for range chunk.Elements {
			s.offsets = append(s.offsets, at)
			_, size := reply.Bulk(s.elements.Buf[at:])
			at += size
		}
		if next = int64(chunk.Next); next == 0 {
			s.adaptToType(chunk.Kind)
			return true
		}
		t.Mode().RestartIfOnEventLoop()
	}
}

// lookupsPerElement returns the number of keys that are looked up for each element.
func (s *sorter) lookupsPerElement() int {
	patterns := slices.Clone(s.gets)
	if s.by != nil {
		patterns = append(patterns, *s.by)
	}
	return len(planLookups(nil, patterns))
}

// adaptToType adjusts an unsorted query to the type of the key. For a list or sorted set, load has already applied
// LIMIT. A set has no reproducible order, so it is sorted anyway if the result is stored or returned to a script.
func (s *sorter) adaptToType(kind keyspace.Kind) {
	switch {
	case !s.unsorted:
	case kind != keyspace.Set:
		s.skip, s.count = 0, -1
	case s.store != nil || s.t.Mode().Scripted():
		s.unsorted, s.alpha, s.by = false, true, nil
	}
}

// window returns the range of positions in the sorted order that appear in the reply.
func (s *sorter) window() (from, end int) {
	n := int64(len(s.offsets))
	from, end = int(min(s.skip, n)), int(n)
	if s.count >= 0 {
		end = from + int(min(s.count, n-int64(from)))
	}
	return from, end
}

// element returns the index of the element at position pos in the sorted order.
func (s *sorter) element(pos int) int {
	if s.order == nil {
		return pos
	}
	return int(s.order[pos].element)
}

func (s *sorter) text(element int) []byte {
	text, _ := reply.Bulk(s.elements.Buf[s.offsets[element]:])
	return text
}

// write sends the results for positions [from, end) to out. Given a position and its element, valueIndex returns the
// index of that element's values in each sortLookup.
func (s *sorter) write(out sortOutput, plan []*sortLookup, from, end int, valueIndex func(pos, element int) int) {
	if s.store == nil && len(plan) > 0 {
		s.t.Out.Buf = slices.Grow(s.t.Out.Buf, len(s.found.Buf))
	}
	for pos := from; pos < end; pos++ {
		element := s.element(pos)
		if len(s.gets) == 0 {
			out.add(bulkAt(&s.elements, s.offsets[element]))
		}
		for i := range s.gets {
			switch get := &s.gets[i]; get.kind {
			case patternElement:
				out.add(bulkAt(&s.elements, s.offsets[element]))
			case patternConstant:
				out.add(nil, nil)
			default:
				out.add(get.lookup.value(&s.found, valueIndex(pos, element), get.fieldIndex))
			}
		}
	}
}

// sortOutput receives the n values that a SORT produces. Each value is passed both raw and RESP-encoded, and both are
// nil for a missing value.
type sortOutput interface {
	begin(n int)
	add(text, encoded []byte)
	end()
}

// sortReply is the sortOutput that writes to the client.
type sortReply struct{ w *reply.Writer }

func (o *sortReply) begin(n int) { o.w.Array(n) }

func (o *sortReply) add(text, encoded []byte) {
	if text == nil {
		o.w.Null()
		return
	}
	o.w.Raw(encoded)
}

func (o *sortReply) end() {}

// sortStore is the sortOutput for the STORE option. It stores nothing until everything has been read, because the
// destination may be one of the keys being read.
type sortStore struct {
	t      *saga.Tx
	key    []byte
	n      int
	chunks []argbuf.Packed
	// limited is true if the list is subject to the reply limit. That is the case with GET, which can repeat a value
	// any number of times.
	limited bool
	bytes   int
}

func (o *sortStore) begin(n int) {
	const typicalBytes = 8 // typical element size in bytes
	o.n, o.chunks = n, []argbuf.Packed{make(argbuf.Packed, 0, min(n*typicalBytes, storeChunkBytes))}
}

func (o *sortStore) add(text, _ []byte) {
	if o.limited {
		o.t.CheckReplyLimit(o.bytes)
		o.bytes += len(text)
		o.t.Reserve(len(text) + 1)
	}
	last := len(o.chunks) - 1
	if o.chunks[last] = o.chunks[last].Add(text); len(o.chunks[last]) >= storeChunkBytes {
		o.chunks = append(o.chunks, nil)
	}
}

func (o *sortStore) end() {
	o.t.Out.Int(int64(o.n))
	first := saga.Step{
		Cmd: o.t.Find(list.StoreStep), Args: [][]byte{nil, o.key, o.chunks[0], []byte("sortstore")}, Key: 1,
	}
	if len(o.chunks) == 1 {
		o.t.DoAtPrepare([]saga.Step{first})
		return
	}
	o.t.Do([]saga.Step{first})
	for _, chunk := range o.chunks[1:] {
		o.t.DoOne(o.t.Find(list.ExtendStep), nil, o.key, chunk)
	}
}
