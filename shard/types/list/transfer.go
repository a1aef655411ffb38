package list

import (
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/keyspace"
)

// This file implements the interfaces used to transfer a list to another node. See keyspace.SnapshotScan.

// Fill implements keyspace.ListObject.
func (l *Long) Fill() int { return l.items.Fill() }

// Items implements keyspace.ListObject.
func (l *Long) Items(i int, f func(text []byte) bool) {
	var digits [num.MaxIntLen]byte
	for c := l.items.Index(i); c.Valid(); c.Next() {
		v := c.Value()
		text := v.Str
		if v.IsInt() {
			text = num.AppendInt(digits[:0], v.Int)
		}
		if !f(text) {
			return
		}
	}
}

// InsertAt implements keyspace.ListObject.
func (l *Long) InsertAt(ks *keyspace.Keyspace, i int, val []byte) {
	ks.WillInsert(l, i, val)
	switch i {
	case l.Len():
		l.items.PushBack(val)
	case 0:
		l.items.PushFront(val)
	default:
		l.items.InsertBefore(l.items.Index(i), val)
	}
	l.charge(ks)
}

// RemoveAt implements keyspace.ListObject.
func (l *Long) RemoveAt(ks *keyspace.Keyspace, i, n int) {
	ks.WillRemove(l, i, n)
	l.items.RemoveRange(i, n)
	l.charge(ks)
}

// ReplaceAt implements keyspace.ListObject.
func (l *Long) ReplaceAt(ks *keyspace.Keyspace, i int, val []byte) {
	ks.WillReplace(l, i, val)
	l.items.Replace(l.items.Index(i), val)
	l.charge(ks)
}
