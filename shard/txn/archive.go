package txn

// The methods in this file are for a reader of the backup archive, which sees the tables of all shards at one instant.

// HasDecision reports whether the shard is the home of a committed transaction and has not forgotten it.
func (t *Tables) HasDecision(id ID) bool {
	_, found := t.committed[id]
	return found
}

// TakeCommitted calls applyChanges with the changes of each prepared transaction that satisfies committed. The
// transaction stays prepared, but without its changes, so that Apply does not deliver them again.
func (t *Tables) TakeCommitted(committed func(ID) bool, applyChanges func([]byte) error) error {
	for _, id := range t.prepared.ids() {
		entry := t.prepared.find(id)
		if len(entry.changes) == 0 || !committed(id) {
			continue
		}
		p, err := parsePrepared(entry.encoded)
		if err != nil {
			return err
		}
		if err := applyChanges(p.Changes); err != nil {
			return err
		}
		p.Changes = nil
		t.prepare(&p)
	}
	return nil
}

// DropDone empties the table of applied transactions, which only a sweep needs.
func (t *Tables) DropDone() { t.done = nil }
