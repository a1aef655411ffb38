package coordinator

import (
	"fmt"
	"math/rand/v2"
	"syscall"
	"testing"
	"time"

	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/txn"
	"github.com/troupedb/troupe/shard/wire"
)

// BenchmarkRequest measures a node's work for a batch of MGET or MSET calls that another node coordinates. The node
// holds one third of a cluster's 16, 64 or 256 shards. One operation is one key.
func BenchmarkRequest(b *testing.B) {
	for _, shards := range []int{16 / 3, 64 / 3, 256 / 3} {
		b.Run(fmt.Sprint(shards), func(b *testing.B) {
			f := newFixture(b, shards)
			for i := range benchKeys {
				f.inline(f.call([]string{"MSET", fmt.Sprint("key", i), "value"}))
			}
			f.node.Shards.ShouldPrefetch.Store(true)
			attempt := uint32(0)
			for _, name := range []string{"GET", "SET"} {
				b.Run(name, func(b *testing.B) { benchmarkRequest(b, f, name, &attempt) })
			}
		})
	}
}

const benchKeys = 500_000

func benchmarkRequest(b *testing.B, f *fixture, name string, attempt *uint32) {
	const keys, requests = 100, 256
	rng := rand.New(rand.NewPCG(1, 2))
	list := make([][]byte, requests)
	for i := range list {
		req := f.request(rng, name, keys, benchKeys)
		req.Saga, req.Attempt = f.node.Env.NewID(f.now), 1
		if name == "SET" {
			req.Txn = txn.ID{Epoch: 1, Seq: 1}
			for _, w := range req.Work {
				req.Participants = append(req.Participants, txn.ShardEpoch{Shard: w.Shard, Epoch: w.Epoch})
			}
		}
		list[i] = wire.AppendSagaRequest(nil, &req)
	}
	var parser wire.SagaRequestParser
	b.ReportAllocs()
	b.ResetTimer()
	before := processCPU(b)
	for i := range b.N/keys + 1 {
		*attempt++
		req, err := parser.Parse(list[i%requests], f.node.Env.Table)
		if err != nil {
			b.Fatal(err)
		}
		req.Now = f.now
		req.Saga, req.Attempt = f.node.Env.NewID(f.now), uint64(*attempt)
		if name == "SET" {
			req.Txn.Seq = req.Attempt
		}
		if resp := f.sagas.HandleRequest(req); resp == nil || resp.Kind != engine.ResponseRan {
			b.Fatalf("%+v", resp)
		}
		f.sagas.FinishRequest(req)
		f.commitRequest(req)
	}
	b.ReportMetric(float64((processCPU(b)-before).Nanoseconds())/float64(b.N), "cpu-ns/op")
}

// commitRequest ends the branches of a request that has run, as its coordinator would.
func (f *fixture) commitRequest(req *engine.SagaRequest) {
	if req.Txn.IsZero() {
		f.sagas.HandleRequest(&engine.SagaRequest{
			Kind: engine.RequestCommit, Saga: req.Saga, Attempt: req.Attempt, Now: f.now,
		})
		return
	}
	f.sagas.HandleMessage(commitMessage(req), f.now)
}

func processCPU(b *testing.B) time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// request returns a saga request that reads or writes random keys.
func (f *fixture) request(rng *rand.Rand, name string, keys, keyCount int) engine.SagaRequest {
	req := engine.SagaRequest{Kind: engine.RequestRun, Round: 1, Proto: 2, Now: f.now, ReadOnly: name == "GET"}
	work := make([]engine.Work, f.node.Shards.Len())
	for range keys {
		argv := []string{name, fmt.Sprint("key", rng.IntN(keyCount))}
		if name == "SET" {
			argv = append(argv, "value")
		}
		call := f.call(argv)
		w := &work[f.node.Env.Topology.Load().Shard(slot.Of(call.Args[1]))]
		w.Steps = append(w.Steps, engine.SagaStep{Cmd: call.Cmd, Key: 1, Args: call.Args})
	}
	for i := range work {
		if len(work[i].Steps) > 0 {
			work[i].Shard, work[i].Epoch = i, 1
			req.Work = append(req.Work, work[i])
		}
	}
	return req
}
