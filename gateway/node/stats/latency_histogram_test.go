package stats

import (
	"math"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// Each duration falls within the bounds of its bucket, and quantiles are accurate to within one bucket.
func TestLatencyHistogram(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var h LatencyHistogram
		times := rapid.SliceOfN(rapid.Float64Range(math.Log(1100), math.Log(30e9)), 1, 1000).Draw(t, "logarithms")
		for i, log := range times {
			times[i] = math.Exp(log)
			took := time.Duration(times[i])
			b := bucketIndex(took)
			if took >= LatencyBucketBound(b) || b > 0 && took < LatencyBucketBound(b-1) {
				t.Fatalf("%v is in bucket %d, which covers %v to %v",
					took, b, LatencyBucketBound(b-1), LatencyBucketBound(b))
			}
			h[b]++
		}
		slices.Sort(times)
		q := rapid.Float64Range(0, 1).Draw(t, "quantile")
		want := times[max(int(math.Ceil(q*float64(len(times)))), 1)-1]
		if got := float64(h.Quantile(q)); got < want*0.8 || got > want*1.25 {
			t.Fatalf("quantile %v is %v, want %v", q, time.Duration(got), time.Duration(want))
		}
	})
}
