package saga

import (
	"slices"
	"time"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/keyspace"
)

// Flush describes a FLUSHALL, FLUSHDB or SWAPDB that a call has executed.
type Flush struct {
	Cmd   *command.Info
	DBs   []int // the databases that the command has flushed or swapped; empty for FLUSHALL
	Count int   // how often the call has executed it
}

// Flushes describes all flushes and swaps of one run of a call.
type Flushes struct {
	// Commands has one element for all repetitions of a command, so the number of databases limits its size.
	Commands []Flush
	// Origin holds for each database the number that it had before the call.
	Origin [keyspace.Databases]uint8
	// Emptied says which databases were flushed, by the numbers that they had before the call.
	Emptied [keyspace.Databases]bool
	// Slots holds the first slot and the number of slots of each flushed shard, unless all shards were flushed.
	Slots [][2]int
}

// FlushReporter receives the flushes of a call once that has committed, or once its outcome is found to be unknown. It
// is called on any goroutine, and must not block.
type FlushReporter func(flushes *Flushes, outcomeUnknown bool)

type flushReport struct {
	flushes Flushes
	report  FlushReporter
}

// UndoPoints takes the restore points that precede flushes.
type UndoPoints interface {
	// WantsUndoPoint reports whether a flush should wait for a point. It does not block.
	WantsUndoPoint() bool
	// AwaitUndoPoint blocks for less than a second. It returns the time of a point that has every write acknowledged
	// before the call, or zero.
	AwaitUndoPoint() time.Time
}

// undoPoint is a call's progress toward its restore point. A call waits at most once.
type undoPoint struct {
	awaited bool
	time    time.Time
}

// needsUndoPoint is the panic value that unwinds a run which has reached a flush before its call has waited.
type needsUndoPoint struct{}

// NoteFlush notes that the running command is about to flush the given database, or all if there is none. The call's
// flushes are reported on its client's node, and only for the run that commits; see Env.BeginFlush.
//
// If the call must first wait for a restore point, NoteFlush does not return. The program is rolled back, so that it
// holds no lock while it waits, and runs again afterward.
func (t *Tx) NoteFlush(db ...int) {
	if t.env.BeginFlush == nil {
		return
	}
	t.requireUndoPoint()
	f := t.noteCommand(db)
	f.Slots = f.Slots[:0]
	for shard := range t.Shards() {
		if t.IncludesShard(shard) {
			first, count := t.slots.Range(shard)
			f.Slots = append(f.Slots, [2]int{first, count})
		}
	}
	for i, origin := range f.Origin {
		if len(f.Slots) > 0 && (len(db) == 0 || db[0] == i) {
			f.Emptied[origin] = true
		}
	}
	if len(f.Slots) == t.Shards() {
		f.Slots = f.Slots[:0]
	}
}

// NoteSwap is like NoteFlush for SWAPDB, which removes nothing and so needs no restore point.
func (t *Tx) NoteSwap(a, b int) {
	if t.env.BeginFlush != nil {
		f := t.noteCommand([]int{a, b})
		f.Origin[a], f.Origin[b] = f.Origin[b], f.Origin[a]
	}
}

func (t *Tx) requireUndoPoint() {
	r, coordinated := t.exec.(*run)
	switch {
	case coordinated && (r.undoPoint.awaited || r.irreversible):
	case t.env.UndoPoints == nil || !t.env.UndoPoints.WantsUndoPoint():
	case coordinated && r.rehearsal.active:
		panic(cannotRehearse{})
	default:
		t.Mode().RestartIfOnEventLoop()
		panic(needsUndoPoint{})
	}
}

// noteCommand adds the running command to the run's flushes, and returns them.
func (t *Tx) noteCommand(dbs []int) *Flushes {
	if t.flushes == nil {
		var point time.Time
		if r, coordinated := t.exec.(*run); coordinated {
			point = r.undoPoint.time
		}
		r := &flushReport{report: t.env.BeginFlush(t.Call, point)}
		for db := range r.flushes.Origin {
			r.flushes.Origin[db] = uint8(db)
		}
		t.flushes = r
		t.Defer(func() { r.report(&r.flushes, false) })
	}
	f := &t.flushes.flushes
	i := slices.IndexFunc(f.Commands, func(f Flush) bool { return f.Cmd == t.Cmd && slices.Equal(f.DBs, dbs) })
	if i < 0 {
		i, f.Commands = len(f.Commands), append(f.Commands, Flush{Cmd: t.Cmd, DBs: dbs})
	}
	f.Commands[i].Count++
	return f
}

// awaitUndoPoint delays the next attempt until there is a restore point. The previous attempt must have ended.
func (c *Coordinator) awaitUndoPoint() {
	c.phase = awaitingPoint
	c.port.Background(func() { c.undoPoint = undoPoint{true, c.env.UndoPoints.AwaitUndoPoint()} })
}

// reportUnknown tells the client that the call may or may not have been executed, and reports the same of its flushes.
func (c *Coordinator) reportUnknown() {
	if r := c.run.tx.flushes; r != nil && !c.Replied() {
		r.report(&r.flushes, true)
	}
	c.replyWithError(ErrUnknown)
}
