package suggestion

import (
	"encoding/binary"
	"math"
	"unsafe"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/completion"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
)

// dictionary is the value of a key. Each entry is a part, whose name is the text and whose value is the score followed
// by the payload. One more part has an empty name and value, because a dictionary can exist without entries.
type dictionary struct {
	keyspace.Link
	ks   *keyspace.Keyspace
	trie completion.Trie
}

var _ keyspace.OrderedObject = (*dictionary)(nil)

const scoreBytes = 4

func newDictionary(ks *keyspace.Keyspace) *dictionary {
	d := &dictionary{ks: ks}
	d.charge()
	return d
}

// missing stands for every key that does not exist. It is never modified.
var missing = &dictionary{}

// find returns the key's dictionary, or missing. If the key holds another type, it writes the error.
func find(c *engine.Ctx) (d *dictionary, ok bool) {
	r, ok := c.FindKind(Kind)
	if r == 0 {
		return missing, ok
	}
	return c.KS.Object(r).(*dictionary), true
}

// Kind implements keyspace.Object.
func (*dictionary) Kind() keyspace.Kind { return Kind }

// Encoding implements keyspace.Object. Redis reports this encoding for every module's values.
func (*dictionary) Encoding() string { return "raw" }

// Len implements keyspace.Object. It counts the parts.
func (d *dictionary) Len() int { return 1 + d.trie.Len() }

// MemBytes implements keyspace.Object.
func (d *dictionary) MemBytes() int64 { return data.HeapSize(unsafe.Sizeof(*d)) + d.trie.MemBytes() }

// Release implements keyspace.Object. A dictionary has nothing in the arena.
func (*dictionary) Release(int) bool { return true }

// charge reports the dictionary's memory usage to its keyspace.
func (d *dictionary) charge() { d.ks.SetHeapBytes(&d.Link, d.MemBytes()) }

// get looks up a text of any length.
func (d *dictionary) get(text []byte) (e completion.Entry, found bool) {
	return d.trie.Get(unsafe.String(unsafe.SliceData(text), len(text)))
}

// set stores an entry, which must be valid.
func (d *dictionary) set(text []byte, score float32, payload string) {
	d.ks.WillSetPart(d, text)
	d.trie.Set(completion.Entry{Text: string(text), Score: score, Payload: payload})
	d.charge()
}

func isNaN(score float32) bool { return math.IsNaN(float64(score)) }

// appendPart appends the value of an entry's part.
func appendPart[T string | []byte](dst []byte, score float32, payload T) []byte {
	return append(binary.LittleEndian.AppendUint32(dst, math.Float32bits(score)), payload...)
}

// Part implements keyspace.OrderedObject.
func (d *dictionary) Part(name []byte) (val []byte, ok bool) {
	if e, found := d.get(name); found {
		return appendPart(nil, e.Score, e.Payload), true
	}
	return nil, len(name) == 0
}

// Parts implements keyspace.OrderedObject.
func (d *dictionary) Parts(from []byte, f func(name, val []byte) bool) {
	if len(from) == 0 && !f(nil, nil) {
		return
	}
	var name, val []byte
	for e := range d.trie.From(d.trie.Rank(string(from))) {
		name, val = append(name[:0], e.Text...), appendPart(val[:0], e.Score, e.Payload)
		if !f(name, val) {
			return
		}
	}
}

// Put implements keyspace.NamedObject.
func (d *dictionary) Put(name, val []byte) bool {
	if !completion.ValidText(name) || len(val) < scoreBytes {
		return len(name) == 0 && len(val) == 0
	}
	score := math.Float32frombits(binary.LittleEndian.Uint32(val))
	if isNaN(score) {
		return false
	}
	d.set(name, score, string(val[scoreBytes:]))
	return true
}

// Drop implements keyspace.NamedObject.
func (d *dictionary) Drop(name []byte) {
	if e, found := d.get(name); found {
		d.ks.WillSetPart(d, name)
		d.trie.Delete(e.Text)
		d.charge()
	}
}
