package keyspace

import (
	"iter"
	"slices"
)

// Each database has an index from labels to the keys that have them. A query reads that index before it locks any key
// (see docs/internals/time-series.md), which these invariants make safe:
//
//  1. A stored value that has labels has an entry with its key and those labels. The index is derived from the values,
//     so operations do not carry it.
//  2. An entry that is added or removed under a journal stays until that journal is committed or rolled back. The index
//     therefore lists a key for either outcome of its transaction.
//  3. Entries never change. Adding one raises the change count of each of its labels.

// Label is a name and a value by which a key can be found.
type Label struct{ Name, Value string }

// LabeledObject is an Object that has labels. Implementations embed a LabeledLink instead of a Link.
type LabeledObject interface {
	Object
	labeledLink() *LabeledLink
}

// LabeledLink is a Link that also holds the value's labels.
type LabeledLink struct {
	Link
	labels []Label
	entry  *labelEntry // nil if the value has no labels or is not stored under a key
}

func (l *LabeledLink) labeledLink() *LabeledLink { return l } //nolint:unused // Other packages embed it.

// Labels returns the labels, in which a name may repeat. The caller must not modify them.
func (l *LabeledLink) Labels() []Label { return l.labels }

// SetLabels replaces the labels of o. The caller must not modify them afterwards. It is responsible for reporting the
// change, and for including the labels in SetHeapBytes.
func (ks *Keyspace) SetLabels(o LabeledObject, labels []Label) {
	l := o.labeledLink()
	if slices.Equal(l.labels, labels) {
		return
	}
	l.labels = labels
	if l.ref != 0 {
		ks.indexLabels(ks.keyOfObject(o), l)
	}
}

// indexLabels replaces the entry of a value that has got a new key or new labels.
func (ks *Keyspace) indexLabels(k *Key, l *LabeledLink) {
	ks.unindexLabels(l)
	if len(l.labels) == 0 {
		return
	}
	d := &ks.dbs[k.DB]
	if d.labels == nil {
		d.labels = &labelIndex{ks: ks}
	}
	l.entry = d.labels.add(k, l.labels)
	ks.holdInJournal(l.entry)
}

func (ks *Keyspace) unindexLabels(l *LabeledLink) {
	if l.entry != nil {
		ks.holdInJournal(l.entry)
		l.entry.release()
		l.entry = nil
	}
}

// holdInJournal keeps an entry in its index until the current journal ends, if there is one.
func (ks *Keyspace) holdInJournal(e *labelEntry) {
	if ks.journal != nil {
		e.holders++
		ks.journal.labelEntries = append(ks.journal.labelEntries, e)
	}
}

// Suspend is like Rollback for changes that may yet be applied again and committed. The label index keeps listing their
// keys until the next Commit or Rollback of j.
func (ks *Keyspace) Suspend(j *Journal) {
	held := j.labelEntries
	j.labelEntries = nil
	ks.Rollback(j)
	j.labelEntries = held
}

// KeysWithLabel yields the name and the labels of each key of a database that has the label, or that has had it during
// a running transaction. It can also yield expired keys, keys with another label of the same hash, and one key several
// times.
func (ks *Keyspace) KeysWithLabel(db int, label Label) iter.Seq2[string, []Label] {
	return func(yield func(string, []Label) bool) {
		for p := ks.dbs[db].labels.list(label).first; p != nil; p = p.next {
			// The keys that Narrow has dropped stay in the index until they are freed.
			if ks.Covers(p.entry.slot) && !yield(p.entry.key, p.entry.labels) {
				return
			}
		}
	}
}

// LabelWeight returns an upper bound on the total number of labels that KeysWithLabel yields.
func (ks *Keyspace) LabelWeight(db int, label Label) int { return ks.dbs[db].labels.list(label).weight }

// LabelChanges returns a count that rises whenever an entry with the label is added, and at some other times. It can
// wrap around. Flush and Swap replace the counts, so they must not run between two calls whose results are compared.
func (ks *Keyspace) LabelChanges(db int, label Label) uint32 {
	x := ks.dbs[db].labels
	if x == nil {
		return 0
	}
	return x.changes[x.hash(label)%changeCounts]
}

// labelsAreIndexed reports whether invariant 1 holds for the key's value, which may be nil.
func (ks *Keyspace) labelsAreIndexed(k *Key, o Object) bool {
	labeled, ok := o.(LabeledObject)
	if !ok {
		return true
	}
	l := labeled.labeledLink()
	if l.entry == nil {
		return len(l.labels) == 0
	}
	return l.entry.index == ks.dbs[k.DB].labels && l.entry.key == string(k.Name) &&
		slices.Equal(l.entry.labels, l.labels)
}
