package zset

import (
	"math"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/listpack"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/keyspace"
)

// This file implements the interfaces used to transfer a sorted set to another node. See keyspace.SnapshotScan.
// Elements are sent in table order, and the receiver rebuilds the ranks from the scores.

var _ keyspace.TableObject = (*large)(nil)

// validPack reports whether p consists of member and score pairs in the correct order.
func validPack(p listpack.Pack) bool {
	if p.Len()%2 != 0 {
		return false
	}
	for off := p.First(); off != listpack.None; off = packNext(p, off) {
		v := p.Get(p.Next(off))
		if v.IsInt() {
			continue
		}
		if score, ok := num.ParseFloat(v.Str); !ok || math.IsNaN(score) {
			return false
		}
	}
	var scratch [num.MaxIntLen]byte
	for off := p.First(); off != listpack.None; {
		next := packNext(p, off)
		if next != listpack.None && packCompare(p, next, packScore(p, off), textOf(p.Get(off), &scratch)) <= 0 {
			return false
		}
		off = next
	}
	return true
}

// Table implements keyspace.TableObject.
func (l *large) Table() *data.Table { return &l.members }

// Put implements keyspace.NamedObject.
func (l *large) Put(member, value []byte) bool {
	if len(value) != ScoreBytes {
		return false
	}
	score := ScoreOf(value)
	if math.IsNaN(score) {
		return false
	}
	if pos := l.find(member); pos.Found {
		l.Rescore(pos, member, score)
	} else {
		l.Add(pos.hash, member, score)
	}
	return true
}

// Drop implements keyspace.NamedObject.
func (l *large) Drop(member []byte) {
	if pos := l.find(member); pos.Found {
		l.Remove(pos, member)
	}
}
