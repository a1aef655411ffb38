package peer

import (
	"encoding/binary"
	"errors"
)

// kind says what a frame is.
type frameKind byte

const (
	kindHello   frameKind = iota + 1
	kindWelcome           // to hello

	// From the node that has dialled.
	kindRequest      // a command on one key
	kindSagaRequest  // to a participant
	kindSagaResponse // to a coordinator; also the other way, see engine.Order.Sink
	kindRemoveWaiter // a waiter that waits no more
	kindUnwatch      // a watch that is over
	kindMessage      // a message on a topic
	kindQuery        // a question on a topic

	// From the other one.
	kindReply         // to a request, in RESP
	kindRefused       // of a request, with the request itself: nothing was done
	kindQueryResponse // to a question

	kindCall // from the node that has dialled: a command on several keys, see Loop.Call

	kindReplicationHello // a hello for a link on which only this node's log goes, see DialLog

	kindKeyCounts // from the node that has dialled: a question for its engine.TallyView

	kindPiggyback // from the other one, see Riders

	kindDeferred // from the other one: like kindRefused, but because the request's burst has used up its window

	kindPart // in both directions: a part of a frame that is larger than MaxFrame, see split

	kindEnd
)

// A frame is its length (4 bytes, of what follows), its kind, an identity that
// replies repeat (a varint), and its content.
const (
	lengthBytes = 4
	maxVarint   = binary.MaxVarintLen64
	maxHeader   = lengthBytes + 1 + maxVarint
	minFrame    = 2
	// MaxFrame bounds a frame. Anything larger is sent in parts. Memory follows what
	// arrives, not what is announced.
	MaxFrame = 1 << 30
	// maxHello bounds the first frame, which may come from anybody.
	maxHello = 1 << 10
)

var (
	errFrame    = errors.New("malformed frame")
	errTooLarge = errors.New("frame too large")
)

// begin appends the head of a frame; finish gives it its length.
func beginFrame(dst []byte, k frameKind, id uint64) (out []byte, start int) {
	start = len(dst)
	dst = append(dst, 0, 0, 0, 0, byte(k))
	return binary.AppendUvarint(dst, id), start
}

func finishFrame(dst []byte, start int) {
	binary.LittleEndian.PutUint32(dst[start:], uint32(len(dst)-start-lengthBytes))
}

// frame is one that was parsed. content names memory of the input.
type frame struct {
	kind    frameKind
	id      uint64
	content []byte
}

// next takes a frame from the front of in, n bytes long; n is 0 if it is not whole.
func parseFrame(in []byte, limit int) (f frame, n int, err error) {
	if len(in) < lengthBytes {
		return frame{}, 0, nil
	}
	size := int(binary.LittleEndian.Uint32(in))
	switch {
	case size < minFrame:
		return frame{}, 0, errFrame
	case size > limit:
		return frame{}, 0, errTooLarge
	case len(in) < lengthBytes+size:
		return frame{}, 0, nil
	}
	body := in[lengthBytes : lengthBytes+size]
	id, used := binary.Uvarint(body[1:])
	if used <= 0 || body[0] == 0 || frameKind(body[0]) >= kindEnd {
		return frame{}, 0, errFrame
	}
	return frame{frameKind(body[0]), id, body[1+used:]}, lengthBytes + size, nil
}
