package stdlib

import (
	"fmt"

	"github.com/troupedb/troupe/coordinator/lua"
)

var tableFunctions = lua.Functions{
	"concat":   concat,
	"foreach":  foreach,
	"foreachi": foreachi,
	"getn":     func(s *lua.State) int { return s.Return(lua.Int(s.Len(s.CheckTable(1)))) },
	"insert":   insert,
	"maxn":     maxn,
	"remove":   remove,
	"setn":     setn,
	"sort":     sort,
}

func concat(s *lua.State) int {
	separator, t := s.OptString(2, ""), s.CheckTable(1)
	first, last := s.OptInt(3, 1), s.OptInt(4, s.Len(t))
	out := s.NewBuffer()
	for i := first; i <= last; i++ {
		s.Work(1)
		v := s.GetInt(t, i)
		if !v.IsString() && !v.IsNumber() {
			s.Fail(1, fmt.Sprintf("invalid value (%s) at index %d in table for 'concat'", v.Type(), i))
		}
		out.AddValue(v)
		if i < last {
			out.Add(separator)
		}
	}
	return s.Return(out.Finish())
}

func foreach(s *lua.State) int {
	t, visit := s.CheckTable(1), s.CheckFunction(2)
	for key, value := s.Next(t, lua.Nil); !key.IsNil(); key, value = s.Next(t, key) {
		s.SetTop(2)
		s.Push(key) // The function could remove the key from the table, and so hide its memory.
		if result := s.Invoke(visit, key, value); !result.IsNil() {
			return s.Return(result)
		}
	}
	return 0
}

func foreachi(s *lua.State) int {
	t, visit := s.CheckTable(1), s.CheckFunction(2)
	for i := range s.Len(t) {
		if result := s.Invoke(visit, lua.Int(i+1), s.GetInt(t, i+1)); !result.IsNil() {
			return s.Return(result)
		}
	}
	return 0
}

func setn(s *lua.State) int {
	s.CheckTable(1)
	s.Fail(1, "'setn' is obsolete")
	return 0
}

func maxn(s *lua.State) int {
	largest := 0.0
	for key := range s.All(s.CheckTable(1)) {
		if key.IsNumber() && key.Number() > largest {
			largest = key.Number()
		}
	}
	return s.Return(lua.Number(largest))
}

func insert(s *lua.State) int {
	t := s.CheckTable(1)
	end := s.Len(t) + 1
	at := end
	if s.Top() == 3 {
		at = s.CheckInt(2)
	} else if s.Top() != 2 {
		s.Fail(1, "wrong number of arguments to 'insert'")
	}
	for i := end; i > at; i-- {
		s.Work(1)
		// The first assignment may resize the table. After that, the elements can usually be moved at once.
		s.SetInt(t, i, s.GetInt(t, i-1))
		if array := t.Array(); at >= 1 && i <= len(array) {
			s.Work(copy(array[at:i-1], array[at-1:]) / 4)
			break
		}
	}
	s.SetInt(t, at, s.Arg(s.Top()))
	return 0
}

func remove(s *lua.State) int {
	t := s.CheckTable(1)
	end := s.Len(t)
	at := s.OptInt(2, end)
	if at < 1 || at > end {
		return 0
	}
	s.CheckWritable(t)
	s.Push(s.GetInt(t, at))
	if array := t.Array(); end <= len(array) {
		s.Work(copy(array[at-1:], array[at:end]) / 4)
	} else {
		for i := at; i < end; i++ {
			s.Work(1)
			s.SetInt(t, i, s.GetInt(t, i+1))
		}
	}
	s.SetInt(t, end, lua.Nil)
	return 1
}

func sort(s *lua.State) int {
	q := sorter{s: s, t: s.CheckTable(1)}
	if !s.Arg(2).IsNil() {
		q.less = s.CheckFunction(2)
	}
	q.sort(1, s.Len(q.t))
	return 0
}

// sorter implements the quicksort of Lua 5.1. It makes the same comparisons in the same order, so that ties and
// inconsistent comparison functions give the same results.
type sorter struct {
	s    *lua.State
	t    *lua.Table
	less lua.Value // nil for the operator <
}

func (q *sorter) get(i int) lua.Value { return q.s.GetInt(q.t, i) }

func (q *sorter) swap(i, j int) {
	a, b := q.get(i), q.get(j)
	q.s.SetInt(q.t, i, b)
	q.s.SetInt(q.t, j, a)
}

func (q *sorter) before(a, b lua.Value) bool {
	q.s.Work(2)
	if q.less.IsNil() {
		return q.s.Less(a, b)
	}
	return q.s.Invoke(q.less, a, b).Truthy()
}

func (q *sorter) sort(lo, hi int) {
	for lo < hi {
		if q.before(q.get(hi), q.get(lo)) {
			q.swap(lo, hi)
		}
		if hi-lo == 1 {
			return
		}
		mid := (lo + hi) / 2
		if q.before(q.get(mid), q.get(lo)) {
			q.swap(mid, lo)
		} else if q.before(q.get(hi), q.get(mid)) {
			q.swap(mid, hi)
		}
		if hi-lo == 2 {
			return
		}
		i := q.partition(lo, hi, mid)
		if i-lo < hi-i {
			q.sort(lo, i-1)
			lo = i + 1
		} else {
			q.sort(i+1, hi)
			hi = i - 1
		}
	}
}

// partition partitions the range around the element at mid and returns that element's final index.
func (q *sorter) partition(lo, hi, mid int) int {
	pivot := q.get(mid)
	q.s.Push(pivot) // The comparison function could remove the pivot from the table, and so hide its memory.
	q.swap(mid, hi-1)
	i, j := lo, hi-1
	for {
		for i++; q.before(q.get(i), pivot); i++ {
			if i > hi {
				q.s.Fail(1, "invalid order function for sorting")
			}
		}
		for j--; q.before(pivot, q.get(j)); j-- {
			if j < lo {
				q.s.Fail(1, "invalid order function for sorting")
			}
		}
		if j < i {
			break
		}
		q.swap(i, j)
	}
	q.s.Pop()
	q.swap(hi-1, i)
	return i
}
