package shard_test

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// BenchmarkLog measures the overhead of logging by running each command without and with a log.
func BenchmarkLog(b *testing.B) {
	const keys = 1000
	for _, kind := range []struct{ name, line string }{
		{"SET", "SET key:%d " + value}, {"GET", "GET key:%d"}, {"INCR", "INCR counter:%d"},
		{"HSET", "HSET hash:%d field " + value}, {"RPUSH", "RPUSH list:%d x"},
	} {
		for _, logged := range []bool{false, true} {
			b.Run(fmt.Sprintf("%s/log=%v", kind.name, logged), func(b *testing.B) {
				h := enginetest.New(b, shard.Commands(), func(o *engine.Options) {
					if logged {
						l := changelog.New()
						l.AddReader(func(r *changelog.Reader, _ []byte, end uint64) { r.Commit(end) })
						o.Changelog = l.Shard(0)
					}
				})
				h.Config.Notify = 0
				var commands [keys][][]byte
				for i := range commands {
					commands[i] = bytes.Fields([]byte(fmt.Sprintf(kind.line, i)))
				}
				b.ReportAllocs()
				for i := 0; b.Loop(); i++ {
					h.Raw(commands[i%keys])
					if logged && i%16 == 0 {
						h.Engine.Changelog().Log().Flush()
					}
				}
			})
		}
	}
}

const value = "0123456789012345678901234567890123456789012345678901234567890123"
