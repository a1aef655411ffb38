package programs

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/set"
	"github.com/troupedb/troupe/shard/types/sort"
)

// maxChunkBytes is the approximate limit on the bytes that one step handles. It matters only for long elements.
const maxChunkBytes = 1 << 20

// runTransient runs one step and returns a reply that is valid only until the next step, so that the replies of many
// steps do not accumulate in memory.
func runTransient(t *saga.Tx, name string, args ...[]byte) []byte {
	from := t.Mark()
	resp := t.DoOne(t.Find(name), args...)
	t.DropReplies(from)
	return resp
}

// readChunks reads a list, set or sorted set in chunks. It calls f with each chunk of n elements, encoded as bulk
// strings.
func readChunks(t *saga.Tx, key []byte, f func(n int, elements []byte)) {
	limit := num.AppendInt(nil, int64(t.Env().Chunks.PerStep))
	for next, noLimit := uint64(0), []byte("-1"); ; {
		resp := runTransient(t, sort.ElementsStep, nil, key, num.AppendInt(nil, int64(next)), limit, zero, noLimit,
			zero)
		if len(resp) == 0 {
			return
		}
		chunk, elements := sort.ParseChunk(resp)
		f(chunk.Elements, elements)
		if next = chunk.Next; next == 0 {
			return
		}
	}
}

var zero = []byte("0")

// maxIntBytes is the length of the longest integer in decimal.
const maxIntBytes = 20

// readSet reads a set of n members in chunks.
func readSet(t *saga.Tx, key []byte, n int) set.Members {
	var text peakText
	text.reserve(t, n*typicalMemberBytes)
	b := set.NewBuilder(make([]byte, 0, n*typicalMemberBytes), n)
	readChunks(t, key, func(n int, members []byte) {
		text.reserve(t, len(b.Bytes())+len(members))
		b.AddAll(n, members)
	})
	return b.End('*')
}

// filterInChunks filters members against the set at key, one chunk at a time. See setInput.filter.
func filterInChunks(t *saga.Tx, step string, key []byte, members set.Members) set.Members {
	kept := set.NewBuilder(nil, members.Parse().Remaining)
	members.EachChunk(t.Env().Chunks.PerStep, maxChunkBytes, func(chunk set.Members) {
		r := set.Members(runTransient(t, step, nil, key, chunk)).Parse()
		kept.AddAll(r.Remaining, r.Rest())
	})
	return kept.End('*')
}

// eachChunk calls f with the members of the set, one chunk at a time. f must not retain a chunk.
func (in *setInput) eachChunk(t *saga.Tx, f func(set.Members)) {
	if in.members != nil {
		in.members.EachChunk(t.Env().Chunks.PerStep, maxChunkBytes, f)
		return
	}
	var chunk []byte
	readChunks(t, in.key, func(n int, members []byte) {
		b := set.NewBuilder(chunk[:0], n)
		b.AddAll(n, members)
		chunk = b.End('*')
		f(chunk)
	})
}

// chunkedSetWriter stores a set one chunk at a time.
type chunkedSetWriter struct {
	t       *saga.Tx
	key     []byte
	started bool
	size    int64
}

func (s *chunkedSetWriter) add(members set.Members) {
	var resp []byte
	if s.started {
		resp = runTransient(s.t, set.ExtendStep, nil, s.key, members)
	} else {
		resp = runTransient(s.t, set.StoreStep, nil, s.key, members, []byte(s.t.Cmd.Name))
	}
	v, _ := reply.Parse(resp)
	s.started, s.size = true, v.Int
}
