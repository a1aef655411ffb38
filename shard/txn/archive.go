package txn

import "errors"

// The methods in this file are for a reader of the backup archive, which sees the tables of all shards at one instant.
// Its input may be forged, so it keeps only what it needs, and limits the memory of that.

// entryBytes is the approximate memory of an entry or a staged chunk, without the bytes that it refers to.
const entryBytes = 128

// ErrTooLarge means that the tables would exceed the limit of ApplyArchived.
var ErrTooLarge = errors.New("txn: too many entries")

// ApplyArchived is like Apply, but omits the participants of decisions and the table of applied transactions. It fails
// with ErrTooLarge as soon as the number of entries alone would make MemBytes exceed limit.
func (t *Tables) ApplyArchived(ops []byte, limit int64, applyChanges func([]byte) error) error {
	r := newReader(ops)
	r.skipLists = true
	for len(r.rest) > 0 {
		err := t.applyNext(&r, applyChanges)
		clear(t.done)
		switch {
		case err != nil:
			return err
		case r.failed:
			return ErrMalformed
		case t.entriesBytes() > limit:
			return ErrTooLarge
		}
	}
	return nil
}

func (t *Tables) entriesBytes() int64 {
	return int64(len(t.prepared.entries)+len(t.committed)+t.chunks) * entryBytes
}

// MemBytes returns the approximate size of the tables in bytes, in linear time. It omits the data that ApplyArchived
// discards, so it is too low for tables that were filled by Apply.
func (t *Tables) MemBytes() int64 {
	n := t.StagedBytes()
	for _, entry := range t.prepared.entries {
		n += cap(entry.memory)
	}
	return int64(n) + t.entriesBytes()
}

// HasDecision reports whether the shard is the home of a committed transaction and has not forgotten it.
func (t *Tables) HasDecision(id ID) bool {
	_, found := t.committed[id]
	return found
}

// TakeCommitted calls applyChanges with the changes of each prepared transaction that satisfies committed. The
// transaction stays prepared, but without its changes and its locks, so that the changes are not delivered again.
func (t *Tables) TakeCommitted(committed func(ID) bool, applyChanges func([]byte) error) error {
	for _, id := range t.prepared.ids() {
		entry := t.prepared.find(id)
		if len(entry.changes) == 0 || !committed(id) {
			continue
		}
		r := newReader(entry.encoded)
		p := r.preparedHead()
		if err := applyChanges(p.Changes); err != nil {
			return err
		}
		p.Changes = nil
		t.prepare(&p)
	}
	return nil
}

// HasUndecided reports whether a prepared transaction has changes and does not satisfy committed.
func (t *Tables) HasUndecided(committed func(ID) bool) bool {
	for _, entry := range t.prepared.entries {
		if len(entry.changes) > 0 && !committed(entry.id) {
			return true
		}
	}
	return false
}
