package list

import (
	"bytes"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/listpack"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
)

// Commands lists the commands that this package implements.
var Commands = []engine.Command{
	{Spec: &lindexSpec, Run: lindex},
	{Spec: &linsertSpec, Run: linsert},
	{Spec: &llenSpec, Run: llen},
	{Spec: &lpopSpec, Run: lpop},
	{Spec: &lposSpec, Run: lpos},
	{Spec: &lpushSpec, Run: lpush},
	{Spec: &lpushxSpec, Run: lpushx},
	{Spec: &lrangeSpec, Run: lrange},
	{Spec: &lremSpec, Run: lrem},
	{Spec: &lsetSpec, Run: lset},
	{Spec: &ltrimSpec, Run: ltrim},
	{Spec: &rpopSpec, Run: rpop},
	{Spec: &rpushSpec, Run: rpush},
	{Spec: &rpushxSpec, Run: rpushx},
	{Spec: &popFirstSpec, Run: popFirst},
	{Spec: &rotateSpec, Run: rotate},
	{Spec: &storeSpec, Run: store},
	{Spec: &extendSpec, Run: extend},
}

// end is one of a list's two ends.
type end bool

const (
	left  end = false
	right end = true
)

// parseEnd parses the LEFT or RIGHT argument of an internal step, which is always valid.
func parseEnd(arg []byte) end { return end(arg[0] == 'R') }

func (e end) pushEvent() string {
	if e == left {
		return "lpush"
	}
	return "rpush"
}

func (e end) popEvent() string {
	if e == left {
		return "lpop"
	}
	return "rpop"
}

// List is a command's view of a list key. It is valid until the key is modified other than through this view. A missing
// key appears as an empty List, and the first Push creates the key.
type List struct {
	ks   *keyspace.Keyspace
	key  *keyspace.Key
	ref  data.Ref      // the key's record, or 0 if the key does not exist
	pack listpack.Pack // small encoding, stored in the record
	long *Long         // set once the list has outgrown the listpack
}

// emptyPack is the listpack shared by all missing keys. It is never modified.
var emptyPack = listpack.New()

// At returns the list stored in record r. If r is 0, it returns an empty list, and the first write creates the key.
func At(ks *keyspace.Keyspace, key *keyspace.Key, r data.Ref) List {
	l := List{ks: ks, key: key, ref: r, pack: emptyPack}
	if r == 0 {
		return l
	}
	if o := ks.Object(r); o != nil {
		l.pack, l.long = nil, o.(*Long)
	} else {
		l.pack = ks.Arena.Val(r)
	}
	return l
}

// find returns the key's list and its record, which is 0 if the key does not exist. If the key holds another type, it
// writes the error.
func find(c *engine.Ctx) (l List, r data.Ref, ok bool) {
	if r, ok = c.FindKind(keyspace.List); !ok {
		return l, 0, false
	}
	return At(c.KS, &c.Key, r), r, true
}

// Len returns the number of elements.
func (l *List) Len() int {
	if l.long != nil {
		return l.long.Len()
	}
	return l.pack.Len()
}

// needle is a value to search for, together with its integer form if it has one.
type needle struct {
	text  []byte
	n     int64
	isInt bool
}

func newNeedle(text []byte) needle {
	n, isInt := num.ParseInt(text)
	return needle{text, n, isInt}
}

func (n *needle) matches(v listpack.Value) bool {
	if v.IsInt() {
		return n.isInt && v.Int == n.n
	}
	return bytes.Equal(v.Str, n.text)
}

func writeValue(w *reply.Writer, v listpack.Value) {
	if v.IsInt() {
		w.BulkInt(v.Int)
		return
	}
	w.Bulk(v.Str)
}
