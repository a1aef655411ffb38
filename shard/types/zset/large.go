package zset

import (
	"encoding/binary"
	"math"
	"unsafe"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/ranktree"
	"github.com/troupedb/troupe/shard/keyspace"
)

// ScoreBytes is the size of a score stored as a double, both in a member record and in the output of AppendScore.
const ScoreBytes = 8

// large is the large encoding of a sorted set. Member records are indexed by name in a table, and ordered by a tree
// that refers to them by Ref. Only Relocate moves a record, because its value has a fixed length.
type large struct {
	keyspace.Link
	ks      *keyspace.Keyspace
	arena   *data.Arena
	hash    data.Hasher
	members data.Table
	ranks   *ranktree.Tree
	bytes   int64 // total size of the member records
}

func newLarge(ks *keyspace.Keyspace) *large {
	l := &large{ks: ks, arena: ks.Arena, hash: ks.Hasher()}
	l.ranks = ranktree.New(l)
	l.charge()
	return l
}

// largeOf returns a set of n elements, which must be sorted and distinct.
func largeOf(ks *keyspace.Keyspace, elements Entries, n int) *large {
	l := newLarge(ks)
	l.members.Reserve(l.arena, n)
	for member, score := range elements.All() {
		l.ranks.Append(score, l.addRecord(ks.HashOf(member), member, score))
	}
	l.charge()
	return l
}

// charge reports the set's length, and the memory used by its header and rank tree, to its keyspace. Every method that
// modifies the tree calls charge last.
func (l *large) charge() {
	l.ks.SetHeapBytes(&l.Link, data.HeapSize(unsafe.Sizeof(*l))+int64(l.ranks.MemBytes()))
	l.ks.SetLen(&l.Link, l.Len())
}

// Kind implements keyspace.Object.
func (*large) Kind() keyspace.Kind { return keyspace.SortedSet }

// Encoding implements keyspace.Object.
func (*large) Encoding() string { return "skiplist" }

// Len implements keyspace.Object.
func (l *large) Len() int { return l.ranks.Len() }

// Member implements ranktree.Members.
func (l *large) Member(ref uint32) []byte { return l.arena.Key(data.Ref(ref)) }

func (l *large) find(member []byte) (pos Position) {
	pos.hash = l.ks.HashOf(member)
	pos.ref = l.members.Find(l.arena, pos.hash, member)
	if pos.Found = pos.ref != 0; pos.Found {
		pos.Score = l.score(pos.ref)
	}
	return pos
}

func (l *large) score(r data.Ref) float64 {
	return math.Float64frombits(binary.LittleEndian.Uint64(l.arena.Val(r)))
}

func (l *large) setScore(r data.Ref, score float64) {
	binary.LittleEndian.PutUint64(l.arena.Val(r), math.Float64bits(score))
}

// insert adds a member, which must not be present.
func (l *large) insert(h uint64, member []byte, score float64) {
	l.ranks.Insert(score, l.addRecord(h, member, score))
	l.charge()
}

// addRecord adds a member to the table and returns its reference, which the caller must add to the tree.
func (l *large) addRecord(h uint64, member []byte, score float64) uint32 {
	r := l.arena.Alloc(0, member, ScoreBytes, 0)
	l.setScore(r, score)
	l.members.Insert(l.arena, l.hash, h, r)
	l.bytes += l.arena.Bytes(r)
	return uint32(r)
}

func (l *large) rescore(r data.Ref, score float64) {
	l.ranks.Update(l.score(r), l.arena.Key(r), score)
	l.setScore(r, score)
	l.charge()
}

func (l *large) remove(r data.Ref, h uint64) {
	l.ranks.Delete(l.score(r), l.arena.Key(r))
	l.members.Remove(l.arena, l.hash, h, r)
	l.free(r)
	l.charge()
}

// removeRange removes n elements, starting at rank first.
func (l *large) removeRange(first, n int) {
	l.ranks.DeleteRange(first, n, func(_ float64, ref uint32) {
		r := data.Ref(ref)
		h := l.ks.HashOf(l.arena.Key(r))
		l.members.Remove(l.arena, l.hash, h, r)
		l.free(r)
	})
	l.charge()
}

// rankOf returns the number of elements that are less than the bound or, if after is set, less than or equal to it.
func (l *large) rankOf(b *lexBound, after bool) int {
	switch b.limit {
	case minusInf:
		return 0
	case plusInf:
		return l.ranks.Len()
	}
	return l.ranks.RankMember(b.text, after)
}

func (l *large) free(r data.Ref) {
	l.bytes -= l.arena.Bytes(r)
	l.arena.Free(r)
}

// MemBytes implements keyspace.Object.
func (l *large) MemBytes() int64 {
	return int64(unsafe.Sizeof(*l)) + l.members.MemBytes() + int64(l.ranks.MemBytes()) + l.bytes
}

// Release implements keyspace.Object.
func (l *large) Release(n int) (done bool) {
	l.members.Clear(l.arena)
	l.ranks.DeleteRange(0, n, func(_ float64, ref uint32) { l.free(data.Ref(ref)) })
	return l.ranks.Len() == 0
}

// Relocate implements keyspace.Relocator.
func (l *large) Relocate(pos uint64) (next uint64, visited int) {
	return l.members.Relocate(l.arena, pos, func(_, to data.Ref) { l.ranks.Replace(l.score(to), uint32(to)) })
}
