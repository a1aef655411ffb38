package migrate

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
)

// flood simulates a shard that moves over a slow link while clients write as fast as the shard allows. Time advances in
// steps of one millisecond.
type flood struct {
	from, to       *engine.Engine
	set            *command.Info
	value          []byte
	keys           int
	source         *Source
	target         *Target
	now            int64
	pendingActions []Action // pending actions on the source's shard
	inFlight       [][]byte // chunks in flight
	blocked        int      // number of blocked clients
	writes         int
	lastWriteAt    int64 // time of the last completed write
	done           bool
}

const (
	floodClients  = 50
	floodWrites   = 60      // per millisecond, across all clients
	floodLinkRate = 80_000  // bytes per millisecond
	floodMaxPause = 60      // longest allowed time without a write, in milliseconds
	floodTimeout  = 600_000 // a move that takes longer is considered stuck
)

func newFlood(t *testing.T, keys, size int) *flood {
	commands := shard.Commands()
	table, err := command.NewTable(enginetest.Specs(commands))
	if err != nil {
		t.Fatal(err)
	}
	f := &flood{keys: keys, value: []byte(strings.Repeat("v", size))}
	f.set, _ = table.Resolve([][]byte{[]byte("SET"), []byte("k"), []byte("v")})
	for _, e := range []**engine.Engine{&f.from, &f.to} {
		*e = engine.New(engine.Options{
			Slots: slot.Count, Seed: 1, Handlers: engine.Handlers(table, commands), Effects: nopEffects{},
			Config: engine.DefaultConfig(),
		})
		(*e).SetCoordinators(0, enginetest.Coordinators{})
	}
	f.to.Close()
	for range keys {
		f.write()
	}
	return f
}

// write makes one client write to the next key, unless all clients are blocked.
func (f *flood) write() {
	if f.blocked == floodClients {
		return
	}
	name := []byte(fmt.Sprint("key ", f.writes*7919%f.keys))
	copy(f.value, fmt.Sprint(f.writes))
	f.writes++
	r := &engine.Request{
		Cmd: f.set, Slot: slot.Of(name), Key: 1, Args: [][]byte{[]byte("SET"), name, []byte(string(f.value))},
		Out: &reply.Writer{}, Now: f.now,
	}
	r.Done = func() {
		f.blocked--
		f.lastWriteAt = f.now
	}
	if f.blocked++; !f.from.Handle(r) {
		r.Done()
	}
}

func (f *flood) dispatch(actions []Action) {
	for _, a := range actions {
		switch a := a.(type) {
		case Send:
			if a.Frame.Kind == FrameChunk {
				f.inFlight = append(f.inFlight, a.Frame.Body)
			} else {
				f.dispatch(f.source.Frame(&a.Frame, f.now))
			}
		case ImportChunk:
			err := f.to.ImportChunk(a.Chunk)
			f.dispatch(f.target.Imported(f.to.ImportComplete(), err))
		case BeginImport:
			f.to.BeginImport(a.Move, shard.Makers())
		case ProposeCommit:
			f.done = true
		default:
			f.pendingActions = append(f.pendingActions, a)
		}
	}
}

// runActions performs the source's pending actions on its shard.
func (f *flood) runActions(t *testing.T) {
	for len(f.pendingActions) > 0 {
		a := f.pendingActions[0]
		f.pendingActions = f.pendingActions[1:]
		switch a := a.(type) {
		case BeginExport:
			f.from.BeginExport(a.Move)
		case ExportChunk:
			chunk, done := f.from.ExportChunk(a.Move, a.Max)
			f.dispatch(f.source.Chunk(chunk, done, nil, f.from.ExportProgress(), f.now))
		case Seal:
			f.from.Seal()
		case Unseal:
			f.from.Unseal()
		default:
			t.Fatalf("%T: %+v", a, f.source.Status())
		}
	}
}

// TestMoveUnderWriteLoad verifies that a move finishes however fast clients write, and blocks them only briefly.
func TestMoveUnderWriteLoad(t *testing.T) {
	slowtest.Skip(t)
	for _, c := range []struct{ keys, size int }{{10, 4000}, {5000, 4000}, {200, 40_000}, {100_000, 50}} {
		t.Run(fmt.Sprintf("%d keys of %d bytes", c.keys, c.size), func(t *testing.T) {
			f := newFlood(t, c.keys, c.size)
			f.source, f.target = NewSource(0, moving, 0), NewTarget(0, moving)
			f.dispatch(f.source.Begin(0))
			f.dispatch(f.target.Begin())
			longest, budget := int64(0), 0
			for ; !f.done; f.now++ {
				if f.now > floodTimeout {
					t.Fatalf("the move did not end: %+v", f.source.Status())
				}
				for range floodWrites {
					f.write()
				}
				longest = max(longest, f.now-f.lastWriteAt)
				f.dispatch(f.source.Tick(f.now, int(f.from.Stats.ExportPendingBytes.Load())))
				f.runActions(t)
				for budget += floodLinkRate; len(f.inFlight) > 0 && budget > len(f.inFlight[0]); {
					chunk := f.inFlight[0]
					f.inFlight, budget = f.inFlight[1:], budget-len(chunk)
					f.dispatch(
						f.target.Frame(&Frame{Kind: FrameChunk, Move: moving.MoveID, Seq: f.target.next, Body: chunk}))
					f.runActions(t)
				}
				budget = min(budget, floodLinkRate)
			}
			t.Logf("took %d ms for %d bytes, with %d writes; the longest pause was %d ms",
				f.now, f.source.Status().Bytes, f.writes, longest)
			if longest > floodMaxPause {
				t.Errorf("writes were blocked for %d ms", longest)
			}
			if err := f.to.EndImport(f.now); err != nil {
				t.Fatal(err)
			}
			if d := f.from.KS.FirstDifference(f.to.KS, math.MaxInt); d != "" {
				t.Error(d)
			}
		})
	}
}
