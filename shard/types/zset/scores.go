package zset

import (
	"slices"

	"github.com/troupedb/troupe/shard/data/listpack"
)

// ScoreSeeker speeds up repeated seeks in a sorted set, and is valid until the set is modified. It decodes a listpack
// only once, whereas ZSet.Seek scans it from the start on every call.
type ScoreSeeker struct {
	z    *ZSet
	list []ScoreOffset
}

// ScoreOffset is the score and listpack offset of one element.
type ScoreOffset struct {
	score float64
	off   int
}

// ScoreSeeker returns a ScoreSeeker for z. It reuses the memory of list, which must be empty.
func (z *ZSet) ScoreSeeker(list []ScoreOffset) ScoreSeeker {
	if z.large == nil {
		for off := listpack.Start; off < z.pack.End(); {
			score, next := packStep(z.pack, off)
			list, off = append(list, ScoreOffset{score, off}), next
		}
	}
	return ScoreSeeker{z, list}
}

// Seek is equivalent to ZSet.Seek.
func (s *ScoreSeeker) Seek(score float64) Cursor {
	if s.z.large != nil {
		return s.z.Seek(score)
	}
	i, _ := slices.BinarySearchFunc(s.list, score, func(e ScoreOffset, score float64) int {
		if e.score < score {
			return -1
		}
		return 1
	})
	if i == len(s.list) {
		return Cursor{z: s.z, off: listpack.None}
	}
	return Cursor{z: s.z, off: s.list[i].off}
}
