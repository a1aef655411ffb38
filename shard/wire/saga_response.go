package wire

import (
	"encoding/binary"
	"math"

	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/txn"
)

// AppendSagaResponse appends the encoding of resp to dst.
func AppendSagaResponse(dst []byte, resp *engine.SagaResponse) []byte {
	dst = append(dst, byte(resp.Kind))
	dst = binary.AppendUvarint(dst, uint64(resp.Saga))
	dst = binary.AppendUvarint(dst, resp.Attempt)
	dst = binary.AppendUvarint(dst, uint64(resp.From))
	switch resp.Kind {
	case engine.ResponseRan:
		dst = binary.AppendUvarint(dst, uint64(resp.Round))
		dst = appendBool(dst, resp.Wrote)
		dst = txn.AppendVersion(binary.AppendUvarint(dst, resp.Errs), resp.Version)
		dst = appendBytes(appendTiming(dst, resp.Timing), resp.Out)
		dst = binary.AppendUvarint(dst, uint64(len(resp.Ends)))
		for _, end := range resp.Ends {
			dst = binary.AppendUvarint(dst, uint64(end))
		}
	case engine.ResponseFailed, engine.ResponseRejected, engine.ResponseInDoubt:
		dst = binary.AppendUvarint(dst, uint64(resp.Round))
	case engine.ResponseTooLarge:
		dst = appendBytes(binary.AppendUvarint(dst, uint64(resp.Round)), resp.Out)
	case engine.ResponseBegun:
		dst = appendTxnID(dst, resp.Txn)
	case engine.ResponseKeyOffered:
		dst = binary.AppendUvarint(dst, uint64(resp.Shard))
		dst = appendBytes(append(dst, byte(resp.DB)), resp.Key)
	}
	return dst
}

// ParseSagaResponseInto decodes a node's response, in a cluster with the given number of shards, into resp. It
// reuses the memory of resp.Ends. The result points into b.
func ParseSagaResponseInto(resp *engine.SagaResponse, b []byte, shards int) error {
	in := reader{b: b}
	kind := in.byte()
	*resp = engine.SagaResponse{
		Ends: resp.Ends[:0], Kind: engine.ResponseKind(kind), Saga: engine.SagaID(in.uint()), Attempt: in.uint(),
		From: in.incarnation(),
	}
	if resp.Kind > engine.ResponseTooLarge {
		in.fail()
	}
	switch resp.Kind {
	case engine.ResponseRan:
		in.ranResponse(resp)
	case engine.ResponseFailed, engine.ResponseRejected, engine.ResponseInDoubt:
		resp.Round = uint32(in.upTo(1<<32 - 1))
	case engine.ResponseTooLarge:
		resp.Round, resp.Out = uint32(in.upTo(1<<32-1)), in.bytes()
	case engine.ResponseBegun:
		if resp.Txn = in.txnID(); resp.Txn.IsZero() || resp.Txn.Home >= shards {
			in.fail()
		}
	case engine.ResponseKeyOffered:
		resp.Shard, resp.DB = in.upTo(uint64(shards-1)), int(in.db())
		resp.Key = in.bytes()
	}
	return in.end()
}

// MaxSagaResponseHeader is the number of bytes that suffice for RefuseSagaResponse.
const MaxSagaResponseHeader = 1 + 4*binary.MaxVarintLen64

// RefuseSagaResponse returns the encoded engine.ResponseTooLarge that replaces an engine.ResponseRan whose encoding
// begins with prefix. It returns nil for any other input.
func RefuseSagaResponse(prefix []byte) []byte {
	in := reader{b: prefix}
	kind := engine.ResponseKind(in.byte())
	resp := &engine.SagaResponse{
		Kind: engine.ResponseTooLarge, Saga: engine.SagaID(in.uint()), Attempt: in.uint(), From: in.incarnation(),
		Round: uint32(in.upTo(math.MaxUint32)),
	}
	in.b = nil
	if kind != engine.ResponseRan || in.end() != nil {
		return nil
	}
	return AppendSagaResponse(nil, resp)
}

func (r *reader) ranResponse(resp *engine.SagaResponse) {
	resp.Round, resp.Wrote, resp.Errs = uint32(r.upTo(1<<32-1)), r.byte() != 0, r.uint()
	resp.Version, resp.Timing, resp.Out = r.version(), r.timing(), r.bytes()
	resp.Ends = resize(resp.Ends, r.count(1))
	last := 0
	for i := range resp.Ends {
		end := r.upTo(uint64(len(resp.Out)))
		if end < last {
			r.fail()
			return
		}
		resp.Ends[i], last = end, end
	}
}

func appendTiming(dst []byte, t engine.Timing) []byte {
	dst = binary.AppendUvarint(binary.AppendUvarint(dst, uint64(t.LockedAt)), uint64(t.Stamp))
	return appendBool(appendBool(binary.AppendUvarint(dst, uint64(t.NextExpiry)), t.ReadClock), t.Ignored)
}

func (r *reader) timing() engine.Timing {
	return engine.Timing{
		LockedAt: r.time(), Stamp: r.time(), NextExpiry: int64(r.upTo(math.MaxInt64)),
		ReadClock: r.byte() != 0, Ignored: r.byte() != 0,
	}
}
