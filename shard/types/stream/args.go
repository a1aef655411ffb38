package stream

import (
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

const (
	// ErrID is the reply to a malformed ID.
	ErrID reply.Error = "ERR Invalid stream ID specified as stream command argument"

	errStartID reply.Error = "ERR invalid start ID for the interval"
	errEndID   reply.Error = "ERR invalid end ID for the interval"
)

// find returns the key's stream, or nil if the key does not exist. If the key holds another type, it writes the error.
func find(c *engine.Ctx) (s *Stream, ok bool) {
	s, _, ok = engine.Object[*Stream](c)
	return s, ok
}

// findWithGroup returns the key's stream and the group named by argument i. Either is nil if it does not exist. If the
// key holds another type, findWithGroup writes the error.
func findWithGroup(c *engine.Ctx, i int) (s *Stream, g *group, ok bool) {
	if s, ok = find(c); s != nil {
		g = s.groups.find(c.Args[i])
	}
	return s, g, ok
}

// create stores an empty stream at the key, which must not exist.
func create(c *engine.Ctx) *Stream {
	s := newStream(c.KS)
	s.dedup = newDedupState(c.Cfg)
	c.KS.PutObject(&c.Key, 0, s, 0)
	return s
}

// parseIDArg parses argument i as an ID. On failure it writes the error reply.
func parseIDArg(c *engine.Ctx, i int) (id ID, ok bool) {
	if id, ok = ParseID(c.Args[i], 0); !ok {
		c.Out.Error(ErrID)
	}
	return id, ok
}

// parseIDs parses a list of IDs. On failure it writes the error reply.
func parseIDs(c *engine.Ctx, args [][]byte) (ids []ID, ok bool) {
	ids = make([]ID, len(args))
	for i, text := range args {
		if ids[i], ok = ParseID(text, 0); !ok {
			c.Out.Error(ErrID)
			return nil, false
		}
	}
	return ids, true
}

// parseRangeStart parses argument i as the start of a range, which is exclusive if prefixed with "(". On failure it
// writes the error reply.
func parseRangeStart(c *engine.Ctx, i int) (ID, bool) {
	return parseRangeBound(c, i, 0, ID.Next, errStartID)
}

// parseRangeEnd parses argument i as the end of a range, which is exclusive if prefixed with "(". On failure it writes
// the error reply.
func parseRangeEnd(c *engine.Ctx, i int) (ID, bool) {
	return parseRangeBound(c, i, maxID.Seq, ID.prev, errEndID)
}

// parseRangeBound parses argument i as one end of a range. seq is the sequence number to use if the ID has none. For an
// exclusive bound, adjacent returns the next ID inside the range, and errEmpty is the reply if there is none.
func parseRangeBound(
	c *engine.Ctx, i int, seq uint64, adjacent func(ID) (ID, bool), errEmpty reply.Error,
) (id ID, ok bool) {
	text := c.Args[i]
	exclusive := len(text) > 1 && text[0] == '('
	if exclusive {
		id, ok = ParseID(text[1:], seq)
	} else {
		id, ok = parseBound(text, seq)
	}
	if !ok {
		c.Out.Error(ErrID)
		return id, false
	}
	if exclusive {
		if id, ok = adjacent(id); !ok {
			c.Out.Error(errEmpty)
		}
	}
	return id, ok
}

// parseCount parses argument i as a count, treating negative values as 0. On failure it writes the error reply.
func parseCount(c *engine.Ctx, i int) (n int64, ok bool) {
	n, ok = c.Int(i)
	return max(n, 0), ok
}

// parseNumber parses argument i as an integer. On failure it writes errReply.
func parseNumber(c *engine.Ctx, i int, errReply reply.Error) (n int64, ok bool) {
	if n, ok = num.ParseInt(c.Args[i]); !ok {
		c.Out.Error(errReply)
	}
	return n, ok
}

// errNoGroup returns the error for a missing key or group.
func errNoGroup(key, group []byte) reply.Error {
	return reply.Error("NOGROUP No such key '" + reply.Text(key) + "' or consumer group '" + reply.Text(group) + "'")
}

// errNoGroupForKey returns the error for a key that exists but has no such group.
func errNoGroupForKey(key, group []byte) reply.Error {
	return reply.Error("NOGROUP No such consumer group '" + reply.Text(group) + "' for key name '" + reply.Text(key) +
		"'")
}

// MaxName is the maximum length in bytes of a group or consumer name. The limit exists because the undo journal and the
// replication log repeat both names for every pending entry.
const MaxName = 1024

// ErrLongName is the reply to a name longer than MaxName.
const ErrLongName reply.Error = "ERR the name of a consumer group or consumer may have at most 1024 bytes" +
	reply.Undone

// checkName reports whether argument i is a valid group or consumer name, and writes the error if it is not.
func checkName(c *engine.Ctx, i int) bool {
	if len(c.Args[i]) > MaxName {
		c.Out.Error(ErrLongName)
		return false
	}
	return true
}
