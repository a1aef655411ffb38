package zset

import (
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// rangeBy selects whether the bounds of a range query are ranks, scores or strings.
type rangeBy int

const (
	byRank rangeBy = iota
	byScore
	byLex
)

// rangeQuery holds the parsed arguments of ZRANGE and its variants, which have the form "key bound bound [option …]".
type rangeQuery struct {
	by         rangeBy
	reverse    bool
	fixed      bool // by and reverse are implied by the command and cannot be given as options
	store      bool // for ZRANGESTORE
	withScores bool

	hasRangeType  bool // BYSCORE or BYLEX was given
	offset, count int64
	start, stop   int64
	scores        scoreRange
	members       lexRange
}

const (
	errLimitByRank reply.Error = "ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX"
	errScoresByLex reply.Error = "ERR syntax error, WITHSCORES not supported in combination with BYLEX"
)

// parse parses the arguments. On failure it writes the error reply.
func (q *rangeQuery) parse(c *engine.Ctx) (ok bool) {
	q.count = -1
	for i := 4; i < len(c.Args); i++ {
		switch {
		case !q.store && c.ArgIs(i, "WITHSCORES"):
			q.withScores = true
		case c.ArgIs(i, "LIMIT") && i+2 < len(c.Args):
			if q.offset, ok = c.Int(i + 1); !ok {
				return false
			}
			if q.count, ok = c.Int(i + 2); !ok {
				return false
			}
			i += 2
		case q.fixed || !q.parseOption(c, i):
			c.Out.Error(reply.ErrSyntax)
			return false
		}
	}
	if q.count != -1 && q.by == byRank { // as in Redis, a LIMIT with a count of -1 is accepted and ignored
		c.Out.Error(errLimitByRank)
		return false
	}
	if q.withScores && q.by == byLex {
		c.Out.Error(errScoresByLex)
		return false
	}
	return q.parseBounds(c)
}

// parseOption parses an option that only ZRANGE and ZRANGESTORE accept: REV, or one of BYSCORE and BYLEX.
func (q *rangeQuery) parseOption(c *engine.Ctx, i int) bool {
	switch {
	case c.ArgIs(i, "REV") && !q.reverse:
		q.reverse = true
	case c.ArgIs(i, "BYLEX") && !q.hasRangeType:
		q.by, q.hasRangeType = byLex, true
	case c.ArgIs(i, "BYSCORE") && !q.hasRangeType:
		q.by, q.hasRangeType = byScore, true
	default:
		return false
	}
	return true
}

func (q *rangeQuery) parseBounds(c *engine.Ctx) (ok bool) {
	low, high := 2, 3
	if q.reverse && q.by != byRank {
		low, high = high, low
	}
	switch q.by {
	case byScore:
		if q.scores, ok = parseScoreRange(c.Args[low], c.Args[high]); !ok {
			c.Out.Error(reply.ErrMinMaxFloat)
		}
	case byLex:
		if q.members, ok = parseLexRange(c.Args[low], c.Args[high]); !ok {
			c.Out.Error(reply.ErrMinMaxLex)
		}
	default:
		if q.start, ok = c.Int(low); ok {
			q.stop, ok = c.Int(high)
		}
	}
	return ok
}

// window returns the elements of z that the query selects.
func (q *rangeQuery) window(z *ZSet) Window {
	switch q.by {
	case byScore:
		return z.scoreWindow(&q.scores).limit(q.offset, q.count, q.reverse)
	case byLex:
		return z.lexWindow(&q.members, q.reverse).limit(q.offset, q.count, q.reverse)
	}
	return z.rankWindow(q.start, q.stop, q.reverse)
}

// writeRange runs a range query and writes its reply.
func writeRange(c *engine.Ctx, q rangeQuery) {
	if !q.parse(c) {
		return
	}
	z, r, ok := find(c)
	switch {
	case !ok:
	case r == 0:
		c.Out.Array(0)
	default:
		if w := q.window(&z); !c.ExceedsBudget(w.N) {
			writeWindow(c, &z, w, q.reverse, q.withScores)
		}
	}
}
