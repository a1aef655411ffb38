package stream

import (
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/feed"
)

// This file rewrites stream commands for downstream Redis servers, which replicate from Troupe. A downstream server has
// its own clock and its own stream node sizes, so IDs, times and trim lengths must be made explicit.

// ExactTrimArgs returns the XTRIM options that trim a stream to exactly the current length of s.
func (s *Stream) ExactTrimArgs() [][]byte {
	return [][]byte{[]byte("MAXLEN"), []byte("="), num.AppendInt(nil, int64(s.entries.n))}
}

// ExactAddArgs rewrites the arguments of an XADD that was just applied to s, so that replaying it gives the same
// result. It substitutes the generated ID and an exact trim length. Both argument lists start after the key.
func (s *Stream) ExactAddArgs(args [][]byte) (exact [][]byte) {
	for {
		switch arg := args[0]; {
		case engine.IsKeyword(arg, "NOMKSTREAM"):
			args = args[1:]
		case engine.IsKeyword(arg, "LIMIT"):
			args = args[2:]
		case engine.IsKeyword(arg, "MAXLEN"), engine.IsKeyword(arg, "MINID"):
			if sign := string(args[1]); sign == "~" || sign == "=" {
				args = args[1:]
			}
			exact, args = s.ExactTrimArgs(), args[2:]
		default:
			return append(append(exact, s.last.Append(nil)), args[1:]...)
		}
	}
}

// PropagateDeliveries calls emit with the commands that reproduce a read or claim by one consumer. changed lists the
// stream parts that the read or claim modified.
func (s *Stream) PropagateDeliveries(key []byte, changed []feed.Part, emit func(name string, args ...[]byte)) {
	var implied [][][]byte // XGROUP arguments that are unnecessary if an XCLAIM is emitted
	claimed := false
	for _, c := range changed {
		p, _ := parsePart(c.Name)
		switch g := s.groups.find(p.group); {
		case p.subkind == groupState:
			implied = append(implied, [][]byte{[]byte("SETID"), key, p.group, g.lastDelivered.Append(nil),
				[]byte("ENTRIESREAD"), num.AppendInt(nil, g.entriesRead)})
		case p.subkind == groupConsumer:
			if c.New {
				implied = append(implied, [][]byte{[]byte("CREATECONSUMER"), key, p.group, p.consumer})
			}
		case g.pending.get(p.id) == nil:
			emit("XACK", key, p.group, p.id.Append(nil))
		default:
			d := g.pending.get(p.id)
			claimed = true
			emit("XCLAIM", key, p.group, []byte(g.byNumber[d.consumerNum].name), []byte("0"), p.id.Append(nil),
				[]byte("TIME"), num.AppendInt(nil, d.time), []byte("RETRYCOUNT"), num.AppendInt(nil, d.count),
				[]byte("FORCE"), []byte("JUSTID"), []byte("LASTID"), g.lastDelivered.Append(nil))
		}
	}
	if !claimed {
		for _, args := range implied {
			emit("XGROUP", args...)
		}
	}
}
