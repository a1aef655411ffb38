package peer

import (
	"encoding/binary"
	"errors"
)

// frameKind identifies the type of a frame.
type frameKind byte

const (
	kindHello   frameKind = iota + 1
	kindWelcome           // the response to a hello

	// Sent by the dialing node.
	kindRequest      // a single-key command
	kindSagaRequest  // a saga request for the node's dispatcher
	kindSagaResponse // a saga response for a coordinator; sent in both directions, see engine.SagaRequest.Sink
	kindRemoveWaiter // removes a blocked client from a key
	kindUnwatch      // removes a WATCH from a key
	kindMessage      // a one-way message on a topic
	kindQuery        // a query on a topic

	// Sent by the accepting node.
	kindReply         // the RESP reply to a request
	kindRefused       // returns a request that was not executed
	kindQueryResponse // the response to a query

	kindCall // from the dialing node: a multi-key command; see Loop.Call

	kindReplicationHello // a hello that opens a replication link; see DialReplica

	kindKeyCounts // from the dialing node: requests the peer's engine.KeyCounts

	kindPiggyback // from the accepting node; see Piggybacker

	kindDeferred // from the accepting node: returns a request unexecuted; see ReplyHandler.Deferred

	kindPart // in both directions: part of a frame that is larger than MaxFrame; see splitFrame

	kindTxnMessage // in both directions: a txn.Message

	kindBlocked   // from the accepting node: a wire.Blocked
	kindInterrupt // from the dialing node: its ID is that of a waiter; see Loop.InterruptWait
	kindOffer     // from the dialing node: a saga response that offers a key, and bypasses the output gate

	kindEnd
)

// A frame consists of a 4-byte length that excludes itself, a kind byte, a varint ID that replies echo, and the
// content.
const (
	lengthBytes = 4
	maxVarint   = binary.MaxVarintLen64
	maxHeader   = lengthBytes + 1 + maxVarint
	minFrame    = 2
	// MaxFrame is the maximum size of a frame in bytes. Anything larger is sent in parts. Receivers allocate memory as
	// data arrives, not according to the announced length.
	MaxFrame = 1 << 30
	// maxHello is the maximum size of the first frame, which arrives before the sender has been identified.
	maxHello = 1 << 10
)

var (
	errFrame    = errors.New("malformed frame")
	errTooLarge = errors.New("frame too large")
)

// beginFrame appends a frame header and returns its offset. After appending the content, call finishFrame to fill in
// the length.
func beginFrame(dst []byte, k frameKind, id uint64) (out []byte, start int) {
	start = len(dst)
	dst = append(dst, 0, 0, 0, 0, byte(k))
	return binary.AppendUvarint(dst, id), start
}

func finishFrame(dst []byte, start int) {
	binary.LittleEndian.PutUint32(dst[start:], uint32(len(dst)-start-lengthBytes))
}

// frame is a parsed frame. content aliases the input.
type frame struct {
	kind    frameKind
	id      uint64
	content []byte
}

// parseFrame parses the frame at the start of in and returns it with its size n. n is 0 if the frame is incomplete. A
// frame larger than limit is an error.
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
