package troupev1

import (
	"fmt"

	"google.golang.org/protobuf/proto"
)

// Encode returns the wire encoding of e.
func (e *CatalogEntry) Encode() []byte {
	b, err := proto.Marshal(e)
	if err != nil {
		// Unreachable: the message has no required or string fields.
		panic("proto: cannot encode catalog entry: " + err.Error())
	}
	return b
}

// Clone returns a deep copy of e.
func (e *CatalogEntry) Clone() *CatalogEntry { return proto.CloneOf(e) }

// DecodeCatalogEntry decodes the output of CatalogEntry.Encode. It returns an error if b is malformed.
func DecodeCatalogEntry(b []byte) (*CatalogEntry, error) {
	e := &CatalogEntry{}
	if err := proto.Unmarshal(b, e); err != nil {
		return nil, fmt.Errorf("decode catalog entry: %w", err)
	}
	return e, nil
}

// Encode returns the wire encoding of s. Equal snapshots produce identical bytes.
func (s *CatalogSnapshot) Encode() []byte {
	b, err := proto.MarshalOptions{Deterministic: true}.Marshal(s)
	if err != nil {
		// Unreachable: the message has no required or string fields.
		panic("proto: cannot encode catalog snapshot: " + err.Error())
	}
	return b
}

// DecodeCatalogSnapshot decodes the output of CatalogSnapshot.Encode. It returns an error if b is malformed.
func DecodeCatalogSnapshot(b []byte) (*CatalogSnapshot, error) {
	s := &CatalogSnapshot{}
	if err := proto.Unmarshal(b, s); err != nil {
		return nil, fmt.Errorf("decode catalog snapshot: %w", err)
	}
	return s, nil
}

// Size returns the encoded size of f, in bytes.
func (f *CatalogFunctions) Size() int { return proto.Size(f) }

// Size returns the encoded size of u, in bytes.
func (u *CatalogUpstream) Size() int { return proto.Size(u) }
