package coordinator

import (
	"fmt"
	"math/rand/v2"
	"syscall"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/wire"
)

// BenchmarkRequest measures the work of one node in three for a batch of MGET or MSET calls that another node
// coordinates, in a cluster of 16, 64 or 256 shards. One operation is one key.
func BenchmarkRequest(b *testing.B) {
	for _, shards := range []int{16 / 3, 64 / 3, 256 / 3} {
		b.Run(fmt.Sprint(shards), func(b *testing.B) {
			r := newFixture(b, shards)
			for i := range benchKeys {
				r.inline(r.call([]string{"MSET", fmt.Sprint("key", i), "value"}))
			}
			r.node.Env.Cold.Store(true)
			run := uint32(0)
			for _, name := range []string{"GET", "SET"} {
				b.Run(name, func(b *testing.B) { benchmarkRequest(b, r, name, &run) })
			}
		})
	}
}

const benchKeys = 500_000

func benchmarkRequest(b *testing.B, r *fixture, name string, run *uint32) {
	const keys, requests = 100, 256
	rng := rand.New(rand.NewPCG(1, 2))
	process := r.node.Env.Incarnation()
	list := make([][]byte, requests)
	for i := range list {
		req := r.request(rng, name, keys, benchKeys)
		req.Saga, req.Attempt = r.node.Env.NewID(r.now), 1
		if name == "SET" {
			req.Participants = []topology.IncarnationID{process, process + 1}
		}
		list[i] = wire.AppendSagaRequest(nil, &req)
	}
	var parser wire.SagaRequestParser
	b.ReportAllocs()
	b.ResetTimer()
	before := processCPU(b)
	for i := range b.N/keys + 1 {
		*run++
		req, err := parser.Parse(list[i%requests], r.node.Env.Table)
		if err != nil {
			b.Fatal(err)
		}
		req.Now = r.now
		req.Saga, req.Attempt, req.Era = r.node.Env.NewID(r.now), uint64(*run), *run
		if a := r.sagas.HandleRequest(req); a == nil || a.Kind != engine.ResponseRan {
			b.Fatalf("%+v", a)
		}
		r.sagas.HandleRequest(&engine.SagaRequest{
			Kind: engine.RequestCommit, Saga: req.Saga, Attempt: req.Attempt, Era: *run, Now: r.now,
			EndOptions: engine.EndOptions{NoResponse: true},
		})
	}
	b.ReportMetric(float64((processCPU(b)-before).Nanoseconds())/float64(b.N), "cpu-ns/op")
}

func processCPU(b *testing.B) time.Duration {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// request returns a saga request that reads or writes random keys.
func (r *fixture) request(rng *rand.Rand, name string, keys, space int) engine.SagaRequest {
	req := engine.SagaRequest{Kind: engine.RequestRun, Round: 1, Proto: 2, Now: r.now, ReadOnly: name == "GET"}
	work := make([]engine.Work, len(r.node.Env.Shards))
	for range keys {
		argv := []string{name, fmt.Sprint("key", rng.IntN(space))}
		if name == "SET" {
			argv = append(argv, "value")
		}
		call := r.call(argv)
		w := &work[r.node.Env.ShardOf(call.Args[1])]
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
