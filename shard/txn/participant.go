package txn

import (
	"fmt"
	"maps"
	"slices"

	"github.com/troupedb/troupe/actors/invariants"
)

// Participant is the state machine that resolves the transactions that are prepared on one shard, during one epoch of
// that shard. It never decides an outcome itself. It learns the outcome from a Commit, from the coordinator's Abort, or
// by asking the home.
type Participant struct {
	self    ShardEpoch
	tables  *Tables
	catalog Catalog

	waits  map[ID]*wait // the prepared transactions as of the last tick
	silent map[int]int  // for each home with entries in the tables, the ticks since its last Status
	undone []ID         // the latest transactions that were undone here; used only for assertions
}

// wait tracks how long a prepared transaction has been waiting for its outcome.
type wait struct {
	ticks int
	state State
}

// NewParticipant returns the Participant of a shard that has just opened. The shard must already hold the locks of the
// transactions that are prepared in tables (I8).
func NewParticipant(self ShardEpoch, tables *Tables, catalog Catalog) *Participant {
	return &Participant{self: self, tables: tables, catalog: catalog, waits: map[ID]*wait{}, silent: map[int]int{}}
}

// Accepts reports whether the shard may vote yes on a transaction. It must refuse if the home has since lost data,
// because the home's sweep may already have found that the shard is not prepared.
func (p *Participant) Accepts(id ID) bool { return !LostSince(p.catalog, id.Home, id.Epoch) }

// Prepare adds a transaction to the prepared table. Accepts must be true. It returns the change in the format of
// Actions.Log, in memory that is valid until the tables change again. The shard may vote yes once the change has
// reached the commit position. Prepare does not retain entry.
func (p *Participant) Prepare(entry *Prepared) (log []byte) {
	p.tables.assertNotDone(entry.ID)
	return p.tables.prepare(entry)
}

// AddDone records that the shard has applied a transaction without preparing it, because it shares the home's log. The
// decision's log record must contain the result of AppendDone.
func (p *Participant) AddDone(id ID) {
	p.tables.assertNotDone(id)
	p.tables.addDone(id)
}

// Abort undoes a prepared transaction at the request of its coordinator. It returns false, and does nothing, if the
// home has lost data, because its sweep may commit the transaction.
func (p *Participant) Abort(id ID, out *Actions) bool {
	if !p.Accepts(id) {
		return false
	}
	p.resolve(id, Aborted, Version{}, out)
	return true
}

// resolve applies or undoes a transaction, if it is prepared.
func (p *Participant) resolve(id ID, outcome State, version Version, out *Actions) {
	entry, ok := p.tables.deletePrepared(id)
	if invariants.Enabled {
		p.assertAgreement(id, outcome, ok) // transactions.md, invariant I9
	}
	if !ok {
		return
	}
	op := byte(opUndo)
	if outcome == Committed {
		p.AddDone(id)
		op = opApply
	}
	out.Log = appendID(append(out.Log, op), id)
	out.Updates = append(out.Updates, Update{Saga: entry.saga, State: outcome, Version: version})
}

// maxUndone limits the number of transactions that assertAgreement remembers.
const maxUndone = 1024

// assertAgreement panics if the shard is told to commit a transaction that it has undone, because the other
// participants will apply it (I9).
func (p *Participant) assertAgreement(id ID, outcome State, prepared bool) {
	switch {
	case outcome == Committed && slices.Contains(p.undone, id):
		panic(fmt.Sprintf("txn: I9: transaction %v has committed, but shard %d has undone it", id, p.self.Shard))
	case outcome == Aborted && prepared:
		p.undone = append(p.undone[max(0, len(p.undone)+1-maxUndone):], id)
	}
}

// HandleCommit applies a committed transaction, and reports whether the shard acknowledges the Commit. A primary from
// an epoch before preparedEpoch must not acknowledge, because it cannot have seen the prepared entry. Step calls
// HandleCommit and sends the Ack; a caller that combines the Acks of several shards calls it directly.
func (p *Participant) HandleCommit(m *Message, preparedEpoch uint64, out *Actions) (ack bool) {
	if LostSince(p.catalog, m.Home.Shard, m.Home.Epoch) || p.self.Epoch < preparedEpoch {
		return false
	}
	p.resolve(m.Txn, Committed, m.Version, out)
	return true
}

// Step handles a message from a home. epoch is the epoch that m.Shards names for this shard.
func (p *Participant) Step(m *Message, epoch uint64, out *Actions) {
	switch {
	case m.Kind == Commit && p.HandleCommit(m, epoch, out):
		out.Send = append(out.Send, Message{
			Kind: Ack, Home: m.Home, Shards: []ShardEpoch{{p.self.Shard, epoch}}, Txn: m.Txn, Relay: m.Relay,
		})
	case LostSince(p.catalog, m.Home.Shard, m.Home.Epoch):
	case m.Kind == Status:
		p.handleStatus(&m.Progress, m.Versions, out)
	case m.Kind == Sweep:
		p.report(m, out)
	}
}

func (p *Participant) handleStatus(progress *Progress, versions []Version, out *Actions) {
	home := progress.Next.Home
	delete(p.silent, home)
	for _, id := range p.tables.prepared.ids() {
		switch i, committed := slices.BinarySearchFunc(progress.Committed, id, ID.Compare); {
		case id.Home != home:
		case committed:
			p.resolve(id, Committed, versions[i], out)
		case progress.Finished(id): // A committed transaction cannot finish while it is prepared here (I7).
			p.resolve(id, Aborted, Version{}, out)
		}
	}
	if invariants.Enabled {
		progress.assertDisjoint() // transactions.md, invariant I6
	}
	if p.tables.trimDone(progress) {
		out.Log = progress.append(append(out.Log, opTrim))
	}
}

// assertDisjoint panics if p lists a transaction as both pending and committed (I6).
func (p *Progress) assertDisjoint() {
	for _, id := range p.Committed {
		if contains(p.Pending, id) {
			panic(fmt.Sprintf("txn: I6: transaction %v is both pending and committed", id))
		}
	}
}

// report answers a sweep. It ignores the request until this node knows of the loss. From then on the shard ignores the
// home's earlier epochs, and so the report stays true.
func (p *Participant) report(m *Message, out *Actions) {
	if p.catalog.LostBefore(m.Home.Shard) < m.LostBefore {
		return
	}
	prepared, err := p.tables.Prepared()
	if err != nil {
		panic(err) // The shard could not have opened with such an entry.
	}
	covered := func(id ID) bool { return id.Home == m.Home.Shard && id.Epoch < m.LostBefore }
	r := Message{
		Kind: Report, Home: m.Home, Shards: []ShardEpoch{p.self}, Relay: m.Relay,
		LostBefore: p.catalog.LostBefore(p.self.Shard),
	}
	for _, entry := range prepared {
		if covered(entry.ID) {
			participants, _ := entry.Participants.decode() // Tables.Prepared has checked the encoding.
			r.Prepared = append(r.Prepared, Vote{ID: entry.ID, Participants: participants})
		}
	}
	for _, id := range p.tables.done[m.Home.Shard] {
		if covered(id) {
			r.Done = append(r.Done, id)
		}
	}
	out.Send = append(out.Send, r)
}

// Tick asks the homes about transactions that have been prepared for a while, and reports the transactions that
// have become, or are no longer, in doubt.
func (p *Participant) Tick(out *Actions) {
	if len(p.tables.prepared.entries)+len(p.tables.done)+len(p.waits)+len(p.silent) == 0 {
		return
	}
	longestWait := p.tickWaits(out) // by home
	for home := range p.tables.done {
		if _, hasPrepared := longestWait[home]; !hasPrepared {
			longestWait[home] = 0
		}
	}
	maps.DeleteFunc(p.silent, func(home, _ int) bool {
		_, hasEntries := longestWait[home]
		return !hasEntries
	})
	for _, home := range slices.Sorted(maps.Keys(longestWait)) {
		p.silent[home]++
		if silent := p.silent[home]; longestWait[home] >= resendTicks && silent%resendTicks == 0 {
			// Only the silence since the transaction was prepared counts, because nothing was asked before that.
			p.ask(home, min(silent, longestWait[home]) >= relayTicks, out)
		}
	}
}

// Trim asks the homes which entries of the done table have finished and can be deleted. It is separate from Tick so
// that all shards of a node can ask at the same time, which lets their messages share packets.
func (p *Participant) Trim(out *Actions) {
	for _, home := range slices.Sorted(maps.Keys(p.tables.done)) {
		p.ask(home, p.silent[home] >= TrimTicks+relayTicks, out)
	}
}

func (p *Participant) ask(home int, relay bool, out *Actions) {
	out.Send = append(out.Send, Message{
		Kind: Ask, Home: ShardEpoch{Shard: home}, Shards: []ShardEpoch{p.self}, Relay: relay,
	})
}

// tickWaits ages the prepared transactions, and returns the age of the oldest one for each home.
func (p *Participant) tickWaits(out *Actions) (longest map[int]int) {
	maps.DeleteFunc(p.waits, func(id ID, _ *wait) bool { return p.tables.prepared.find(id) == nil })
	longest = map[int]int{}
	for _, id := range p.tables.prepared.ids() {
		w := p.waits[id]
		if w == nil {
			w = &wait{}
			p.waits[id] = w
		}
		w.ticks++
		longest[id.Home] = max(longest[id.Home], w.ticks)
		if state := p.stateAfter(id.Home, min(w.ticks, p.silent[id.Home])); state != w.state {
			w.state = state
			out.Updates = append(out.Updates, Update{Saga: p.tables.prepared.find(id).saga, State: state})
		}
	}
	return longest
}

// stateAfter returns the state of a transaction whose home has been silent for the given number of ticks.
func (p *Participant) stateAfter(home, ticks int) State {
	if ticks >= inDoubtTicksWithReplica || ticks >= inDoubtTicks && !p.catalog.CanFailOver(home) {
		return InDoubt
	}
	return Waiting
}
