package config

import (
	"math"
	"strconv"

	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/types/timeseries"
)

// timeSeriesParameters are the settings of RedisTimeSeries.
var timeSeriesParameters = []parameter{
	{name: "ts-retention-policy", kind: integer{max: math.MaxInt64}, defaultValue: "0",
		doc: "The default retention of a new time series in milliseconds; 0 means that samples do not expire."},
	{name: "ts-chunk-size-bytes", kind: chunkSize{}, defaultValue: "4096",
		doc: "The default size of the chunks of a new time series."},
	{name: "ts-duplicate-policy", kind: namedEnum{"duplicate policy", timeseries.DuplicatePolicies},
		defaultValue: "block", doc: "The default treatment of a sample whose timestamp exists in its time series."},
	{name: "ts-ignore-max-time-diff", kind: integer{max: math.MaxInt64}, defaultValue: "0",
		doc: "The default for the first argument of `IGNORE` in a new time series, in milliseconds."},
	{name: "ts-ignore-max-val-diff", kind: valueDifference{}, defaultValue: "0.000000",
		doc: "The default for the second argument of `IGNORE` in a new time series."},
}

func (s *Store) timeSeries() engine.TimeSeriesConfig {
	return engine.TimeSeriesConfig{
		Retention:       s.number("ts-retention-policy"),
		ChunkSize:       s.number("ts-chunk-size-bytes"),
		DuplicatePolicy: s.text("ts-duplicate-policy"),
		IgnoreTime:      s.number("ts-ignore-max-time-diff"),
		IgnoreValue:     math.Float64frombits(uint64(s.number("ts-ignore-max-val-diff"))),
	}
}

// namedEnum is an enum whose error names what it chooses, instead of listing the choices.
type namedEnum struct {
	what    string
	choices enum
}

func (k namedEnum) parse(current value, text string) (value, string) {
	v, reason := k.choices.parse(current, text)
	if reason != "" {
		reason = "Invalid " + k.what + ": " + text
	}
	return v, reason
}

// chunkSize is the kind of ts-chunk-size-bytes.
type chunkSize struct{}

func (chunkSize) parse(current value, text string) (value, string) {
	v, reason := integer{min: timeseries.MinChunkSize, max: timeseries.MaxChunkSize}.parse(current, text)
	if reason == "" && v.n%8 != 0 {
		reason = timeseries.ChunkSizeRule
	}
	return v, reason
}

// valueDifference is the kind of ts-ignore-max-val-diff. Its numeric form holds the bits of the float.
type valueDifference struct{}

func (valueDifference) parse(_ value, text string) (value, string) {
	difference, ok := num.ParseFloat([]byte(text))
	if !ok || difference < 0 || math.IsInf(difference, 0) {
		return value{}, "Invalid value for `ts-ignore-max-val-diff`"
	}
	// Redis always shows six decimals, but other nodes must get the exact value from the text.
	rounded := strconv.FormatFloat(difference, 'f', 6, 64)
	if parsed, _ := num.ParseFloat([]byte(rounded)); parsed == difference {
		text = rounded
	}
	return value{text, int64(math.Float64bits(difference))}, ""
}
