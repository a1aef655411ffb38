package wire_test

import (
	"testing"

	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/locks"
	"github.com/troupedb/troupe/shard/txn"
	"github.com/troupedb/troupe/shard/wire"
)

// fuzzParser verifies that every input accepted by the named parser re-encodes to a form that parses to the same value.
func fuzzParser(f *testing.F, name string) {
	parse := parsers(newTable(f))[name]
	f.Fuzz(func(t *testing.T, b []byte) {
		if reencoded, err := parse(b); err == nil {
			checkStable(t, parse, reencoded)
		}
	})
}

func FuzzParseRequest(f *testing.F) {
	table := newTable(f)
	f.Add([]byte{})
	f.Add(wire.AppendRequest(nil, getRequest(table)))
	set := getRequest(table)
	set.Cmd, set.Proto, set.DB = table.Lookup([]byte("set")), 3, 15
	set.Args = append(set.Args, []byte("value"), []byte("EX"), []byte("1"))
	f.Add(wire.AppendRequest(nil, set))
	fuzzParser(f, "request")
}

func FuzzParseSagaRequest(f *testing.F) {
	table := newTable(f)
	f.Add([]byte{})
	for kind := engine.RequestRun; kind <= engine.RequestDecide; kind++ {
		req := &engine.SagaRequest{
			Kind: kind, Saga: 1 << 40, Attempt: 2, Txn: txn.ID{Home: 1, Epoch: 2, Seq: 3}, Round: 1, Proto: 2,
			Participants: []txn.ShardEpoch{{Shard: 1, Epoch: 2}, {Shard: 3, Epoch: 4}}, WillRetry: true,
			Work: []engine.Work{{
				Shard: 3, Epoch: 4,
				Locks: []engine.Lock{{Key: locks.Key{Name: "k", DB: 1}, Serve: true}, {Key: locks.Key{All: true}}},
				Steps: []engine.SagaStep{
					{Cmd: table.Lookup([]byte("get")), DB: 1, Key: 1, Args: [][]byte{nil, []byte("k")}},
					{Cmd: table.Internal("~flushall"), Args: [][]byte{nil}},
					{Wait: &engine.Waiter{Saga: 9}, Position: 8, Key: 1, Args: [][]byte{nil, []byte("k")}},
				},
			}},
		}
		if kind == engine.RequestDecline {
			req.Attempt = 0
		}
		f.Add(wire.AppendSagaRequest(nil, req))
	}
	fuzzParser(f, "saga request")
}

func FuzzParseSagaResponse(f *testing.F) {
	f.Add([]byte{})
	for _, kind := range responseKinds() {
		f.Add(wire.AppendSagaResponse(nil, &engine.SagaResponse{
			Kind: kind, Saga: 1 << 40, Shard: 3, Attempt: 2, From: 3, Round: 1, Wrote: true, Errs: 1,
			Out: []byte("+OK\r\n:1\r\n"), Ends: []int{5, 9}, DB: 1, Key: []byte("k"),
			Txn: txn.ID{Home: 1, Epoch: 2, Seq: 3},
		}))
	}
	fuzzParser(f, "saga response")
}
