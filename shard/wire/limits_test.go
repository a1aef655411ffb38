package wire_test

import (
	"encoding/binary"
	"errors"
	"math"
	"math/rand/v2"
	"runtime"
	"testing"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/locks"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/txn"
	"github.com/troupedb/troupe/shard/wire"
)

// varints encodes numbers as on the wire.
func varints(list ...uint64) (b []byte) {
	for _, v := range list {
		b = binary.AppendUvarint(b, v)
	}
	return b
}

func getRequest(table *command.Table) *wire.Request {
	return &wire.Request{
		Cmd: table.Lookup([]byte("get")), Proto: 2, Epoch: 3, Slot: slot.Of([]byte("key")),
		Args: [][]byte{[]byte("GET"), []byte("key")},
	}
}

// TestMalformedRequests verifies that the parser rejects requests that no node of this version would send.
func TestMalformedRequests(t *testing.T) {
	table := newTable(t)
	lookup := func(name string) *command.Info { return table.ByFullName([]byte(name)) }
	for name, change := range map[string]func(r *wire.Request){
		"a container command":          func(r *wire.Request) { r.Cmd = lookup("object") },
		"a command on the whole shard": func(r *wire.Request) { r.Cmd = table.Internal("~flushall") },
		"a node-local command":         func(r *wire.Request) { r.Cmd = lookup("object|help") },
		"too many arguments":           func(r *wire.Request) { r.Args = append(r.Args, nil) },
		"too few arguments":            func(r *wire.Request) { r.Args = r.Args[:1] },
		"no arguments":                 func(r *wire.Request) { r.Args = nil },
		"slot out of range":            func(r *wire.Request) { r.Slot = slot.Count },
		"invalid slot":                 func(r *wire.Request) { r.Slot |= slot.Count },
		"invalid database":             func(r *wire.Request) { r.DB = 16 },
		"no epoch":                     func(r *wire.Request) { r.Epoch = 0 },
		"protocol 1":                   func(r *wire.Request) { r.Proto = 1 },
		"protocol 4":                   func(r *wire.Request) { r.Proto = 4 },
	} {
		r := getRequest(table)
		change(r)
		if _, err := reencodeRequest(wire.AppendRequest(nil, r), table); !errors.Is(err, wire.ErrMalformed) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if _, err := reencodeRequest(wire.AppendRequest(nil, getRequest(table)), table); err != nil {
		t.Errorf("unmodified request: %v", err)
	}
	unknown := append(varints(command.MaxNumber), wire.AppendRequest(nil, getRequest(table))[1:]...)
	if _, err := reencodeRequest(unknown, table); !errors.Is(err, wire.ErrMalformed) {
		t.Errorf("unknown command: %v", err)
	}
}

func TestMalformedSagaRequests(t *testing.T) {
	table := newTable(t)
	args := [][]byte{[]byte("GET"), []byte("key")}
	for name, change := range map[string]func(*engine.SagaRequest, *engine.Work){
		"":                        func(*engine.SagaRequest, *engine.Work) {},
		"no saga":                 func(req *engine.SagaRequest, _ *engine.Work) { req.Saga = 0 },
		"no attempt":              func(req *engine.SagaRequest, _ *engine.Work) { req.Attempt = 0 },
		"decline with an attempt": func(req *engine.SagaRequest, _ *engine.Work) { req.Kind = engine.RequestDecline },
		"invalid kind": func(req *engine.SagaRequest, _ *engine.Work) {
			req.Kind = engine.RequestDecide + 1
		},
		"decision without participants": func(req *engine.SagaRequest, _ *engine.Work) {
			req.Kind = engine.RequestDecide
		},
		"no epoch":   func(_ *engine.SagaRequest, w *engine.Work) { w.Epoch = 0 },
		"round 0":    func(req *engine.SagaRequest, _ *engine.Work) { req.Round = 0 },
		"protocol 0": func(req *engine.SagaRequest, _ *engine.Work) { req.Proto = 0 },
		"lock in an invalid database": func(_ *engine.SagaRequest, w *engine.Work) {
			w.Locks = []engine.Lock{{}}
			w.Locks[0].DB = 16
		},
		"step in an invalid database": func(_ *engine.SagaRequest, w *engine.Work) { w.Steps[0].DB = 16 },
		"key position out of range":   func(_ *engine.SagaRequest, w *engine.Work) { w.Steps[0].Key = 2 },
		"missing key position":        func(_ *engine.SagaRequest, w *engine.Work) { w.Steps[0].Key = 0 },
		"too few arguments": func(_ *engine.SagaRequest, w *engine.Work) {
			w.Steps[0].Args, w.Steps[0].Key = args[:1], 0
		},
		"too many arguments": func(_ *engine.SagaRequest, w *engine.Work) {
			w.Steps[0].Args = append(args, nil)
		},
		"no arguments": func(_ *engine.SagaRequest, w *engine.Work) { w.Steps[0].Args = nil },
		"waiter without a saga": func(_ *engine.SagaRequest, w *engine.Work) {
			w.Steps[0].Wait = &engine.Waiter{}
		},
		"waiter without a key": func(_ *engine.SagaRequest, w *engine.Work) {
			w.Steps[0].Wait, w.Steps[0].Key = &engine.Waiter{Saga: 1}, 0
		},
		"waiter with an invalid type": func(_ *engine.SagaRequest, w *engine.Work) {
			w.Steps[0].Wait = &engine.Waiter{Saga: 1, Kind: 99}
		},
		"key in a whole-shard step": func(_ *engine.SagaRequest, w *engine.Work) {
			w.Steps[0].Cmd = table.Internal("~flushall")
		},
		"container command as a step": func(_ *engine.SagaRequest, w *engine.Work) {
			w.Steps[0].Cmd = table.Lookup([]byte("object"))
		},
		"step with the arguments of another command": func(_ *engine.SagaRequest, w *engine.Work) {
			w.Steps[0].Cmd = table.Internal("~swapdb")
		},
		"write under a shared lock": func(req *engine.SagaRequest, w *engine.Work) {
			req.ReadOnly, w.Steps[0].Cmd = true, table.Lookup([]byte("getdel"))
		},
		"shared lock on all keys": func(req *engine.SagaRequest, w *engine.Work) {
			req.ReadOnly, w.Locks = true, []engine.Lock{{Key: locks.Key{All: true}}}
		},
	} {
		req := &engine.SagaRequest{
			Kind: engine.RequestRun, Saga: 5, Attempt: 1, Round: 1, Proto: 2,
			Work: []engine.Work{
				{Epoch: 1, Steps: []engine.SagaStep{{Cmd: table.Lookup([]byte("get")), Key: 1, Args: args}}},
			},
		}
		change(req, &req.Work[0])
		_, err := reencodeSagaRequest(wire.AppendSagaRequest(nil, req), table)
		if wantErr := name != ""; errors.Is(err, wire.ErrMalformed) != wantErr || (err != nil) != wantErr {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestMalformedSagaResponses(t *testing.T) {
	for name, resp := range map[string]*engine.SagaResponse{
		"local-only kind ResponseLost":        {Kind: engine.ResponseLost},
		"local-only kind ResponseUnreachable": {Kind: engine.ResponseUnreachable},
		"invalid kind":                        {Kind: engine.ResponseUnsent + 1},
		"invalid shard":                       {Kind: engine.ResponseKeyOffered, Shard: shards},
		"end offset beyond the replies":       {Kind: engine.ResponseRan, Out: []byte("+OK\r\n"), Ends: []int{6}},
		"decreasing end offsets":              {Kind: engine.ResponseRan, Out: []byte("+OK\r\n"), Ends: []int{5, 4}},
		"invalid database":                    {Kind: engine.ResponseKeyOffered, DB: 16},
	} {
		if _, err := reencodeSagaResponse(wire.AppendSagaResponse(nil, resp)); !errors.Is(err, wire.ErrMalformed) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// maxAllocFactor is the number of bytes that parsing may allocate per byte of input. In the worst case, an empty
// argument takes one byte of input but needs a 24-byte slice header, and growing the list doubles that.
const maxAllocFactor = 64

// TestAllocationIsBoundedByInput verifies that allocation is proportional to the input size and not to a count
// announced in the input.
func TestAllocationIsBoundedByInput(t *testing.T) {
	table := newTable(t)
	getID, head := uint64(table.Lookup([]byte("get")).Number), []byte{0, 2}
	request := append(append(varints(getID), head...), varints(3, uint64(slot.Of([]byte("key"))))...)
	run := varints(uint64(engine.RequestRun), 5, 1, 0, 1, 2, 0, 0)
	work := append(run, 0, 1, 3, 1) // no participants; one shard, at its first epoch
	ran := varints(uint64(engine.ResponseRan), 5, 1, 1, 1, 0, 0, 0)
	parseRequest := func(b []byte) error { _, err := reencodeRequest(b, table); return err }
	parseSagaRequest := func(b []byte) error { _, err := reencodeSagaRequest(b, table); return err }
	parseSagaResponse := func(b []byte) error { _, err := reencodeSagaResponse(b); return err }
	for name, c := range map[string]struct {
		head  []byte
		parse func([]byte) error
	}{
		"args": {request, parseRequest}, "participants": {run, parseSagaRequest},
		"work":  {append(run, 0), parseSagaRequest},
		"locks": {work, parseSagaRequest}, "steps": {append(work[:len(work):len(work)], 0), parseSagaRequest},
		"ends": {ran, parseSagaResponse},
	} {
		for _, count := range []uint64{1, 100, 1 << 20, 1 << 31, 1 << 40, math.MaxUint64} {
			for _, available := range []int{0, 7, 1 << 16} {
				in := append(append([]byte(nil), c.head...), varints(count)...)
				in = append(in, make([]byte, available)...)
				bytes := allocated(func() {
					if err := c.parse(in); err != nil && !errors.Is(err, wire.ErrMalformed) {
						t.Errorf("%s: %v", name, err)
					}
				})
				if limit := uint64(maxAllocFactor*len(in)) + 4096; bytes > limit {
					t.Errorf("%s with count %d and %d bytes of input: allocated %d bytes",
						name, count, available, bytes)
				}
			}
		}
	}
}

// allocated returns the number of bytes that f allocates. It takes the minimum of several runs, because the counter is
// process-wide and the runtime allocates too.
func allocated(f func()) uint64 {
	least := uint64(math.MaxUint64)
	for range 5 {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		f()
		runtime.ReadMemStats(&after)
		least = min(least, after.TotalAlloc-before.TotalAlloc)
	}
	return least
}

func TestRandomBytes(t *testing.T) {
	table := newTable(t)
	r := rand.New(rand.NewPCG(1, 2))
	for range 20000 {
		b := make([]byte, r.IntN(64))
		for i := range b {
			// Small values get further into the parser than large ones.
			b[i] = byte(r.Uint32()) >> r.IntN(8)
		}
		for name, parse := range parsers(table) {
			if reencoded, err := parse(b); err == nil {
				checkStable(t, parse, reencoded)
			} else if !errors.Is(err, wire.ErrMalformed) {
				t.Fatalf("%s %x: %v", name, b, err)
			}
		}
	}
}

func parsers(table *command.Table) map[string]func([]byte) ([]byte, error) {
	return map[string]func([]byte) ([]byte, error){
		"request":       func(b []byte) ([]byte, error) { return reencodeRequest(b, table) },
		"saga request":  func(b []byte) ([]byte, error) { return reencodeSagaRequest(b, table) },
		"saga response": reencodeSagaResponse,
	}
}

func TestRequestsAllocateNothing(t *testing.T) {
	table := newTable(t)
	r := getRequest(table)
	buf := wire.AppendRequest(nil, r)
	var got wire.Request
	if n := testing.AllocsPerRun(100, func() {
		buf = wire.AppendRequest(buf[:0], r)
		if err := wire.ParseRequest(buf, table, &got); err != nil {
			t.Fatal(err)
		}
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func TestSagaMessagesAllocateNothing(t *testing.T) {
	table := newTable(t)
	req := &engine.SagaRequest{
		Kind: engine.RequestRun, Saga: 1 << 40, Attempt: 1, Round: 1, Proto: 2,
		Participants: []txn.ShardEpoch{{Shard: 1, Epoch: 2}, {Shard: 3, Epoch: 4}},
		Work: []engine.Work{{Epoch: 4, Steps: []engine.SagaStep{
			{Cmd: table.Lookup([]byte("get")), DB: 1, Key: 1, Args: [][]byte{nil, []byte("k")}},
			{Cmd: table.Lookup([]byte("get")), DB: 1, Key: 1, Args: [][]byte{nil, []byte("l")}},
		}}},
	}
	resp := &engine.SagaResponse{Kind: engine.ResponseRan, Saga: 1 << 40, Attempt: 1, From: 3, Round: 1,
		Out: []byte("+OK\r\n:1\r\n"), Ends: []int{5, 9}}
	var parser wire.SagaRequestParser
	var response engine.SagaResponse
	var buf []byte
	if n := testing.AllocsPerRun(100, func() {
		buf = wire.AppendSagaRequest(buf[:0], req)
		if _, err := parser.Parse(buf, table); err != nil {
			t.Fatal(err)
		}
		parser.Release()
		buf = wire.AppendSagaResponse(buf[:0], resp)
		if err := wire.ParseSagaResponseInto(&response, buf, shards); err != nil {
			t.Fatal(err)
		}
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}
