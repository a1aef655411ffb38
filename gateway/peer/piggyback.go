package peer

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
)

// A piggybacked message is a topic message that is sent immediately before a reply or saga response on the same
// connection. The requesting node therefore learns of a command's side effects before its client receives the reply.

// Piggybacker supplies piggybacked messages. Its methods are called on event loops.
type Piggybacker interface {
	// Begin is called before serving requests from a node, and returns false if there will be nothing to piggyback. If
	// it returns true, Next is called for each reply and returns the message to send with that reply, or nil. End is
	// called after the last reply.
	Begin(to topology.MemberNumber) bool
	Next(to topology.MemberNumber) (Topic, []byte)
	End(to topology.MemberNumber)
	// OutboundLost is called when a connection that carried piggybacked messages to a node has closed. InboundLost is
	// the counterpart on the receiving node. In both cases the last messages may have been lost.
	OutboundLost(to topology.MemberNumber)
	InboundLost(from topology.MemberNumber)
}

// piggybackState is the piggybacking state of an inbound connection.
type piggybackState struct {
	active Piggybacker // non-nil between a successful Begin and End
	used   bool        // the connection has carried a message from the Piggybacker
}

func (p *piggybackState) begin(source Piggybacker, to topology.MemberNumber) {
	if source != nil && source.Begin(to) {
		p.active = source
	}
}

func (p *piggybackState) end(to topology.MemberNumber) {
	if source := p.active; source != nil {
		p.active = nil
		source.End(to)
	}
}

// insertPiggyback inserts a piggybacked message before the frame that begins at start.
func insertPiggyback(out []byte, start int, t Topic, content []byte) []byte {
	var buf [128]byte
	encoded, _ := beginFrame(buf[:0], kindPiggyback, 0)
	encoded = append(append(encoded, byte(t)), content...)
	finishFrame(encoded, 0)
	return slices.Insert(out, start, encoded...)
}
