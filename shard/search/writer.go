package search

import (
	"fmt"
	"slices"

	"github.com/troupedb/troupe/actors/invariants"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/txn"
)

// writer holds what a command, an inline transaction or a branch has changed in one source and has not committed yet.
type writer struct {
	registration
	openedAt txn.Version // only the assertions read it
	pending  changeSet   // the changes that the indexes lack
	exposed  changeSet   // those that source.Expose has indexed, without their saved values
	// earlierParts holds the parts that the source had before exposed changes replaced them, for an abort.
	earlierParts []*part
	// restartsSearches is set if the indexes cannot show the state before the changes.
	restartsSearches bool
}

// changeSet describes changes to the indexed data of a keyspace.
type changeSet struct {
	keys      map[string]savedValue // the covered keys, with their previous values
	redefined bool                  // The definitions have changed.
	replaced  bool                  // Database 0 has been flushed or swapped, which makes keys irrelevant.
	// wasEmpty is set if the database was empty when the definitions changed, so that all of its keys are the writer's.
	wasEmpty bool
}

func (c *changeSet) needsNewParts() bool { return c.redefined || c.replaced }

func (c *changeSet) setKey(key string, previous savedValue) {
	if c.keys == nil {
		c.keys = map[string]savedValue{}
	}
	c.keys[key] = previous
}

// add adds the changes of other, without their saved values.
func (c *changeSet) add(other *changeSet) {
	c.redefined, c.replaced = c.redefined || other.redefined, c.replaced || other.replaced
	for key := range other.keys {
		c.setKey(key, savedValue{})
	}
}

// maxReusedKeys limits the size of the map that a changeSet keeps for reuse.
const maxReusedKeys = 8

// reset empties c, and frees its saved values.
func (c *changeSet) reset(n *Node) {
	for _, v := range c.keys {
		n.savedBytes.Add(-v.bytes)
	}
	if len(c.keys) > maxReusedKeys {
		c.keys = nil
	}
	clear(c.keys)
	*c = changeSet{keys: c.keys}
}

// currentWriter returns the writer that is changing the keyspace. Searches wait for it from now on, unless the source
// is only a copy. A prepared branch is restored before its shard opens.
func (s *source) currentWriter() *writer {
	w := s.writers[s.ks.Writer]
	if w != nil {
		return w
	}
	w, s.spare = s.spare, nil
	if w == nil {
		w = &writer{}
	}
	if s.writers == nil {
		s.writers = map[uint64]*writer{}
	}
	s.writers[s.ks.Writer] = w
	if s.isServed() || s.ks.Writer != 0 {
		w.openedAt = s.node.Versions.Load()
		s.node.openWriter(&w.registration)
	}
	return w
}

func (w *writer) isOpen() bool { return w.element != nil }

// willChange notes a key before it changes.
func (s *source) willChange(k *keyspace.Key) {
	if k.DB != 0 || !slices.ContainsFunc(s.parts, func(p *part) bool { return p.index.def.Covers(k.Name) }) {
		return
	}
	w := s.currentWriter()
	if _, noted := w.pending.keys[string(k.Name)]; noted || w.pending.replaced {
		return
	}
	var previous savedValue
	if w.isOpen() {
		previous = s.save(k)
	}
	w.pending.setKey(string(k.Name), previous)
}

// willReplace notes that all keys of a database are about to be replaced.
func (s *source) willReplace(db int) {
	if db == 0 {
		w := s.currentWriter()
		w.pending.replaced, w.pending.wasEmpty, w.restartsSearches = true, false, true
	}
}

// WillDefine implements keyspace.IndexSource.
func (s *source) WillDefine() {
	w := s.currentWriter()
	w.pending.redefined, w.pending.wasEmpty, w.restartsSearches = true, s.ks.Len(0) == 0, true
	s.updateObserver()
}

// SetInDoubt implements keyspace.IndexSource.
func (s *source) SetInDoubt(id uint64, inDoubt bool) {
	if w := s.writers[id]; w != nil {
		s.node.setInDoubt(&w.registration, inDoubt)
	}
}

// Commit implements keyspace.IndexSource.
func (s *source) Commit(id uint64, version txn.Version) {
	w := s.writers[id]
	if w == nil {
		return
	}
	defer s.endWriter(id, w)
	// search.md, invariant 2
	if invariants.Enabled && w.isOpen() && w.openedAt.Era == version.Era && w.openedAt.After(version) {
		panic(fmt.Sprintf("search: a writer has opened at %v, and commits at %v", w.openedAt, version))
	}
	if w.isOpen() && !w.restartsSearches {
		s.saved.retain(s.node, w.pending.keys, version)
	}
	s.publish(w, &w.pending, version)
}

// Abort implements keyspace.IndexSource.
func (s *source) Abort(id uint64) {
	w := s.writers[id]
	if w == nil {
		return
	}
	defer s.endWriter(id, w)
	if w.exposed.needsNewParts() {
		s.restartSearchesFor(w)
		s.setParts(w.earlierParts)
	}
	if w.restartsSearches { // The indexes have exposed changes, or lack keys that a backfill has skipped.
		w.exposed.add(&w.pending)
		s.publish(w, &changeSet{keys: w.exposed.keys}, s.node.Versions.Load())
	}
}

// Expose implements keyspace.IndexSource. No other search sees the changes, because those that are running start again,
// and new ones wait for the writer.
func (s *source) Expose() {
	w := s.writers[s.ks.Writer]
	if w == nil {
		return
	}
	if w.pending.needsNewParts() && !w.exposed.needsNewParts() {
		w.earlierParts = s.parts
		retainParts(w.earlierParts)
	}
	w.restartsSearches = true
	w.exposed.add(&w.pending)
	incomplete := s.incompleteParts()
	s.publish(w, &w.pending, s.node.Versions.Load())
	for _, p := range without(s.incompleteParts(), incomplete) {
		p.uncommitted.Store(true)
	}
}

func (s *source) incompleteParts() []*part {
	return slices.DeleteFunc(slices.Clone(s.parts), func(p *part) bool { return p.complete })
}

// publish updates the indexes from the current state of everything in c, and clears the writer's pending changes.
func (s *source) publish(w *writer, c *changeSet, version txn.Version) {
	s.restartSearchesFor(w)
	s.allowance = allowance{work: commitWork}
	hasNewParts, wasEmpty := c.needsNewParts(), c.wasEmpty
	if hasNewParts {
		s.adoptDefinitions(c.replaced)
	}
	for key := range c.keys {
		s.reindex(key, version)
	}
	w.pending.reset(s.node)
	if hasNewParts {
		s.startBackfills(wasEmpty)
	}
}

func (s *source) restartSearchesFor(w *writer) {
	if w.restartsSearches && w.isOpen() {
		s.node.revokePins()
	}
}

// endWriter forgets a writer, and lets the searches that have waited for it continue.
func (s *source) endWriter(id uint64, w *writer) {
	s.restartSearchesFor(w)
	if w.isOpen() {
		s.node.closeWriter(&w.registration)
	}
	if w.restartsSearches {
		for _, p := range s.parts {
			p.uncommitted.Store(false)
		}
	}
	delete(s.writers, id)
	w.pending.reset(s.node)
	releaseParts(w.earlierParts)
	w.exposed, w.earlierParts, w.restartsSearches, s.spare = changeSet{}, nil, false, w
	s.updateObserver()
}

// observer implements keyspace.Observer.
type observer struct{ s *source }

func (o observer) Key(k *keyspace.Key)              { o.s.willChange(k) }
func (o observer) Packed(k *keyspace.Key, _ []byte) { o.s.willChange(k) }
func (o observer) Expiry(k *keyspace.Key)           { o.s.willChange(k) }
func (o observer) Bytes(k *keyspace.Key, _, _ int)  { o.s.willChange(k) }
func (o observer) Resized(k *keyspace.Key, _ int)   { o.s.willChange(k) }
func (o observer) Flushed(db int)                   { o.s.willReplace(db) }
func (o observer) Swapped(a, b int)                 { o.s.willReplace(min(a, b)) }

func (o observer) Renamed(from, to *keyspace.Key) {
	o.s.willChange(from)
	o.s.willChange(to)
}

func (o observer) Element(k *keyspace.Key, _ keyspace.TableObject, _ uint64, _ []byte) {
	o.s.willChange(k)
}
func (o observer) Part(k *keyspace.Key, _ keyspace.OrderedObject, _ []byte) { o.s.willChange(k) }

func (o observer) Spliced(k *keyspace.Key, _ keyspace.OrderedObject, _ []byte, _ keyspace.Splice) {
	o.s.willChange(k)
}

// A list is not a document.

func (observer) Inserted(*keyspace.Key, keyspace.ListObject, int, []byte) {}
func (observer) Removed(*keyspace.Key, keyspace.ListObject, int, int)     {}
func (observer) Replaced(*keyspace.Key, keyspace.ListObject, int, []byte) {}
