package upstream

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/troupedb/troupe/gateway/resp/client"
)

// typeSeries is the type of RedisTimeSeries, as TYPE reports it.
const typeSeries = "TSDB-TYPE"

const (
	// pageSamples is the number of samples that one probe reads.
	pageSamples = 1024
	// sampleTolerance is the allowed relative difference between two values. Rules round differently on different
	// processors, and a server may print only 15 digits.
	sampleTolerance = 1e-14
)

// rangeKeywords lists the keys whose samples TS.RANGE cannot read, because Redis takes them for its options.
var rangeKeywords = []string{"AGGREGATION", "ALIGN", "COUNT", "FILTER_BY_TS", "FILTER_BY_VALUE", "LATEST"}

// seriesRequest returns the command for a probe of a time series.
func (p probe) seriesRequest() request {
	switch p.kind {
	case probeSamples:
		return request{"TS.RANGE", p.key, itoa(p.offset), "+", "COUNT", itoa(pageSamples)}
	case probeLastSample:
		return request{"TS.REVRANGE", p.key, "-", "+", "COUNT", "1"}
	case probeOnlyLast:
		return request{"TS.GET", p.key}
	case probeOpenBucket:
		return request{"TS.REVRANGE", p.key, "-", "+", "LATEST", "COUNT", "1"}
	}
	return request{"TS.INFO", p.key}
}

// seriesProbes returns the probes that follow one of a time series.
func (p probe) seriesProbes(sourceReply client.Value) (probes []probe) {
	samples := probe{kind: probeSamples, key: p.key}
	switch p.kind {
	case probeSeries:
		if slices.Contains(rangeKeywords, strings.ToUpper(p.key)) {
			return []probe{{kind: probeOnlyLast, key: p.key}}
		}
		info := replyFields(sourceReply)
		if _, ok := sourceOf(info); ok {
			probes = append(probes, probe{kind: probeOpenBucket, key: p.key})
			if retention := replyInt(info["retentionTime"]); retention > 0 {
				return append(probes, probe{kind: probeLastSample, key: p.key, length: retention})
			}
		}
		return append(probes, samples)
	case probeLastSample: // Redis still shows expired samples while its last timestamp is out of date; see sameSeries.
		samples.offset = max(0, replyInt(replyElem(replyElem(sourceReply, 0), 0))-p.length)
		return []probe{samples}
	}
	last := replyInt(replyElem(replyElem(sourceReply, pageSamples-1), 0))
	if len(sourceReply.Elems) < pageSamples || last == math.MaxInt64 {
		return nil
	}
	p.offset = last + 1
	return []probe{p}
}

// sourceOf returns the source of a series, given the fields of TS.INFO.
func sourceOf(info map[string]client.Value) (key string, ok bool) {
	v := info["sourceKey"]
	return string(v.Text), v.Kind == client.Bulk && !v.Nil
}

// sameSeries compares two replies to TS.INFO. It leaves out what depends on the division into chunks, and the last
// timestamp, which Redis does not update if a late sample adds a bucket to the end of a destination.
func sameSeries(source, local client.Value) bool {
	a, b := replyFields(source), replyFields(local)
	return sameFields(source, local, "retentionTime", "chunkType", "duplicatePolicy", "labels",
		"sourceKey", "ignoreMaxTimeDiff") &&
		replyFloat(a["ignoreMaxValDiff"]) == replyFloat(b["ignoreMaxValDiff"]) &&
		slices.Equal(rulesOf(a), rulesOf(b))
}

// A seriesRule is a compaction rule, as TS.INFO reports it.
type seriesRule struct {
	destination, aggregation string
	duration, alignment      int64
}

// rulesOf returns the rules among the fields of TS.INFO. It sorts them, because Redis reverses their order whenever it
// loads a series.
func rulesOf(info map[string]client.Value) (rules []seriesRule) {
	for _, v := range info["rules"].Elems {
		rules = append(rules, seriesRule{
			destination: string(replyElem(v, 0).Text), duration: replyInt(replyElem(v, 1)),
			aggregation: string(replyElem(v, 2).Text), alignment: replyInt(replyElem(v, 3)),
		})
	}
	slices.SortFunc(rules, func(a, b seriesRule) int { return cmp.Compare(a.destination, b.destination) })
	return rules
}

func sameSample(source, local client.Value) bool {
	x, y := replyFloat(replyElem(source, 1)), replyFloat(replyElem(local, 1))
	return sameReply(replyElem(source, 0), replyElem(local, 0)) &&
		(cmp.Compare(x, y) == 0 || math.Abs(x-y) <= sampleTolerance*min(math.Abs(x), math.Abs(y)) && !math.IsInf(x, 0))
}
