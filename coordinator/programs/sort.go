package programs

import (
	"slices"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/list"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/sort"
	"github.com/troupedb/troupe/shard/words"
)

const (
	// sortPart is how many elements SORT reads, or looks up keys for, in one round. That takes a shard a few
	// milliseconds at most.
	sortPart = 1 << 14
	// sortLoop is how many elements and keys a SORT may have while it runs on an event loop, or owns its shards.
	sortLoop = 1 << 15
	// storePart is about how many bytes of a list are stored in one step.
	storePart = 1 << 20
)

const errSortScores reply.Error = "ERR One or more scores can't be converted into double"

// sorting is one run of SORT. It reads the elements, then the keys of BY for all of them, and then the keys of
// GET for the elements that are in the reply. If that is all elements, and they are few, it reads the keys of
// BY and GET in one round.
type sorting struct {
	t    *saga.Tx
	room *sortRoom
	sortQuery
	elements reply.Writer // bulk strings
	at       []int        // where each begins
	order    []ranked     // nil: they keep their order
	found    reply.Writer // values that the last round has found
	excess   int          // see sortLookupBytes
}

func sortElements(t *saga.Tx) {
	q, ok := parseSort(t)
	if !ok {
		return
	}
	room := takeSortRoom()
	s := &sorting{
		t: t, room: room, sortQuery: q, at: room.at[:0],
		elements: reply.Writer{Proto: reply.RESP2, Buf: room.elements[:0]}, found: reply.Writer{Proto: reply.RESP2, Buf: room.found[:0]},
	}
	s.run()
	room.at, room.elements, room.found = s.at, s.elements.Buf, s.found.Buf
	keepSortRoom(room) // not after a panic
}

func (s *sorting) run() {
	t := s.t
	if !s.load() {
		return
	}
	from, end := s.window()
	if len(s.gets) > 1 {
		t.Require((end - from) * len(s.gets) * len("$-1\r\n"))
	}
	gets := lookups(nil, s.gets)
	together := s.by != nil && !s.unsorted && len(s.at) <= sortPart && end-from == len(s.at)
	if !s.unsorted && !s.rank(from, end, gets, together) {
		t.Out.Error(errSortScores)
		return
	}
	var out sortOutcome = &sortReply{t.Out}
	if s.store != nil {
		out = &sortStore{t: t, key: s.store, limited: len(s.gets) > 0}
	}
	out.begin((end - from) * max(1, len(s.gets)))
	if len(gets) == 0 || together {
		s.write(out, gets, from, end, func(_, element int) int { return element })
	} else {
		for part := from; part < end && !t.Out.Exceeded(); part += sortPart {
			to := min(part+sortPart, end)
			s.look(gets, to-part, func(i int) int { return s.element(part + i) })
			s.write(out, gets, part, to, func(place, _ int) int { return place - part })
		}
	}
	out.end()
}

// load reads the elements, and adapts the query to their type. false: it has replied with an error.
func (s *sorting) load() bool {
	t := s.t
	skip, count, down := int64(0), int64(-1), int64(0)
	if s.unsorted { // of a list or sorted set only the window needs to be read
		if skip, count = s.skip, s.count; s.desc {
			down = 1
		}
	}
	most := max(1, sortLoop/(1+s.lookups()))
	arg := func(n int64) []byte { return num.AppendInt(nil, n) }
	for next := int64(0); ; {
		step := []saga.Step{{
			Cmd: t.Find(sort.ElementsStep), Key: 1,
			Args: [][]byte{nil, t.Args[1], arg(next), arg(int64(min(most, sortPart))), arg(skip), arg(count), arg(down)},
		}}
		t.DoIn(&s.elements, step)
		answer := step[0].Reply
		if len(answer) == 0 {
			return true
		}
		if !setReplied(t, answer) {
			return false
		}
		part, elements := sort.ParseChunk(answer)
		at := step[0].Offset() + len(answer) - len(elements)
		s.at = slices.Grow(s.at, part.Elements)
		for range part.Elements {
			s.at = append(s.at, at)
			_, size := reply.Bulk(s.elements.Buf[at:])
			at += size
		}
		if next = int64(part.Next); next == 0 {
			s.suit(part.Kind)
			return true
		}
		t.Way().LeaveLoop()
	}
}

// lookups returns how many keys are looked for of each element.
func (s *sorting) lookups() int {
	patterns := slices.Clone(s.gets)
	if s.by != nil {
		patterns = append(patterns, *s.by)
	}
	return len(lookups(nil, patterns))
}

// suit makes the query what it means for a value of this type: where nothing is sorted
// a list or sorted set has been read as far as it is wanted, and a set, which has no
// order of its own that others would find again, is sorted all the same for those.
func (s *sorting) suit(kind keyspace.Kind) {
	switch {
	case !s.unsorted:
	case kind != keyspace.Set:
		s.skip, s.count = 0, -1
	case s.store != nil || s.t.Way().Scripted():
		s.unsorted, s.alpha, s.by = false, true, nil
	}
}

// window returns the range of the order that is in the reply.
func (s *sorting) window() (from, end int) {
	n := int64(len(s.at))
	from, end = int(min(s.skip, n)), int(n)
	if s.count >= 0 {
		end = from + int(min(s.count, n-int64(from)))
	}
	return from, end
}

// element returns the index of the element at a position of the order.
func (s *sorting) element(place int) int {
	if s.order == nil {
		return place
	}
	return int(s.order[place].element)
}

func (s *sorting) text(element int) []byte {
	text, _ := reply.Bulk(s.elements.Buf[s.at[element]:])
	return text
}

// write gives what is asked for of the places from … end to out. at tells by place
// and element where in the list of a lookup it stands.
func (s *sorting) write(out sortOutcome, looks []*lookup, from, end int, at func(place, element int) int) {
	if s.store == nil && len(looks) > 0 {
		s.t.Out.Buf = slices.Grow(s.t.Out.Buf, len(s.found.Buf))
	}
	for place := from; place < end; place++ {
		element := s.element(place)
		if len(s.gets) == 0 {
			out.add(bulkAt(&s.elements, s.at[element]))
		}
		for i := range s.gets {
			switch get := &s.gets[i]; get.kind {
			case patternElement:
				out.add(bulkAt(&s.elements, s.at[element]))
			case patternNothing:
				out.add(nil, nil)
			default:
				out.add(get.in.value(&s.found, at(place, element), get.nth))
			}
		}
	}
}

// sortOutcome takes what SORT has found, n values, each as it is and encoded, nil if
// there is none.
type sortOutcome interface {
	begin(n int)
	add(text, encoded []byte)
	end()
}

// sortReply is the outcome for a client.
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

// sortStore is the outcome that becomes a list. Nothing is stored before all is read,
// as the list may take the place of what is read.
type sortStore struct {
	t     *saga.Tx
	key   []byte
	n     int
	parts []words.Packed
	// limited means that the list is subject to the reply limit, because GET can repeat a value any number of times.
	limited bool
	bytes   int
}

func (o *sortStore) begin(n int) {
	const usual = 8 // bytes
	o.n, o.parts = n, []words.Packed{make(words.Packed, 0, min(n*usual, storePart))}
}

func (o *sortStore) add(text, _ []byte) {
	if o.limited {
		o.t.Require(o.bytes)
		o.bytes += len(text)
	}
	last := len(o.parts) - 1
	if o.parts[last] = o.parts[last].Add(text); len(o.parts[last]) >= storePart {
		o.parts = append(o.parts, nil)
	}
}

func (o *sortStore) end() {
	o.t.Out.Int(int64(o.n))
	first := saga.Step{Cmd: o.t.Find(list.StoreStep), Args: [][]byte{nil, o.key, o.parts[0], []byte("sortstore")}, Key: 1}
	if len(o.parts) == 1 {
		o.t.Finish([]saga.Step{first})
		return
	}
	o.t.Do([]saga.Step{first})
	for _, part := range o.parts[1:] {
		o.t.Ask(o.t.Find(list.ExtendStep), nil, o.key, part)
	}
}
