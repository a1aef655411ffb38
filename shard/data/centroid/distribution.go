package centroid

import (
	"math"
	"slices"
	"sort"
)

// Distribution answers queries about a digest. If the digest has no observations, every answer is NaN.
//
// It relates ranks to values by a curve of straight lines. A single observation is exact, so the curve has its value
// for one whole rank. A heavier centroid contributes only one point, in the middle of its ranks.
type Distribution struct {
	Digest
	spans []span // one for each centroid, and one for each extreme that is not the mean of a centroid
}

// span is a centroid that covers the ranks [from, to).
type span struct{ mean, from, to float64 }

// level returns the ranks between which the curve has the value s.mean.
func (s span) level() (from, to float64) {
	if s.to-s.from == 1 {
		return s.from, s.to
	}
	middle := (s.from + s.to) / 2
	return middle, middle
}

// Load makes d describe the encoded digest in b, which it neither changes nor retains. It reuses d's memory.
func (d *Distribution) Load(b []byte) {
	d.Decode(b)
	d.Compress()
	d.spans = d.spans[:0]
	if d.Len == 0 {
		return
	}
	if first := d.Centroids[0]; first.Weight > 1 && d.Min < first.Mean {
		d.spans = append(d.spans, span{d.Min, 0, 1})
	}
	var rank int64
	for _, c := range d.Centroids {
		d.spans = append(d.spans, span{c.Mean, float64(rank), float64(rank + c.Weight)})
		rank += c.Weight
	}
	if last := d.Centroids[d.Len-1]; last.Weight > 1 && d.Max > last.Mean {
		d.spans = append(d.spans, span{d.Max, float64(rank - 1), float64(rank)})
	}
}

// Clone returns a copy of d without spare capacity, and the number of bytes that its slices take.
func (d *Distribution) Clone() (clone Distribution, bytes int) {
	const spanBytes = 24
	clone = Distribution{Digest{d.Header, slices.Clone(d.Centroids)}, slices.Clone(d.spans)}
	return clone, centroidBytes*cap(clone.Centroids) + spanBytes*cap(clone.spans)
}

// line returns the ranks between which the curve rises from span i-1 to span i.
func (d *Distribution) line(i int) (from, to float64) {
	_, from = d.spans[i-1].level()
	to, _ = d.spans[i].level()
	return from, to
}

// Quantile returns the value below which the fraction q of the observations lie.
func (d *Distribution) Quantile(q float64) float64 {
	rank := float64(q * float64(d.Weight))
	next := sort.Search(len(d.spans), func(i int) bool {
		from, _ := d.spans[i].level()
		return from > rank
	})
	switch {
	case d.Len == 0:
		return math.NaN()
	case next == 0:
		return d.Min
	case next == len(d.spans):
		return d.Max
	}
	low, high := d.spans[next-1].mean, d.spans[next].mean
	from, to := d.line(next)
	if rank < from {
		return low
	}
	behind, ahead := rank-from, to-rank
	return between(low, high, (float64(low*ahead)+float64(high*behind))/(behind+ahead), behind/(to-from))
}

// CDF returns the fraction of the observations that are below x, plus half of those that are equal to x.
func (d *Distribution) CDF(x float64) float64 {
	equal := sort.Search(len(d.spans), func(i int) bool { return d.spans[i].mean >= x })
	next := sort.Search(len(d.spans), func(i int) bool { return d.spans[i].mean > x })
	switch {
	case d.Len == 0:
		return math.NaN()
	case equal < next:
		return (d.spans[equal].from + d.spans[next-1].to) / 2 / float64(d.Weight)
	case next == 0:
		return 0
	case next == len(d.spans):
		return 1
	}
	low, high := d.spans[next-1].mean, d.spans[next].mean
	if !IsFinite(high - low) {
		low, high, x = low/2, high/2, x/2
	}
	from, to := d.line(next)
	return between(from, to, from+(to-from)*(x-low)/(high-low), (x-low)/(high-low)) / float64(d.Weight)
}

// TrimmedMean returns the mean of the observations between the quantiles low and high.
func (d *Distribution) TrimmedMean(low, high float64) float64 {
	from, to := math.Floor(low*float64(d.Weight)), math.Ceil(high*float64(d.Weight))
	var sum, total, rank float64
	for _, c := range d.Centroids {
		end := rank + float64(c.Weight)
		// The weight is too high if both cuts are within c, but no other centroid counts then.
		weight := max(min(float64(c.Weight), end-from, to-rank), 0)
		sum, total, rank = sum+float64(c.Mean*weight), total+weight, end
	}
	return sum / total
}
