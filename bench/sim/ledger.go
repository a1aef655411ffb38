package sim

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/troupedb/troupe/coordinator/catalog"
	"github.com/troupedb/troupe/coordinator/saga"
)

// A blackout takes acknowledged writes with it, so no replay can tell what must be there. In worlds with blackouts each call appends
// a value of its own to some lists instead, and the lists tell in the end which calls have survived.

// books is how many lists there are.
const ledgerLists = 6

// ledger has what was done in a world with blackouts.
type ledger struct {
	w              *World
	entries        []*ledgerEntry
	of             map[*op]*ledgerEntry
	recoveryPoints map[uint64]recoveryPointRecord // by their rounds
	blackouts      []lossWindow
}

// entry is a call that appends a value to lists.
type ledgerEntry struct {
	op        *op
	value     string
	lists     []string
	repliedAt int64 // 0: never
	found     int   // how often the value is there in the end
}

type recoveryPointRecord struct {
	positions []catalog.LogPosition
	began     int64
}

// span is the time from the begin of a mark to the blackout that has led back to it.
type lossWindow struct{ from, at int64 }

func newLedger(w *World) *ledger {
	return &ledger{w: w, of: map[*op]*ledgerEntry{}, recoveryPoints: map[uint64]recoveryPointRecord{}}
}

// next returns a client's next call: a command, a transaction or a script.
func (l *ledger) next(c *client) *op {
	e := &ledgerEntry{value: c.uniqueValue(), op: &op{args: []string{saga.ExecName}}}
	for _, i := range l.w.rng.Perm(ledgerLists)[:1+l.w.rng.IntN(3)] {
		e.lists = append(e.lists, fmt.Sprint("book", i))
		e.op.queue = append(e.op.queue, []string{"RPUSH", fmt.Sprint("book", i), e.value})
	}
	switch {
	case len(e.lists) == 1:
		e.op = &op{args: e.op.queue[0]}
	case len(e.lists) == 2 && l.w.rng.IntN(2) == 0:
		e.op = &op{args: []string{"EVAL", pushScript, "2", e.lists[0], e.lists[1], e.value, e.value}}
	}
	l.entries, l.of[e.op] = append(l.entries, e), e
	return e.op
}

// blackout notes one, after which the cluster goes back to this mark.
func (l *ledger) blackout(to catalog.RecoveryPoint) {
	s := lossWindow{at: l.w.now}
	for m := range maps.Values(l.recoveryPoints) { // of marks with the same positions the last
		if slices.Equal(m.positions, to.Positions) {
			s.from = max(s.from, m.began)
		}
	}
	l.blackouts = append(l.blackouts, s)
}

// taken returns the blackout that may have taken back what a call was told, nil: there is none.
func (l *ledger) lossWindowOf(e *ledgerEntry) *lossWindow {
	for i := range l.blackouts {
		if s := &l.blackouts[i]; e.repliedAt >= s.from && e.repliedAt <= s.at {
			return s
		}
	}
	return nil
}

// check checks that each call is there wholly or not at all, that only what was acknowledged after a mark is lost, and that nothing has
// survived which began after something that is lost was acknowledged.
func (l *ledger) check() {
	w := l.w
	found := l.values()
	for _, e := range l.entries {
		if e.found = found[e.value]; e.found != 0 && e.found != len(e.lists) {
			w.fail("its value is there %d times: %v", e.found, e.op)
		}
	}
	for _, e := range l.entries {
		o, s := e.op, l.lossWindowOf(e)
		switch {
		case e.repliedAt == 0 || o.unknown:
		case o.noEffect && e.found > 0 && s == nil:
			w.fail("took effect, and its client was told that nothing was done: %v", o)
		case o.noEffect || e.found > 0:
		case s == nil:
			w.fail("was acknowledged at %d, and is lost: %v", e.repliedAt-startTime, o)
		default:
			w.Stats.Discarded++
			for _, later := range l.entries {
				if later.found > 0 && later.op.began > e.repliedAt && later.op.began <= s.at {
					w.fail("%v is lost, and %v is there, which began after its reply", o, later.op)
				}
			}
		}
	}
}

// values returns how often each value is in the lists.
func (l *ledger) values() map[string]int {
	found := map[string]int{}
	for i := range ledgerLists {
		name := fmt.Sprint("book", i)
		at := l.w.o.Setup.slots.Shard(slotOf([]byte(name)))
		e := l.w.nodes[l.w.control.topo.Assignments[at].Primary].p.shards[at].engine
		for _, word := range strings.Fields(l.w.o.Setup.do(e, 0, []string{"LRANGE", name, "0", "-1"})) {
			found[word]++
		}
	}
	return found
}
