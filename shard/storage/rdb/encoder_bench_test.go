package rdb_test

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/storage/rdb"
)

// BenchmarkWrite writes RDB files with 10,000 keys each.
func BenchmarkWrite(b *testing.B) {
	for _, c := range []struct{ name, command string }{
		{"short", "SET key:%d value:%[1]d"},
		{"random", "SET key:%d %s"},
		{"text", `SET key:%d "{\"name\": \"user %[1]d\", \"mail\": \"user%[1]d@example.org\", \"street\": \"a ` +
			`street\", \"n\": %[1]d}"`},
		{"hash", "HSET key:%d name user%[1]d mail user%[1]d@example.org age 77 city somewhere"},
	} {
		b.Run(c.name, func(b *testing.B) {
			h := enginetest.New(b, shard.Commands())
			const keys = 10_000
			for i := range keys {
				line := fmt.Sprintf(strings.Replace(c.command, "%s",
					fmt.Sprintf("%016x%016x", uint64(i)*0x9e3779b97f4a7c15, uint64(i)*0xbf58476d1ce4e5b9), 1), i)
				h.Do(line)
			}
			var e rdb.Encoder
			var chunk []byte
			for b.Loop() {
				w := rdb.NewWriter(io.Discard)
				h.Engine.KS.Scan(0, 0, 1<<40, func(r data.Ref) {
					if chunk = e.Key(chunk, h.Engine.KS, r); len(chunk) > 64<<10 {
						w.Write(chunk)
						chunk = chunk[:0]
					}
				})
				b.SetBytes(w.Bytes())
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/keys, "ns/key")
		})
	}
}
