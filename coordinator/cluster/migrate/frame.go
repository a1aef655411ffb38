package migrate

import (
	"encoding/binary"
	"errors"

	"github.com/troupedb/troupe/shard/engine"
)

// Frame is a message between the source and the target of a move.
type Frame struct {
	Kind  FrameKind
	Shard uint16
	Move  uint64
	// Seq is the chunk's sequence number, starting at 0. In an acknowledgement, it is the next chunk that the target
	// needs.
	Seq uint64
	// Body holds a chunk, or the reason for a refusal.
	Body []byte
}

// FrameKind is the type of a Frame.
type FrameKind uint8

// Frame kinds.
const (
	// FrameChunk carries a chunk to the target.
	FrameChunk FrameKind = iota + 1
	// FrameAck confirms that the target has all chunks before Seq. Its body may carry the target's command count as a
	// varint, which the source uses to pace the move.
	FrameAck
	// FrameReady is an acknowledgement from a target that has just started or reconnected. The source must resend all
	// chunks from Seq onward.
	FrameReady
	// FrameRefuse means that the target cannot continue.
	FrameRefuse
)

// A frame starts with a one-byte kind, followed by the shard, move ID and sequence number in little-endian order. The
// rest is the body.
const (
	frameHeaderSize = 1 + 2 + 8 + 8
	// MaxReason is the maximum length of a refusal's reason, in bytes.
	MaxReason = 256
	// MaxFrame is the maximum size of a frame, in bytes.
	MaxFrame = frameHeaderSize + engine.MaxChunkBytes
)

var errFrame = errors.New("migrate: malformed frame")

// Append appends the encoded frame to dst.
func (f *Frame) Append(dst []byte) []byte { return append(f.AppendHeader(dst), f.Body...) }

// AppendHeader appends the encoded frame to dst, without its body.
func (f *Frame) AppendHeader(dst []byte) []byte {
	dst = append(dst, byte(f.Kind))
	dst = binary.LittleEndian.AppendUint16(dst, f.Shard)
	dst = binary.LittleEndian.AppendUint64(dst, f.Move)
	return binary.LittleEndian.AppendUint64(dst, f.Seq)
}

// Parse decodes and validates a frame from the network. The frame's Body aliases b.
func Parse(b []byte) (f Frame, err error) {
	if len(b) < frameHeaderSize || len(b) > MaxFrame {
		return f, errFrame
	}
	f = Frame{
		Kind:  FrameKind(b[0]),
		Shard: binary.LittleEndian.Uint16(b[1:]),
		Move:  binary.LittleEndian.Uint64(b[3:]),
		Seq:   binary.LittleEndian.Uint64(b[11:]),
		Body:  b[frameHeaderSize:],
	}
	limit := 0
	switch f.Kind {
	case FrameChunk:
		limit = engine.MaxChunkBytes
	case FrameRefuse:
		limit = MaxReason
	case FrameAck:
		limit = binary.MaxVarintLen64
	case FrameReady:
	default:
		return Frame{}, errFrame
	}
	if len(f.Body) > limit || f.Kind == FrameChunk && len(f.Body) == 0 {
		return Frame{}, errFrame
	}
	return f, nil
}
