package sim

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/troupedb/troupe/coordinator/catalog"
	"github.com/troupedb/troupe/coordinator/saga"
)

// A cluster-wide power loss may lose acknowledged writes, so a serial replay cannot determine the expected state.
// Worlds with that fault use a ledger instead. Each call appends a unique value to one or more lists, and the lists'
// final contents show which calls survived.

// ledgerLists is the number of lists that ledger calls append to.
const ledgerLists = 6

// ledger records the calls, recovery points and cluster-wide power losses of a world.
type ledger struct {
	w              *World
	entries        []*ledgerEntry
	byOp           map[*op]*ledgerEntry
	recoveryPoints map[uint64]recoveryPointRecord // by round
	lossWindows    []lossWindow
}

// ledgerEntry is a call that appends one value to one or more lists.
type ledgerEntry struct {
	op        *op
	value     string
	lists     []string
	repliedAt int64 // 0 if there was no reply
	found     int   // occurrences of the value in the final state
}

type recoveryPointRecord struct {
	positions []catalog.LogPosition
	began     int64
}

// lossWindow is the period in which acknowledged writes may be lost. It lasts from the start of a recovery point until
// the power loss that rolled the cluster back to that point.
type lossWindow struct{ from, at int64 }

func newLedger(w *World) *ledger {
	return &ledger{w: w, byOp: map[*op]*ledgerEntry{}, recoveryPoints: map[uint64]recoveryPointRecord{}}
}

// next returns a client's next call, which is a command, a transaction or a script.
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
	l.entries, l.byOp[e.op] = append(l.entries, e), e
	return e.op
}

// recordPowerLoss records a cluster-wide power loss, after which the cluster returns to the given recovery point.
func (l *ledger) recordPowerLoss(point catalog.RecoveryPoint) {
	window := lossWindow{at: l.w.now}
	for record := range maps.Values(l.recoveryPoints) { // Among recovery points with equal positions, use the latest.
		if slices.Equal(record.positions, point.Positions) {
			window.from = max(window.from, record.began)
		}
	}
	l.lossWindows = append(l.lossWindows, window)
}

// lossWindowOf returns the loss window in which the call got its reply, or nil if there is none.
func (l *ledger) lossWindowOf(e *ledgerEntry) *lossWindow {
	for i := range l.lossWindows {
		if window := &l.lossWindows[i]; e.repliedAt >= window.from && e.repliedAt <= window.at {
			return window
		}
	}
	return nil
}

// check verifies three properties. Every call survived entirely or not at all. Only calls acknowledged within a loss
// window were lost. No surviving call started after a lost call was acknowledged, unless it started after the power
// loss.
func (l *ledger) check() {
	w := l.w
	found := l.values()
	for _, e := range l.entries {
		if e.found = found[e.value]; e.found != 0 && e.found != len(e.lists) {
			w.fail("value appears %d times: %v", e.found, e.op)
		}
	}
	for _, e := range l.entries {
		o, window := e.op, l.lossWindowOf(e)
		switch {
		case e.repliedAt == 0 || o.unknown:
		case o.noEffect && e.found > 0 && window == nil:
			w.fail("took effect, but the reply said that it had no effect: %v", o)
		case o.noEffect || e.found > 0:
		case window == nil:
			w.fail("acknowledged at %d but lost: %v", e.repliedAt-startTime, o)
		default:
			w.Stats.Discarded++
			for _, later := range l.entries {
				if later.found > 0 && later.op.began > e.repliedAt && later.op.began <= window.at {
					w.fail("%v was lost, but %v survived although it started after that reply", o, later.op)
				}
			}
		}
	}
}

// values counts the occurrences of each value in the lists.
func (l *ledger) values() map[string]int {
	found := map[string]int{}
	for i := range ledgerLists {
		name := fmt.Sprint("book", i)
		at := l.w.opts.Setup.slots.Shard(slotOf([]byte(name)))
		e := l.w.nodes[l.w.control.topo.Assignments[at].Primary].p.shards[at].engine
		for _, word := range strings.Fields(l.w.opts.Setup.do(e, 0, []string{"LRANGE", name, "0", "-1"})) {
			found[word]++
		}
	}
	return found
}
