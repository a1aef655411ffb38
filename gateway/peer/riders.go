package peer

import (
	"slices"

	"github.com/troupedb/troupe/actors/directory"
)

// A rider is a message on a topic that travels right before a reply or an answer, on the same stream. So the node that has
// asked hears of what a command has caused before its client has the reply.

// Riders has messages that may travel so. Its methods are called on event loops.
type Riders interface {
	// Board tells that requests of a node are served now; false: nothing will ride. After true, Take returns the message
	// that goes with a reply, nil if there is none, and Alight must follow.
	Board(to directory.MemberNumber) bool
	Take(to directory.MemberNumber) (Topic, []byte)
	Alight(to directory.MemberNumber)
	// Dropped tells that a stream has ended on which riders went to a node, and Missed one on which they may have come
	// from it. The last of them may be lost.
	Dropped(to directory.MemberNumber)
	Missed(from directory.MemberNumber)
}

// rides is what a stream that is served knows of riders.
type rides struct {
	boarded Riders // while Board has said true, else nil
	carried bool   // the stream has had one of Riders
}

func (r *rides) board(by Riders, to directory.MemberNumber) {
	if by != nil && by.Board(to) {
		r.boarded = by
	}
}

func (r *rides) alight(to directory.MemberNumber) {
	if by := r.boarded; by != nil {
		r.boarded = nil
		by.Alight(to)
	}
}

// insertRider inserts a rider before the frame that begins at start.
func insertRider(out []byte, start int, t Topic, content []byte) []byte {
	var room [128]byte
	rider, _ := begin(room[:0], kindRider, 0)
	rider = append(append(rider, byte(t)), content...)
	finish(rider, 0)
	return slices.Insert(out, start, rider...)
}
