package timeseries

import (
	"bytes"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// The two ends of a rule each have a link to the other. A rule is void unless both links exist, so a series can be
// deleted, overwritten or evicted without a change to any other key. Writes remove the void links that they meet.

// Role tells which end of a rule a link points to.
type Role byte

// The roles.
const (
	Source      Role = 's'
	Destination Role = 'd'
)

// Opposite returns the role of the rule's other end.
func (r Role) Opposite() Role { return Source + Destination - r }

// Arg returns the role as the argument of a step.
func (r Role) Arg() []byte { return []byte{byte(r)} }

// Link is the key at the other end of a rule.
type Link struct {
	Role Role
	Key  []byte
}

// MaxLinkBytes limits the keys of a rule, because each destination stores that of its source.
const MaxLinkBytes = 4 << 10

// ErrLongLink is the error for a key that exceeds MaxLinkBytes.
const ErrLongLink reply.Error = "ERR TSDB: the keys of a compaction rule can have at most 4096 bytes" + reply.Undone

// HasLinks reports whether the series is an end of any rule, which may be void.
func (s *Series) HasLinks() bool { return s.source != nil || len(s.rules) > 0 }

func (s *Series) hasLink(role Role, key []byte) bool {
	if role == Source {
		return s.source != nil && bytes.Equal(s.source, key)
	}
	return s.ruleTo(key) != nil
}

func (s *Series) unlink(role Role, key []byte) {
	switch {
	case !s.hasLink(role, key):
	case role == Source:
		s.setSource(nil)
	default:
		s.dropRule(s.ruleTo(key).number)
	}
}

// ~tslinks <key> replies with the links of a series; see ParseLinks.
var stepLinksSpec = step(863, "~tslinks", 2, command.ReadOnly)

func stepLinks(c *engine.Ctx) {
	s, ok := find(c)
	if !ok {
		return
	}
	c.Out.Array(1 + len(s.rules))
	if s.source == nil {
		c.Out.Null()
	} else {
		c.Out.Bulk(s.source)
	}
	for _, r := range s.rules {
		c.Out.Bulk(r.destination)
	}
}

// ParseLinks decodes the reply of ~tslinks, to which the result refers. The link to the source comes first.
func ParseLinks(resp []byte) (links []Link, err reply.Error) {
	header, rest := reply.Parse(resp)
	if header.IsError() {
		return nil, reply.Error(header.Bulk)
	}
	for role := Source; len(rest) > 0; role = Destination {
		var key reply.Value
		key, rest = reply.Parse(rest)
		if key.Bulk != nil {
			links = append(links, Link{role, key.Bulk})
		}
	}
	return links, ""
}

// These steps apply to the link of <key> to <other>. They reply with 1 if it exists, and otherwise with 0.
//
//	~tshaslink <key> <role> <other>           changes nothing
//	~tsunlink <key> <role> <other> [<event>]  removes it
//	~tsrelink <key> <role> <other> <new>      points it to the new name of the other end
var (
	stepHasLinkSpec = step(864, "~tshaslink", 4, command.ReadOnly)
	stepUnlinkSpec  = step(865, "~tsunlink", -4, command.Write)
	stepRelinkSpec  = step(866, "~tsrelink", 5, command.Write)
)

// findLink writes the reply of a step on a link.
func findLink(c *engine.Ctx) (s *Series, l Link, found bool) {
	s, _ = lookup(c)
	l = Link{Role(c.Args[2][0]), c.Args[3]}
	found = s != nil && s.hasLink(l.Role, l.Key)
	c.Out.Int(int64(flag(found)))
	return s, l, found
}

func stepHasLink(c *engine.Ctx) { findLink(c) }

func stepUnlink(c *engine.Ctx) {
	s, l, found := findLink(c)
	if !found {
		return
	}
	s.unlink(l.Role, l.Key)
	if len(c.Args) > 4 {
		c.Changed(engine.NotifyModule, string(c.Args[4]))
	}
}

func stepRelink(c *engine.Ctx) {
	s, l, found := findLink(c)
	if !found {
		return
	}
	name := copyKey(c.Args[4])
	if l.Role == Source {
		s.setSource(name)
	} else {
		s.unlink(Destination, name) // The series that had this name is overwritten.
		r := *s.ruleTo(l.Key)
		r.destination = name
		s.putRule(r)
	}
	changedQuietly(c)
}
