package search

import (
	"fmt"

	"github.com/troupedb/troupe/actors/invariants"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/search/document"
	"github.com/troupedb/troupe/shard/search/stored"
	"github.com/troupedb/troupe/shard/txn"
)

const (
	// maxSavedValueBytes limits the size of a value that is copied before it changes.
	maxSavedValueBytes = 64 << 10
	// maxSavedBytes limits the size of all saved values of a node.
	maxSavedBytes = 64 << 20
	// savedOverheadBytes is about what retaining a value costs, apart from its content and its key.
	savedOverheadBytes = 256
	// savingTicks is how long values are still saved after the last search. From then on writes need no copy, and the
	// next search starts again if it meets one of them in progress.
	savingTicks = 3
	// maxOverhead is the highest ratio of the memory of a stored value to the size of its copy.
	maxOverhead = 4
)

// savedValue is the value that a key had before a change. A search that needs one that has not been copied starts
// again.
type savedValue struct {
	document   *document.Document // nil if the value has not been copied
	bytes      int64              // its share of Node.savedBytes
	replacedAt txn.Version        // set once the change has committed
}

// save copies the value of a key that is about to change.
func (s *source) save(k *keyspace.Key) savedValue {
	if s.node.ticksOfSaving.Load() == 0 {
		return savedValue{}
	}
	r := s.ks.PeekIncludingExpired(k)
	doc, ok := stored.Open(s.ks, r)
	if !ok || s.ks.MemBytes(r) > maxOverhead*maxSavedValueBytes { // Measuring a large hash would take long.
		return savedValue{}
	}
	size := int64(doc.Size())
	if size > maxSavedValueBytes || s.node.savedBytes.Load()+size > maxSavedBytes {
		return savedValue{}
	}
	s.node.savedBytes.Add(size)
	return savedValue{document: new(doc.Clone()), bytes: size}
}

func (n *Node) tickSaving() {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.pins.Len() == 0 && n.ticksOfSaving.Load() > 0 {
		n.ticksOfSaving.Add(-1)
	}
}

// savedValues holds the values that committed changes have replaced, for as long as a search may load them.
type savedValues struct {
	byKey map[string][]savedValue // oldest first
	order []string                // the key of each value, in the order in which they were added
}

// retain keeps the values that a writer has replaced at the given version, if a search reads at an earlier one.
func (sv *savedValues) retain(n *Node, values map[string]savedValue, version txn.Version) {
	horizon := n.horizon()
	sv.trim(n, horizon)
	if !version.After(horizon) {
		return
	}
	if n.savedBytes.Load() > maxSavedBytes {
		n.revokePins()
		return
	}
	if sv.byKey == nil {
		sv.byKey = map[string][]savedValue{}
	}
	for key, v := range values {
		older := sv.byKey[key]
		// search.md, invariant 3
		if invariants.Enabled && len(older) > 0 && older[len(older)-1].replacedAt.After(version) {
			panic(fmt.Sprintf("search: the version of a key falls to %v", version))
		}
		if len(older) > 0 && older[len(older)-1].replacedAt == version { // No search reads between the two changes.
			continue
		}
		v.bytes, v.replacedAt = v.bytes+int64(len(key))+savedOverheadBytes, version
		n.savedBytes.Add(v.bytes)
		sv.byKey[key], sv.order = append(older, v), append(sv.order, key)
	}
}

// trim frees the oldest values until it meets one that was replaced after horizon.
func (sv *savedValues) trim(n *Node, horizon txn.Version) {
	for ; len(sv.order) > 0; sv.order = sv.order[1:] {
		key := sv.order[0]
		values := sv.byKey[key]
		if values[0].replacedAt.After(horizon) {
			return
		}
		n.savedBytes.Add(-values[0].bytes)
		values[0], sv.byKey[key] = savedValue{}, values[1:]
		if len(values) == 1 {
			delete(sv.byKey, key)
		}
	}
	*sv = savedValues{}
}

// valueAt returns the document that a key had at a pinned version, at which it must have had one. All writers that
// can commit at or before that version must have ended. ok is false if the document has not been saved.
func (s *source) valueAt(key []byte, version txn.Version) (doc document.Document, ok bool) {
	for _, v := range s.saved.byKey[string(key)] {
		if v.replacedAt.After(version) {
			return v.get()
		}
	}
	for _, w := range s.writers {
		if v, changed := w.pending.keys[string(key)]; changed || w.pending.replaced {
			return v.get()
		}
	}
	var k keyspace.Key
	s.ks.Key(&k, 0, key)
	return stored.Open(s.ks, s.ks.PeekIncludingExpired(&k))
}

func (v savedValue) get() (doc document.Document, ok bool) {
	if v.document == nil {
		return doc, false
	}
	return *v.document, true
}
