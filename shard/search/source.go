package search

import (
	"maps"
	"slices"

	"github.com/troupedb/troupe/shard/data"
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

	writers map[uint64]*writer // those that have changed anything of interest, by keyspace.Keyspace.Writer
	spare   *writer            // one that has ended, for reuse
	saved   savedValues

	// The owner changes the remaining fields under Node.mu, so that the node can read them.
	parts   []*part
	digest  uint64 // of the definitions that parts reflects
	serving serving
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
		for _, p := range s.parts {
			p.index.post(update{kind: showPart, part: p})
		}
	}
	s.setServing(serving{shard, epoch, available})
}

// StopServing implements keyspace.IndexSource.
func (s *source) StopServing() {
	if s.isServed() {
		s.setServing(serving{})
		for _, p := range s.parts {
			p.index.post(update{kind: hidePart, part: p})
		}
	}
	for id := range s.writers { // Whatever they have changed is now part of the data.
		s.Commit(id, s.node.Versions.Load())
	}
	s.saved.trim(s.node, s.node.Versions.Load())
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
	s.setParts(nil, 0, s.parts)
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
	unused := map[string]*part{}
	for _, p := range s.parts {
		unused[p.index.encoded] = p
	}
	var parts []*part
	for name, encoded := range s.ks.Definitions().All(keyspace.IndexDefinition) {
		if p := unused[encoded]; p != nil && !replaced {
			parts = append(parts, p)
			delete(unused, encoded)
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
	s.setParts(parts, s.ks.Definitions().Digest(), slices.Collect(maps.Values(unused)))
}

func (s *source) setParts(parts []*part, digest uint64, dropped []*part) {
	s.node.mu.Lock()
	s.parts, s.digest, s.node.summary = parts, digest, nil
	s.node.mu.Unlock()
	for _, p := range dropped {
		p.drop()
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
	for _, p := range s.parts {
		if p.index.def.Covers(k.Name) {
			p.put(key, r, version)
		}
	}
}
