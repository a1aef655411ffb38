package coordinator

import (
	"slices"
	"testing"

	"github.com/troupedb/troupe/coordinator/batch"
	"github.com/troupedb/troupe/coordinator/saga"
)

// interleavedCalls holds batches of calls that run programs. Within a batch, no call uses a key that another call
// writes.
var interleavedCalls = [][]string{
	{
		"SINTER s1 s2", "SUNION s1 s2 s3", "SDIFF s1 s2", "SINTERCARD 2 s1 s3 LIMIT 1", "SINTER s1 s2", "SINTER s1 l",
		"ZUNION 2 z1 s1 WITHSCORES",
		"ZINTER 2 z1 z2 WEIGHTS 1", "ZDIFF 2 z1 z2", "SUNION nosuch", "PFCOUNT h1 h2", "LCS a b", "ZINTERCARD 2 z1 z2",
	},
	{
		"SINTERSTORE d1 s1 s2", "SUNIONSTORE d2 s1 s2", "ZUNIONSTORE d3 2 z1 s1", "COPY a a1", "RENAME b b1",
		"RENAME nosuch no", "SMOVE m1 m2 x",
		"LMOVE l l1 LEFT RIGHT", "MSETNX n1 1 n2 2", "BITOP AND d4 a a", "PFMERGE d5 h1 h2", "SDIFFSTORE d6 s3 s1",
		"RENAMENX e e", "ZRANGESTORE d7 z1 0 -1",
	},
}

// Interleaved calls give the same replies and the same final state as sequential ones.
func TestInterleavedMatchesSequential(t *testing.T) {
	for _, proto := range []uint8{2, 3} {
		a, b := newFixture(t, 5), newFixture(t, 5)
		for _, f := range []*fixture{a, b} {
			f.submit(f.call(fields("EXEC"), fields("SET a abcde"), fields("SET b bxdye"), fields("SET e 1"),
				fields("RPUSH l 1 2 3"),
				fields("SADD s1 1 2 3 x"), fields("SADD s2 2 3 y"), fields("SADD s3 x y z 2"), fields("SADD m1 x y"),
				fields("SADD m2 z"),
				fields("ZADD z1 1 a 2 b 3 x"), fields("ZADD z2 5 b 7 x"), fields("PFADD h1 a b c"),
				fields("PFADD h2 c d")))
		}
		for _, lines := range interleavedCalls {
			batcher := b.newBatcher(batch.MaxCalls)
			var want []string
			var calls []*saga.Call
			for _, line := range lines {
				sequential, batched := a.call(fields(line)), b.call(fields(line))
				sequential.Out.Proto, batched.Out.Proto = proto, proto
				want, calls = append(want, a.submit(sequential)), append(calls, batched)
			}
			if got := b.runBatched(batcher, calls...); !slices.Equal(got, want) {
				t.Errorf("got replies %q\n want %q", got, want)
			}
			if da, db := a.dump(), b.dump(); da != db {
				t.Errorf("the states differ:\n%s\n\n%s", da, db)
			}
		}
	}
}

// Two calls go into separate batches if one uses a key that the other writes.
func TestConflictingCallsUseSeparateBatches(t *testing.T) {
	f := newFixture(t, 5)
	host := &sizeRecorder{batchHost: batchHost{f.sagas}}
	f.runBatched(batch.New(f.node.Env, host, batch.MaxCalls),
		f.call(fields("SINTERSTORE d s1 s2")), f.call(fields("SUNIONSTORE e s1 s2")), f.call(fields("COPY d f")))
	if !slices.Equal(host.sizes, []int{2, 1}) {
		t.Errorf("the batches had %v calls", host.sizes)
	}
}

// sizeRecorder is a batch.Host that records how many calls each batch has when it starts.
type sizeRecorder struct {
	batchHost
	sizes []int
}

type recordedSaga struct {
	batch.Saga
	onStart func()
}

func (s recordedSaga) Start() {
	s.onStart()
	s.Saga.Start()
}

func (r *sizeRecorder) NewSaga(b *batch.Batch[Driver]) batch.Saga {
	return recordedSaga{r.batchHost.NewSaga(b), func() { r.sizes = append(r.sizes, len(b.Call().Batch.Calls)) }}
}
