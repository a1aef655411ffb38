package list

import (
	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// WriteElements appends at most n elements from place at on, which are there, until they
// have limit bytes, and returns how many. With down, places are counted from the end.
func (l *List) WriteElements(w *reply.Writer, at, n int, reverse bool, limit int) (written int) {
	origin, from := left, len(w.Buf)
	if reverse {
		origin, at = right, l.Len()-1-at
	}
	for c := l.at(at); written < n && len(w.Buf)-from < limit; written++ {
		writeValue(w, c.Value())
		c.step(origin)
	}
	return written
}

// Steps of SORT's STORE.
const (
	// Store (~lstore key elements event) makes the key a list of these elements, or
	// deletes it if there are none. There is no reply.
	StoreStep = "~lstore"
	// Extend (~lextend key elements) puts more of them behind the last.
	ExtendStep = "~lextend"
)

var storeSpec = command.Spec{
	Name: StoreStep, Number: 291, Group: command.GroupList, Arity: 4, Flags: command.Write | command.DenyOOM | command.Internal,
	Keys:  command.Key1(command.OW | command.Update),
	Route: command.RouteSingle,
}

var extendSpec = command.Spec{
	Name: ExtendStep, Number: 288, Group: command.GroupList, Arity: 3, Flags: command.Write | command.DenyOOM | command.Internal,
	Keys:  command.Key1(command.RW | command.Insert),
	Route: command.RouteSingle,
}

func store(c *engine.Ctx) {
	r, elements := c.Find(), argbuf.Packed(c.Args[2])
	if r != 0 {
		c.KS.Remove(&c.Key, r)
	}
	if len(elements) > 0 {
		l := At(c.KS, &c.Key, 0)
		l.Push(c.Cfg, right, elements.Args()...)
		c.Changed(engine.NotifyList, string(c.Args[3]))
		c.SignalReady()
	} else if r != 0 {
		c.Changed(engine.NotifyGeneric, "del")
	}
}

// extend adds to a list that the same saga has stored, so that nobody has seen it.
func extend(c *engine.Ctx) {
	if l, _, ok := find(c); ok {
		l.Push(c.Cfg, right, argbuf.Packed(c.Args[2]).Args()...)
		c.Changed(0, "")
	}
}
