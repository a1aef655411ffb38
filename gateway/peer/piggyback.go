package peer

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
)

// A rider is a message on a topic that travels right before a reply or an answer, on the same stream. So the node that has
// asked hears of what a command has caused before its client has the reply.

// Riders has messages that may travel so. Its methods are called on event loops.
type Piggybacker interface {
	// Board tells that requests of a node are served now; false: nothing will ride. After true, Take returns the message
	// that goes with a reply, nil if there is none, and Alight must follow.
	Begin(to topology.MemberNumber) bool
	Next(to topology.MemberNumber) (Topic, []byte)
	End(to topology.MemberNumber)
	// Dropped tells that a stream has ended on which riders went to a node, and Missed one on which they may have come
	// from it. The last of them may be lost.
	OutboundLost(to topology.MemberNumber)
	InboundLost(from topology.MemberNumber)
}

// rides is what a stream that is served knows of riders.
type piggybackState struct {
	active Piggybacker // while Board has said true, else nil
	used   bool        // the stream has had one of Riders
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

// insertRider inserts a rider before the frame that begins at start.
func insertPiggyback(out []byte, start int, t Topic, content []byte) []byte {
	var buf [128]byte
	encoded, _ := beginFrame(buf[:0], kindPiggyback, 0)
	encoded = append(append(encoded, byte(t)), content...)
	finishFrame(encoded, 0)
	return slices.Insert(out, start, encoded...)
}
