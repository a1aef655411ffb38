package peer

import (
	"encoding/binary"
	"slices"

	"github.com/troupedb/troupe/shard/data/bulk"
)

// A peer connection is shared by many clients, so one oversized request or reply must never break it. A frame that
// exceeds MaxFrame, such as the reply to an LPOP of a huge list, is sent as consecutive kindPart frames. An empty part
// ends the sequence.

// partHeaderSize is the size of a part's header: its length, its kind and the ID 0.
const partHeaderSize = lengthBytes + 2

// finishOrSplit completes the last frame in dst, which begins at start. It splits the frame if it is larger than
// MaxFrame.
func finishOrSplit(dst []byte, start int) []byte {
	if len(dst)-start-lengthBytes > MaxFrame {
		return splitFrame(dst, start, MaxFrame/2)
	}
	finishFrame(dst, start)
	return dst
}

// splitFrame replaces the frame that begins at start with kindPart frames that each carry up to size bytes.
func splitFrame(dst []byte, start, size int) []byte {
	body := dst[start+lengthBytes:]
	out := make([]byte, start, len(dst)+(len(body)/size+2)*partHeaderSize)
	bulk.Copy(out, dst[:start])
	for part := range slices.Chunk(body, size) {
		out = appendPart(out, part)
	}
	return appendPart(out, nil)
}

func appendPart(dst, content []byte) []byte {
	dst, start := beginFrame(dst, kindPart, 0)
	dst = bulk.Append(dst, content)
	finishFrame(dst, start)
	return dst
}

// partBuffer reassembles a frame from its parts.
type partBuffer struct{ body []byte }

// add appends a part. After the last part it calls handle with the complete frame.
func (p *partBuffer) add(part *frame, handle func(*frame) error) error {
	if len(part.content) > 0 {
		p.body = bulk.Append(p.body, part.content)
		return nil
	}
	body := p.body
	p.body = nil
	if len(body) < minFrame || frameKind(body[0]) == kindPart {
		return errFrame
	}
	id, used := binary.Uvarint(body[1:])
	if used <= 0 {
		return errFrame
	}
	return handle(&frame{frameKind(body[0]), id, body[1+used:]})
}
