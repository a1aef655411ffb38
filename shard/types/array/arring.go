package array

import (
	"cmp"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/data/sparse"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var arringSpec = command.Spec{
	Name:       "arring",
	Number:     704,
	Group:      command.GroupArray,
	Since:      "8.8.0",
	Summary:    "Stores values in an array that is used as a ring buffer of the given size",
	Complexity: "O(N), where N is the number of values, plus O(M) if a ring of M elements is resized",
	Arity:      -4,
	Flags:      command.Write | command.DenyOOM,
	ACL:        command.CatArray,
	Keys:       command.Key1(command.RW | command.Update),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "size", Type: command.ArgInteger},
		{Name: "value", Type: command.ArgString, Multiple: true},
	},
}

const (
	errSize            reply.Error = "ERR invalid size"
	errSizeNotPositive reply.Error = "ERR size must be positive"
)

func arring(c *engine.Ctx) {
	size, ok := ringSizeArg(c)
	if !ok {
		return
	}
	a, ok := findOrCreate(c)
	if !ok {
		return
	}
	// The ring's size is not stored. It has changed if the array is too long, or has wrapped around before it was full.
	if length := a.length(); length > size || length < size && 0 < a.next && a.next < length {
		if c.ExceedsBudget(a.elements.Count() * writeCost) {
			return
		}
		a.resizeRing(size)
	}
	next := a.next
	for _, val := range c.Args[3:] {
		next %= size
		a.set(next, val)
		next++
	}
	a.setNext(next)
	c.Changed(engine.NotifyArray, "arring")
	writeIndex(c.Out, next-1)
}

// ringSizeArg parses the size of the ring. On failure it writes the error.
func ringSizeArg(c *engine.Ctx) (size uint64, ok bool) {
	n, ok := num.ParseInt(c.Args[2])
	switch {
	case !ok:
		c.Out.Error(errSize)
	case n <= 0:
		c.Out.Error(errSizeNotPositive)
	}
	return uint64(n), ok && n > 0
}

// resizeRing keeps only the newest elements, up to size of them and back to the first gap, and moves them to the start
// of the array, with the oldest first. The array must not be empty.
func (a *Array) resizeRing(size uint64) {
	length := a.length()
	end := cmp.Or(a.next%length, length) // the index after the newest element
	// newest returns the element that is age places before the newest one.
	newest := func(age uint64) (val []byte, ok bool) {
		if age < end {
			return a.elements.Get(end - 1 - age)
		}
		return a.elements.Get(length - 1 - (age - end))
	}
	n := uint64(0)
	for ; n < min(size, length); n++ {
		if _, ok := newest(n); !ok {
			break
		}
	}
	var kept sparse.Array
	for index := range n {
		val, _ := newest(n - 1 - index)
		kept.Set(index, val)
	}
	a.replace(kept)
	a.setNext(n)
}
