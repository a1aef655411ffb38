package stats

import (
	"math"
	"math/bits"
	"time"
)

// Metric identifies a value that is sampled every second.
type Metric int

// The metrics. Values from several nodes are summed.
const (
	Commands      Metric = iota // commands per second
	Reads                       // read-only commands per second
	Errors                      // error replies per second
	BytesIn                     // bytes per second from clients
	BytesOut                    // bytes per second to clients
	Memory                      // bytes in use
	Clients                     // connected clients
	CPU                         // cores in use, such as 1.5
	Hits                        // lookups per second that found their key
	Misses                      // lookups per second that did not
	Evictions                   // keys evicted per second
	ShardCommands               // commands per second that the node's shards run, whichever node has received them
	// These are the parts of Errors that have the codes in errorKinds.
	UnavailableErrors
	UnknownErrors
	MemoryErrors
	DeniedErrors
	// Coverage is 1/N in the sample of a node while N nodes are running. It is therefore 1 in a sum that includes all
	// nodes, and 0 for a time of which there is no record.
	Coverage
	NumMetrics
)

// errorKinds maps error codes to the metrics that count them.
var errorKinds = map[string]Metric{
	"CLUSTERDOWN": UnavailableErrors, "LOADING": UnavailableErrors, "TRYAGAIN": UnavailableErrors,
	"NOREPLICAS": UnavailableErrors, "MISCONF": UnavailableErrors, "READONLY": UnavailableErrors,
	"BUSY": UnavailableErrors, "UNKNOWN": UnknownErrors, "OOM": MemoryErrors,
	"NOAUTH": DeniedErrors, "NOPERM": DeniedErrors, "WRONGPASS": DeniedErrors,
}

// MetricNames holds the JSON names of the metrics.
var MetricNames = [NumMetrics]string{
	"commands", "reads", "errors", "in", "out", "memory", "clients", "cpu", "hits", "misses", "evictions",
	"shard_commands", "unavailable_errors", "unknown_errors", "memory_errors", "denied_errors", "coverage",
}

// NumBuckets is the number of buckets in a Histogram.
const NumBuckets = 44

// firstBucketExp is the base-2 logarithm of the first bucket's upper bound in microseconds.
const firstBucketExp = 3

// Histogram counts commands by latency. Bucket i covers latencies from the previous bucket's bound up to, but
// excluding, 8 µs × √2^i. The last bucket also holds all higher latencies.
type Histogram [NumBuckets]uint32

// BucketOf returns the bucket for a latency.
func BucketOf(d time.Duration) int {
	micros := uint64(max(d.Microseconds(), 0))
	if micros < 1<<firstBucketExp {
		return 0
	}
	octave := bits.Len64(micros) - 1
	bucket := 2*(octave-firstBucketExp) + 1
	if float64(micros) >= math.Sqrt2*float64(uint64(1)<<octave) {
		bucket++
	}
	return min(bucket, NumBuckets-1)
}

// BucketUpperBound returns the exclusive upper bound of a bucket.
func BucketUpperBound(bucket int) time.Duration {
	return time.Duration(math.Exp2(firstBucketExp+float64(bucket)/2) * float64(time.Microsecond))
}

// Add adds the counts of other.
func (h *Histogram) Add(other *Histogram) {
	for i := range h {
		h[i] += other[i]
	}
}

// Quantile returns the latency at a quantile from 0 to 1, or 0 if the histogram is empty. It interpolates linearly
// within a bucket, so it can be off by a few tens of percent.
func (h *Histogram) Quantile(quantile float64) time.Duration {
	var sum uint64
	for _, n := range h {
		sum += uint64(n)
	}
	if sum == 0 {
		return 0
	}
	left := quantile * float64(sum)
	for i, n := range h {
		if left <= float64(n) && n > 0 {
			from := time.Duration(0)
			if i > 0 {
				from = BucketUpperBound(i - 1)
			}
			return from + time.Duration(left/float64(n)*float64(BucketUpperBound(i)-from))
		}
		left -= float64(n)
	}
	return BucketUpperBound(NumBuckets - 1)
}

// Pairs returns the non-empty buckets as a flat list of (bucket index, count) pairs.
func (h *Histogram) Pairs() []uint32 {
	pairs := []uint32{}
	for bucket, n := range h {
		if n > 0 {
			pairs = append(pairs, uint32(bucket), n)
		}
	}
	return pairs
}

// addPairs adds counts in the format of Pairs.
func (h *Histogram) addPairs(pairs []uint32) {
	for k := 0; k+1 < len(pairs); k += 2 {
		if pairs[k] < NumBuckets {
			h[pairs[k]] += pairs[k+1]
		}
	}
}

// Values holds one value for each metric.
type Values [NumMetrics]float32

// Sample holds the measurements of one interval. For an interval longer than a second, Values holds per-second
// averages.
type Sample struct {
	Values  Values
	Latency Histogram
}

// Add adds another node's sample for the same interval.
func (s *Sample) Add(other *Sample) {
	for i := range s.Values {
		s.Values[i] += other.Values[i]
	}
	s.Latency.Add(&other.Latency)
}
