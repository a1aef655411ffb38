package zset

import (
	"slices"

	"github.com/troupedb/troupe/shard/data/listpack"
)

// Scores finds scores in a sorted set again and again, until that changes. It reads a listpack
// once, through which Seek goes from its beginning each time.
type Scores struct {
	z    *ZSet
	list []ScoreAt
}

// ScoreAt is where a listpack has a score.
type ScoreAt struct {
	score float64
	off   int
}

// Scores returns Scores for z, in the memory of list, which is empty.
func (z *ZSet) Scores(list []ScoreAt) Scores {
	if z.large == nil {
		for off := listpack.Start; off < z.pack.End(); {
			score, next := packStep(z.pack, off)
			list, off = append(list, ScoreAt{score, off}), next
		}
	}
	return Scores{z, list}
}

// Seek is ZSet.Seek.
func (s *Scores) Seek(score float64) Cursor {
	if s.z.large != nil {
		return s.z.Seek(score)
	}
	i, _ := slices.BinarySearchFunc(s.list, score, func(at ScoreAt, score float64) int {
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
