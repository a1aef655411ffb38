package zset

import (
	"slices"

	"github.com/troupedb/troupe/shard/data/listpack"
)

// Scores finds scores in a sorted set again and again, until that changes. It reads a listpack
// once, through which Seek goes from its beginning each time.
type ScoreSeeker struct {
	z    *ZSet
	list []ScoreOffset
}

// ScoreAt is where a listpack has a score.
type ScoreOffset struct {
	score float64
	off   int
}

// Scores returns Scores for z, in the memory of list, which is empty.
func (z *ZSet) ScoreSeeker(list []ScoreOffset) ScoreSeeker {
	if z.large == nil {
		for off := listpack.Start; off < z.pack.End(); {
			score, next := packStep(z.pack, off)
			list, off = append(list, ScoreOffset{score, off}), next
		}
	}
	return ScoreSeeker{z, list}
}

// Seek is ZSet.Seek.
func (s *ScoreSeeker) Seek(score float64) Cursor {
	if s.z.large != nil {
		return s.z.Seek(score)
	}
	i, _ := slices.BinarySearchFunc(s.list, score, func(at ScoreOffset, score float64) int {
		if at.score < score {
			return -1
		}
		return 1
	})
	if i == len(s.list) {
		return Cursor{z: s.z, off: listpack.None}
	}
	return Cursor{z: s.z, off: s.list[i].off}
}
