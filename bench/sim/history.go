package sim

import (
	"slices"
	"strings"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/reply"
)

// moment is a place in the history: a call takes effect, or a shard loses its data,
// or all who watch keys of a shard are to be told that these have changed, or a key
// whose time has come ends.
type historyEntry struct {
	op         *op
	shard      int // without op
	emptied    bool
	expiredKey string // a key, if it is its end
	// sure: it has taken effect. Until then a decision is on record, but nobody has
	// followed it yet, and if it is lost with its nodes it was none.
	definite bool
	// What happened is lost if the process at crashes before its log is written up to after.
	at          *process
	after       uint64
	wrote       bool     // a task of its saga has changed something
	readOnly    bool     // it has changed nothing: if its client has the reply, that depends on what was written
	abortedBy   *process // that has aborted its saga, and given the locks back
	localShards localShardLosses
	shards      []int // the shards at which its saga has
	// Without op: the epoch under which the shard opens, and when.
	epoch   uint64
	opened  int64
	overdue []string // keys that it has then, whose time has come
}

// happened makes this the moment of o.
func (w *World) recordEffect(o *op) *historyEntry {
	if o.point != nil {
		w.fail("takes effect twice: %v", o)
	}
	w.trace("takes effect: %v", o)
	o.point = &historyEntry{op: o}
	w.history = append(w.history, o.point)
	return o.point
}

// unhappened takes it back, when o has not taken effect after all.
func (w *World) retractEffect(o *op) {
	for i := len(w.history) - 1; i >= 0; i-- {
		if w.history[i] == o.point {
			w.history = append(w.history[:i], w.history[i+1:]...)
			break
		}
	}
	o.point = nil
}

// lost notes that a shard has begun anew, empty. Between the crash of its node and
// now nobody could see it, nor its time.
func (w *World) recordShardLoss(shard int) {
	w.clockBounds[shard] = clockBound{}
	w.history = append(w.history, &historyEntry{shard: shard, emptied: true, definite: true})
	markShardLoss(w.history, w.history[len(w.history)-1])
}

// spoiled notes that a shard has forgotten who watches its keys.
func (w *World) recordShardOpen(s *shardNode, epoch uint64) {
	w.history = append(w.history, &historyEntry{shard: s.index, definite: true, epoch: epoch, opened: w.now, overdue: s.overdueAtOpen})
	s.overdueAtOpen = nil
}

// What clients are told where there is no reply.
const (
	errNodeDown       reply.Error = "CLUSTERDOWN The node that has the key is down"
	errNodeBusy       reply.Error = "CLUSTERDOWN The node that has the key cannot be reached, or takes too long to take over the key; nothing was done"
	errUnknownOutcome reply.Error = "UNKNOWN The connection to the node that has the key broke; it is unknown whether the command was carried out"
	errAbandoned      reply.Error = "ERR internal error: the outcome of the command is unknown"
	errFenced         reply.Error = "CLUSTERDOWN This node has lost touch with most of the cluster and must not serve"
)

func isError(text string, any ...reply.Error) bool {
	for _, e := range any {
		if text == "-"+string(e)+"\r\n" {
			return true
		}
	}
	return false
}

// saysNothingDone tells whether the reply promises that nothing was done.
func isNoEffectReply(text string) bool {
	return isError(text, saga.ErrRolledBack, saga.ErrDown, errNodeDown, errNodeBusy, errFenced)
}

func isUnknownReply(text string) bool {
	return isError(text, saga.ErrUnknown, errUnknownOutcome, errAbandoned)
}

// check looks at the run as a whole.
func (w *World) check() {
	if w.ledger != nil {
		w.ledger.check()
		return
	}
	w.expireOverdueKeys()
	retained := w.history[:0]
	for _, m := range w.history {
		if o := m.op; o != nil && !m.definite && (!o.replied || o.unknown || o.noEffect || o.blocked) { // blocked: it begins anew
			w.trace("was lost with its nodes: %v", o)
			continue
		}
		if o := m.op; o != nil && o.resumed && o.blocked && o.at.superseded { // it may have seen old data, and its client hears nothing of that
			continue
		}
		retained = append(retained, m)
	}
	w.history = retained
	for _, m := range w.history {
		if m.op != nil && m.op.noEffect {
			w.fail("took effect, and its client was told that nothing was done: %v", m.op)
		}
		if o := m.op; o != nil && slices.ContainsFunc(o.members, func(m *op) bool { return m.point != nil && !m.excluded }) {
			w.fail("took effect, and so did members of it by themselves: %v", o)
		}
	}
	w.replay()
	w.checkWatchLeaks()
}

// checkLeft looks for watches and waiters that nobody ends.
func (w *World) checkWatchLeaks() {
	open := map[string]bool{}
	for _, c := range w.clients {
		if c.watch != nil {
			for _, k := range c.watch.watches {
				open[string(k.Key)] = true
			}
		}
	}
	watched := 0
	for _, n := range w.nodes[1:] {
		for _, s := range n.p.shards {
			if s != nil {
				watched += s.engine.Watched()
			}
		}
	}
	lossy := w.Stats.Crashes+w.Stats.Cuts+w.Stats.Pauses+w.Stats.Freezes+w.Stats.Moved > 0 || w.o.Faults.Drop > 0 && w.o.Nodes > 1
	if !lossy && watched != len(open) { // else the messages that end watches may have been lost
		w.fail("%d keys are watched, and clients watch %d", watched, len(open))
	}
}

// strip makes a long text short.
func oneLine(text string) string {
	return strings.ReplaceAll(text, "\r\n", " ")
}
