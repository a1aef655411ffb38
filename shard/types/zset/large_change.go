package zset

import "github.com/troupedb/troupe/shard/data"

// The changes of a large sorted set that a key has: each is reported first.

// Add adds a member that is not there; hash is its hash.
func (l *large) Add(hash uint64, member []byte, score float64) {
	l.ks.WillSet(l, hash, member, 0)
	l.insert(hash, member, score)
}

// Rescore changes the score of the member at a place.
func (l *large) Rescore(at Position, member []byte, score float64) {
	l.ks.WillSet(l, at.hash, member, at.ref)
	l.rescore(at.ref, score)
}

// Remove removes the member at a place.
func (l *large) Remove(at Position, member []byte) {
	l.ks.WillSet(l, at.hash, member, at.ref)
	l.remove(at.ref, at.hash)
}

// RemoveRange removes n elements from rank first on.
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
