package stats

import (
	"math"
	"math/bits"
	"time"
)

// Measure is something that is measured each second.
type Metric int

// What is measured. The values of several nodes are added up.
const (
	Commands Metric = iota // a second
	Reads                  // of these, commands that only read, a second
	Errors                 // replies, a second
	BytesIn                // bytes from clients, a second
	BytesOut               // bytes to clients, a second
	Memory                 // bytes in use
	Clients                // connected
	CPU                    // processors in use: 1.5 is one and a half
	NumMetrics
)

// Names are what JSON calls the measures.
var MetricNames = [NumMetrics]string{"commands", "reads", "errors", "in", "out", "memory", "clients", "cpu"}

// Rows is how many classes of durations there are.
const NumBuckets = 44

// firstRow is the power of two, in µs, at which the first class ends.
const firstBucketExp = 3

// Took counts commands by how long they took: class i has what took less than 8 µs × √2^i, and no less than the
// class before. The last one has all that took longer, too.
type Histogram [NumBuckets]uint32

// RowOf returns the class of a duration.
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

// Until returns where a class ends.
func BucketUpperBound(bucket int) time.Duration {
	return time.Duration(math.Exp2(firstBucketExp+float64(bucket)/2) * float64(time.Microsecond))
}

// Add adds the counts of other.
func (t *Histogram) Add(other *Histogram) {
	for i := range t {
		t[i] += other[i]
	}
}

// Percentile returns how long the quickest part of the commands took at most, part being from 0 to 1; 0 if there were none.
// It is exact to a few tenths: within a class durations are taken to be spread evenly.
func (t *Histogram) Percentile(quantile float64) time.Duration {
	var sum uint64
	for _, n := range t {
		sum += uint64(n)
	}
	if sum == 0 {
		return 0
	}
	left := quantile * float64(sum)
	for i, n := range t {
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

// Pairs returns the classes that are not empty, each followed by its count.
func (t *Histogram) Pairs() []uint32 {
	pairs := []uint32{}
	for bucket, n := range t {
		if n > 0 {
			pairs = append(pairs, uint32(bucket), n)
		}
	}
	return pairs
}

// addPairs adds what Pairs has returned.
func (t *Histogram) addPairs(pairs []uint32) {
	for k := 0; k+1 < len(pairs); k += 2 {
		if pairs[k] < NumBuckets {
			t[pairs[k]] += pairs[k+1]
		}
	}
}

// Values has a value for each measure.
type Values [NumMetrics]float32

// Moment is what was measured in a second, or on average in each of several.
type Sample struct {
	Values  Values
	Latency Histogram
}

// Add adds what another node had at the same moment.
func (m *Sample) Add(other *Sample) {
	for i := range m.Values {
		m.Values[i] += other.Values[i]
	}
	m.Latency.Add(&other.Latency)
}
