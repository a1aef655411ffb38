package troupev1

import (
	"fmt"

	"google.golang.org/protobuf/proto"
)

// Encode returns the wire encoding of r.
func (r *ReplicaRequest) Encode() []byte { return Encode(r) }

// DecodeReplicaRequest decodes the output of ReplicaRequest.Encode. It returns an error if b is malformed.
func DecodeReplicaRequest(b []byte) (*ReplicaRequest, error) {
	r := &ReplicaRequest{}
	if err := proto.Unmarshal(b, r); err != nil {
		return nil, fmt.Errorf("decode replica request: %w", err)
	}
	return r, nil
}

// Encode returns the wire encoding of r.
func (r *ReplicaResponse) Encode() []byte { return Encode(r) }

// DecodeReplicaResponse decodes the output of ReplicaResponse.Encode. It returns an error if b is malformed.
func DecodeReplicaResponse(b []byte) (*ReplicaResponse, error) {
	r := &ReplicaResponse{}
	if err := proto.Unmarshal(b, r); err != nil {
		return nil, fmt.Errorf("decode replica response: %w", err)
	}
	return r, nil
}
