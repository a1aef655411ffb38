package troupev1

import (
	"fmt"

	"google.golang.org/protobuf/proto"
)

// Encode returns the wire encoding of s.
func (s *Seal) Encode() []byte { return encodeNumbers(s) }

// DecodeSeal decodes the output of Seal.Encode. It returns an error if b is malformed.
func DecodeSeal(b []byte) (*Seal, error) {
	s := &Seal{}
	if err := proto.Unmarshal(b, s); err != nil {
		return nil, fmt.Errorf("decode seal: %w", err)
	}
	return s, nil
}

// Encode returns the wire encoding of r.
func (r *Report) Encode() []byte { return encodeNumbers(r) }

// DecodeReport decodes the output of Report.Encode. It returns an error if b is malformed.
func DecodeReport(b []byte) (*Report, error) {
	r := &Report{}
	if err := proto.Unmarshal(b, r); err != nil {
		return nil, fmt.Errorf("decode report: %w", err)
	}
	return r, nil
}

// encodeNumbers encodes a message whose fields are all numbers, which cannot fail.
func encodeNumbers(m proto.Message) []byte {
	b, err := proto.Marshal(m)
	if err != nil {
		panic("proto: cannot encode message: " + err.Error())
	}
	return b
}
