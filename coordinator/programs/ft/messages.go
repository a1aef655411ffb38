package ft

import (
	"slices"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/call"
	"github.com/troupedb/troupe/shard/search/index"
	"github.com/troupedb/troupe/shard/txn"
)

// nodeStepSpec describes the node steps of a query, which have these forms:
//
//	~search <id> begin <beginRequest> <command> <index> [<argument> ...]
//	~search <id> serve <snapshot> <request>
//
// The first replies with a pinned, and the second with the response of the call.Server. The snapshot is empty after the
// first request. The reply is a bulk string, an error for the client, or a position in transientErrors.
var nodeStepSpec = command.Spec{
	Name: "~search", Number: 936, Group: command.GroupModule, Arity: -5,
	Flags: command.ReadOnly | command.Internal, Route: command.RouteRefuse,
}

var beginStep, serveStep = []byte("begin"), []byte("serve")

func writeStepReply(out *reply.Writer, response []byte, err error) {
	switch {
	case err == nil:
		out.Bulk(response)
	case isTransient(err):
		out.Int(int64(slices.Index(transientErrors, err)))
	default:
		out.Error(errorReply(err))
	}
}

func parseStepReply(encoded []byte) (response []byte, err error) {
	switch v, _ := reply.Parse(encoded); {
	case encoded[0] == '$':
		return v.Bulk, nil
	case encoded[0] == '-':
		return nil, reply.Error(v.Bulk)
	case uint64(v.Int) < uint64(len(transientErrors)):
		return nil, transientErrors[v.Int]
	}
	return nil, call.ErrMalformed
}

// beginRequest asks a node to pin a version.
type beginRequest struct {
	command string // in lower case
	era     uint64
	locked  bool // see search.Target
	batched bool // likewise
	resp3   bool
	isFirst bool // The node must send the definition, and count the query.

	settings *call.Settings
}

func (r *beginRequest) append(dst []byte) []byte {
	dst = call.AppendInt(call.AppendBytes(dst, r.command), int(r.era))
	for _, flag := range []bool{r.locked, r.batched, r.resp3, r.isFirst} {
		dst = call.AppendBool(dst, flag)
	}
	return r.settings.Append(dst)
}

func decodeBeginRequest(message []byte) (beginRequest, error) {
	d := call.Decoder{Rest: message}
	r := beginRequest{
		command: string(d.Bytes()), era: uint64(d.Int()),
		locked: d.Int() != 0, batched: d.Int() != 0, resp3: d.Int() != 0, isFirst: d.Int() != 0, settings: d.Settings(),
	}
	return r, d.Err
}

// snapshot holds the arguments of search.Search.ReadAt. Its encoding must end a message.
type snapshot struct {
	version    txn.Version
	now        int64
	statistics []index.Statistics
}

func (s *snapshot) append(dst []byte) []byte {
	dst = call.AppendInt(txn.AppendVersion(dst, s.version), int(s.now))
	for i := range s.statistics {
		dst = s.statistics[i].Append(dst)
	}
	return dst
}

func decodeSnapshot(message []byte) (snapshot, error) {
	d := call.Decoder{Rest: message}
	s := snapshot{version: txn.Version{Era: uint64(d.Int()), Count: uint64(d.Int())}, now: int64(d.Int())}
	for len(d.Rest) > 0 && d.Err == nil {
		var next index.Statistics
		next, d.Rest, d.Err = index.DecodeStatistics(d.Rest)
		s.statistics = append(s.statistics, next)
	}
	return s, d.Err
}

// pinned is the response to a beginRequest.
type pinned struct {
	digest     [8]byte // see search.Search.Digest
	definition []byte  // empty if there is no such index
	// failure is the reason why the node cannot run the call. Only a user who may read the index is told.
	failure  reply.Error
	info     []byte // an encoded call.Info, for FT.INFO
	snapshot        // of this node alone
}

func (p *pinned) append(dst []byte) []byte {
	dst = call.AppendBytes(call.AppendBytes(dst, p.digest[:]), p.definition)
	return p.snapshot.append(call.AppendBytes(call.AppendBytes(dst, string(p.failure)), p.info))
}

func decodePinned(message []byte) (p pinned, err error) {
	d := call.Decoder{Rest: message}
	copy(p.digest[:], d.Bytes())
	p.definition, p.failure, p.info = d.Bytes(), reply.Error(d.Bytes()), d.Bytes()
	p.snapshot, err = decodeSnapshot(d.Rest)
	return p, err
}
