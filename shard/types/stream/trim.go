package stream

import (
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

const (
	errTwoTrims             reply.Error = "ERR syntax error, MAXLEN and MINID options at the same time are not compatible"
	errMaxLen               reply.Error = "ERR The MAXLEN argument must be >= 0."
	errLimit                reply.Error = "ERR The LIMIT argument must be >= 0."
	errLimitWithoutStrategy reply.Error = "ERR syntax error, LIMIT cannot be used without specifying a trimming strategy"
	errNoTrim               reply.Error = "ERR syntax error, XTRIM must be called with a trimming strategy"
	errLimitWithoutApprox   reply.Error = "ERR syntax error, LIMIT cannot be used without the special ~ option"
)

// The ways to trim.
const (
	trimNone = iota
	trimMaxLen
	trimMinID
)

// trim is which entries XTRIM and XADD remove.
type trim struct {
	by       int
	approx   bool // whole nodes only
	maxLen   int64
	minID    ID
	limit    int64 // at most about so many, 0: any number
	hasLimit bool  // the limit
}

// An approximate trim without a LIMIT removes at most as many entries as so many nodes have.
const (
	limitNodes   = 100
	limitDefault = 10_000
	limitMax     = 1_000_000
)

// option reads an option at argument i, or writes the error. next is the argument behind it, i if this is
// none.
func (t *trim) parseOption(c *engine.Ctx, i int) (next int, ok bool) {
	more := len(c.Args) - 1 - i
	switch {
	case more > 0 && c.ArgIs(i, "MAXLEN"):
		if i, ok = t.threshold(c, i, trimMaxLen); !ok {
			return i, false
		}
		if t.maxLen, ok = c.Int(i); ok && t.maxLen < 0 {
			c.Out.Error(errMaxLen)
			return i, false
		}
		return i + 1, ok
	case more > 0 && c.ArgIs(i, "MINID"):
		if i, ok = t.threshold(c, i, trimMinID); !ok {
			return i, false
		}
		t.minID, ok = parseIDArg(c, i)
		return i + 1, ok
	case more > 0 && c.ArgIs(i, "LIMIT"):
		t.hasLimit = true
		if t.limit, ok = c.Int(i + 1); ok && t.limit < 0 {
			c.Out.Error(errLimit)
			return i, false
		}
		return i + 2, ok
	}
	return i, true
}

// threshold returns the argument with the threshold of the option i.
func (t *trim) threshold(c *engine.Ctx, i, by int) (at int, ok bool) {
	if t.by != trimNone {
		c.Out.Error(errTwoTrims)
		return i, false
	}
	i++
	exact := string(c.Args[i]) == "="
	if t.by, t.approx = by, string(c.Args[i]) == "~"; (t.approx || exact) && i+1 < len(c.Args) {
		return i + 1, true
	}
	t.approx = false
	return i, true
}

// check completes the options, or writes the error.
func (t *trim) check(c *engine.Ctx) bool {
	switch {
	case t.limit != 0 && t.by == trimNone:
		c.Out.Error(errLimitWithoutStrategy)
		return false
	case !t.approx && c.Cfg.HasUpstream(): // a master turns ~ into =, and leaves its LIMIT standing
		t.limit = 0
	case t.hasLimit && !t.approx:
		c.Out.Error(errLimitWithoutApprox)
		return false
	case t.approx && !t.hasLimit:
		if t.limit = int64(c.Cfg.StreamMaxEntries) * limitNodes; t.limit <= 0 {
			t.limit = limitDefault
		}
		t.limit = min(t.limit, limitMax)
	}
	return true
}

// trim removes entries, and returns how many.
func (t *trim) run(s *Stream) (removed int64) {
	for len(s.entries.all) > 0 && (t.by == trimMinID || t.by == trimMaxLen && int64(s.entries.n) > t.maxLen) {
		n := &s.entries.all[0]
		count := int64(n.count)
		if t.limit > 0 && removed+count > t.limit {
			break
		}
		excess := min(count, int64(s.entries.n)-t.maxLen)
		if t.by == trimMinID {
			excess = s.entries.countBefore(n, t.minID)
		}
		if t.approx && (excess < count || t.by == trimMinID && n.last.Compare(t.minID) >= 0) {
			break
		}
		if excess > 0 {
			s.removeFirst(int(excess))
			removed += excess
		}
		if excess < count {
			break
		}
	}
	return removed
}

// before returns how many entries of a node are before id.
func (s *nodes) countBefore(n *node, id ID) (count int64) {
	r := s.read(n)
	for e, ok := r.next(); ok && e.ID.Compare(id) < 0; e, ok = r.next() {
		count++
	}
	return count
}
