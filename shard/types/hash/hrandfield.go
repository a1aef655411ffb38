package hash

import (
	"math"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/sample"
)

var hrandfieldSpec = command.Spec{
	Name:       "hrandfield",
	Number:     110,
	Group:      command.GroupHash,
	Since:      "6.2.0",
	Summary:    "Returns random fields of a hash",
	Complexity: "O(N), where N is the number of fields returned",
	Arity:      -2,
	Flags:      command.ReadOnly | command.Nondeterministic,
	ACL:        command.CatHash,
	Keys:       command.Key1(command.RO | command.Access),
	Tips:       []string{"nondeterministic_output"},
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "options", Type: command.ArgBlock, Optional: true, Args: []command.Arg{
			{Name: "count", Type: command.ArgInteger},
			{Name: "withvalues", Type: command.ArgPureToken, Token: "WITHVALUES", Optional: true},
		}},
	},
}

func hrandfield(c *engine.Ctx) {
	if len(c.Args) > 2 {
		hrandfieldCount(c)
		return
	}
	h, ok := find(c)
	if !ok {
		return
	}
	if !h.Exists() {
		c.Out.Null()
		return
	}
	field, _ := h.random(c.Rand.Intn, c.Rand.Uint64, h.visibleRecords())
	write(c, field)
}

func hrandfieldCount(c *engine.Ctx) {
	n, distinct, ok := sample.ParseCount(c, 2)
	if !ok {
		return
	}
	w := fieldWriter{c: c, withValues: len(c.Args) == 4 && c.ArgIs(3, "WITHVALUES")}
	if len(c.Args) > 3 && !w.withValues || len(c.Args) > 4 {
		c.Out.Error(reply.ErrSyntax)
		return
	}
	if w.withValues && n > math.MaxInt64/2 {
		c.Out.Error(reply.ErrOutOfRange)
		return
	}
	h, ok := find(c)
	switch {
	case !ok:
	case !h.Exists() || n == 0:
		c.Out.Array(0)
	case !distinct:
		h.writeWithRepeats(&w, n)
	case sample.ExceedsBudget(c, n, h.Len()):
	case n >= int64(h.Len()):
		w.header(h.Len())
		h.Each(func(field, value Value) bool {
			w.pair(field, value)
			return true
		})
	default:
		h.writeDistinct(&w, int(n))
	}
}

// fieldWriter writes the fields of a reply, optionally with their values.
type fieldWriter struct {
	c          *engine.Ctx
	withValues bool
}

// header writes the array header for n fields. With values, the reply is n pairs in RESP3 and one flat array in RESP2.
func (w *fieldWriter) header(n int) {
	if w.withValues && !w.c.Out.Resp3() {
		n *= 2
	}
	w.c.Out.Array(n)
}

func (w *fieldWriter) pair(field, value Value) {
	if w.withValues && w.c.Out.Resp3() {
		w.c.Out.Array(2)
	}
	write(w.c, field)
	if w.withValues {
		write(w.c, value)
	}
}

// visibleRecords returns the records of the table that the view does not hide, or nil if it hides none.
func (h *Hash) visibleRecords() (visible []data.Ref) {
	if h.hidden > 0 {
		h.dict.Table().Each(func(r data.Ref) bool {
			if !h.hides(r) {
				visible = append(visible, r)
			}
			return true
		})
	}
	return visible
}

// random returns a random field and its value. For a table, the choice is only approximately uniform. intn and next are
// the Intn and Uint64 methods of the engine's random number generator, and visible is the result of visibleRecords.
func (h *Hash) random(intn func(int) int, next func() uint64, visible []data.Ref) (field, value Value) {
	if visible != nil {
		return h.record(visible[intn(len(visible))])
	}
	if h.dict != nil {
		return h.record(h.dict.Table().Random(next))
	}
	off := h.pack.Seek(h.width() * intn(h.Len()))
	return h.pack.Get(off), h.pack.Get(h.pack.Next(off))
}

// writeWithRepeats writes n random fields, which may repeat.
func (h *Hash) writeWithRepeats(w *fieldWriter, n int64) {
	draws, ok := sample.Start(w.c, n)
	if !ok {
		return
	}
	intn, next, visible := w.c.Rand.Intn, w.c.Rand.Uint64, h.visibleRecords()
	if w.c.Slice.IsFirst() {
		w.header(int(n))
	}
	for draws.Next() {
		w.pair(h.random(intn, next, visible))
	}
}

// writeDistinct writes n distinct random fields. n must be less than the size of the hash.
func (h *Hash) writeDistinct(w *fieldWriter, n int) {
	w.header(n)
	if h.dict != nil && h.hidden == 0 && sample.PreferDraws(n, h.Len()) {
		next := w.c.Rand.Uint64
		drawn := make(map[data.Ref]bool, n) // never iterated, so the result stays deterministic
		for len(drawn) < n {
			if r := h.dict.Table().Random(next); !drawn[r] {
				drawn[r] = true
				w.pair(h.record(r))
			}
		}
		return
	}
	chooser := sample.Choose(w.c.Rand, n, h.Len())
	h.Each(func(field, value Value) bool {
		if chooser.Select() {
			w.pair(field, value)
		}
		return true
	})
}
