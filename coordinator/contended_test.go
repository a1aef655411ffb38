package coordinator

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
)

// BenchmarkContended runs MSET of ten keys on four shards from four goroutines, inline whenever the mailboxes can be
// locked. The metric msgs/op is the fraction of calls that needed a coordinator.
func BenchmarkContended(b *testing.B) {
	const goroutines = 4
	f := newFixture(b, 4)
	var coordinated atomic.Int64
	var wg sync.WaitGroup
	b.ResetTimer()
	for g := range goroutines {
		wg.Go(func() {
			client := *f
			client.runner = f.node.Env.NewRunner()
			set := []string{"MSET"}
			for i := range 10 {
				set = append(set, fmt.Sprint("key", g, ":", i), "value")
			}
			call := client.call(set)
			for range b.N / goroutines {
				call.Out.Buf = call.Out.Buf[:0]
				if !client.runner.Inline(call) {
					coordinated.Add(1)
					client.submit(call)
				}
			}
		})
	}
	wg.Wait()
	b.ReportMetric(float64(coordinated.Load())/float64(b.N), "msgs/op")
}
