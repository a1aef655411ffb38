package shard_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/enginetest"
)

// BenchmarkWriteWhileMoving measures the overhead that a move adds to a SET of a key that the scan has already copied.
// The changes are exported after every hundred writes.
func BenchmarkWriteWhileMoving(b *testing.B) {
	for _, keys := range []int{100, 100_000} {
		for _, size := range []int{64, 4096} {
			for _, moving := range []bool{false, true} {
				b.Run(fmt.Sprintf("keys=%d/bytes=%d/moving=%v", keys, size, moving), func(b *testing.B) {
					m := newShardFixture(b, 1)
					m.source = newPlainHarness(b)
					value := strings.Repeat("v", size)
					lines := make([][][]byte, keys)
					for i := range lines {
						lines[i] = [][]byte{[]byte("SET"), []byte(fmt.Sprint("key ", i)), []byte(value)}
						m.source.Raw(lines[i])
					}
					e := m.source.Engine
					send := func() {
						for hasMore := true; hasMore; {
							chunk, _ := e.ExportChunk(7, 256<<10)
							hasMore = chunk != nil
						}
					}
					if moving {
						e.BeginExport(7)
						send()
					}
					b.ReportAllocs()
					n := 0
					for b.Loop() {
						m.source.Raw(lines[n*7919%keys])
						if n++; moving && n%100 == 0 {
							send()
						}
					}
				})
			}
		}
	}
}

// newPlainHarness returns a Harness without a shadow copy or keyspace events, which would distort benchmarks.
func newPlainHarness(b *testing.B) *enginetest.Harness {
	h := enginetest.New(b, shard.Commands())
	h.Config.Notify = 0
	return h
}
