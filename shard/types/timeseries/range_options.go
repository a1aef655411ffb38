package timeseries

import (
	"bytes"
	"math"
	"slices"

	"github.com/troupedb/troupe/shard/data/aggregate"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// The module has the same limits.
const (
	maxRangeFuncs = 16  // functions of AGGREGATION
	maxRangeTimes = 128 // timestamps of FILTER_BY_TS, beyond which they are ignored
)

// Range is a query for the samples of a series, or for their aggregates. Its result consists of rows, each of which has
// a timestamp and one value, or one for each function.
type Range struct {
	rangeScalars
	Funcs []aggregate.Func // empty without AGGREGATION
	times []int64          // the sorted timestamps of FILTER_BY_TS
}

// rangeScalars is the part of a Range that has a fixed size.
type rangeScalars struct {
	From, To int64 // inclusive
	Count    int64 // the maximum number of rows
	Latest   bool

	FiltersValues      bool
	MinValue, MaxValue float64

	Buckets aggregate.Buckets
	Offset  int64 // from the start of a bucket to the timestamp of its row
	Empty   bool  // whether empty buckets have rows
}

// rangeParser looks for the first occurrence of each option and ignores all other words, as the module does.
type rangeParser struct {
	Range
	command string
	args    [][]byte
}

// ParseRange parses the arguments of the named command, starting with the two bounds of the range.
func ParseRange(command string, args [][]byte) (Range, reply.Error) {
	p := rangeParser{command: command, args: args}
	p.Latest = p.after("LATEST") != nil
	for _, parse := range [...]func() reply.Error{
		p.parseBounds, p.parseCount, p.parseAggregation, p.parseAlign, p.parseValueFilter, p.parseTimeFilter,
	} {
		if err := parse(); err != "" {
			return Range{}, err
		}
	}
	return p.Range, ""
}

// after returns the arguments that follow an option. The result is nil only if the option is absent. It differs from
// options.after in that it skips COUNT where that names a function.
func (p *rangeParser) after(option string) [][]byte {
	for i := 2; i < len(p.args); i++ {
		if isAnyOf(p.args[i], option) && (option != "COUNT" || !isAnyOf(p.args[i-1], "AGGREGATION", "REDUCE")) {
			return p.args[i+1:]
		}
	}
	return nil
}

func isAnyOf(arg []byte, keywords ...string) bool {
	return slices.ContainsFunc(keywords, func(keyword string) bool { return engine.IsKeyword(arg, keyword) })
}

func parseRangeTime(arg []byte) (int64, bool) {
	t, ok := num.ParseInt(arg)
	return t, ok && t >= 0
}

func (p *rangeParser) parseBounds() (err reply.Error) {
	p.From, p.To, err = parseBounds(p.args[0], p.args[1])
	return err
}

func (p *rangeParser) parseCount() reply.Error {
	args := p.after("COUNT")
	if args == nil {
		p.Count = math.MaxInt64
		return ""
	}
	if len(args) == 0 {
		return "ERR TSDB: COUNT argument is missing"
	}
	count, ok := num.ParseInt(args[0])
	if !ok {
		return "ERR TSDB: Couldn't parse COUNT"
	}
	if count < 1 {
		return "ERR TSDB: Invalid COUNT value"
	}
	p.Count = count
	return ""
}

func (p *rangeParser) parseAggregation() reply.Error {
	args := p.after("AGGREGATION")
	if args == nil {
		return ""
	}
	funcs, duration, err := parseFuncs(args)
	if err != "" {
		return err
	}
	p.Funcs, p.Buckets.Duration = funcs, duration

	rest := p.after("EMPTY")
	p.Empty = rest != nil
	if position := len(args) - len(rest); p.Empty && position != 3 && position != 5 {
		return "ERR TSDB: EMPTY flag should be the 3rd or 5th flag after AGGREGATION flag"
	}
	return p.parseBucketTimestamp(args)
}

// parseFuncs parses a list of functions and the duration of a bucket.
func parseFuncs(args options) (funcs []aggregate.Func, duration int64, err reply.Error) {
	duration, ok := num.ParseInt(args.at(1))
	if !ok {
		return nil, 0, "ERR TSDB: Couldn't parse AGGREGATION"
	}
	for name := range bytes.SplitSeq(args[0], []byte(",")) {
		f, known := aggregate.Parse(name)
		switch {
		case len(name) == 0 && len(args[0]) > 0:
			return nil, 0, "ERR TSDB: Empty aggregation type in list"
		case len(funcs) == maxRangeFuncs:
			return nil, 0, "ERR TSDB: Too many aggregation types"
		case !known:
			return nil, 0, "ERR TSDB: Unknown aggregation type"
		}
		funcs = append(funcs, f)
	}
	if duration <= 0 {
		return nil, 0, "ERR TSDB: bucketDuration must be greater than zero"
	}
	return funcs, duration, ""
}

func (p *rangeParser) parseBucketTimestamp(aggregation [][]byte) reply.Error {
	args := p.after("BUCKETTIMESTAMP")
	switch position := len(aggregation) - len(args); {
	case args == nil:
	case position != 3 && position != 4:
		return "ERR TSDB: BUCKETTIMESTAMP flag should be the 3rd or 4th flag after AGGREGATION flag"
	case len(args) == 0:
		return reply.WrongArity(p.command)
	case isAnyOf(args[0], "+", "END"):
		p.Offset = p.Buckets.Duration
	case isAnyOf(args[0], "~", "MID"):
		p.Offset = p.Buckets.Duration / 2
	case !isAnyOf(args[0], "-", "START"):
		return "ERR TSDB: unknown BUCKETTIMESTAMP parameter"
	}
	return ""
}

func (p *rangeParser) parseAlign() reply.Error {
	args := p.after("ALIGN")
	if args == nil {
		return ""
	}
	if len(args) == 0 {
		return reply.WrongArity(p.command)
	}
	align, isTime := parseRangeTime(args[0])
	switch start, end := isAnyOf(args[0], "-", "START"), isAnyOf(args[0], "+", "END"); {
	case !isTime && !start && !end:
		return "ERR TSDB: unknown ALIGN parameter"
	case len(p.Funcs) == 0:
		return "ERR TSDB: ALIGN parameter can only be used with AGGREGATION"
	case start && string(p.args[0]) == "-":
		return "ERR TSDB: start alignment can only be used with explicit start timestamp"
	case end && string(p.args[1]) == "+":
		return "ERR TSDB: end alignment can only be used with explicit end timestamp"
	case start:
		align = p.From
	case end:
		align = p.To
	}
	p.Buckets.Align = align
	return ""
}

func (p *rangeParser) parseValueFilter() reply.Error {
	args := p.after("FILTER_BY_VALUE")
	if args == nil {
		return ""
	}
	if len(args) < 2 {
		return "ERR TSDB: FILTER_BY_VALUE one or more arguments are missing"
	}
	lowest, ok := num.ParseFloat(args[0])
	if !ok {
		return "ERR TSDB: Couldn't parse MIN"
	}
	highest, ok := num.ParseFloat(args[1])
	if !ok {
		return "ERR TSDB: Couldn't parse MAX"
	}
	p.FiltersValues, p.MinValue, p.MaxValue = true, lowest, highest
	return ""
}

func (p *rangeParser) parseTimeFilter() reply.Error {
	args := p.after("FILTER_BY_TS")
	for _, arg := range args[:min(len(args), maxRangeTimes)] {
		t, ok := parseRangeTime(arg)
		if !ok {
			break
		}
		p.times = append(p.times, t)
	}
	if args != nil && len(p.times) == 0 {
		return "ERR TSDB: FILTER_BY_TS one or more arguments are missing"
	}
	slices.Sort(p.times)
	return ""
}
