package stream

import (
	"slices"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

// referencePolicy determines what deleting an entry means for the consumer groups that refer to it.
type referencePolicy byte

const (
	policyNotGiven   referencePolicy = iota // the same as keepReferences
	keepReferences                          // KEEPREF leaves the entry pending
	deleteReferences                        // DELREF also removes the entry from the pending entries of all groups
	onlyAcknowledged                        // ACKED spares an entry that some group has not read and acknowledged
)

var policyArg = command.Arg{Name: "condition", Type: command.ArgOneOf, Optional: true, Args: []command.Arg{
	{Name: "keepref", Type: command.ArgPureToken, Token: "KEEPREF"},
	{Name: "delref", Type: command.ArgPureToken, Token: "DELREF"},
	{Name: "acked", Type: command.ArgPureToken, Token: "ACKED"},
}}

// parse reports whether arg names a policy, and sets p if so. A second policy is not recognized.
func (p *referencePolicy) parse(arg []byte) bool {
	switch {
	case *p != policyNotGiven:
		return false
	case engine.IsKeyword(arg, "KEEPREF"):
		*p = keepReferences
	case engine.IsKeyword(arg, "DELREF"):
		*p = deleteReferences
	case engine.IsKeyword(arg, "ACKED"):
		*p = onlyAcknowledged
	}
	return *p != policyNotGiven
}

// prepareDeletion applies a policy to the entry with the given ID, which need not exist. It reports whether the entry
// may be deleted.
func (s *Stream) prepareDeletion(id ID, policy referencePolicy) bool {
	switch policy {
	case onlyAcknowledged:
		isPending := func(g *group) bool { return g.pending.get(id) != nil }
		return !s.isUnread(id) && !slices.ContainsFunc(s.groups, isPending)
	case deleteReferences:
		for _, g := range s.groups {
			if g.pending.get(id) != nil {
				s.acknowledge(g, id)
			}
		}
	default:
	}
	return true
}

// isUnread reports whether some group has not yet reached the given ID.
func (s *Stream) isUnread(id ID) bool {
	return slices.ContainsFunc(s.groups, func(g *group) bool { return id.Compare(g.lastDelivered) > 0 })
}
