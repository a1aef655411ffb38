package peer

import (
	"encoding/binary"
	"slices"

	"github.com/troupedb/troupe/shard/data/bulk"
)

// A connection between nodes is shared by many clients, so the size of one request or reply must never break it. A frame
// that exceeds MaxFrame, such as the reply to an LPOP of a huge list, is sent as consecutive kindPart frames. An empty
// part ends the sequence.

// partHead is the size of a part's header: its length, its kind and the identity 0.
const partHeaderSize = lengthBytes + 2

// seal ends the frame that begins at start and is the last in dst. It splits a frame that is larger than MaxFrame.
func finishOrSplit(dst []byte, start int) []byte {
	if len(dst)-start-lengthBytes > MaxFrame {
		return splitFrame(dst, start, MaxFrame/2)
	}
	finishFrame(dst, start)
	return dst
}

// split replaces the frame that begins at start with parts that carry up to size bytes of it each.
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

// parts collects the parts of a frame.
type partBuffer struct{ body []byte }

// add takes a part. After the last one it calls handle with the whole frame.
func (p *partBuffer) add(part *frame, handle func(*frame) error) error {
	if len(part.content) > 0 {
		p.body = bulk.Append(p.body, part.content)
		return nil
	}
	body := p.body
	if p.body = nil; len(body) < minFrame || frameKind(body[0]) == kindPart {
		return errFrame
	}
	id, used := binary.Uvarint(body[1:])
	if used <= 0 {
		return errFrame
	}
	return handle(&frame{frameKind(body[0]), id, body[1+used:]})
}
