package persist

import (
	"encoding/binary"
	"fmt"
	"log/slog"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/storage/framing"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// FuzzOpen gives Open and Repair files that have valid frames with arbitrary contents.
func FuzzOpen(f *testing.F) {
	log, records := changelog.New(), [][]byte{}
	log.AddReader(func(_ *changelog.Reader, b []byte, _ uint64) {
		records = append(records, append([]byte(nil), b...))
	})
	h := enginetest.New(f, shard.Commands(), func(o *engine.Options) { o.Changelog, o.Closed = log.Shard(0), true })
	h.Engine.SetCoordinators(0, enginetest.Coordinators{})
	h.Engine.Open(1)
	for i := range 20 {
		h.Do(fmt.Sprintf("SET s%d x", i))
		h.Do(fmt.Sprintf("RPUSH l %d", i))
		h.Do(fmt.Sprintf("ZADD z %d m%d", i, i))
		log.Flush()
	}
	args := [][]byte{[]byte("incr"), []byte("n")}
	h.Engine.HandleTask(&engine.Task{
		Saga: 1, Attempt: 1, First: true, Txn: enginetest.RemoteTxn(1), Now: h.Now,
		Work: engine.Work{Steps: []engine.SagaStep{{Cmd: h.Table.Lookup(args[0]), Key: 1, Args: args}}},
	})
	h.Resolve(1, true)
	log.Flush()
	meta := checkpointMeta{Slots: 16384, Epoch: 1, Keys: 1}
	for _, r := range records {
		f.Add(r, meta.encode(), r)
	}
	f.Fuzz(func(t *testing.T, records, head, ops []byte) {
		fs := vfs.NewMemory()
		journal, end := []byte(journalMagic), uint64(len(records))+1
		for _, e := range []Entry{
			{Records, OwnLog, end, 0, records}, {Records, 1, end, end, records}, {Snapshot, 1, end, end, ops},
			ReleaseEntry(0, 1, topology.Base{Log: 1, Position: end}, end),
		} {
			journal = e.appendFrame(journal, uint64(len(journal)-magicBytes), 0)
		}
		fs.SetFile(segment{}.name(), journal)
		b := []byte(checkpointMagic)
		for i, body := range [][]byte{head, ops, nil, head} {
			b = framing.Append(b, uint64(i+1), 0, body)
		}
		if len(head) > 0 {
			id := checkpointID{checkpointKey: checkpointKey{role: rolePrimary}}
			id.shard = int(binary.LittleEndian.Uint64(append(head, make([]byte, 8)...)) % 20000)
			fs.SetFile(id.name(), b)
		}
		for range 2 {
			store, restored, err := Open(Options{
				FS: fs, Log: changelog.New(), Makers: shard.Makers(), Logger: slog.New(slog.DiscardHandler),
			})
			if err == nil {
				restored.Close()
				if err := store.Close(); err != nil {
					t.Fatal(err)
				}
				return
			}
			if _, err := Repair(fs, false); err != nil {
				t.Fatal(err)
			}
		}
	})
}
