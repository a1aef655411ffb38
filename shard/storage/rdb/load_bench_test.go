package rdb_test

import (
	"os"
	"runtime"
	"testing"
	"time"

	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/storage/rdb"
)

// BenchmarkLoad loads the file named by TROUPE_TEST_RDB into 16 shards, with one goroutine per processor.
func BenchmarkLoad(b *testing.B) {
	name := os.Getenv("TROUPE_TEST_RDB")
	if name == "" {
		b.Skip("TROUPE_TEST_RDB is not set")
	}
	const shards = 16
	for b.Loop() {
		start := time.Now()
		type job struct {
			shard int
			ops   []byte
		}
		workers := runtime.GOMAXPROCS(0)
		jobs, done := make([]chan job, workers), make(chan error, workers)
		free := make(chan []byte, 100)
		keyspaces, imports := make([]*keyspace.Keyspace, shards), make([]*keyspace.Import, shards)
		for i := range keyspaces {
			keyspaces[i] = keyspace.New(i*slot.Count/shards, slot.Count/shards, 1)
			keyspaces[i].Advance(1)
			imports[i] = keyspace.NewImport(keyspaces[i], shard.Makers())
		}
		for w := range jobs {
			jobs[w] = make(chan job, 8)
			go func() {
				for j := range jobs[w] {
					if err := imports[j.shard].Apply(j.ops); err != nil {
						panic(err)
					}
					free <- j.ops
				}
				done <- nil
			}()
		}
		f, err := os.Open(name)
		if err != nil {
			b.Fatal(err)
		}
		s, err := rdb.Read(f, rdb.Options{Config: engine.DefaultConfig(), Now: 1, Shards: shards,
			Shard: func(slotNum uint16) int { return int(slotNum) * shards / slot.Count },
			Emit: func(i int, ops []byte) ([]byte, error) {
				jobs[i%workers] <- job{i, ops}
				select {
				case b := <-free:
					return b, nil
				default:
					return nil, nil
				}
			}})
		read := time.Since(start)
		for _, c := range jobs {
			close(c)
		}
		for range jobs {
			<-done
		}
		b.Logf("%d keys: read in %v, applied in %v, error %v", s.Keys, read, time.Since(start), err)
		for _, ks := range keyspaces {
			ks.Close()
		}
		f.Close()
	}
}
