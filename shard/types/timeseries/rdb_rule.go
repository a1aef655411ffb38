package timeseries

import (
	"math"
	"unsafe"

	"github.com/troupedb/troupe/shard/data/aggregate"
)

// In an RDB file, a rule is followed by the state of its function:
//
//	rule             destination · duration · alignment · function · start of the bucket · has samples · state
//	min, max, range  maximum · minimum
//	sum, last, count value
//	first            value · is empty
//	avg              sum or mean · count · has overflowed
//	std, var         sum · sum of squares · count
//	twa              area · previous time · previous value · start · end · from · to · is first bucket · count · 0

func (w *rdbWriter) rule(r *rule) {
	w.text(r.destination)
	w.numbers(r.Duration, r.Align, int64(r.Func), r.start, int64(flag(!r.Empty())))
	switch r.Func {
	case aggregate.Min, aggregate.Max, aggregate.Range:
		if r.Empty() {
			w.doubles(-math.MaxFloat64, math.MaxFloat64)
		} else {
			w.doubles(r.Max, r.Min)
		}
	case aggregate.First:
		w.doubles(r.Value)
		w.numbers(int64(flag(r.Empty())))
	case aggregate.Avg:
		w.doubles(r.Value, float64(r.Count))
		w.numbers(int64(flag(r.Overflowed)))
	case aggregate.StdP, aggregate.StdS, aggregate.VarP, aggregate.VarS:
		w.doubles(r.Value, r.Squares)
		w.numbers(int64(r.Count))
	case aggregate.TWA:
		start := max(r.start, 0)
		w.doubles(r.Value)
		w.numbers(r.Previous.Time)
		w.doubles(r.Previous.Value)
		w.numbers(start, int64(r.End(start)), int64(r.From), int64(r.To), int64(flag(!r.HasBefore)), int64(r.Count), 0)
	default:
		w.doubles(r.Result())
	}
}

func (r *rdbReader) readRules() {
	for number := range r.number("number of rules", MaxRules) {
		read := rule{destination: copyKey(r.linkedKey())}
		read.Duration, read.Align = int64(r.ModuleNumber()), int64(r.numberSince(withAlignment, 0))
		read.Func, read.start = aggregate.Func(r.number("function", math.MaxUint8)), int64(r.ModuleNumber())
		read.Count = min(r.numberSince(withNaN, 1), 1)
		r.readBucket(&read.ruleBucket)
		if read.start == noBucket {
			read.Accumulator = aggregate.Accumulator{Func: read.Func}
		}
		if !read.valid() {
			r.Fail("a time series has an invalid rule")
		}
		r.put(appendPartName(nil, rulePart, number), read.append(nil), int(unsafe.Sizeof(read)))
	}
}

func (r *rdbReader) readBucket(b *ruleBucket) {
	switch b.Func {
	case aggregate.Min, aggregate.Max, aggregate.Range:
		b.Max, b.Min = r.ModuleDouble(), r.ModuleDouble()
		if !r.has(withAlignment) {
			r.ModuleText()
		}
	case aggregate.First:
		b.Value = r.ModuleDouble()
		r.numberSince(withDuplicatePolicy, 0)
	case aggregate.Avg:
		b.Value, b.Count = r.ModuleDouble(), uint64(r.ModuleDouble())
		b.Overflowed = r.numberSince(withOverflow, 0) != 0
	case aggregate.StdP, aggregate.StdS, aggregate.VarP, aggregate.VarS:
		b.Value, b.Squares, b.Count = r.ModuleDouble(), r.ModuleDouble(), r.ModuleNumber()
	case aggregate.TWA:
		b.Value, b.Previous.Time, b.Previous.Value = r.ModuleDouble(), int64(r.ModuleNumber()), r.ModuleDouble()
		r.skip(2)
		b.From, b.To, b.HasBefore, b.Count = r.ModuleNumber(), r.ModuleNumber(), r.ModuleNumber() == 0, r.ModuleNumber()
		r.skip(1)
		if b.Empty() && b.HasBefore {
			b.From = uint64(b.start)
		}
	case aggregate.Count, aggregate.CountNaN, aggregate.CountAll:
		b.Count = uint64(r.readValue())
	default:
		b.Value = r.readValue()
	}
}

// readValue reads the state of sum, last or count.
func (r *rdbReader) readValue() float64 {
	value := r.ModuleDouble()
	if !r.has(withBareValues) {
		r.numberSince(withDuplicatePolicy, 0)
	}
	return value
}
