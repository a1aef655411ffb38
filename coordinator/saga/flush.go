package saga

import (
	"slices"

	"github.com/troupedb/troupe/shard/command"
)

// Flush describes a FLUSHALL, FLUSHDB or SWAPDB that a call has executed.
type Flush struct {
	Cmd   *command.Info
	DBs   []int // the databases that the command has flushed or swapped; empty for FLUSHALL
	Count int   // how often the call has executed it
}

// FlushReporter receives the flushes of a call once that has committed, or once its outcome is found to be unknown. It
// is called on any goroutine, and must not block.
type FlushReporter func(flushes []Flush, outcomeUnknown bool)

// flushReport holds the flushes of one run of a program. Repeated ones share an element, so the number of databases
// limits its size.
type flushReport struct {
	flushes []Flush
	report  FlushReporter
}

// NoteFlush notes that the running command is about to flush or swap the given databases. The call's flushes are
// reported on its client's node, and only for the run that commits; see Env.BeginFlush.
func (t *Tx) NoteFlush(dbs ...int) {
	if t.env.BeginFlush == nil {
		return
	}
	r := t.flushes
	if r == nil {
		r = &flushReport{report: t.env.BeginFlush(t.Call)}
		t.flushes = r
		t.Defer(func() { r.report(r.flushes, false) })
	}
	i := slices.IndexFunc(r.flushes, func(f Flush) bool { return f.Cmd == t.Cmd && slices.Equal(f.DBs, dbs) })
	if i < 0 {
		i, r.flushes = len(r.flushes), append(r.flushes, Flush{Cmd: t.Cmd, DBs: dbs})
	}
	r.flushes[i].Count++
}

// reportUnknown tells the client that the call may or may not have been executed, and reports the same of its flushes.
func (c *Coordinator) reportUnknown() {
	if r := c.run.tx.flushes; r != nil && !c.Replied() {
		r.report(r.flushes, true)
	}
	c.replyWithError(ErrUnknown)
}
