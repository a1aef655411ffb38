package troupev1

import (
	"fmt"

	"google.golang.org/protobuf/proto"
)

// Encode returns the wire encoding of m. It panics if m has a string that is not UTF-8, which is the only way in which
// encoding can fail.
func Encode(m proto.Message) []byte {
	b, err := proto.Marshal(m)
	if err != nil {
		panic("proto: cannot encode message: " + err.Error())
	}
	return b
}

// Decode decodes the output of Encode into m, which then shares no memory with b. It returns an error if b is
// malformed.
func Decode(b []byte, m proto.Message) error {
	if err := proto.Unmarshal(b, m); err != nil {
		return fmt.Errorf("decode %s: %w", proto.MessageName(m).Name(), err)
	}
	return nil
}
