package replication

import (
	"errors"
	"log/slog"
	"testing"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/storage/persist"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// observedWriter is a socket that accepts everything at once, and reports the size of each write.
type observedWriter struct {
	LinkWriter
	onWrite func(size int)
}

func (w observedWriter) TryWrite(b []byte) (int, error) {
	w.onWrite(len(b))
	return len(b), nil
}

// The clients write the given percentage of whatever the link sends from the journal.
func TestCatchUpEndsIfWritesOutrunIt(t *testing.T) {
	for percent, want := range map[int]error{50: nil, 150: errOutrun} {
		log := changelog.New()
		store, _, err := persist.Open(persist.Options{
			FS: vfs.NewMemory(), Log: log, Makers: shard.Makers(), Logger: slog.New(slog.DiscardHandler),
		})
		if err != nil {
			t.Fatal(err)
		}
		b := &backlog{journal: store}
		b.attach(log)
		write := func(size int) { log.Shard(0).LogMoveData(1, 0, make([]byte, size)) }
		for log.Last() < 2*maxJournaledBacklog {
			write(100_000)
			log.Flush()
		}
		sock := observedWriter{onWrite: func(size int) { write(size * percent / 100) }}
		l := newLink(sock, 2, clock.System(), log.Committed)
		l.filter.Carry(0)
		if err := l.stream(log, b, 0, 1<<20); !errors.Is(err, want) {
			t.Errorf("at %d%%: got %v, want %v", percent, err, want)
		}
		_ = store.Close()
	}
}
