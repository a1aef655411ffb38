package txn

import (
	"encoding/binary"
	"fmt"
	"maps"
	"slices"

	"github.com/troupedb/troupe/actors/invariants"
)

// Tables holds the replicated transaction state of one shard. The zero value is empty. It is not safe for concurrent
// use.
type Tables struct {
	// As a participant:
	prepared preparedTable
	done     map[int][]ID         // by home, the transactions applied here that the home may not have forgotten yet
	staged   map[Attempt][][]byte // see Stage
	chunks   int                  // the number of chunks in staged

	// As a home:
	committed map[ID][]ShardEpoch // the participants that prepared each committed transaction
	swept     uint64              // the value of LostBefore for which the last sweep was completed

	version uint64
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
		entry, ok := t.deletePrepared(id)
		if !ok {
			return fmt.Errorf("%w: transaction %v commits without being prepared", ErrMalformed, id)
		}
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
	for _, entry := range t.prepared.entries {
		dst = appendBytes(append(dst, opPrepare), entry.encoded)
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
	n := len(t.prepared.entries) + len(t.committed) + len(t.staged)
	for _, ids := range t.done {
		n += len(ids)
	}
	return n
}

// HasPrepared reports whether any transaction is prepared.
func (t *Tables) HasPrepared() bool { return len(t.prepared.entries) > 0 }

// DropPrepared deletes all prepared transactions without applying them. It is only for data that has lost writes.
func (t *Tables) DropPrepared() {
	for _, id := range t.prepared.ids() {
		t.deletePrepared(id)
	}
}

// DropPreparedFunc is like DropPrepared, but deletes only the transactions that satisfy drop.
func (t *Tables) DropPreparedFunc(drop func(*Prepared) bool) {
	for _, id := range t.prepared.ids() {
		if p, err := parsePrepared(t.prepared.find(id).encoded); err == nil && drop(&p) {
			t.deletePrepared(id)
		}
	}
}

// PreparedBytes returns the total size of the changes of the prepared transactions.
func (t *Tables) PreparedBytes() (n int) {
	for _, entry := range t.prepared.entries {
		n += len(entry.changes)
	}
	return n
}

// Prepared returns the prepared transactions, ordered by ID. They point into the tables' memory, and are valid until
// the tables change.
func (t *Tables) Prepared() ([]Prepared, error) {
	var list []Prepared
	for _, entry := range t.prepared.entries {
		p, err := parsePrepared(entry.encoded)
		if err != nil {
			return nil, fmt.Errorf("prepared transaction %v: %w", entry.id, err)
		}
		list = append(list, p)
	}
	return list, nil
}

// Changes returns a copy of the Prepared.Changes of a transaction, or nil if it is not prepared.
func (t *Tables) Changes(id ID) []byte {
	if entry := t.prepared.find(id); entry != nil {
		return slices.Clone(entry.changes)
	}
	return nil
}

// addPrepared stores a copy of an encoded Prepared.
func (t *Tables) addPrepared(encoded []byte) error {
	t.version++
	return t.prepared.add(append(t.prepared.buffer(len(encoded)), encoded...), 0)
}

// prepare stores p, and returns the operation that does the same. The result is valid until the tables change.
func (t *Tables) prepare(p *Prepared) (op []byte) {
	// The entry is encoded in place, behind room for the operation's header, which depends on the entry's length.
	var header [1 + binary.MaxVarintLen64]byte
	memory := p.append(append(t.prepared.buffer(len(header)+p.maxSize()), header[:]...))
	_ = t.prepared.add(memory, len(header)) // cannot fail for an entry that has just been encoded
	t.version++
	prefix := appendUint(append(header[:0], opPrepare), uint64(len(memory)-len(header)))
	op = memory[len(header)-len(prefix):]
	copy(op, prefix)
	return op
}

// deletePrepared deletes and returns the entry for id, whose memory is valid until another transaction is prepared.
func (t *Tables) deletePrepared(id ID) (entry preparedEntry, found bool) {
	if entry, found = t.prepared.remove(id); found {
		t.version++
	}
	return entry, found
}

func (t *Tables) addDone(id ID) {
	if t.done == nil {
		t.done = map[int][]ID{}
	}
	t.done[id.Home] = append(t.done[id.Home], id)
	t.version++
}

// assertNotDone panics if the shard has already applied the transaction (transactions.md, invariant I8).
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
	t.done[home] = remaining
	if len(remaining) == 0 {
		delete(t.done, home)
	}
	if len(t.done)+len(t.prepared.entries) == 0 { // Transactions have stopped, so the spare memory is not needed.
		t.prepared = preparedTable{}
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
