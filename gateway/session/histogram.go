package session

import (
	"math"
	"math/bits"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/gateway/stats"
)

// Histogram counts calls by how long they took, from their begin until the reply was there: in four buckets an octave, from
// a microsecond to half a minute. So quantiles are right within about a tenth.
type Histogram [histogramBuckets]uint64

const (
	firstOctave      = 10 // below 2^10 ns there is one bucket
	octaves          = 25 // what takes longer than 2^35 ns, 34 s, counts as that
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

// Upper returns how long the calls in a bucket took at most.
func BucketUpperBound(bucket int) time.Duration {
	if bucket == 0 {
		return 1 << firstOctave
	}
	octave, part := (bucket-1)/perOctave, (bucket-1)%perOctave
	return time.Duration(perOctave+part+1) << (firstOctave + octave - 2)
}

// within returns a time that the calls in a bucket may have taken.
func bucketEstimate(bucket int) time.Duration {
	return BucketUpperBound(bucket) - BucketUpperBound(bucket)/16
}

// Classes returns the counts in the classes of figures.Took.
func (h *Histogram) Classes() (t stats.Histogram) {
	for bucket, n := range h {
		t[stats.BucketOf(bucketEstimate(bucket))] += uint32(n)
	}
	return t
}

// Count returns how many calls there were.
func (h *Histogram) Count() (n uint64) {
	for _, c := range h {
		n += c
	}
	return n
}

// Quantile returns how long the share q of the calls took at most, 0 if there were none. Within a bucket calls are held to be
// spread evenly.
func (h *Histogram) Quantile(q float64) time.Duration {
	all := h.Count()
	if all == 0 {
		return 0
	}
	rank := min(max(math.Ceil(q*float64(all)), 1), float64(all))
	for i, n := range h {
		if float64(n) < rank {
			rank -= float64(n)
			continue
		}
		lower := time.Duration(0)
		if i > 0 {
			lower = BucketUpperBound(i - 1)
		}
		return lower + time.Duration((rank-0.5)/float64(n)*float64(BucketUpperBound(i)-lower))
	}
	return BucketUpperBound(histogramBuckets - 1)
}

// histogram is a Histogram that loops add to.
type atomicHistogram [histogramBuckets]atomic.Uint64

func (h *atomicHistogram) load() (all Histogram) {
	for i := range h {
		all[i] = h[i].Load()
	}
	return all
}
