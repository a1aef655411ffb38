package index

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/troupedb/troupe/shard/search/nearest"
	"github.com/troupedb/troupe/shard/search/schema"
)

// MaxVectorBytes limits the total size of a document's vectors.
const MaxVectorBytes = 16 << 20

var errVectorsTooLarge = fmt.Errorf("the document is too large to index: the limit is %d bytes of vectors",
	MaxVectorBytes)

// recordVectors is the part of a Record that an index keeps in its vector fields.
type recordVectors struct {
	fields              [][]byte // the concatenated vectors for each element of Index.vectors
	blobBytes, memBytes int
}

func vectorConfig(f *schema.Field) nearest.Config {
	o := &f.Vector
	return nearest.Config{Format: o.Format, HNSW: o.Algorithm != schema.Flat, M: o.M, BuildEF: o.EFConstruction}
}

// add encodes the values of the next field, if it is a vector field.
func (r *recordVectors) add(f *schema.Field, blobs [][]byte) error {
	if f.Type != schema.Vector {
		return nil
	}
	config := vectorConfig(f)
	r.blobBytes += len(blobs) * config.BlobSize()
	if r.blobBytes > MaxVectorBytes {
		return errVectorsTooLarge
	}
	vectors := slices.Grow([]byte(nil), len(blobs)*config.Size())
	for _, blob := range blobs {
		vectors = config.Append(vectors, blob)
	}
	r.fields = append(r.fields, vectors)
	r.memBytes += config.MemBytes(vectors)
	return nil
}

type vectorField struct {
	*nearest.Field
	position int // in the schema
}

func (x *Index) hasVectors(id ID, r *Record) bool {
	return slices.EqualFunc(x.vectors, r.vectors.fields, func(f vectorField, vectors []byte) bool {
		return bytes.Equal(f.Vectors(id), vectors)
	})
}

// Link is a step by which the graph of a vector field catches up with Add and Remove.
type Link = nearest.Link

// PlanLink prepares the next step, or returns nil if all graphs are up to date. It only reads the index, and does most
// of the work. The fields take turns.
func (x *Index) PlanLink() *Link {
	for i := range x.vectors {
		if link := x.vectors[(x.links+i)%len(x.vectors)].PlanLink(); link != nil {
			return link
		}
	}
	return nil
}

// ApplyLink carries out a step. The index may have changed since PlanLink.
func (x *Index) ApplyLink(link *Link) {
	link.Apply()
	x.links++
}
