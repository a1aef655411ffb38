package aggregate

import (
	"math"
	"math/big"

	"github.com/troupedb/troupe/shard/data/gorilla"
)

// Accumulator is the state of one function in one bucket. It is empty if only Func is set. Samples are added in
// ascending or in descending order of time, and First and Last refer to that order. Any combination of fields is safe
// to use, and encoding/binary can encode them.
type Accumulator struct {
	Func Func
	// Count is the number of samples that Func has accepted. Only the counts, Avg and the measures of variance depend
	// on more than whether it is zero.
	Count uint64
	// Value is the result of First and Last, the area of TWA, and otherwise the sum.
	Value float64
	// Min and Max are the extremes, for Min, Max and Range.
	Min, Max float64
	// Squares is the sum of the squares, for the measures of variance.
	Squares float64
	// Overflowed is set once the sum of Avg has become too large. From then on, Value is the mean.
	Overflowed bool

	// HasBefore is set if TWA knows the sample before the bucket.
	HasBefore bool
	// Previous is the last sample that TWA has seen.
	Previous gorilla.Sample
	// From and To are the times between which TWA has measured the area.
	From, To uint64
}

// Empty reports whether the function has accepted no sample.
func (a *Accumulator) Empty() bool { return a.Count == 0 }

// Add adds those samples that the function accepts.
func (a *Accumulator) Add(samples ...gorilla.Sample) {
	for _, s := range samples {
		if !a.Func.Accepts(s.Value) {
			continue
		}
		switch a.Func {
		case Min, Max, Range:
			a.addExtreme(s.Value)
		case Sum:
			a.Value += s.Value
		case Avg:
			if a.Overflowed || overflows(a.Value, s.Value) {
				a.Value, a.Overflowed = a.meanWith(s.Value), true
			} else {
				a.Value += s.Value
			}
		case First, Last:
			if a.Func == Last || a.Empty() {
				a.Value = s.Value
			}
		case StdP, StdS, VarP, VarS:
			a.Value += s.Value
			a.Squares += float64(s.Value * s.Value)
		case TWA:
			a.addWeighted(s)
		case Count, CountNaN, CountAll:
		}
		a.Count++
	}
}

// addExtreme avoids the built-in min and max, because of 0 and -0 it must keep the one that came first.
func (a *Accumulator) addExtreme(v float64) {
	if v < a.Min || a.Empty() {
		a.Min = v
	}
	if v > a.Max || a.Empty() {
		a.Max = v
	}
}

func overflows(sum, v float64) bool {
	return math.Abs(sum) > math.MaxFloat64-math.Abs(v) && (sum < 0) == (v < 0)
}

// meanWith returns the mean of the samples and v. It rounds like the long double of amd64.
func (a *Accumulator) meanWith(v float64) float64 {
	const precision = 64
	if math.IsNaN(a.Value) || math.IsInf(a.Value, 0) || math.IsInf(v, 0) {
		return a.Value + v
	}
	count := big.NewFloat(float64(a.Count) + 1)
	mean, share := big.NewFloat(a.Value).SetPrec(precision), big.NewFloat(v).SetPrec(precision)
	mean.Quo(mean, count)
	if a.Overflowed {
		mean.Mul(mean, big.NewFloat(float64(a.Count)))
	}
	result, _ := mean.Add(mean, share.Quo(share, count)).Float64()
	return result
}

// Result returns the value of the bucket. If it is empty, that is 0 for Sum and the counts, and otherwise NaN.
func (a *Accumulator) Result() float64 {
	switch f := a.Func; {
	case f == Count, f == CountNaN, f == CountAll:
		return float64(a.Count)
	case a.Empty() && f != Sum:
		return math.NaN()
	case f == Min:
		return a.Min
	case f == Max:
		return a.Max
	case f == Range:
		return a.Max - a.Min
	case f == Avg && !a.Overflowed:
		return a.Value / float64(a.Count)
	case f == VarP, f == VarS:
		return a.variance()
	case f == StdP, f == StdS:
		return math.Sqrt(a.variance())
	case f == TWA:
		return a.weightedAverage()
	}
	return a.Value
}

func (a *Accumulator) variance() float64 {
	n := float64(a.Count)
	mean := a.Value / n
	variance := (a.Squares - 2*a.Value*a.Value/n + float64(mean*mean*n)) / n
	switch {
	case a.Func == VarP, a.Func == StdP:
		return variance
	case a.Count == 1:
		return 0
	}
	return variance * n / (n - 1)
}
