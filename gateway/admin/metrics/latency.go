package metrics

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/troupedb/troupe/gateway/node/stats"
)

// collectLatencies exports the command latency histograms, overall and per command.
func (c *collector) collectLatencies(s sink) {
	var count uint64
	sum, buckets := 0.0, map[float64]uint64{}
	// The sum is an overestimate, because it counts each command at its bucket's upper bound. Only every second bucket
	// is exported, which loses no commands, because Prometheus buckets are cumulative.
	for bucket, n := range c.Commands.LatencyCounts() {
		count += n
		sum += float64(n) * stats.BucketUpperBound(bucket).Seconds()
		if bucket%2 == 0 {
			buckets[stats.BucketUpperBound(bucket).Seconds()] = count
		}
	}
	s.out <- prometheus.MustNewConstHistogram(
		prometheus.NewDesc("troupe_request_seconds",
			"Command latency in seconds, from the start of execution to the reply", nil, nil), count, sum, buckets)
	byCommand := prometheus.NewDesc("redis_commands_latencies_usec", "Latency of each command in microseconds",
		[]string{"cmd"}, nil)
	for _, call := range c.Commands.List() {
		count, buckets = 0, map[float64]uint64{}
		for i, n := range call.Latency {
			count += n
			// Export only the buckets whose bounds are powers of two, as LATENCY HISTOGRAM does.
			if upper := uint64(stats.LatencyBucketBound(i)); upper&(upper-1) == 0 {
				buckets[float64(upper/1000)] = count
			}
		}
		s.out <- prometheus.MustNewConstHistogram(byCommand, count, float64(call.Nanos)/1000, buckets,
			call.Info.FullName)
	}
}
