package list

import (
	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// WriteElements writes up to n elements starting at index start, and returns the number written. It stops early once it
// has written limit bytes. The n elements must exist. If reverse is set, start counts from the tail and the elements
// are written from tail to head.
func (l *List) WriteElements(w *reply.Writer, start, n int, reverse bool, limit int) (written int) {
	origin, bufStart := left, len(w.Buf)
	if reverse {
		origin, start = right, l.Len()-1-start
	}
	for c := l.at(start); written < n && len(w.Buf)-bufStart < limit; written++ {
		writeValue(w, c.Value())
		c.step(origin)
	}
	return written
}

// Names of the steps behind the STORE option of SORT.
const (
	// StoreStep (~lstore key elements event) replaces the key with a list of the given elements, or deletes it if there
	// are none. It writes no reply.
	StoreStep = "~lstore"
	// ExtendStep (~lextend key elements) appends more elements to that list.
	ExtendStep = "~lextend"
)

var storeSpec = command.Spec{
	Name: StoreStep, Number: 291, Group: command.GroupList, Arity: 4,
	Flags: command.Write | command.DenyOOM | command.Internal,
	Keys:  command.Key1(command.OW | command.Update),
	Route: command.RouteSingle,
}

var extendSpec = command.Spec{
	Name: ExtendStep, Number: 288, Group: command.GroupList, Arity: 3,
	Flags: command.Write | command.DenyOOM | command.Internal,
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

// extend appends to a list that StoreStep created earlier in the same transaction. No other client has seen the list
// yet.
func extend(c *engine.Ctx) {
	if l, _, ok := find(c); ok {
		l.Push(c.Cfg, right, argbuf.Packed(c.Args[2]).Args()...)
		c.Changed(0, "") // marks the key as changed without emitting another event
	}
}
