package search

import (
	"iter"
	"slices"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/definitions"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/txn"
)

// source implements keyspace.IndexSource. It belongs to the owner of its keyspace.
//
// Invariant: without writers, each complete part has exactly the documents of the keyspace that its index covers.
type source struct {
	node         *Node
	ks           *keyspace.Keyspace
	endObserving func() // nil unless the source has parts or writers

	writers   map[uint64]*writer // those that have changed anything of interest, by keyspace.Keyspace.Writer
	spare     *writer            // one that has ended, for reuse
	saved     savedValues
	allowance allowance

	// The owner changes the remaining fields under Node.mu, so that the node can read them.
	parts       []*part
	definitions *keyspace.Definitions // those that parts reflects
	serving     serving
}

// serving holds the arguments of source.Serve. It is the zero value unless the node serves the source.
type serving struct {
	shard     int
	epoch     uint64
	available bool
}

func (s *source) isServed() bool { return s.serving != serving{} }

// Serve implements keyspace.IndexSource.
func (s *source) Serve(shard int, epoch uint64, available bool) {
	if !s.isServed() {
		postEach(showPart, s.parts)
	}
	s.setServing(serving{shard, epoch, available})
}

// StopServing implements keyspace.IndexSource.
func (s *source) StopServing() {
	if s.isServed() {
		s.setServing(serving{})
		postEach(hidePart, s.parts)
	}
	for id := range s.writers { // Whatever they have changed is now part of the data.
		s.Commit(id, s.node.Versions.Load())
	}
	s.saved.trim(s.node, s.node.Versions.Load())
}

func postEach(kind updateKind, parts []*part) {
	for _, p := range parts {
		p.index.post(update{kind: kind, part: p})
	}
}

func (s *source) setServing(next serving) {
	if next == s.serving {
		return
	}
	n := s.node
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.served[s.serving.shard] == s {
		delete(n.served, s.serving.shard)
	}
	s.serving, n.summary = next, nil
	if s.isServed() {
		n.served[next.shard] = s
	}
	n.revokePinsLocked()
}

// Close implements keyspace.IndexSource.
func (s *source) Close() {
	s.setServing(serving{})
	for id, w := range s.writers {
		s.endWriter(id, w)
	}
	s.saved.trim(s.node, s.node.Versions.Load())
	s.setParts(nil)
	s.updateObserver()
}

// Narrowed implements keyspace.IndexSource.
func (s *source) Narrowed() {
	for _, p := range s.parts {
		p.narrow()
	}
}

// adoptDefinitions gives the source one part for each of the keyspace's definitions. If replaced is set, the existing
// parts describe keys that are gone, and all start again.
func (s *source) adoptDefinitions(replaced bool) {
	existing := map[string]*part{}
	for _, p := range s.parts {
		existing[p.index.encoded] = p
	}
	var parts []*part
	for name, encoded := range indexesOf(s.ks.Definitions()) {
		if p := existing[encoded]; p != nil && !replaced {
			parts = append(parts, p)
			continue
		}
		x, err := s.node.acquireIndex(encoded)
		if err != nil {
			s.node.opts.System.Logger().Error("invalid index definition; index unavailable",
				"index", name, "error", err)
			continue
		}
		parts = append(parts, newPart(s, x))
	}
	s.setParts(parts)
}

// indexesOf yields the name and the encoded definition of each index that a node must have. A name has two while
// FT.ALTER is in progress, of which the previous one comes first.
func indexesOf(table *keyspace.Definitions) iter.Seq2[string, string] {
	return func(yield func(name, encoded string) bool) {
		for name, latest := range table.All(keyspace.IndexDefinition) {
			for _, encoded := range slices.Compact([]string{definitions.InUse(table, name), latest}) {
				if !yield(name, encoded) {
					return
				}
			}
		}
	}
}

// setParts replaces the parts. If the node serves the source, all pins must have been revoked.
func (s *source) setParts(parts []*part) {
	added, removed := without(parts, s.parts), without(s.parts, parts)
	s.node.mu.Lock()
	s.parts, s.definitions, s.node.summary = parts, s.ks.Definitions(), nil
	s.node.mu.Unlock()
	postEach(hidePart, removed)
	if s.isServed() {
		postEach(showPart, added)
	}
	retainParts(added)
	releaseParts(removed)
}

// without returns the elements of parts that are not in others.
func without(parts, others []*part) []*part {
	isOther := make(map[*part]bool, len(others))
	for _, p := range others {
		isOther[p] = true
	}
	return slices.DeleteFunc(slices.Clone(parts), func(p *part) bool { return isOther[p] })
}

func retainParts(parts []*part) {
	for _, p := range parts {
		p.users++
	}
}

func releaseParts(parts []*part) {
	for _, p := range parts {
		p.release()
	}
}

// updateObserver observes the keyspace only while that is necessary, because it slows down every write.
func (s *source) updateObserver() {
	s.ks.Indexed = len(s.parts)+len(s.writers) > 0
	switch {
	case s.ks.Indexed && s.endObserving == nil:
		s.endObserving = s.ks.Observe(observer{s})
	case !s.ks.Indexed && s.endObserving != nil:
		s.endObserving()
		s.endObserving = nil
		s.saved.trim(s.node, s.node.Versions.Load())
	}
}

// reindex passes the current value of a key to the indexes that cover it.
func (s *source) reindex(key string, version txn.Version) {
	var k keyspace.Key
	s.ks.Key(&k, 0, []byte(key))
	var r data.Ref
	if s.ks.Covers(k.Slot) { // Otherwise a split or a key pattern has removed the key.
		r = s.ks.PeekIncludingExpired(&k)
	}
	if r != 0 {
		s.allowance.addDocuments(1, int64(s.ks.MemBytes(r)))
	}
	for _, p := range s.parts {
		if p.index.def.Covers(k.Name) {
			p.update(key, r, version)
		}
	}
}
