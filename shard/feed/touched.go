package feed

import (
	"bytes"

	"github.com/troupedb/troupe/shard/keyspace"
)

// Touched records what a command changes. It implements keyspace.Observer.
type Touched struct {
	Count     int    // number of changes
	Expired   uint64 // number of removals by expiry or eviction, which Count excludes
	Databases bool   // whole databases or the definitions have changed
	// Detailed enables recording of Keys and Parts. A key may be listed more than once.
	Detailed bool
	Keys     []keyspace.Key
	Parts    []Part
}

// Part identifies a changed part of a stream value, such as an entry or a consumer group; see keyspace.OrderedObject.
type Part struct {
	Name []byte
	New  bool
}

// Key implements keyspace.Observer.
func (t *Touched) Key(k *keyspace.Key) {
	t.Count++
	if !t.Detailed {
		return
	}
	if n := len(t.Keys); n == 0 || t.Keys[n-1].DB != k.DB || !bytes.Equal(t.Keys[n-1].Name, k.Name) {
		clone := *k
		clone.Name = bytes.Clone(k.Name)
		t.Keys = append(t.Keys, clone)
	}
}

// Part implements keyspace.Observer.
func (t *Touched) Part(k *keyspace.Key, obj keyspace.OrderedObject, name []byte) {
	t.Key(k)
	if t.Detailed {
		_, existed := obj.Part(name)
		t.Parts = append(t.Parts, Part{bytes.Clone(name), !existed})
	}
}

// Spliced implements keyspace.Observer.
func (t *Touched) Spliced(k *keyspace.Key, obj keyspace.OrderedObject, name []byte, _ keyspace.Splice) {
	t.Part(k, obj, name)
}

// Renamed implements keyspace.Observer.
func (t *Touched) Renamed(from, to *keyspace.Key) {
	t.Key(from)
	t.Key(to)
}

// Flushed implements keyspace.Observer.
func (t *Touched) Flushed(int) { t.Count, t.Databases = t.Count+1, true }

// Swapped implements keyspace.Observer.
func (t *Touched) Swapped(a, _ int) { t.Flushed(a) }

// DefinitionsChange implements keyspace.DefinitionObserver.
func (t *Touched) DefinitionsChange(_, _ *keyspace.Definitions) { t.Flushed(0) }

// Packed implements keyspace.Observer.
func (t *Touched) Packed(k *keyspace.Key, _ []byte) { t.Key(k) }

// Expiry implements keyspace.Observer.
func (t *Touched) Expiry(k *keyspace.Key) { t.Key(k) }

// Bytes implements keyspace.Observer.
func (t *Touched) Bytes(k *keyspace.Key, _, _ int) { t.Key(k) }

// Resized implements keyspace.Observer.
func (t *Touched) Resized(k *keyspace.Key, _ int) { t.Key(k) }

// Element implements keyspace.Observer.
func (t *Touched) Element(k *keyspace.Key, _ keyspace.TableObject, _ uint64, _ []byte) { t.Key(k) }

// Inserted implements keyspace.Observer.
func (t *Touched) Inserted(k *keyspace.Key, _ keyspace.ListObject, _ int, _ []byte) { t.Key(k) }

// Removed implements keyspace.Observer.
func (t *Touched) Removed(k *keyspace.Key, _ keyspace.ListObject, _, _ int) { t.Key(k) }

// Replaced implements keyspace.Observer.
func (t *Touched) Replaced(k *keyspace.Key, _ keyspace.ListObject, _ int, _ []byte) { t.Key(k) }
