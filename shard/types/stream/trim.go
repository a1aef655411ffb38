package stream

import (
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

const (
	errTwoTrims reply.Error = "ERR syntax error, MAXLEN and MINID options at the same time are not " +
		"compatible"
	errMaxLen               reply.Error = "ERR The MAXLEN argument must be >= 0."
	errLimit                reply.Error = "ERR The LIMIT argument must be >= 0."
	errLimitWithoutStrategy reply.Error = "ERR syntax error, LIMIT cannot be used without specifying a trimming " +
		"strategy"
	errNoTrim             reply.Error = "ERR syntax error, XTRIM must be called with a trimming strategy"
	errLimitWithoutApprox reply.Error = "ERR syntax error, LIMIT cannot be used without the special ~ option"
)

// Trimming strategies.
const (
	trimNone = iota
	trimMaxLen
	trimMinID
)

// trim holds the trimming options of XTRIM and XADD.
type trim struct {
	strategy int
	approx   bool // remove whole nodes only
	maxLen   int64
	minID    ID
	limit    int64 // approximate maximum number of entries to remove; 0 means no limit
	hasLimit bool  // LIMIT was given
	policy   referencePolicy
}

// Without LIMIT, an approximate trim removes at most limitNodes × stream-node-max-entries entries, and never more than
// limitMax. If that setting is 0, it removes at most limitDefault entries.
const (
	limitNodes   = 100
	limitDefault = 10_000
	limitMax     = 1_000_000
)

// parseOption parses the trimming option at argument i and returns the index of the next argument, or i if this is not
// a trimming option. On failure it writes the error reply.
func (t *trim) parseOption(c *engine.Ctx, i int) (next int, ok bool) {
	remaining := len(c.Args) - 1 - i
	switch {
	case remaining > 0 && c.ArgIs(i, "MAXLEN"):
		if i, ok = t.parseStrategy(c, i, trimMaxLen); !ok {
			return i, false
		}
		if t.maxLen, ok = c.Int(i); ok && t.maxLen < 0 {
			c.Out.Error(errMaxLen)
			return i, false
		}
		return i + 1, ok
	case remaining > 0 && c.ArgIs(i, "MINID"):
		if i, ok = t.parseStrategy(c, i, trimMinID); !ok {
			return i, false
		}
		t.minID, ok = parseIDArg(c, i)
		return i + 1, ok
	case remaining > 0 && c.ArgIs(i, "LIMIT"):
		t.hasLimit = true
		if t.limit, ok = c.Int(i + 1); ok && t.limit < 0 {
			c.Out.Error(errLimit)
			return i, false
		}
		return i + 2, ok
	case t.policy.parse(c.Args[i]):
		return i + 1, true
	}
	return i, true
}

// parseStrategy records the strategy that the option at argument i selects, and parses the optional "=" or "~" after
// it. It returns the index of the threshold argument.
func (t *trim) parseStrategy(c *engine.Ctx, i, strategy int) (next int, ok bool) {
	if t.strategy != trimNone {
		c.Out.Error(errTwoTrims)
		return i, false
	}
	i++
	exact := string(c.Args[i]) == "="
	if t.strategy, t.approx = strategy, string(c.Args[i]) == "~"; (t.approx || exact) && i+1 < len(c.Args) {
		return i + 1, true
	}
	t.approx = false
	return i, true
}

// check validates the options and fills in defaults. On failure it writes the error reply.
func (t *trim) check(c *engine.Ctx) bool {
	switch {
	case t.limit != 0 && t.strategy == trimNone:
		c.Out.Error(errLimitWithoutStrategy)
		return false
	case !t.approx && c.Cfg.HasUpstream(): // an upstream Redis rewrites ~ to = but keeps LIMIT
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

// run trims the stream and returns the number of entries removed.
func (t *trim) run(s *Stream) (removed int64) {
	if t.strategy != trimNone && t.policy > keepReferences {
		return t.runByEntry(s)
	}
	for len(s.entries.list) > 0 &&
		(t.strategy == trimMinID || t.strategy == trimMaxLen && int64(s.entries.n) > t.maxLen) {
		n := &s.entries.list[0]
		count := int64(n.count)
		if t.limit > 0 && removed+count > t.limit {
			break
		}
		excess := min(count, int64(s.entries.n)-t.maxLen)
		if t.strategy == trimMinID {
			excess = s.entries.countBefore(n, t.minID)
		}
		if t.approx && (excess < count || t.strategy == trimMinID && n.last.Compare(t.minID) >= 0) {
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

// runByEntry implements run for the policies that examine each entry. An entry that must be spared does not end the
// trimming, so entries can be removed from the middle of the stream. As in Redis, "~" only enables the limit.
func (t *trim) runByEntry(s *Stream) (removed int64) {
	var ids []ID
	for i := 0; i < len(s.entries.list); {
		n, nodes := &s.entries.list[i], len(s.entries.list)
		if t.limit > 0 && removed+int64(n.count) > t.limit {
			break
		}
		ids = s.entries.appendIDs(ids[:0], n)
		for _, id := range ids {
			if t.isReached(s, id) || t.policy == onlyAcknowledged && s.isUnread(id) {
				return removed
			}
			if s.prepareDeletion(id, t.policy) {
				s.remove(id)
				removed++
			}
		}
		if len(s.entries.list) == nodes {
			i++
		}
	}
	return removed
}

// isReached reports whether trimming ends before the entry with the given ID.
func (t *trim) isReached(s *Stream, id ID) bool {
	if t.strategy == trimMinID {
		return id.Compare(t.minID) >= 0
	}
	return int64(s.entries.n) <= t.maxLen
}

// appendIDs appends the IDs of a node's entries.
func (s *nodes) appendIDs(dst []ID, n *node) []ID {
	r := s.read(n)
	for e, ok := r.next(); ok; e, ok = r.next() {
		dst = append(dst, e.ID)
	}
	return dst
}

// countBefore returns the number of entries in a node whose IDs are less than id.
func (s *nodes) countBefore(n *node, id ID) (count int64) {
	r := s.read(n)
	for e, ok := r.next(); ok && e.ID.Compare(id) < 0; e, ok = r.next() {
		count++
	}
	return count
}
