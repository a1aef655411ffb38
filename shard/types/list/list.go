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

// Commands are the commands of this package.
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

// endOf reads the words LEFT and RIGHT of internal commands, which are right.
func parseEnd(word []byte) end { return end(word[0] == 'R') }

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

// List is the value of a list key as a command sees it. It is good until the key is
// changed by others. A key that is not there has a List without elements, and gets its
// value with the first Push.
type List struct {
	ks   *keyspace.Keyspace
	key  *keyspace.Key
	ref  data.Ref      // the key's record; 0: there is no key
	pack listpack.Pack // while it is short; in the record
	long *Long         // else
}

// empty is the pack of all keys that are not there. It is never written to.
var empty = listpack.New()

// At returns the list in record r, or without a record the one that key may get.
func At(ks *keyspace.Keyspace, key *keyspace.Key, r data.Ref) List {
	l := List{ks: ks, key: key, ref: r, pack: empty}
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

// find returns the list at the key, or writes the error that it is of another type;
// there is no key if r is 0.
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

// needle is a text to compare elements with, and the integer it stands for.
type needle struct {
	text  []byte
	n     int64
	isInt bool
}

func newNeedle(text []byte) needle {
	n, isInt := num.ParseInt(text)
	return needle{text, n, isInt}
}

func (s *needle) matches(v listpack.Value) bool {
	if v.IsInt() {
		return s.isInt && v.Int == s.n
	}
	return bytes.Equal(v.Str, s.text)
}

func writeValue(w *reply.Writer, v listpack.Value) {
	if v.IsInt() {
		w.BulkInt(v.Int)
		return
	}
	w.Bulk(v.Str)
}
