package shardtable

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/actors/system"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// fixture is a table with one shard.
type fixture struct {
	t        *testing.T
	table    *Table
	commands *command.Table
}

// newFixture returns a fixture whose shard writes to the given log, which may be nil.
func newFixture(t *testing.T, log *changelog.Log) *fixture {
	t.Helper()
	commands, err := command.NewTable(enginetest.Specs(shard.Commands()))
	if err != nil {
		t.Fatal(err)
	}
	actors := system.New(slog.New(slog.DiscardHandler))
	t.Cleanup(actors.Shutdown)
	table := New(Options{
		System: actors, Handlers: engine.Handlers(commands, shard.Commands()), Clock: clock.System(), Log: log,
	})
	if err := table.Open(topology.EvenSlots(1), nil, engine.DefaultConfig(), Observers{}); err != nil {
		t.Fatal(err)
	}
	return &fixture{t, table, commands}
}

// onShard runs fn on the shard and waits for it to finish.
func (f *fixture) onShard(fn func(e *engine.Engine)) { f.table.Get(0).TestingCall(fn) }

// run runs a command whose first argument is its key, and returns the reply.
func (f *fixture) run(argv ...string) string {
	var args [][]byte
	for _, arg := range argv {
		args = append(args, []byte(arg))
	}
	out, done := &reply.Writer{}, make(chan struct{})
	f.table.Get(0).SendRequest(&engine.Request{
		Cmd: f.commands.Lookup(args[0]), Slot: slot.Of(args[1]), Key: 1, Args: args, Out: out,
		Now: enginetest.StartTime, Done: func() { close(done) },
	})
	<-done
	return strings.TrimSpace(string(out.Buf))
}
