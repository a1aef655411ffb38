package sim

import (
	"slices"
	"strings"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/reply"
)

// historyEntry is one event in the linearized history: a call takes effect, a shard loses its data, a shard reopens and
// invalidates its watches, or a key expires.
type historyEntry struct {
	op         *op
	shard      int // used if op is nil
	emptied    bool
	expiredKey string // set if the entry is an expiry
	// definite is set once the call has certainly taken effect. Before that, a commit decision may exist that no shard
	// has acted on. Such a decision is void if the nodes that know it are lost.
	definite bool
	// The entry is lost if proc crashes before its log is written up to position.
	proc        *process
	position    uint64
	wrote       bool     // A task of the saga has written.
	readOnly    bool     // The call changed nothing, so its reply, if delivered, depended only on written records.
	abortedBy   *process // a process that aborted the saga and released its locks
	localShards localShardLosses
	shards      []int // the shards on which the saga has run
	// If op is nil, epoch and opened are the epoch and the time at which the shard opened.
	epoch    uint64
	openedAt int64
	overdue  []string // keys that were past their expiry time when the shard opened
}

// recordEffect appends the linearization point of o to the history.
func (w *World) recordEffect(o *op) *historyEntry {
	if o.point != nil {
		w.fail("takes effect twice: %v", o)
	}
	w.trace("takes effect: %v", o)
	o.point = &historyEntry{op: o}
	w.history = append(w.history, o.point)
	return o.point
}

// retractEffect removes o from the history because it did not take effect after all.
func (w *World) retractEffect(o *op) {
	for i := len(w.history) - 1; i >= 0; i-- {
		if w.history[i] == o.point {
			w.history = append(w.history[:i], w.history[i+1:]...)
			break
		}
	}
	o.point = nil
}

// recordShardLoss records that a shard has restarted empty. Neither its data nor its time was observable between the
// crash of its node and now.
func (w *World) recordShardLoss(shard int) {
	w.clockBounds[shard] = clockBound{}
	w.history = append(w.history, &historyEntry{shard: shard, emptied: true, definite: true})
	markShardLoss(w.history, w.history[len(w.history)-1])
}

// recordShardOpen records that a shard has opened on a new process and has therefore lost its watches.
func (w *World) recordShardOpen(s *simShard, epoch uint64) {
	w.history = append(w.history,
		&historyEntry{shard: s.index, definite: true, epoch: epoch, openedAt: w.now, overdue: s.overdueAtOpen})
	s.overdueAtOpen = nil
}

// The errors that clients receive instead of a command's reply.
const (
	errNodeDown reply.Error = "CLUSTERDOWN The primary for this key is down"
	errNodeBusy reply.Error = "CLUSTERDOWN The primary for this key is unreachable or failover is taking too " +
		"long; the command had no effect"
	errUnknownOutcome reply.Error = "UNKNOWN Lost the connection to the primary for this key; the command may or may " +
		"not have been executed"
	errAbandoned reply.Error = "ERR internal error: the outcome of the command is unknown"
	errFenced    reply.Error = "CLUSTERDOWN This node has lost quorum"
)

func isError(text string, errs ...reply.Error) bool {
	for _, e := range errs {
		if text == "-"+string(e)+"\r\n" {
			return true
		}
	}
	return false
}

// isNoEffectReply reports whether the reply guarantees that the call had no effect.
func isNoEffectReply(text string) bool {
	return isError(text, saga.ErrRolledBack, saga.ErrDown, errNodeDown, errNodeBusy, errFenced)
}

func isUnknownReply(text string) bool {
	return isError(text, saga.ErrUnknown, errUnknownOutcome, errAbandoned)
}

// check verifies the complete history at the end of the run.
func (w *World) check() {
	if w.ledger != nil {
		w.ledger.check()
		return
	}
	w.expireOverdueKeys()
	retained := w.history[:0]
	for _, entry := range w.history {
		// Skip a call if no shard committed it and its client did not get a successful reply. If the call blocked, its
		// retry has a separate entry.
		if o := entry.op; o != nil && !entry.definite && (!o.replied || o.unknown || o.noEffect || o.blocked) {
			w.trace("dropping uncommitted call from history: %v", o)
			continue
		}
		// A superseded process may have read stale data, but the client stayed blocked and never saw it.
		if o := entry.op; o != nil && o.resumed && o.blocked && o.proc.superseded {
			continue
		}
		retained = append(retained, entry)
	}
	w.history = retained
	for _, entry := range w.history {
		if entry.op != nil && entry.op.noEffect {
			w.fail("took effect, but the reply said that it had no effect: %v", entry.op)
		}
		if o := entry.op; o != nil &&
			slices.ContainsFunc(o.members, func(entry *op) bool { return entry.point != nil && !entry.excluded }) {
			w.fail("batch took effect, and so did some of its calls individually: %v", o)
		}
	}
	w.replay()
	w.checkWatchLeaks()
}

// checkWatchLeaks checks that the shards hold only the watches that clients still have open.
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
				watched += s.engine.WatchedKeyCount()
			}
		}
	}
	lossy := w.Stats.Crashes+w.Stats.Cuts+w.Stats.Pauses+w.Stats.Freezes+w.Stats.Moved > 0 ||
		w.opts.Faults.Drop > 0 && w.opts.Nodes > 1
	if !lossy && watched != len(open) { // After faults, the messages that release watches may have been lost.
		w.fail("shards have %d watched keys, but clients watch %d", watched, len(open))
	}
}

// oneLine replaces the line breaks of a RESP reply with spaces.
func oneLine(text string) string {
	return strings.ReplaceAll(text, "\r\n", " ")
}
