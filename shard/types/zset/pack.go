package zset

import (
	"bytes"

	"github.com/troupedb/troupe/shard/data/listpack"
	"github.com/troupedb/troupe/shard/data/num"
)

// The small encoding is a listpack of elements in order, each a member followed by its score. The offset of an element
// is the offset of its member.

func packNext(p listpack.Pack, off int) int { return p.Next(off + listpack.SizeAt(p[off:])) }

func packScore(p listpack.Pack, off int) float64 {
	return parseScoreText(p.Get(off + listpack.SizeAt(p[off:])))
}

// packStep returns the score of the element at off and the offset of the next element, which is p.End() after the last
// one.
func packStep(p listpack.Pack, off int) (score float64, next int) {
	rest := p[off+listpack.SizeAt(p[off:]):]
	if v := listpack.ValueAt(rest); v.IsInt() {
		score = float64(v.Int)
	} else {
		score = parseScoreText(v)
	}
	return score, len(p) - len(rest) + listpack.SizeAt(rest)
}

func parseScoreText(v listpack.Value) float64 {
	if v.IsInt() {
		return float64(v.Int)
	}
	score, ok := num.ParseFloat(v.Str)
	if !ok {
		panic("zset: a score in a listpack is not a number")
	}
	return score
}

// appendScoreText appends a score in the text form stored in a listpack. As in Redis, negative zero is stored as 0.
func appendScoreText(dst []byte, score float64) []byte {
	if score == 0 {
		return append(dst, '0')
	}
	return num.AppendDouble(dst, score)
}

// packInsert inserts an element in order. The member must not be present. text is the score in text form.
func packInsert(p listpack.Pack, member []byte, score float64, text []byte) listpack.Pack {
	off := p.First()
	if off == listpack.None || packCompare(p, p.Prev(p.Last()), score, member) < 0 {
		return p.Append(member).Append(text) // ascending insertion needs no search
	}
	for {
		s, next := packStep(p, off)
		if s > score || s == score && packCompare(p, off, score, member) >= 0 {
			return p.InsertBefore(off, member).InsertAfter(off, text)
		}
		off = next
	}
}

// packCompare compares the element at off with (score, member).
func packCompare(p listpack.Pack, off int, score float64, member []byte) int {
	switch s := packScore(p, off); {
	case s < score:
		return -1
	case s > score:
		return 1
	}
	var scratch [num.MaxIntLen]byte
	return bytes.Compare(textOf(p.Get(off), &scratch), member)
}

// textOf returns the bytes of v. An integer is formatted into scratch.
func textOf(v listpack.Value, scratch *[num.MaxIntLen]byte) []byte {
	if v.IsInt() {
		return num.AppendInt(scratch[:0], v.Int)
	}
	return v.Str
}

func packDelete(p listpack.Pack, off int) listpack.Pack { return p.Delete(off, 2) }
