package search

import (
	"cmp"
	"compress/gzip"
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/troupedb/troupe/shard/data/vector"
)

// These are the workloads that query the vector corpus. Each returns the keys and distances of the nearest documents.
const (
	nearestEF10     = "FT-KNN"
	nearestEF40     = "FT-KNN-EF40"
	nearestFiltered = "FT-KNN-TAG" // among the documents of one group
)

const (
	neighbors = 10
	groups    = 3
)

func loadVectors(o Options, seed uint64) (*Corpus, error) {
	if o.FashionMNIST == "" {
		all := generateVectors(o.Vectors+queryCount, rand.New(rand.NewPCG(seed, 0)))
		return vectorCorpus(all[:o.Vectors], all[o.Vectors:]), nil
	}
	stored, storedErr := readImages(filepath.Join(o.FashionMNIST, "train-images-idx3-ubyte.gz"), o.Vectors)
	sought, soughtErr := readImages(filepath.Join(o.FashionMNIST, "t10k-images-idx3-ubyte.gz"), queryCount)
	if err := cmp.Or(storedErr, soughtErr); err != nil {
		return nil, fmt.Errorf("--fashion-mnist: %w", err)
	}
	return vectorCorpus(stored, sought), nil
}

// vectorCorpus overwrites the vectors. It finds the true neighbors of each query by brute force.
func vectorCorpus(stored, sought [][]float32) *Corpus {
	space := vector.Space{Quantization: vector.Float32, Dim: len(stored[0])}
	c := &Corpus{
		schema:  fmt.Sprintf("group TAG v VECTOR HNSW 6 TYPE FLOAT32 DIM %d DISTANCE_METRIC COSINE", space.Dim),
		queries: map[string][]query{},
	}
	encoded, distances := make([]vector.Vector, len(stored)), make([]float32, len(stored))
	for i, values := range stored {
		c.addDocument("group", "g"+strconv.Itoa(i%groups), "v", string(vector.AppendFloats(nil, values)))
		encoded[i] = space.Encode(values)
	}
	for _, values := range sought {
		blob := string(vector.AppendFloats(nil, values))
		v := space.Encode(values)
		for i := range distances {
			distances[i] = space.Distance(v, encoded[i])
		}
		c.addKNN(nearestEF10, "*", 10, blob, nearestKeys(distances, 1))
		c.addKNN(nearestEF40, "*", 40, blob, nearestKeys(distances, 1))
		c.addKNN(nearestFiltered, "@group:{g0}", 10, blob, nearestKeys(distances, groups))
	}
	return c
}

func (c *Corpus) addKNN(workload, filter string, ef int, blob string, nearest []string) {
	text := fmt.Sprintf("%s=>[KNN %d @v $blob EF_RUNTIME %d AS distance]", filter, neighbors, ef)
	q := newQuery("FT.SEARCH", text, "RETURN 1 distance SORTBY distance")
	c.queries[workload] = append(c.queries[workload], query{append(q.args, "PARAMS", "2", "blob", blob), nearest})
}

// nearestKeys returns the keys of the nearest documents among those whose number is a multiple of step.
func nearestKeys(distances []float32, step int) (keys []string) {
	var best []int
	for i := 0; i < len(distances); i += step {
		rank := len(best)
		for rank > 0 && distances[i] < distances[best[rank-1]] {
			rank--
		}
		if rank < neighbors {
			best = slices.Insert(best[:min(len(best), neighbors-1)], rank, i)
		}
	}
	for _, i := range best {
		keys = append(keys, key(i))
	}
	return keys
}

// generateVectors mixes a few random directions, because real embeddings also have far fewer degrees of freedom than
// dimensions. No index can search vectors whose components are all independent.
func generateVectors(n int, r *rand.Rand) [][]float32 {
	const dim, directions = 256, 16
	basis := make([]float32, directions*dim)
	for i := range basis {
		basis[i] = float32(r.NormFloat64())
	}
	all := slices.Collect(slices.Chunk(make([]float32, n*dim), dim))
	for _, values := range all {
		for direction := range slices.Chunk(basis, dim) {
			weight := float32(r.NormFloat64())
			for i, x := range direction {
				values[i] += weight * x
			}
		}
	}
	return all
}

// readImages reads between 1 and limit images from a compressed file in the IDX format of MNIST.
func readImages(path string, limit int) (images [][]float32, err error) {
	const magic, side = 0x803, 28
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	in, err := gzip.NewReader(file)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	var header struct{ Magic, Count, Rows, Columns int32 }
	err = binary.Read(in, binary.BigEndian, &header)
	if err != nil || header.Magic != magic || header.Count < 1 || header.Rows != side || header.Columns != side {
		return nil, fmt.Errorf("%s does not hold images of %d by %d pixels", path, side, side)
	}
	pixels := make([]byte, side*side)
	for range min(int(header.Count), limit) {
		if _, err := io.ReadFull(in, pixels); err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		values := make([]float32, len(pixels))
		for i, p := range pixels {
			values[i] = float32(p)
		}
		images = append(images, values)
	}
	return images, nil
}
