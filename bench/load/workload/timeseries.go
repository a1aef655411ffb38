package workload

import (
	"slices"
	"strconv"
	"time"
)

// The queries read dashboardSeries time series of dashboardSamples samples each.
const dashboardSeries, dashboardSamples = 100, 10_000

// timeSeriesWorkloads returns the workloads for which a Redis peer needs RedisTimeSeries.
func timeSeriesWorkloads() []Workload { return append(ingestionWorkloads(), dashboardWorkloads()...) }

// ingestionWorkloads returns the workloads that append samples to Shape.Collections series.
func ingestionWorkloads() []Workload {
	const plain, source = "sensor:" + SeriesPlaceholder, "raw:" + SeriesPlaceholder
	// The numbers get a first digit, because the commands refuse leading zeros.
	sample := func(key string) []string { return []string{key, "1" + TimePlaceholder, "1" + MemberPlaceholder} }
	add := func(key string) [][]string { return [][]string{append([]string{"TS.ADD"}, sample(key)...)} }
	// Timestamps repeat if there are more clients than series.
	create := func(name string) []string {
		return []string{"TS.CREATE", name + ":" + SamePlaceholder, "DUPLICATE_POLICY", "LAST"}
	}
	sensor, raw, mean := create("sensor"), create("raw"), create("mean")
	sensors := prefillCollections([]string{"DEL", sensor[1]}, sensor)
	return []Workload{
		{Name: "TS.ADD", Description: "append one sample", Request: add(plain), Key: plain, Prefill: sensors},
		{Name: "TS.ADD-RULE", Description: "append one sample, with a rule that closes a bucket every 60 samples",
			Request: add(source), Key: source,
			Prefill: prefillCollections([]string{"DEL", raw[1], mean[1]}, raw, mean,
				[]string{"TS.CREATERULE", raw[1], mean[1], "AGGREGATION", "avg", "60"})},
		{Name: "TS.MADD", Description: "append one sample to each of 10 series", Prefill: sensors,
			Request: [][]string{append([]string{"TS.MADD"}, slices.Repeat(sample(plain), KeysPerMulti)...)}},
	}
}

// dashboardWorkloads returns the queries of time series. Each uses a fixed set of keys.
func dashboardWorkloads() []Workload {
	script := readScript("series_fill")
	var fills [][]string
	for i := range dashboardSeries {
		host := strconv.Itoa(i)
		fills = append(fills, []string{"EVAL", script, "1", "load:" + host, strconv.Itoa(dashboardSamples), host})
	}
	one, all := prefillOnce(fills[0]), prefillOnce(fills...)
	return []Workload{
		{Name: "TS.RANGE", Slow: true, Description: "read 10,000 samples", Prefill: one,
			Request: singleCommand("TS.RANGE", "load:0", "-", "+")},
		{Name: "TS.RANGE-AVG", Description: "average 10,000 samples in buckets of 60", Prefill: one,
			Request: singleCommand("TS.RANGE", "load:0", "-", "+", "AGGREGATION", "avg", "60000")},
		{Name: "TS.MRANGE", Slow: true, Description: "read 100 series of 10,000 samples", Prefill: all,
			Request: singleCommand("TS.MRANGE", "-", "+", "FILTER", "metric=load")},
		{Name: "TS.MRANGE-AVG", Slow: true, Description: "average 100 such series in buckets of 60", Prefill: all,
			Request: singleCommand("TS.MRANGE", "-", "+", "AGGREGATION", "avg", "60000", "FILTER", "metric=load")},
		{Name: "TS.MGET", Description: "read the last sample and the labels of 100 series", Prefill: all,
			Request: singleCommand("TS.MGET", "WITHLABELS", "FILTER", "metric=load")},
	}
}

// ForClient returns a copy of s for one of several clients, with sources for SeriesSpace and TimeSpace. The clients
// divide the given number of series among themselves, because samples from several connections would arrive out of
// order.
func (s Sources) ForClient(client, clients int, series uint64) *Sources {
	// A pass takes longer than a microsecond, so the timestamps exceed those of all earlier clients.
	c := &seriesCycle{first: uint64(client) % max(series, 1), step: uint64(clients), end: series, current: series,
		pass: uint64(time.Since(processStart).Microseconds())}
	s[SeriesSpace], s[TimeSpace] = c, sampleTimes{c}
	return &s
}

var processStart = time.Now()

// seriesCycle yields the numbers of one client's series in turn, and counts its passes over them.
type seriesCycle struct {
	first, step, end uint64
	current, pass    uint64
}

func (c *seriesCycle) Next() uint64 {
	c.current += c.step
	if c.current >= c.end {
		c.current, c.pass = c.first, c.pass+1
	}
	return c.current
}

// sampleTimes yields the next timestamp for the current series of a cycle. Each series has its own offset, so that
// their rules do not all close a bucket in the same pass.
type sampleTimes struct{ cycle *seriesCycle }

func (t sampleTimes) Next() uint64 { return t.cycle.pass + t.cycle.current }
