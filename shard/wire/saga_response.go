package wire

import (
	"encoding/binary"

	"github.com/troupedb/troupe/shard/engine"
)

// committedAndRetained is the encoded kind of an engine.ResponseCommitted that has OutcomeRetained set.
const committedAndRetained = 0x40 | byte(engine.ResponseCommitted)

// AppendSagaResponse appends the encoding of resp to dst.
func AppendSagaResponse(dst []byte, a *engine.SagaResponse) []byte {
	kind := byte(a.Kind)
	if a.OutcomeRetained {
		kind = committedAndRetained
	}
	dst = append(dst, kind)
	dst = binary.AppendUvarint(dst, uint64(a.Saga))
	dst = binary.AppendUvarint(dst, a.Attempt)
	dst = binary.AppendUvarint(dst, uint64(a.From))
	switch a.Kind {
	case engine.ResponseRan:
		dst = binary.AppendUvarint(dst, uint64(a.Round))
		dst = appendBool(dst, a.Wrote)
		dst = binary.AppendUvarint(dst, a.Errs)
		dst = appendBytes(dst, a.Out)
		dst = binary.AppendUvarint(dst, uint64(len(a.Ends)))
		for _, end := range a.Ends {
			dst = binary.AppendUvarint(dst, uint64(end))
		}
	case engine.ResponseFailed, engine.ResponseWrongNode, engine.ResponseInDoubt, engine.ResponseTooLarge:
		dst = binary.AppendUvarint(dst, uint64(a.Round))
	case engine.ResponseKeyOffered:
		dst = binary.AppendUvarint(dst, uint64(a.Shard))
		dst = appendBytes(append(dst, byte(a.DB)), a.Key)
		dst = binary.AppendUvarint(dst, a.Position)
	}
	return dst
}

// ParseSagaResponse decodes a participant's response in a cluster with the given number of shards. The result points
// into b.
func ParseSagaResponse(b []byte, shards int) (*engine.SagaResponse, error) {
	a := &engine.SagaResponse{}
	return a, ParseSagaResponseInto(a, b, shards)
}

// ParseSagaResponseInto is like ParseSagaResponse, but decodes into resp and reuses the memory of resp.Ends.
func ParseSagaResponseInto(a *engine.SagaResponse, b []byte, shards int) error {
	in := reader{b: b}
	kind := in.byte()
	*a = engine.SagaResponse{
		Ends: a.Ends[:0], Kind: engine.ResponseKind(kind), Saga: engine.SagaID(in.uint()), Attempt: in.uint(),
		From: in.incarnation(),
	}
	if kind == committedAndRetained {
		a.Kind, a.OutcomeRetained = engine.ResponseCommitted, true
	} else if a.Kind > engine.ResponseTooLarge {
		in.fail()
	}
	switch a.Kind {
	case engine.ResponseRan:
		in.ranResponse(a)
	case engine.ResponseFailed, engine.ResponseWrongNode, engine.ResponseInDoubt, engine.ResponseTooLarge:
		a.Round = uint32(in.upTo(1<<32 - 1))
	case engine.ResponseKeyOffered:
		a.Shard, a.DB = in.upTo(uint64(shards-1)), int(in.db())
		a.Key = in.bytes()
		a.Position = in.uint()
	}
	return in.end()
}

func (r *reader) ranResponse(a *engine.SagaResponse) {
	a.Round, a.Wrote, a.Errs, a.Out = uint32(r.upTo(1<<32-1)), r.byte() != 0, r.uint(), r.bytes()
	a.Ends = resize(a.Ends, r.count(1))
	last := 0
	for i := range a.Ends {
		end := r.upTo(uint64(len(a.Out)))
		if end < last {
			r.fail()
			return
		}
		a.Ends[i], last = end, end
	}
}
