package zset

import "github.com/troupedb/troupe/shard/data"

// The methods below modify a large sorted set that is stored at a key. Each reports the change to the keyspace before
// making it.

// Add adds a member, which must not be present. hash is the member's hash.
func (l *large) Add(hash uint64, member []byte, score float64) {
	l.ks.WillSet(l, hash, member, 0)
	l.insert(hash, member, score)
}

// Rescore changes the score of the member at the given position.
func (l *large) Rescore(pos Position, member []byte, score float64) {
	l.ks.WillSet(l, pos.hash, member, pos.ref)
	l.rescore(pos.ref, score)
}

// Remove removes the member at the given position.
func (l *large) Remove(pos Position, member []byte) {
	l.ks.WillSet(l, pos.hash, member, pos.ref)
	l.remove(pos.ref, pos.hash)
}

// RemoveRange removes n elements, starting at rank first.
func (l *large) RemoveRange(first, n int) {
	if l.ks.Observed() {
		it := l.ranks.At(first)
		for range n {
			member := l.Member(it.Ref())
			l.ks.WillSet(l, l.ks.HashOf(member), member, data.Ref(it.Ref()))
			it.Next()
		}
	}
	l.removeRange(first, n)
}
