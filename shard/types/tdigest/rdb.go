package tdigest

import (
	"math"
	"slices"

	"github.com/troupedb/troupe/shard/data/centroid"
	"github.com/troupedb/troupe/shard/storage/rdb/codec"
	"github.com/troupedb/troupe/shard/types/bytevalue"
)

// writeRDB writes a compressed copy, because the format has no place for unmerged centroids.
func writeRDB(w *bytevalue.Writer, val []byte) {
	var d centroid.Digest
	d.Decode(val)
	d.Compress()
	w.Double(float64(d.Compression))
	w.Double(d.Min)
	w.Double(d.Max)
	w.Number(uint64(d.Capacity()))
	w.Number(uint64(d.Len))
	w.Number(0) // unmerged centroids
	w.Number(uint64(d.Compressions))
	w.Double(roundDown(d.Weight))
	w.Double(0) // unmerged weight
	for _, c := range d.Centroids {
		w.Double(c.Mean)
	}
	for _, c := range d.Centroids {
		w.Double(roundDown(c.Weight))
	}
}

// roundDown converts a weight so that the sum of the saved weights cannot overflow.
func roundDown(weight int64) float64 {
	f := float64(weight)
	if uint64(f) > uint64(weight) {
		return math.Nextafter(f, 0)
	}
	return f
}

func readRDB(d *codec.Decoder) []byte {
	compression := d.ModuleDouble()
	if !(1 <= compression && compression <= centroid.MaxCompression) {
		d.Fail("the compression of a t-digest is %g, but must be from 1 to %d", compression, centroid.MaxCompression)
		return nil
	}
	digest := centroid.Digest{Header: centroid.Empty(int(compression))}
	if !d.CheckFits(digest.Size()) || !readDigest(d, &digest) {
		d.Fail("invalid centroids in a t-digest")
		return nil
	}
	val := make([]byte, digest.Size())
	digest.Encode(val)
	return val
}

// readDigest reads the items after the compression, and reports whether they fit the digest.
func readDigest(d *codec.Decoder, digest *centroid.Digest) bool {
	digest.Min, digest.Max = d.ModuleDouble(), d.ModuleDouble()
	capacity, merged, unmerged := d.ModuleNumber(), d.ModuleNumber(), d.ModuleNumber()
	digest.Compressions = int64(d.ModuleNumber())
	_, _ = d.ModuleDouble(), d.ModuleDouble() // The merged and unmerged weights follow from the centroids.
	switch {
	case capacity != uint64(digest.Capacity()) || merged > capacity:
		return false
	case merged == 0 && unmerged == 1: // RedisBloom neither merges nor saves an only observation.
		return digest.Append(centroid.Centroid{Mean: digest.Min, Weight: 1})
	}
	var means []float64
	for len(means) < int(merged) && d.Err() == nil {
		means = append(means, d.ModuleDouble())
	}
	slices.Sort(means) // Rounding in RedisBloom can take a mean just past the next one.
	for _, mean := range means {
		weight := d.ModuleDouble()
		if weight == 0 { // This remains of an only observation that RedisBloom has saved and loaded.
			continue
		}
		if !(1 <= weight && weight < math.MaxInt64) {
			return false
		}
		if !digest.Append(centroid.Centroid{Mean: mean, Weight: int64(weight)}) {
			return false
		}
	}
	digest.MergedLen, digest.MergedWeight = digest.Len, digest.Weight
	return unmerged == 0
}
