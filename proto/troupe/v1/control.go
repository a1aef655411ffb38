package troupev1

import (
	"errors"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// EnvelopeName is the full protobuf name of Envelope.
const EnvelopeName = "troupe.v1.Envelope"

var errEnvelope = errors.New("malformed envelope")

// Size returns the encoded size of e, in bytes.
func (e *Envelope) Size() int { return proto.Size(e) }

// CheckEnvelope verifies that b is a valid Envelope without decoding it, so that Proto.Actor's own decoding cannot
// fail.
func CheckEnvelope(b []byte) error {
	for len(b) > 0 {
		number, kind, n := protowire.ConsumeTag(b)
		if n < 0 || !number.IsValid() {
			return errEnvelope
		}
		b = b[n:]
		if n = protowire.ConsumeFieldValue(number, kind, b); n < 0 {
			return errEnvelope
		}
		if kind == protowire.BytesType && isText(number) {
			if text, _ := protowire.ConsumeBytes(b); !utf8.Valid(text) {
				return errEnvelope
			}
		}
		b = b[n:]
	}
	return nil
}

// isText reports whether field n of an Envelope is a string.
func isText(n protowire.Number) bool { return n == 1 || n == 2 || n == 4 || n == 11 }
