package wire_test

import (
	"bytes"
	"errors"
	"reflect"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/locks"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/txn"
	"github.com/troupedb/troupe/shard/wire"
	"pgregory.net/rapid"
)

// shards is the number of shards in the test cluster.
const shards = 16

func newTable(t testing.TB) *command.Table {
	t.Helper()
	table, err := command.NewTable(enginetest.Specs(shard.Commands()))
	if err != nil {
		t.Fatal(err)
	}
	return table
}

// drawArgs draws arguments that satisfy the command's arity and include its key.
func drawArgs(t *rapid.T, info *command.Info) [][]byte {
	minArgs := max(info.Arity, -info.Arity, info.KeyPos+1)
	maxArgs := minArgs
	if info.Arity < 0 {
		maxArgs += 3
	}
	return rapid.SliceOfN(rapid.SliceOfN(rapid.Byte(), 0, 20), minArgs, maxArgs).Draw(t, "args")
}

// drawCommand draws a command for which want returns true.
func drawCommand(t *rapid.T, table *command.Table, want func(*command.Info) bool) *command.Info {
	var list []*command.Info
	for _, info := range table.All() {
		if len(info.Subs()) == 0 && want(info) {
			list = append(list, info)
		}
	}
	return rapid.SampledFrom(list).Draw(t, "command")
}

func isSingleKey(info *command.Info) bool { return info.Route == command.RouteSingle }

// isStepCommand reports whether a command can run as a saga step. Single-key and internal commands can.
func isStepCommand(info *command.Info) bool {
	return isSingleKey(info) || info.Flags&command.Internal != 0
}

func drawRequest(t *rapid.T, table *command.Table) *wire.Request {
	info := drawCommand(t, table, isSingleKey)
	r := &wire.Request{
		Cmd: info, DB: rapid.IntRange(0, keyspace.Databases-1).Draw(t, "db"),
		Proto: rapid.SampledFrom([]uint8{2, 3}).Draw(t, "proto"), Epoch: rapid.Uint64Min(1).Draw(t, "epoch"),
		Args: drawArgs(t, info),
	}
	r.Slot = slot.Of(r.Args[info.KeyPos])
	return r
}

func drawBytes(t *rapid.T, label string) []byte {
	return rapid.SliceOfN(rapid.Byte(), 0, 40).Draw(t, label)
}

func drawStep(t *rapid.T, table *command.Table) (s engine.SagaStep) {
	s.DB = rapid.IntRange(0, keyspace.Databases-1).Draw(t, "db")
	if rapid.Bool().Draw(t, "wait") {
		s.Wait = &engine.Waiter{
			Remote: true, Kind: keyspace.Kind(rapid.IntRange(0, int(keyspace.Stream)).Draw(t, "kind")),
			Saga: engine.SagaID(rapid.Uint64Min(1).Draw(t, "waiter")),
		}
		s.Position = rapid.Uint64().Draw(t, "position")
		s.Key, s.Args = 1, [][]byte{{}, drawBytes(t, "key")}
		return s
	}
	s.Cmd = drawCommand(t, table, isStepCommand)
	s.Key, s.Args = s.Cmd.KeyPos, drawArgs(t, s.Cmd)
	if s.Key > 0 && s.Cmd.Flags&command.ReadOnly != 0 && rapid.Bool().Draw(t, "each") {
		s.Each = []byte{}
		for range rapid.IntRange(0, 3).Draw(t, "keys") {
			s.Each = s.Each.Add(drawBytes(t, "key"))
		}
	}
	return s
}

func drawSagaRequest(t *rapid.T, table *command.Table) *engine.SagaRequest {
	req := &engine.SagaRequest{
		Kind: engine.RequestKind(rapid.IntRange(0, int(engine.RequestDecide)).Draw(t, "kind")),
		Saga: engine.SagaID(rapid.Uint64Min(1).Draw(t, "saga")), Txn: drawTxnID(t),
		WillRetry: rapid.Bool().Draw(t, "willRetry"), Round: rapid.Uint32Min(1).Draw(t, "round"),
	}
	minParticipants := 0
	if req.Kind == engine.RequestDecide {
		minParticipants = 1
	}
	for range rapid.IntRange(minParticipants, 3).Draw(t, "participants") {
		req.Participants = append(req.Participants, txn.ShardEpoch{
			Shard: rapid.IntRange(0, shards-1).Draw(t, "shard"), Epoch: rapid.Uint64().Draw(t, "epoch"),
		})
	}
	if req.Kind != engine.RequestDecline {
		req.Attempt = rapid.Uint64Min(1).Draw(t, "attempt")
	}
	switch req.Kind {
	case engine.RequestRun:
		req.Proto = rapid.SampledFrom([]uint8{2, 3}).Draw(t, "proto")
		req.DiscardReplies = rapid.Bool().Draw(t, "discardReplies")
		req.ReadOnly = rapid.Bool().Draw(t, "readOnly")
		drawWork(t, table, req)
	case engine.RequestDecline:
		drawWork(t, table, req)
	}
	return req
}

func drawTxnID(t *rapid.T) txn.ID {
	return txn.ID{
		Home: rapid.IntRange(0, shards-1).Draw(t, "home"), Epoch: rapid.Uint64().Draw(t, "homeEpoch"),
		Seq: rapid.Uint64Min(1).Draw(t, "seq"),
	}
}

func drawIncarnation(t *rapid.T) topology.IncarnationID {
	return topology.IncarnationID(rapid.IntRange(0, topology.MaxIncarnationID).Draw(t, "incarnation"))
}

// drawWork adds work on a few shards to a request. A read-only request gets only reads.
func drawWork(t *rapid.T, table *command.Table, req *engine.SagaRequest) {
	for range rapid.IntRange(0, 3).Draw(t, "work") {
		w := engine.Work{
			Shard: rapid.IntRange(0, shards-1).Draw(t, "shard"), Epoch: rapid.Uint64Min(1).Draw(t, "epoch"),
		}
		for range rapid.IntRange(0, 3).Draw(t, "locks") {
			w.Locks = append(w.Locks, engine.Lock{
				Key: locks.Key{
					Name: rapid.String().Draw(t, "name"),
					DB:   uint8(rapid.IntRange(0, keyspace.Databases-1).Draw(t, "db")),
					All:  !req.ReadOnly && rapid.Bool().Draw(t, "all"),
				},
				Serve: !req.ReadOnly && rapid.Bool().Draw(t, "serve"),
			})
		}
		for range rapid.IntRange(0, 4).Draw(t, "steps") {
			s := drawStep(t, table)
			if !req.ReadOnly || s.Wait == nil && s.Cmd.Flags&command.ReadOnly != 0 {
				w.Steps = append(w.Steps, s)
			}
		}
		req.Work = append(req.Work, w)
	}
}

// responseKinds returns response kinds that a node can send.
func responseKinds() (kinds []engine.ResponseKind) {
	for k := engine.ResponseRan; k <= engine.ResponseInDoubt; k++ {
		kinds = append(kinds, k)
	}
	return kinds
}

func drawSagaResponse(t *rapid.T) *engine.SagaResponse {
	resp := &engine.SagaResponse{
		Kind: rapid.SampledFrom(responseKinds()).Draw(t, "kind"), Saga: engine.SagaID(rapid.Uint64().Draw(t, "saga")),
		Attempt: rapid.Uint64().Draw(t, "attempt"), From: drawIncarnation(t),
	}
	switch resp.Kind {
	case engine.ResponseRan:
		resp.Round, resp.Wrote, resp.Errs =
			rapid.Uint32().Draw(t, "round"), rapid.Bool().Draw(t, "wrote"), rapid.Uint64().Draw(t, "errs")
		resp.Out = drawBytes(t, "out")
		end := 0
		for range rapid.IntRange(0, 4).Draw(t, "ends") {
			end = rapid.IntRange(end, len(resp.Out)).Draw(t, "end")
			resp.Ends = append(resp.Ends, end)
		}
	case engine.ResponseBegun:
		resp.Txn = drawTxnID(t)
	case engine.ResponseFailed, engine.ResponseRejected, engine.ResponseInDoubt:
		resp.Round = rapid.Uint32().Draw(t, "round")
	case engine.ResponseKeyOffered:
		resp.Shard = rapid.IntRange(0, shards-1).Draw(t, "shard")
		resp.DB, resp.Key = rapid.IntRange(0, keyspace.Databases-1).Draw(t, "db"), drawBytes(t, "key")
	}
	return resp
}

func TestRequestRoundTrip(t *testing.T) {
	table := newTable(t)
	var got wire.Request // reused across requests, as on a peer connection
	rapid.Check(t, func(t *rapid.T) {
		want := drawRequest(t, table)
		if err := wire.ParseRequest(wire.AppendRequest(nil, want), table, &got); err != nil {
			t.Fatal(err)
		}
		if !reflect.DeepEqual(&got, want) {
			t.Fatalf("got %+v, want %+v", &got, want)
		}
		run := got.ToEngine(nil, 7)
		if run.Cmd != want.Cmd || run.Key != want.Cmd.KeyPos || run.Epoch != want.Epoch || run.Now != 7 ||
			run.Slot != want.Slot {
			t.Fatalf("ToEngine() = %+v", run)
		}
	})
}

func TestSagaRequestRoundTrip(t *testing.T) {
	table := newTable(t)
	var reused wire.SagaRequestParser // holds the leftovers of the previous request
	rapid.Check(t, func(t *rapid.T) {
		want := drawSagaRequest(t, table)
		got, err := new(wire.SagaRequestParser).Parse(wire.AppendSagaRequest(nil, want), table)
		if err != nil {
			t.Fatal(err)
		}
		if !reflect.DeepEqual(normalize(got), normalize(want)) {
			t.Fatalf("got %+v, want %+v", got, want)
		}
		if got, err = reused.Parse(wire.AppendSagaRequest(nil, want), table); err != nil {
			t.Fatal(err)
		}
		if b := wire.AppendSagaRequest(nil, want); !bytes.Equal(wire.AppendSagaRequest(nil, got), b) {
			t.Fatalf("with a reused parser: got %+v, want %+v", got, want)
		}
		if rapid.Bool().Draw(t, "release") {
			reused.Release()
		}
	})
}

// normalize replaces the empty slices in a request with nil.
func normalize(req *engine.SagaRequest) *engine.SagaRequest {
	if len(req.Participants) == 0 {
		req.Participants = nil
	}
	if len(req.Work) == 0 {
		req.Work = nil
	}
	for i := range req.Work {
		w := &req.Work[i]
		if len(w.Locks) == 0 {
			w.Locks = nil
		}
		if len(w.Steps) == 0 {
			w.Steps = nil
		}
	}
	return req
}

func TestSagaResponseRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		want := drawSagaResponse(t)
		got, err := parseSagaResponse(wire.AppendSagaResponse(nil, want), shards)
		if err != nil {
			t.Fatal(err)
		}
		if !reflect.DeepEqual(got, want) {
			t.Fatalf("got %+v, want %+v", got, want)
		}
	})
}

// TestTruncatedAndCorruptInput verifies that truncated input and input with trailing bytes are malformed, and that
// corrupt input is either malformed or re-encodes consistently. Nothing may panic.
func TestTruncatedAndCorruptInput(t *testing.T) {
	table := newTable(t)
	for name, c := range map[string]struct {
		draw  func(t *rapid.T) []byte
		parse func(b []byte) (reencoded []byte, err error)
	}{
		"request": {
			func(t *rapid.T) []byte { return wire.AppendRequest(nil, drawRequest(t, table)) },
			func(b []byte) ([]byte, error) { return reencodeRequest(b, table) },
		},
		"saga request": {
			func(t *rapid.T) []byte { return wire.AppendSagaRequest(nil, drawSagaRequest(t, table)) },
			func(b []byte) ([]byte, error) { return reencodeSagaRequest(b, table) },
		},
		"saga response": {func(t *rapid.T) []byte {
			return wire.AppendSagaResponse(nil, drawSagaResponse(t))
		}, reencodeSagaResponse},
	} {
		t.Run(name, func(t *testing.T) {
			rapid.Check(t, func(t *rapid.T) {
				encoded := c.draw(t)
				for i := range encoded {
					if _, err := c.parse(encoded[:i]); !errors.Is(err, wire.ErrMalformed) {
						t.Fatalf("%x of %x: %v", encoded[:i], encoded, err)
					}
				}
				if _, err := c.parse(append(encoded[:len(encoded):len(encoded)], 0)); !errors.Is(err,
					wire.ErrMalformed) {
					t.Fatalf("%x with a trailing byte: %v", encoded, err)
				}
				changed := bytes.Clone(encoded)
				changed[rapid.IntRange(0, len(encoded)-1).Draw(t, "at")] ^= rapid.ByteMin(1).Draw(t, "by")
				if reencoded, err := c.parse(changed); err == nil {
					checkStable(t, c.parse, reencoded)
				}
			})
		})
	}
}

// checkStable checks that parsing and re-encoding the bytes in written yields the same bytes.
func checkStable(t interface{ Fatalf(string, ...any) }, parse func([]byte) ([]byte, error), written []byte) {
	reencoded, err := parse(written)
	if err != nil || !bytes.Equal(reencoded, written) {
		t.Fatalf("%x is re-encoded as %x: %v", written, reencoded, err)
	}
}

func reencodeRequest(b []byte, table *command.Table) ([]byte, error) {
	var r wire.Request
	if err := wire.ParseRequest(b, table, &r); err != nil {
		return nil, err
	}
	return wire.AppendRequest(nil, &r), nil
}

func reencodeSagaRequest(b []byte, table *command.Table) ([]byte, error) {
	req, err := new(wire.SagaRequestParser).Parse(b, table)
	if err != nil {
		return nil, err
	}
	return wire.AppendSagaRequest(nil, req), nil
}

func reencodeSagaResponse(b []byte) ([]byte, error) {
	resp, err := parseSagaResponse(b, shards)
	if err != nil {
		return nil, err
	}
	return wire.AppendSagaResponse(nil, resp), nil
}

func parseSagaResponse(b []byte, shards int) (*engine.SagaResponse, error) {
	resp := &engine.SagaResponse{}
	return resp, wire.ParseSagaResponseInto(resp, b, shards)
}
