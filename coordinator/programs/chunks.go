package programs

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/set"
	"github.com/troupedb/troupe/shard/types/sort"
)

// sliceBytes is about how many bytes a step handles at most, if elements are long.
const maxChunkBytes = 1 << 20

// brief is Ask with a reply that is valid until the next step, so that the memory of many does not add up.
func runTransient(t *saga.Tx, name string, args ...[]byte) []byte {
	from := t.Mark()
	resp := t.DoOne(t.Find(name), args...)
	t.DropReplies(from)
	return resp
}

// readSlices calls f with the elements of a list, set or sorted set, which are bulk strings, n at a time.
func readChunks(t *saga.Tx, key []byte, f func(n int, elements []byte)) {
	limit := num.AppendInt(nil, int64(t.Env().Slices.PerStep))
	for next, all := uint64(0), []byte("-1"); ; {
		resp := runTransient(t, sort.ElementsStep, nil, key, num.AppendInt(nil, int64(next)), limit, zero, all, zero)
		if len(resp) == 0 {
			return
		}
		part, elements := sort.ParseChunk(resp)
		f(part.Elements, elements)
		if next = part.Next; next == 0 {
			return
		}
	}
}

var zero = []byte("0")

// readSet returns the members of a set, of which there are n.
func readSet(t *saga.Tx, key []byte, n int) set.Members {
	all := set.NewBuilder(make([]byte, 0, n*typicalMemberBytes), n)
	readChunks(t, key, func(n int, members []byte) { all.AddAll(n, members) })
	return all.End('*')
}

// filterSlices returns those of members that filter, a step of package set, leaves at the set.
func filterInChunks(t *saga.Tx, filter string, key []byte, members set.Members) set.Members {
	left := set.NewBuilder(nil, members.Parse().Left)
	members.EachChunk(t.Env().Slices.PerStep, maxChunkBytes, func(chunk set.Members) {
		r := set.Members(runTransient(t, filter, nil, key, chunk)).Parse()
		left.AddAll(r.Left, r.Rest())
	})
	return left.End('*')
}

// slices calls f with the members of the set, slice by slice. f keeps none of them.
func (in *setInput) eachChunk(t *saga.Tx, f func(set.Members)) {
	if in.members != nil {
		in.members.EachChunk(t.Env().Slices.PerStep, maxChunkBytes, f)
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

// slicedSet is a set that is stored slice by slice.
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
