package config

import (
	"math"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/shard/data/aggregate"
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
	{name: "ts-compaction-policy", kind: compactionPolicy{},
		doc: "Rules such as `avg:1M:30d;max:1h:0` for each time series that is created by its first sample."},
	{name: "ts-encoding", kind: namedEnum{"encoding", enum{"compressed", "uncompressed"}}, defaultValue: "compressed",
		doc: "The encoding of the destinations that `ts-compaction-policy` creates."},
}

func (s *Store) timeSeries() engine.TimeSeriesConfig {
	compactions, _ := parseCompactions(s.text("ts-compaction-policy"))
	return engine.TimeSeriesConfig{
		Compactions:     compactions,
		Uncompressed:    s.text("ts-encoding") == "uncompressed",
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

// compactionPolicy is the kind of ts-compaction-policy. Its rules are separated by semicolons, and have the form
// function:duration:retention[:alignment].
type compactionPolicy struct{}

// maxCompactions limits the rules in the policy.
const maxCompactions = 128

func (compactionPolicy) parse(_ value, text string) (value, string) {
	compactions, ok := parseCompactions(text)
	if !ok {
		return value{}, "Invalid compaction policy: " + text
	}
	rules := make([]string, len(compactions))
	for i, c := range compactions {
		rules[i] = strings.ToLower(c.Func.String()) + ":" + formatPeriod(c.Duration) + ":" + formatPeriod(c.Retention)
		if c.Align != 0 {
			rules[i] += ":" + formatPeriod(c.Align)
		}
	}
	return value{text: strings.Join(rules, ";")}, ""
}

func parseCompactions(text string) (compactions []engine.Compaction, ok bool) {
	for rule := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == ';' }) {
		var c engine.Compaction
		periods := []*int64{&c.Duration, &c.Retention, &c.Align}
		fields := strings.SplitN(rule, ":", 1+len(periods))
		c.Func, ok = aggregate.Parse([]byte(fields[0]))
		for i := 1; ok && i < len(fields); i++ {
			*periods[i-1], ok = parsePeriod(fields[i])
		}
		if !ok || len(fields) < 3 || c.Duration == 0 || len(compactions) == maxCompactions {
			return nil, false
		}
		compactions = append(compactions, c)
	}
	return compactions, true
}

// periodUnits holds the units of a period in a policy, the longest first.
var periodUnits = []struct {
	suffix string
	millis int64
}{{"d", 86_400_000}, {"h", 3_600_000}, {"M", 60_000}, {"s", 1000}, {"m", 1}}

func parsePeriod(text string) (millis int64, ok bool) {
	for _, unit := range periodUnits {
		if digits, found := strings.CutSuffix(text, unit.suffix); found {
			n, err := strconv.ParseInt(digits, 10, 64)
			return n * unit.millis, err == nil && 0 <= n && n <= math.MaxInt64/unit.millis
		}
	}
	return 0, text == "0"
}

func formatPeriod(millis int64) string {
	units := periodUnits
	for millis%units[0].millis != 0 {
		units = units[1:]
	}
	return strconv.FormatInt(millis/units[0].millis, 10) + units[0].suffix
}
