// Package centroid implements the merging t-digest of Dunning and Ertl ("Computing Extremely Accurate Quantiles Using
// t-Digests", 2019), which estimates the distribution of a stream of numbers.
//
// A digest summarizes neighboring observations as centroids, which are small near both extremes and large in the
// middle. New observations are appended as they are. When the digest is full, it is compressed: all centroids are
// sorted, and neighbors are merged. The capacity and the limit on a centroid's weight are those of RedisBloom.
//
// A product that is added to something is first converted to float64. That prevents a fused multiply-add, which would
// make the result depend on the processor.
package centroid

import (
	"cmp"
	"math"
	"slices"

	"github.com/troupedb/troupe/shard/data/num"
)

// MaxCompression limits Header.Compression, because a query may have to sort all centroids. It keeps a digest
// below 8 MiB, which is the size to which RESTORE lets even the shortest payload expand.
const MaxCompression = 80_000

// Centroid summarizes Weight observations. Mean is finite, and Weight is positive.
type Centroid struct {
	Mean   float64
	Weight int64
}

// Header describes a digest.
type Header struct {
	Compression int     // a higher value keeps more centroids
	Min, Max    float64 // the extreme observations
	Len         int     // the number of centroids
	Weight      int64   // the number of observations
	// MergedLen and MergedWeight are what Len and Weight were after the last compression.
	MergedLen    int
	MergedWeight int64
	Compressions int64 // how often the digest has been compressed
	// Checksum covers the encoded centroids, so that comparing headers is enough to detect a change.
	Checksum uint64
}

// Empty returns the header of a digest without observations. compression must be between 1 and MaxCompression.
func Empty(compression int) Header {
	return Header{Compression: compression, Min: math.MaxFloat64, Max: -math.MaxFloat64}
}

// Capacity returns the maximum number of centroids.
func (h *Header) Capacity() int { return 6*h.Compression + 10 }

// HasRoom reports whether n centroids can be added without a compression.
func (h *Header) HasRoom(n int) bool { return h.Len+n < h.Capacity() }

// count accounts for a new centroid. It returns false if that would exceed the capacity or overflow the weight.
func (h *Header) count(c Centroid) bool {
	if h.Len == h.Capacity() || c.Weight > math.MaxInt64-h.Weight {
		return false
	}
	h.Min, h.Max = min(h.Min, c.Mean), max(h.Max, c.Mean)
	h.Len++
	h.Weight += c.Weight
	return true
}

// Digest is a decoded digest.
type Digest struct {
	Header
	Centroids []Centroid // the first MergedLen of them are sorted
}

// Append adds a centroid without compressing the digest. It returns false if the digest would overflow.
func (d *Digest) Append(c Centroid) bool {
	if !d.count(c) {
		return false
	}
	d.Centroids = append(d.Centroids, c)
	return true
}

// add is like Append, but first compresses the digest if it is full.
func (d *Digest) add(c Centroid) bool {
	if !d.HasRoom(1) {
		d.Compress()
	}
	return d.Append(c)
}

// Merge compresses source and adds its observations to d. It returns false if d overflows.
func (d *Digest) Merge(source *Digest) bool {
	d.Compress()
	source.Compress()
	d.Min, d.Max = min(d.Min, source.Min), max(d.Max, source.Max)
	for _, c := range source.Centroids {
		if !d.add(c) {
			return false
		}
	}
	return true
}

func compareMeans(a, b Centroid) int { return cmp.Compare(a.Mean, b.Mean) }

// Compress sorts the centroids and merges neighbors. The weight of a centroid that covers the quantile q is limited in
// proportion to q(1-q), which corresponds to the paper's scale function k2.
func (d *Digest) Compress() {
	if d.MergedLen == d.Len || d.Weight == 1 {
		return
	}
	slices.SortFunc(d.Centroids, compareMeans)
	total := float64(d.Weight)
	scale := float64(d.Compression) / (2 * math.Pi * total * num.Log(total))
	limit := func(rank int64) float64 {
		q := float64(rank) / total
		return q * (1 - q)
	}
	merged, rank := d.Centroids[:1], int64(0) // rank is the weight before the last merged centroid
	for _, c := range d.Centroids[1:] {
		last := &merged[len(merged)-1]
		if weight := last.Weight + c.Weight; float64(weight)*scale <= min(limit(rank), limit(rank+weight)) {
			last.absorb(c)
		} else {
			merged, rank = append(merged, c), rank+last.Weight
		}
	}
	d.Centroids, d.Len, d.MergedLen, d.MergedWeight = merged, len(merged), len(merged), d.Weight
	d.Compressions++
}

// absorb merges the next higher centroid into c.
func (c *Centroid) absorb(next Centroid) {
	c.Weight += next.Weight
	mean := c.Mean + (next.Mean-c.Mean)*float64(next.Weight)/float64(c.Weight)
	c.Mean = between(c.Mean, next.Mean, mean, float64(next.Weight)/float64(c.Weight))
}

// between corrects x, which has been computed as the number at a fraction of the way from low to high. The usual
// formulas can overflow, or leave that range by rounding.
func between(low, high, x, fraction float64) float64 {
	if !IsFinite(x) {
		x = float64(low*(1-fraction)) + float64(high*fraction)
	}
	return max(low, min(x, high))
}

// IsFinite reports whether x can be an observation.
func IsFinite(x float64) bool { return math.Abs(x) <= math.MaxFloat64 }
