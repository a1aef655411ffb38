package programs

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/set"
	"github.com/troupedb/troupe/shard/sort"
)

// sliceBytes is about how many bytes a step handles at most, if elements are long.
const sliceBytes = 1 << 20

// brief is Ask with a reply that is valid until the next step, so that the memory of many does not add up.
func brief(t *saga.Tx, name string, args ...[]byte) []byte {
	from := t.Mark()
	answer := t.Ask(t.Find(name), args...)
	t.Drop(from)
	return answer
}

// readSlices calls f with the elements of a list, set or sorted set, which are bulk strings, n at a time.
func readSlices(t *saga.Tx, key []byte, f func(n int, elements []byte)) {
	most := num.AppendInt(nil, int64(t.Env().Slices.Slice))
	for next, all := uint64(0), []byte("-1"); ; {
		answer := brief(t, sort.ElementsStep, nil, key, num.AppendInt(nil, int64(next)), most, zero, all, zero)
		if len(answer) == 0 {
			return
		}
		part, elements := sort.ParseChunk(answer)
		f(part.Elements, elements)
		if next = part.Next; next == 0 {
			return
		}
	}
}

var zero = []byte("0")

// readSet returns the members of a set, of which there are n.
func readSet(t *saga.Tx, key []byte, n int) set.Members {
	all := set.NewBuilder(make([]byte, 0, n*memberBytes), n)
	readSlices(t, key, func(n int, members []byte) { all.AddAll(n, members) })
	return all.End('*')
}

// filterSlices returns those of members that filter, a step of package set, leaves at the set.
func filterSlices(t *saga.Tx, filter string, key []byte, members set.Members) set.Members {
	left := set.NewBuilder(nil, members.Parse().Left)
	members.EachChunk(t.Env().Slices.Slice, sliceBytes, func(slice set.Members) {
		r := set.Members(brief(t, filter, nil, key, slice)).Parse()
		left.AddAll(r.Left, r.Rest())
	})
	return left.End('*')
}

// slices calls f with the members of the set, slice by slice. f keeps none of them.
func (in *setInput) slices(t *saga.Tx, f func(set.Members)) {
	if in.members != nil {
		in.members.EachChunk(t.Env().Slices.Slice, sliceBytes, f)
		return
	}
	var slice []byte
	readSlices(t, in.key, func(n int, members []byte) {
		b := set.NewBuilder(slice[:0], n)
		b.AddAll(n, members)
		slice = b.End('*')
		f(slice)
	})
}

// slicedSet is a set that is stored slice by slice.
type slicedSet struct {
	t     *saga.Tx
	key   []byte
	begun bool
	size  int64
}

func (s *slicedSet) add(members set.Members) {
	var answer []byte
	if s.begun {
		answer = brief(s.t, set.ExtendStep, nil, s.key, members)
	} else {
		answer = brief(s.t, set.StoreStep, nil, s.key, members, []byte(s.t.Cmd.Name))
	}
	v, _ := reply.Parse(answer)
	s.begun, s.size = true, v.Int
}
