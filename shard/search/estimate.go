package search

import (
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/search/shape"
	"github.com/troupedb/troupe/shard/types/json"
)

// Indexing a document cannot be interrupted, so these estimates keep large ones off the event loops.
const (
	elementsPerDocument = 32
	bytesPerElement     = 32
	// Each operand of a filter can read the whole document, so a long filter counts as several indexes.
	filterBytesPerIndex = 128
	// Validating a polygon can compare all pairs of its edges, each of which counts as an element.
	bytesPerEdge = 16
)

// KeyWork implements keyspace.IndexSource.
func (s *source) KeyWork(k *keyspace.Key, addedBytes int) int {
	indexes, fields, shapes := 0, 0, 0
	for _, p := range s.parts {
		if k.DB == 0 && p.index.def.Covers(k.Name) {
			indexes += 1 + len(p.index.def.Filter.Text)/filterBytesPerIndex
			fields, shapes = fields+len(p.index.def.Fields), shapes+p.index.shapeFields
		}
	}
	if indexes == 0 {
		return 0
	}
	switch r := s.ks.PeekIncludingExpired(k); {
	case r == 0:
	case s.ks.Kind(r) == keyspace.Hash, s.ks.Kind(r) == json.Kind:
		addedBytes += int(s.ks.MemBytes(r))
	default:
		return 0
	}
	edges := min(addedBytes/bytesPerEdge, shape.MaxVertices)
	return fields + indexes*(elementsPerDocument+addedBytes/bytesPerElement) + shapes*edges*edges
}

// CommitWork implements keyspace.IndexSource. It stops counting once the work is too much for an event loop.
func (s *source) CommitWork(id uint64) (elements int) {
	w := s.writers[id]
	if w == nil {
		return 0
	}
	for key := range w.pending.keys {
		var k keyspace.Key
		s.ks.Key(&k, 0, []byte(key))
		elements += s.KeyWork(&k, 0)
		if elements > engine.InlineElements {
			break
		}
	}
	return elements
}
