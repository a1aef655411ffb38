package list

import (
	"math"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var lposSpec = command.Spec{
	Name:       "lpos",
	Number:     128,
	Group:      command.GroupList,
	Since:      "6.0.6",
	Summary:    "Returns the indexes at which a value occurs in a list",
	Complexity: "O(N), where N is the number of elements compared",
	Arity:      -3,
	Flags:      command.ReadOnly,
	ACL:        command.CatList,
	Keys:       command.Key1(command.RO | command.Access),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "element", Type: command.ArgString},
		{Name: "rank", Type: command.ArgInteger, Token: "RANK", Optional: true},
		{Name: "num-matches", Type: command.ArgInteger, Token: "COUNT", Optional: true},
		{Name: "len", Type: command.ArgInteger, Token: "MAXLEN", Optional: true},
	},
}

// posQuery holds the parsed options of LPOS.
type posQuery struct {
	rank     int64 // the first match to return, counting from 1
	from     end
	count    int64 // number of matches to return; 0 means all
	hasCount bool  // COUNT was given, so the reply is an array
	maxLen   int64 // number of elements to compare; 0 means all
}

func lpos(c *engine.Ctx) {
	q, ok := posOptions(c)
	if !ok {
		return
	}
	l, r, ok := find(c)
	if !ok || r != 0 && c.ExceedsBudget(int(q.maxCompared(int64(l.Len())))) {
		return
	}
	var scratch [16]int64
	found := scratch[:0]
	if r != 0 {
		found = l.positions(&q, c.Args[2], found)
	}
	switch {
	case q.hasCount:
		c.Out.Array(len(found))
		for _, i := range found {
			c.Out.Int(i)
		}
	case len(found) > 0:
		c.Out.Int(found[0])
	default:
		c.Out.Null()
	}
}

// posOptions parses the options of LPOS. On failure it writes the error reply.
func posOptions(c *engine.Ctx) (q posQuery, ok bool) {
	q = posQuery{rank: 1, count: 1}
	for i := 3; i < len(c.Args); i += 2 {
		switch {
		case i+1 == len(c.Args):
			c.Out.Error(reply.ErrSyntax)
			return q, false
		case c.ArgIs(i, "RANK"):
			ok = q.parseRank(c, i+1)
		case c.ArgIs(i, "COUNT"):
			q.hasCount = true
			q.count, ok = nonNegativeArg(c, i+1, errPosCount)
		case c.ArgIs(i, "MAXLEN"):
			q.maxLen, ok = nonNegativeArg(c, i+1, errPosMaxLen)
		default:
			c.Out.Error(reply.ErrSyntax)
			return q, false
		}
		if !ok {
			return q, false
		}
	}
	return q, true
}

// parseRank parses the RANK argument. On failure it writes the error reply.
func (q *posQuery) parseRank(c *engine.Ctx, i int) (ok bool) {
	if q.rank, q.from, ok = directedArg(c, i); ok && q.rank == 0 {
		c.Out.Error(errPosRank)
		return false
	}
	return ok
}

// directedArg parses argument i as an integer whose sign selects the end to start from, and returns its magnitude. On
// failure it writes the error reply.
func directedArg(c *engine.Ctx, i int) (n int64, from end, ok bool) {
	if n, ok = c.Int(i); ok && n == math.MinInt64 {
		c.Out.Error(errNotNegatable)
		return 0, left, false
	}
	if n < 0 {
		return -n, right, ok
	}
	return n, left, ok
}

// nonNegativeArg parses argument i as a non-negative integer. On failure it writes errReply.
func nonNegativeArg(c *engine.Ctx, i int, errReply reply.Error) (int64, bool) {
	n, ok := num.ParseInt(c.Args[i])
	if !ok || n < 0 {
		c.Out.Error(errReply)
		return 0, false
	}
	return n, true
}

// maxCompared returns the number of elements to examine in a list of the given length.
func (q *posQuery) maxCompared(length int64) int64 {
	if q.maxLen > 0 {
		return min(length, q.maxLen)
	}
	return length
}

// positions appends to found the indexes of the matches that q selects.
func (l *List) positions(q *posQuery, text []byte, found []int64) []int64 {
	want, length := newNeedle(text), int64(l.Len())
	matches := int64(0)
	limit := q.maxCompared(length)
	cur := l.cursorFrom(q.from)
	for i := int64(0); i < limit; i++ {
		if want.matches(cur.Value()) {
			matches++
			if matches >= q.rank {
				found = append(found, q.index(i, length))
			}
			if q.count > 0 && matches-q.rank+1 >= q.count {
				break
			}
		}
		cur.step(q.from)
	}
	return found
}

// index converts the i-th element examined to an index from the head of the list.
func (q *posQuery) index(i, length int64) int64 {
	if q.from == right {
		return length - 1 - i
	}
	return i
}
