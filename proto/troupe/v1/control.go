package troupev1

import (
	"bufio"
	"errors"
	"fmt"
	"io"

	"google.golang.org/protobuf/encoding/protodelim"
	"google.golang.org/protobuf/proto"
)

// ErrBadFrame reports a frame that is too large or does not hold an Envelope.
var ErrBadFrame = errors.New("invalid frame")

// Size returns the encoded size of e, in bytes.
func (e *Envelope) Size() int { return proto.Size(e) }

// WriteFrame writes the size of e as a varint, followed by e.
func (e *Envelope) WriteFrame(w io.Writer) error {
	_, err := protodelim.MarshalTo(w, e)
	return err
}

// ReadEnvelope reads a frame that WriteFrame wrote. It compares the size with limit, in bytes, before it allocates
// memory. An error either wraps ErrBadFrame or comes from r.
func ReadEnvelope(r *bufio.Reader, limit int64) (*Envelope, error) {
	e := &Envelope{}
	err := protodelim.UnmarshalOptions{MaxSize: limit}.UnmarshalFrom(r, e)
	if _, tooLarge := errors.AsType[*protodelim.SizeTooLargeError](err); tooLarge || errors.Is(err, proto.Error) {
		return nil, fmt.Errorf("%w: %w", ErrBadFrame, err)
	}
	return e, err
}
