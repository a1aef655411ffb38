package txn

import (
	"fmt"
	"maps"
	"slices"

	"github.com/troupedb/troupe/actors/invariants"
)

// Tables holds the replicated transaction state of one shard. The zero value is empty. It is not safe for concurrent
// use.
type Tables struct {
	// As a participant:
	prepared map[ID]preparedEntry
	done     map[int][]ID         // by home, the transactions applied here that the home may not have forgotten yet
	staged   map[Attempt][][]byte // see Stage

	// As a home:
	committed map[ID][]ShardEpoch // the participants that prepared each committed transaction
	swept     uint64              // the value of LostBefore for which the last sweep was completed

	version uint64
}

// preparedEntry is an encoded Prepared. It stays encoded because a replica usually needs only the changes.
type preparedEntry struct {
	encoded []byte
	saga    uint64
	changes []byte // points into encoded
}

// The operations that change Tables. They are stored on disk, so their codes must never change.
const (
	opReset   = iota + 1 // empties the tables
	opPrepare            // an encoded Prepared, as a byte string
	opApply              // ID: applies a prepared transaction's changes and moves it to done
	opUndo               // ID: deletes a prepared transaction
	opDone               // ID: adds a transaction that did not prepare to done
	opTrim               // Progress: deletes the finished transactions from done
	opCommit             // ID, participants: adds a decision
	opForget             // ID: deletes a decision
	opSwept              // epoch
	opStage              // Attempt, byte string: adds a chunk of staged changes
	opUnstage            // Attempt: deletes staged changes
	opEnd
)

// Apply applies the operations from Actions.Log or AppendSnapshot. It calls applyChanges with the Prepared.Changes of
// each transaction that commits. ops may come from the network and is not retained. After an error, the tables must not
// be used.
func (t *Tables) Apply(ops []byte, applyChanges func([]byte) error) error {
	for r := newReader(ops); len(r.rest) > 0; {
		if err := t.applyNext(&r, applyChanges); err != nil {
			return err
		}
		if r.failed {
			return ErrMalformed
		}
	}
	return nil
}

func (t *Tables) applyNext(r *reader, applyChanges func([]byte) error) error {
	switch r.below(opEnd) {
	case opReset:
		*t = Tables{version: t.version + 1}
	case opPrepare:
		return t.addPrepared(r.bytes())
	case opApply:
		id := r.id()
		entry, ok := t.prepared[id]
		if !ok {
			return fmt.Errorf("%w: transaction %v commits without being prepared", ErrMalformed, id)
		}
		t.deletePrepared(id)
		t.addDone(id)
		return applyChanges(entry.changes)
	case opUndo:
		t.deletePrepared(r.id())
	case opDone:
		t.addDone(r.id())
	case opTrim:
		t.trimDone(new(r.progress()))
	case opCommit:
		t.addDecision(r.id(), r.shardEpochs(nil))
	case opForget:
		t.deleteDecision(r.id())
	case opSwept:
		t.setSwept(r.uint())
	case opStage:
		t.addStaged(r.attempt(), slices.Clone(r.bytes()))
	case opUnstage:
		t.deleteStaged(r.attempt())
	default:
		return ErrMalformed
	}
	return nil
}

// AppendSnapshot appends operations that replace the contents of any Tables with those of t.
func (t *Tables) AppendSnapshot(dst []byte) []byte {
	dst = appendUint(append(dst, opReset, opSwept), t.swept)
	for _, id := range sortedIDs(t.prepared) {
		dst = appendBytes(append(dst, opPrepare), t.prepared[id].encoded)
	}
	for _, home := range slices.Sorted(maps.Keys(t.done)) {
		for _, id := range t.done[home] {
			dst = AppendDone(dst, id)
		}
	}
	for _, id := range sortedIDs(t.committed) {
		dst = appendDecision(dst, id, t.committed[id])
	}
	for _, a := range t.stagedAttempts() {
		for _, chunk := range t.staged[a] {
			dst = appendStage(dst, a, chunk)
		}
	}
	return dst
}

// AppendDone appends the operation that corresponds to Participant.AddDone.
func AppendDone(dst []byte, id ID) []byte { return appendID(append(dst, opDone), id) }

func appendDecision(dst []byte, id ID, participants []ShardEpoch) []byte {
	return appendList(appendID(append(dst, opCommit), id), participants, appendShardEpoch)
}

// Version returns a number that increases with every change. It is 0 if the tables have never changed.
func (t *Tables) Version() uint64 { return t.version }

// Len returns the number of entries. It drops to 0 soon after transactions and faults have stopped.
func (t *Tables) Len() int {
	n := len(t.prepared) + len(t.committed) + len(t.staged)
	for _, ids := range t.done {
		n += len(ids)
	}
	return n
}

// HasPrepared reports whether any transaction is prepared.
func (t *Tables) HasPrepared() bool { return len(t.prepared) > 0 }

// DropPrepared deletes all prepared transactions without applying them. It is only for data that has lost writes.
func (t *Tables) DropPrepared() {
	for id := range t.prepared { // iteration order does not matter
		t.deletePrepared(id)
	}
}

// DropPreparedFunc is like DropPrepared, but deletes only the transactions that satisfy drop.
func (t *Tables) DropPreparedFunc(drop func(*Prepared) bool) {
	for id, entry := range t.prepared { // iteration order does not matter
		if p, err := parsePrepared(entry.encoded); err == nil && drop(&p) {
			t.deletePrepared(id)
		}
	}
}

// PreparedBytes returns the total size of the changes of the prepared transactions.
func (t *Tables) PreparedBytes() (n int) {
	for _, entry := range t.prepared {
		n += len(entry.changes)
	}
	return n
}

// Prepared returns the prepared transactions, ordered by ID. They point into the tables' memory.
func (t *Tables) Prepared() ([]Prepared, error) {
	var list []Prepared
	for _, id := range sortedIDs(t.prepared) {
		p, err := parsePrepared(t.prepared[id].encoded)
		if err != nil {
			return nil, fmt.Errorf("prepared transaction %v: %w", id, err)
		}
		list = append(list, p)
	}
	return list, nil
}

// Changes returns the Prepared.Changes of a prepared transaction. The caller may keep them, but must not modify them.
func (t *Tables) Changes(id ID) []byte { return t.prepared[id].changes }

// addPrepared stores a copy of an encoded Prepared.
func (t *Tables) addPrepared(encoded []byte) error {
	encoded = slices.Clone(encoded)
	r := newReader(encoded)
	p := r.preparedHead()
	if r.failed {
		return ErrMalformed
	}
	if t.prepared == nil {
		t.prepared = map[ID]preparedEntry{}
	}
	t.prepared[p.ID] = preparedEntry{encoded: encoded, saga: p.Saga, changes: p.Changes}
	t.version++
	return nil
}

func (t *Tables) deletePrepared(id ID) {
	delete(t.prepared, id)
	t.version++
}

func (t *Tables) addDone(id ID) {
	if t.done == nil {
		t.done = map[int][]ID{}
	}
	t.done[id.Home] = append(t.done[id.Home], id)
	t.version++
}

// assertNotDone panics if the shard has already applied the transaction (I8).
func (t *Tables) assertNotDone(id ID) {
	if invariants.Enabled && slices.Contains(t.done[id.Home], id) {
		panic(fmt.Sprintf("txn: I8: transaction %v has already been applied", id))
	}
}

// trimDone deletes the finished transactions from done, and reports whether there were any.
func (t *Tables) trimDone(p *Progress) bool {
	home := p.Next.Home
	before := len(t.done[home])
	remaining := slices.DeleteFunc(t.done[home], p.Finished)
	if len(remaining) == before {
		return false
	}
	if t.done[home] = remaining; len(remaining) == 0 {
		delete(t.done, home)
	}
	t.version++
	return true
}

// addDecision stores a decision and takes ownership of participants.
func (t *Tables) addDecision(id ID, participants []ShardEpoch) {
	if t.committed == nil {
		t.committed = map[ID][]ShardEpoch{}
	}
	t.committed[id] = participants
	t.version++
}

func (t *Tables) deleteDecision(id ID) {
	delete(t.committed, id)
	t.version++
}

func (t *Tables) setSwept(epoch uint64) {
	t.swept = epoch
	t.version++
}
