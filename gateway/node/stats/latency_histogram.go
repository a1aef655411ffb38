package stats

import (
	"math"
	"math/bits"
	"sync/atomic"
	"time"
)

// LatencyHistogram counts calls by latency, measured from the start of a command until its reply is available. It has
// four buckets per power of two, from a microsecond to about half a minute, so quantiles are accurate to about 10%.
type LatencyHistogram [histogramBuckets]uint64

const (
	firstOctave      = 10 // a single bucket covers everything below 2^10 ns
	octaves          = 25 // latencies above 2^35 ns (34 s) go into the last bucket
	perOctave        = 4
	histogramBuckets = 1 + octaves*perOctave
)

func bucketIndex(took time.Duration) int {
	octave := bits.Len64(uint64(max(took, 1))) - 1
	if octave < firstOctave {
		return 0
	}
	return min(1+(octave-firstOctave)*perOctave+int(took>>(octave-2))&(perOctave-1), histogramBuckets-1)
}

// LatencyBucketBound returns the upper latency bound of a bucket.
func LatencyBucketBound(bucket int) time.Duration {
	if bucket == 0 {
		return 1 << firstOctave
	}
	octave, part := (bucket-1)/perOctave, (bucket-1)%perOctave
	return time.Duration(perOctave+part+1) << (firstOctave + octave - 2)
}

// bucketEstimate returns a representative latency within a bucket.
func bucketEstimate(bucket int) time.Duration {
	return LatencyBucketBound(bucket) - LatencyBucketBound(bucket)/16
}

// Coarse returns the counts regrouped into the coarser buckets of a Histogram.
func (h *LatencyHistogram) Coarse() (coarse Histogram) {
	for bucket, n := range h {
		coarse[BucketOf(bucketEstimate(bucket))] += uint32(n)
	}
	return coarse
}

// Count returns the total number of calls.
func (h *LatencyHistogram) Count() (n uint64) {
	for _, c := range h {
		n += c
	}
	return n
}

// Quantile returns the latency at quantile q (0 to 1), or 0 if the histogram is empty. It assumes that calls are evenly
// distributed within a bucket.
func (h *LatencyHistogram) Quantile(q float64) time.Duration {
	total := h.Count()
	if total == 0 {
		return 0
	}
	rank := min(max(math.Ceil(q*float64(total)), 1), float64(total))
	for i, n := range h {
		if float64(n) < rank {
			rank -= float64(n)
			continue
		}
		lower := time.Duration(0)
		if i > 0 {
			lower = LatencyBucketBound(i - 1)
		}
		return lower + time.Duration((rank-0.5)/float64(n)*float64(LatencyBucketBound(i)-lower))
	}
	return LatencyBucketBound(histogramBuckets - 1)
}

// atomicHistogram is a LatencyHistogram that event loops can update concurrently.
type atomicHistogram [histogramBuckets]atomic.Uint64

func (h *atomicHistogram) load() (counts LatencyHistogram) {
	for i := range h {
		counts[i] = h[i].Load()
	}
	return counts
}
