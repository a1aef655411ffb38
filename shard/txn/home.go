package txn

import (
	"fmt"
	"slices"

	"github.com/troupedb/troupe/actors/invariants"
)

// Home is the state machine that stores the decisions of transactions in one shard, during one epoch of that shard.
//
// An ID is pending from Begin until Decide or Cancel. Decide is the only way to commit, and it requires the ID to be
// pending. Unless the home loses data, an ID that is neither pending nor in the committed table has therefore finished
// (I6), and an abort needs no log record. Because a new epoch starts with nothing pending, a failover aborts every
// undecided transaction.
type Home struct {
	self    ShardEpoch
	tables  *Tables
	catalog Catalog
	// inherited is the version of the decisions of earlier epochs, whose own versions are lost. No search can tell the
	// two apart, because a node that commits at this version refuses the searches of earlier eras.
	inherited Version

	lastSeq    uint64
	pending    map[ID]silence   // the undecided transactions
	deliveries map[ID]*delivery // one for each entry of the committed table
	acked      []ID             // the decisions that all participants have acknowledged, which can be forgotten
	sweep      *sweep           // nil unless a sweep is running
}

// silence counts the ticks since a pending transaction's coordinator was last heard from. The transaction aborts when
// ticks exceeds limit, or earlier if the coordinator of saga has failed.
type silence struct {
	saga         uint64
	ticks, limit int
}

// delivery tracks the participants that have yet to acknowledge a decision.
type delivery struct {
	version Version
	unacked []ShardEpoch
	ticks   int
}

// MaxTimeouts is the maximum number of times that a saga's timeout is doubled; see Home.Begin.
const MaxTimeouts = 10

// NewHome returns the Home of a shard that has just opened. It resumes the delivery of the decisions in tables.
// era must be at least that of the topology in which the shard has opened.
func NewHome(self ShardEpoch, tables *Tables, catalog Catalog, era uint64) *Home {
	h := &Home{
		self: self, tables: tables, catalog: catalog, inherited: Version{Era: era},
		pending: map[ID]silence{}, deliveries: map[ID]*delivery{},
	}
	for id, participants := range tables.committed {
		h.deliveries[id] = &delivery{version: h.inherited, unacked: slices.Clone(participants), ticks: resendTicks - 1}
	}
	return h
}

// canPresumeAbort reports whether the committed table holds every decision that a participant may still need. After a
// loss of data, that is true again only once a sweep has rebuilt the table.
func (h *Home) canPresumeAbort() bool { return h.tables.swept >= h.catalog.LostBefore(h.self.Shard) }

// Begin issues a pending ID. It returns false if the home has lost data and has not completed its sweep.
//
// timeouts is the number of the saga's earlier attempts that have timed out. Each one doubles the time for which the ID
// stays pending without a message from the coordinator, so that a saga with a slow step eventually commits.
func (h *Home) Begin(saga uint64, timeouts int) (ID, bool) {
	if !h.canPresumeAbort() {
		return ID{}, false
	}
	h.lastSeq++
	id := ID{Home: h.self.Shard, Epoch: h.self.Epoch, Seq: h.lastSeq}
	h.pending[id] = silence{saga: saga, limit: pendingTicks << min(timeouts, MaxTimeouts)}
	return id, true
}

// KeepAlive records that the coordinator of a pending ID is still working on it.
func (h *Home) KeepAlive(id ID) {
	if d, ok := h.pending[id]; ok {
		h.pending[id] = silence{saga: d.saga, limit: d.limit}
	}
}

// Cancel ensures that id never commits, unless it already has.
func (h *Home) Cancel(id ID) { delete(h.pending, id) }

// Decide commits a transaction whose participants have all voted yes, and reports whether it did. It fails if id is not
// pending. prepared lists the participants that have logged a prepared entry, and must not be empty.
//
// Decide sends nothing. The coordinator sends the first Commit, so that it shares a packet with other messages.
func (h *Home) Decide(id ID, version Version, prepared []ShardEpoch, out *Actions) bool {
	if _, ok := h.pending[id]; !ok || !h.canPresumeAbort() {
		return false
	}
	delete(h.pending, id)
	h.commit(id, version, prepared, out)
	return true
}

func (h *Home) commit(id ID, version Version, prepared []ShardEpoch, out *Actions) {
	// A transaction has one committed entry (transactions.md, invariant I6).
	if _, decided := h.tables.committed[id]; invariants.Enabled && decided {
		panic(fmt.Sprintf("txn: I6: transaction %v is decided twice", id))
	}
	both := slices.Concat(prepared, prepared) // one allocation for the two lists
	h.tables.addDecision(id, both[:len(prepared):len(prepared)])
	h.deliveries[id] = &delivery{version: version, unacked: both[len(prepared):]}
	out.Log = appendDecision(out.Log, id, prepared)
}

// Step handles a message from participants.
func (h *Home) Step(m *Message, out *Actions) {
	switch m.Kind {
	case Ack:
		h.recordAck(m)
	case Ask:
		h.forgetAcked(out) // This keeps the list of committed IDs short.
		h.AnswerAsk(m, out)
	case Report:
		h.recordReport(m, out)
	}
}

func (h *Home) recordAck(m *Message) {
	d := h.deliveries[m.Txn]
	if d == nil || len(d.unacked) == 0 {
		return
	}
	d.unacked = slices.DeleteFunc(d.unacked, func(p ShardEpoch) bool { return slices.Contains(m.Shards, p) })
	if len(d.unacked) == 0 {
		h.acked = append(h.acked, m.Txn)
	}
}

// forgetAcked deletes the decisions that all participants have acknowledged. It runs on each tick and Ask, instead of
// on each Ack, so that one log record covers many decisions.
func (h *Home) forgetAcked(out *Actions) {
	for _, id := range h.acked {
		// A decision must be kept until all participants have acknowledged it (transactions.md, invariant I7).
		if unacked := h.deliveries[id].unacked; invariants.Enabled && len(unacked) > 0 {
			panic(fmt.Sprintf("txn: I7: transaction %v is forgotten before %v have acknowledged it", id, unacked))
		}
		h.forget(id, out)
	}
	h.acked = h.acked[:0]
}

func (h *Home) forget(id ID, out *Actions) {
	delete(h.deliveries, id)
	h.tables.deleteDecision(id)
	out.Log = appendID(append(out.Log, opForget), id)
}

// AnswerAsk sends a Status without changing the tables, so a sealed shard can use it instead of Step. A sealed home
// must still answer, because another shard's seal may be waiting for one of its transactions.
func (h *Home) AnswerAsk(ask *Message, out *Actions) {
	if !h.canPresumeAbort() {
		return
	}
	status := Message{
		Kind: Status, Home: h.self, Shards: slices.Clone(ask.Shards), Relay: ask.Relay,
		Progress: Progress{
			Next:    ID{Home: h.self.Shard, Epoch: h.self.Epoch, Seq: h.lastSeq + 1},
			Pending: sortedIDs(h.pending), Committed: sortedIDs(h.tables.committed),
		},
	}
	for _, id := range status.Progress.Committed {
		status.Versions = append(status.Versions, h.deliveries[id].version)
	}
	out.Send = append(out.Send, status)
}

// Idle reports whether the home has no transaction and no sweep for Tick to attend to.
func (h *Home) Idle() bool {
	return len(h.pending)+len(h.deliveries)+len(h.acked) == 0 && h.sweep == nil
}

// Tick aborts the transactions whose coordinators have gone silent, repeats unanswered messages, forgets acknowledged
// decisions, and starts a sweep if one is needed. If the shard is sealed, Tick leaves the tables unchanged.
func (h *Home) Tick(sealed bool, out *Actions) {
	for id, d := range h.pending { // iteration order does not matter
		if d.ticks++; d.ticks > d.limit || d.ticks > failedPendingTicks && h.catalog.CoordinatorFailed(d.saga) {
			h.Cancel(id)
		} else {
			h.pending[id] = d
		}
	}
	if !sealed {
		h.forgetAcked(out)
		h.tickSweep(out)
	}
	if !h.canPresumeAbort() { // The sweep may revoke a decision.
		return
	}
	for _, id := range sortedIDs(h.deliveries) {
		d := h.deliveries[id]
		if d.ticks++; d.ticks%resendTicks == 0 && len(d.unacked) > 0 {
			out.Send = append(out.Send, Message{
				Kind: Commit, Home: h.self, Shards: slices.Clone(d.unacked), Txn: id, Version: d.version,
				Relay: d.ticks >= relayTicks,
			})
		}
	}
}
